# docs/stacks.md and docs/reference/stacks.md on `belt service`, and docs/tasks.md on one-off tasks of services with data.
# Not checked: a service that an unfinished `belt volume` command has stopped, which takes a kill at the right moment; the watcher.
. ~/checks.sh && cluster mg1 node1
stack shop && service web "$versioned" && service agent 'deploy: { mode: global }' && service off "$idle" && service job "command: ['true'], $job" && ok deploy && V=2 ok deploy

# All named services are checked before any changes. A dry run changes nothing, and fails if the command would be refused.
untouched 2 belt service restart shop_web shop_off && untouched 2 belt service restart shop_off --dry-run
untouched 2 belt service scale shop_web=2 shop_agent=2 && untouched 2 belt service scale shop_job=2
untouched 0 belt service scale shop_web=2 --dry-run && says shop_web
# A restart replaces the tasks, on each node for a global service, and runs a job again.
ok without_docker service restart shop_web shop_agent shop_job && is "$(states shop_web), $(states shop_agent), $(states shop_job)" "Running Shutdown Shutdown, Running Running Shutdown Shutdown, Complete Complete"
# The stack still matches its files, and `belt rollback` still undoes the update before.
V=2 ok preview --detailed-exit-code && ok belt rollback shop_web --yes && is "$(value shop_web V)" 1
# Scaling starts a service, and waits until surplus tasks have stopped. Neither command stores a revision.
ok belt service scale shop_off=2 shop_web=0 && is "$(running shop_off) $(docker ps -qf name=shop_web)$(engine node1 ps -qf name=shop_web)" "2 " && is "$(revisions length)" 2
# `diff` shows the new count, and the next deploy resets it.
ok preview && says replicas && ok deploy && is "$(replicas shop_off) $(replicas shop_web)" "0 1"
# The library has cluster.services.
ok node -e 'import { openCluster } from "beltkit"; await using c = await openCluster({}); const s = AbortSignal.timeout(180000); await c.services.scale({ shop_web: 0 }, {}, s); await c.services.restart(["shop_job"], {}, s)' && is "$(replicas shop_web) $(states shop_job)" "0 Complete Complete Complete"

# If scaling fails, the new count stays, and belt prints the command that restores the old one. No stack is needed.
create() { docker service create -d --no-resolve-image --stop-grace-period 1s --name "$@"; }
remove_all service && create bad --replicas 0 localhost:1/box:1 sh -c 'echo no queue; false' && exits 1 belt service scale bad=1 --grace 1s && has err 'bad.1 \| no queue' 'exit code 1'
is "$(replicas bad)" 1 && $(grep -o 'belt service scale bad=[0-9]*' err | tail -1) && is "$(replicas bad)" 0
# A job that still runs is not restarted.
create long --mode replicated-job localhost:1/box:1 && eventually 'is "$(running long)" 1' && untouched 4 belt service restart long
# An image that some nodes lack is a warning, and one that none can get exits with 1.
docker tag localhost:1/box:{1,3} && create some --replicas 0 localhost:1/box:3 && ok belt service scale some=2 --dry-run && says node1
create none localhost:1/box:4 && untouched 1 belt service scale none=2 && untouched 1 belt service restart none
# A paused update gets a warning, except for a count of 0.
remove_all service && create stuck localhost:1/box:1 && eventually 'is "$(running stuck)" 1' && docker service update -d --no-resolve-image --args false stuck && eventually 'ok docker service inspect stuck && says paused'
ok belt service restart stuck --dry-run && says paused && ok belt service scale stuck=0 --dry-run && omits paused

# A task that may start without its local data is not restarted, unless with --allow-data-loss. Two writers are refused as in a deploy.
remove_all service && docker node update --availability pause mg1 && create db --label belt.move=stop-first --mount source=rows,target=/rows localhost:1/box:1 sh -c 'echo 42 >/rows/a; sleep 1d' && eventually 'is "$(running db)" 1'
docker node update --availability active mg1 && untouched 4 belt service restart db && ok belt service restart db --allow-data-loss --dry-run && untouched 4 belt service scale db=3
# A one-off task runs on the node with the data, which belt names; with belt.move=stop-first, not with the service's own command.
ok belt run db -- cat /rows/a && prints 42 && has err node1 && untouched 4 belt run db
# Without a running task, that is the node whose disk has the data. Scaling from 0 is refused.
ok belt service scale db=0 && untouched 4 belt service scale db=1 && ok belt run db -- cat /rows/a && prints 42
# The run is refused if that node is paused or drained.
(for state in pause drain; do docker node update --availability $state node1 && untouched 4 belt run db -- true || exit; done)
remove_all service
