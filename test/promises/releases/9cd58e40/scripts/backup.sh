# docs/backups.md, with its drill, docs/operators.md and docs/rotation.md
belt up --yes
belt scale workers=1 --yes
echo hunter2 | belt docker secret create password -
belt access add anna --days 14
belt rotate ssh tokens --yes
belt keys
belt backup --to backups --yes
belt backup ls backups
belt restore backups --as drill --yes
belt --cluster drill docker secret inspect password
belt down drill --yes
belt access rm anna
