# docs/stacks.md: when a deploy succeeds, how it fails, and the library.
# Not checked: the default limits of 30 s and 10 minutes, which only a clock can show; that a watcher does nothing meanwhile.
# The page says that `replicas: 0` converges at once, but the release waits 5 s for it too.
. ~/checks.sh && cluster mg1

# `deploy` and `diff` need the docker client.
stack shop && service web 'deploy: { replicas: 2 }' && service agent 'deploy: { mode: global }' && service off "$idle"
untouched 1 without_docker stack deploy -c shop.yml shop --json && json_lines 'last.error.code == "stack.no-client"'
# `diff` changes nothing, and exits with 10 only with --detailed-exit-code.
untouched 0 preview --json && json '[.services[].action] == ["create", "create", "create"]' && exits 10 preview --detailed-exit-code
# Each kind of service has converged when the deploy ends: a job is awaited, a one-shot has ended with 0 or still runs.
service job "command: [sleep, '8'], $job" && service each 'command: ["true"], deploy: { mode: global-job }'
service short "command: ['true'], $once" && service long 'deploy: { restart_policy: { condition: on-failure } }'
ok deploy && is "$(states shop_job shop_each shop_short)" "Complete Complete Complete" && is "$(running shop_web shop_agent shop_long)" 4
ok belt stack ls --json && json '.stacks[0].services | length == 7 and all(.ready == .desired)'
# A deploy without changes restarts nothing, runs no job again and stores no revision.
before=$(tasks $(names service)) && untouched 0 deploy --json && is "$(tasks $(names service))" "$before"
ok preview --detailed-exit-code && prints ""

# A deploy fails when Docker gives up on a task, with the task, its node, the cause and the end of its log.
stack retry && service web && service job "volumes: ['/srv:/srv:ro'], command: [sh, -c, 'echo no queue; test -e /srv/open || exit 7'], $job"
exits 1 deploy --grace 1h && has err 'retry_job.* on mg1: .*exit code 7' 'retry_job.* \| no queue'
# `diff` exits with 10 if the last deploy has not ended well.
exits 10 preview --detailed-exit-code --json && json .isUnfinished
# The same deploy retries only the services that have failed.
before=$(tasks retry_web) && open_gate && ok deploy && is "$(tasks retry_web)" "$before" && ok states retry_job && says Complete
# A one-shot that ends with another code than 0 fails.
stack shot && service app "command: ['false'], $once" && exits 1 deploy --json && json_lines 'last.error.code == "stack.failed"'
# Tasks may crash or lack a node or an image only for --grace.
stack crash && service app 'command: ["false"]' && exits 1 deploy --grace 1s && has err 'crash_app.1 on mg1: .*exit code 1'
stack lost && service app 'deploy: { placement: { constraints: [node.labels.a==b] } }' && exits 1 deploy --grace 1s && has err 'lost_app.*node.labels.a'
stack bare && service app 'image: "localhost:1/none:1"' && exits 1 deploy --grace 1s && has err 'bare_app.1 on mg1: no such image'
# A task must run for all of a longer update_config.monitor.
stack watched && service app 'command: [sh, -c, "sleep 8; false"], deploy: { update_config: { monitor: 2m } }' && exits 1 deploy --grace 1s && says 'exit code 1'

# A task runs only once it is healthy. After --timeout belt stops waiting, and the swarm goes on.
stack late && close_gate && service db "$slow" && exits 1 deploy --timeout 8s && says late_db && is "$(running late_db)" 0
open_gate && eventually 'is "$(running late_db)" 1'
# The grace counts only from when no other service is starting: an application may fail until its database is there.
stack pair && close_gate && service db "$slow" && service app 'command: ["false"], deploy: { restart_policy: { delay: 3s } }'
start first belt stack deploy -c pair.yml --grace 1s pair && eventually '[[ $(states pair_app) = *Failed*Failed*Failed* ]]' && signal first 0
open_gate && exits 1 finish first && says 'pair_app.*exit code 1'
# A deploy that was killed is finished by the same command.
stack killed && close_gate && service db "$slow" && start first belt stack deploy -c killed.yml killed && eventually 'tasks killed_db'
signal first KILL && exits 137 finish first && is "$(revisions '.[0].state')" unfinished && exits 10 preview --detailed-exit-code
open_gate && ok deploy && is "$(running killed_db) $(revisions '.[0].state')" "1 good"

# A paused update fails the deploy, and belt does not go back by itself. With start-first and a health check, the old task serves on.
stack bad && service web "$versioned"', healthcheck: { test: "test $$V = 1", interval: 1s, retries: 2 }, deploy: { update_config: { order: start-first, failure_action: "${ACTION:-pause}" } }'
ok deploy && old=$(tasks bad_web) && V=2 exits 1 deploy --grace 1h && says paused && is "$(value bad_web V) $(states -f "id=$old" bad_web)" "2 Running"
# After a failed deploy, a rollback returns to the last good revision.
is "$(revisions 'map(.state)')" '["failed","good"]' && ok rollback && is "$(value bad_web V) $(revisions '.[0].restores')" "1 1"
# With failure_action: rollback Docker goes back, and the deploy still fails.
V=3 ACTION=rollback exits 1 deploy --grace 1h && says 'roll.* back' && is "$(value bad_web V)" 1

# The library has deploy, diff, list, rollback and remove. Log lines reach onFailure, and neither events nor belt's own logs.
stack good && service web "$idle" && stack broken && service web "command: [sh, -c, 'echo LAST WORDS | tr A-Z a-z; false'], $once"
ok node stacks.mjs && omits . && lacks .belt 'last words|no queue'
remove_all service
