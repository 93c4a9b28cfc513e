# What docs/scripting.md adds to scripting.sh and output.sh of the earlier releases, and docs/stack-templates.md.
# Not checked: what the templates' images do, since tests pull none; a bucket, for which a folder stands in here.
. ~/checks.sh

# Templates need no cluster. The list is { templates: [{ name, summary }] }, and one is { name, text }.
templates="wordpress voting spark monitoring portainer traefik"
ok belt stack template --json && json "(\"$templates\" | split(\" \")) - [.templates[] | select(.summary).name] == []"
ok belt stack template spark --json && json '.name == "spark" and (.text | test("services:"))' && exits 2 belt stack template nothing
# Each is accepted with its secret files and its required variables, and not without DATA_NODE.
cluster mg1 node1 && echo throwaway | tee {db,db-root,grafana,portainer}-password.txt
(for stack in $templates; do belt stack template $stack >$stack.yml && DATA_NODE=mg1 ACME_EMAIL=a@example.com ok preview --resolve-image never || exit; done)
stack=wordpress exits 2 preview --resolve-image never && says DATA_NODE
# The event `sending` has the bytes that a machine has got.
tar -c cluster.yml | docker import - localhost:1/small:1 && docker save localhost:1/small:1 >small.tar
ok belt push --input small.tar --json && json_lines 'any(.event == "sending" and .machine == "node1" and .image and .sentBytes <= .totalBytes)'

# The library: `only`, `blockers`, `reopen` and the workspace.
belt stop node1 --yes && ok node programs.mjs && omits .
# It restores a cluster from the newest backup.
belt scale workers=0 --yes && belt backup --to backups --yes && echo a | docker secret create newer - && belt backup --to backups --yes && belt down shop --yes
ok node restore.mjs && omits . && belt docker secret inspect newer
