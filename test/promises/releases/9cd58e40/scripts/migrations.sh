# docs/stacks.md, "Run a migration first", and docs/reference/stacks.md, "Migrations". Each task notes its start in /srv/runs.
# Not checked: changes of leader, after which this release ran a migration again and again.
. ~/checks.sh && cluster mg1
noting() { echo "$versioned, volumes: ['/srv:/srv'], command: [sh, -c, 'echo $1\$\$V >>/srv/runs; $2']"; }
after() { echo "depends_on: { $1: { condition: service_completed_successfully } }"; }
ran() { is "$(on mg1 'touch /srv/runs; xargs </srv/runs; rm /srv/runs')" "$1"; }
begun() { eventually "on mg1 'grep $1 /srv/runs'"; }
migration='deploy: { mode: replicated-job }'
work='until [ -e /srv/open ]; do sleep 1; done; echo altering; [ ! -e /srv/fail ]'

# `diff` marks a migration with runsFirst. `docker stack deploy` refuses the file.
stack shop && echo one >key.txt && top secrets 'key: { file: key.txt }' && service web "$(noting web 'sleep 1d'), $(after migrate)" && service other "$versioned, $idle"
service db "$(noting db 'sleep 2; touch /tmp/up; echo healthy >>/srv/runs; sleep 1d'), healthcheck: { test: 'test -e /tmp/up', interval: 2s, retries: 99 }"
service migrate "$(noting migrate "cp /run/secrets/key /srv; $work"), $migration, secrets: [key], depends_on: { db: { condition: service_started } }"
ok preview --json && json '[.services[] | select(.runsFirst).service] == ["shop_migrate"]' && untouched 1 docker stack deploy -d -c shop.yml shop
# The database converges first, with its health check; then the migration runs, and only then the other services.
open_gate && ok deploy && ran "db1 healthy migrate1 web1"
# The migration has the label belt.migration, and is in `ps`, `logs` and `stack ls`.
is "$(spec shop_migrate '.Labels | has("belt.migration")')" true && ok belt ps shop_migrate --json && json '[.tasks[] | [.name, .state]] == [["shop_migrate.mg1", "complete"]]'
ok belt logs shop_migrate && prints "shop_migrate.mg1: altering"
ok belt stack ls --json && json '.stacks[0].services | length == 4 and all(.ready == .desired)' && ok belt status --check
# Unchanged and completed, it does not run; `service restart` runs it again, and `service scale` refuses a job.
ok deploy && ran "" && ok preview --detailed-exit-code
ok belt service restart shop_migrate && ran migrate1 && untouched 2 belt service scale shop_migrate=2
# A changed secret runs it, with the new content.
echo two >key.txt && ok deploy && ran migrate1 && is "$(on mg1 'cat /srv/key')" two
# If it fails, it is not repeated, and all other services stay as they were, also the running database.
# The page shows the task as shop_migrate.1, but this release prints shop_migrate.0.
on mg1 'touch /srv/fail' && V=2 exits 1 deploy && has err 'shop_migrate.[01] \| altering' 'migration shop_migrate has failed' 'shop_migrate.[01] on mg1: .*exit code 1'
is "$(value shop_web V) $(value shop_db V) $(value shop_other V)" "1 1 1" && sleep 6 && ran migrate2
# Unchanged and failed, it runs again. --service includes the migration, and no other dependency.
on mg1 'rm /srv/fail' && V=2 ok deploy --service web && ran "migrate2 web2" && is "$(value shop_db V) $(value shop_other V)" "1 1"
# A rollback runs no migration, and leaves a completed one as it is.
ok rollback && ran web1 && is "$(value shop_migrate V)" 2
# --service leaves out a migration that no selected service depends on.
V=3 ok deploy --service other && ran "" && is "$(value shop_other V)" 3
# A rollback removes a migration that has failed.
on mg1 'touch /srv/fail' && V=4 exits 1 deploy && ok rollback && ran migrate4 && is "$(names service)" "shop_db shop_other shop_web"

# After --timeout or an interruption, the migration keeps running; the same deploy waits for it again, and then goes on.
stack long && on mg1 'rm /srv/*' && service web "$versioned, $idle, $(after migrate)" && service migrate "$(noting migrate "$work"), $migration"
exits 1 deploy --timeout 5s && begun migrate1 && is "$(names service long_web)" ""
start first belt stack deploy -c long.yml long && eventually 'has first.err long_migrate' && signal first INT && exits 130 finish first
# While it runs, a change or a restart exits with 4.
V=2 untouched 4 deploy && untouched 4 belt service restart long_migrate
start first belt stack deploy -c long.yml long && eventually 'has first.err long_migrate' && open_gate && ok finish first && ran migrate1 && is "$(value long_web V)" 1
# A rollback leaves it running, and --allow-data-loss replaces it.
close_gate && V=2 exits 1 deploy --timeout 5s && begun migrate2 && ok rollback && is "$(running long_migrate)" 1
start first V=3 belt stack deploy -c long.yml --allow-data-loss long && begun migrate3 && ran "migrate2 migrate3"
# If someone changes a service that is still to be updated, the deploy fails before it updates any.
docker service update -d --no-resolve-image --env-add DEBUG=1 long_web && open_gate && exits 1 finish first && says long_web && is "$(value long_web V)" 1

# Migrations that depend on each other run in that order, the others at the same time: b waits here until c has begun, and c until b has.
stack chain && service b "$(noting early 'touch /srv/b; until [ -e /srv/c ]; do sleep 1; done; echo done >>/srv/runs'), $migration"
service c "volumes: ['/srv:/srv'], command: [sh, -c, 'touch /srv/c; until [ -e /srv/b ]; do sleep 1; done'], deploy: { mode: global-job }"
service a "$(noting late true), $migration, $(after b)" && service web "$idle, $(after a)" && service api "$idle, $(after c)" && ok deploy && ran "early1 done late1"
# Conditions between other services get a warning. Variables are not replaced in depends_on.
service cron "$idle, depends_on: { web: { condition: service_healthy } }" && ok preview && has err 'cron.*web'
service cron "$idle, $(after '"${JOB}"')" && JOB=a untouched 2 deploy
# A migration with a restart_policy of its own is repeated as that says.
stack again && service web "$idle, $(after migrate)" && service migrate "$(noting try '! mkdir /srv/tried'), deploy: { mode: replicated-job, restart_policy: { condition: on-failure, delay: 1s } }"
ok deploy --grace 2m && ran "try1 try1"
# Without a migration, a list is ignored and conditions are refused.
stack none && service db "$idle" && service web "$idle, depends_on: [db]" && ok deploy
service web "$idle, depends_on: { db: { condition: service_healthy } }" && untouched 2 deploy
remove_all service secret
