# docs/tasks.md; data.sh has the sentences on several nodes, and images.sh the one on registry logins.
# Not checked:
# - the limits of a second or two, a minute, 5 and 10 minutes, and that 100% is one processor: they need a clock or a quiet host;
# - that logs come only as fast as they are read, which no output shows;
# - an archive with a path outside of the copy, which no real engine sends; long lines on Docker Engine 20.10.
. ~/checks.sh && cluster mg1
stack shop && echo key >key.txt && echo page >page.txt && top secrets 'key: { file: key.txt }' && top configs 'page: { file: page.txt }'
service web 'environment: { SLOT: "{{.Task.Slot}}" }, command: [sh, -c, "echo first; echo second; sleep 1d"], deploy: { replicas: 2 }'
service app 'user: "7", entrypoint: [env, VIA=entrypoint], command: [sleep, 1d], environment: { A: b }, secrets: [key], configs: [page], volumes: [{ type: tmpfs, target: /var/scratch }], ports: [{ target: 80, published: 8080, mode: host }], networks: { default: { aliases: [api] } }, healthcheck: { test: "true", interval: 5s }, logging: { driver: none }, deploy: { labels: { team: a, belt.data: disposable }, resources: { limits: { memory: 64M } } }'
ok deploy

# A name means a stack, a service, a slot, a node or the start of an id. No docker command is needed.
ok without_docker ps shop --json && json '[.tasks[] | select(.state == "running").name] | sort == ["shop_app.1", "shop_web.1", "shop_web.2"]'
ok belt ps shop_web.mg1 --json && json '[.tasks[].name] == ["shop_web.1", "shop_web.2"]'
ok without_docker exec shop_web.2 -- sh -c 'echo $SLOT' && prints 2
id=$(tasks -f name=shop_web.1 shop_web) && ok belt exec "${id:0:4}" -- sh -c 'echo $SLOT' && prints 1 && exits 2 belt exec "${id:0:3}" -- true
exits 2 belt ps nothing --json && json '.error.code == "usage.no-such-task"'
# `exec` and `cp` list the candidates and exit with 2, unless exactly one task fits.
exits 2 belt exec shop_web -- true && has err shop_web.1 shop_web.2
exits 2 belt cp key.txt shop_web:/ && has err shop_web.1 shop_web.2
# `stats` measures each running task.
ok belt stats shop --json && json '.tasks | length == 3 and all(.cpuPercent >= 0) and any(.memoryLimitBytes == 67108864)'
# Programs call cluster.tasks.
ok node -e 'import { openCluster } from "beltkit"; await using c = await openCluster({}); for (const t of await c.tasks.list(["shop_app"], {}, AbortSignal.timeout(60000))) console.log(t.name)' && prints shop_app.1

# `logs`: --tail counts for each task; --since and --timestamps.
ok belt logs shop_web --tail 1 && is "$(sort out)" $'shop_web.1@mg1: second\nshop_web.2@mg1: second'
ok belt logs shop_web.1 --since 1h --timestamps && has out '[0-9]{2}T[0-9:.]+Z.*first$' && ok belt logs shop_web --since "$(date -u +%FT%TZ)" && prints ""
# Both outputs go to stdout, --json has the stream, and control characters are escaped.
ok belt exec shop_web.1 -- sh -c 'printf "wrong\033[2J\n" >/proc/1/fd/2' && ok belt logs shop_web.1 && has out 'wrong\\u001b\[2J'
ok belt logs shop_web.1 --json && json_lines 'map(.stream // empty) == ["stdout", "stdout", "stderr"]'
# A failure is in the last line of the JSON.
exits 2 belt logs nothing --json && json_lines 'last.error.code == "usage.no-such-task"'

# `exec` passes on input, both outputs and the exit code. Without a command, it opens sh.
echo hello | ok belt exec shop_web.1 -- wc -c && prints 6
echo 'echo a; echo b >&2; exit 42' | exits 42 belt exec shop_web.1 && prints a && is "$(<err)" b
B=2 ok belt exec -e A=1 -e B -u 9 -w /tmp shop_web.1 -- sh -c 'echo $A $B $(id -u) $PWD' && prints "1 2 9 /tmp"
# The command has a terminal if input and output are one, or as -t and -T say.
exits 1 belt exec shop_web.1 -- test -t 1 && ok belt exec -t shop_web.1 -- test -t 1
ok at_terminal 'belt exec shop_web.1 -- test -t 1' && exits 1 at_terminal 'belt exec -T shop_web.1 -- test -t 1' && exits 1 at_terminal 'belt exec shop_web.1 -- test -t 1 >file'
# In a terminal, Ctrl-C goes to the command.
exits 9 at_terminal "belt exec shop_web.1 -- sh -c 'trap \"exit 9\" INT; echo ready; sleep 1d'" '\003'
# Otherwise Ctrl-C, SIGTERM or a closed output end its process group: with TERM, or HUP if it has a terminal, and then KILL.
start exec belt exec shop_app -- sh -c 'trap "touch /tmp/term" TERM; sleep 777 & echo ready; wait' && eventually 'has exec.out ready' && signal exec INT
exits 130 finish exec && inside shop_app ls /tmp/term && ok inside shop_app ps && omits 'sleep 777'
start exec belt exec -t shop_app -- sh -c 'trap "touch /tmp/hup" HUP; echo ready; while :; do sleep 778; done' && eventually 'has exec.out ready' && signal exec TERM
! finish exec && inside shop_app ls /tmp/hup && ok inside shop_app ps && omits 'sleep 778'
is "$(belt exec shop_app -- sh -c 'while echo again; do sleep 1; done' | head -1)" again && ok inside shop_app ps && omits again

# `cp` copies a file both ways and follows a link that is named. In the task, root owns the copy.
echo hello >hello.txt && chown 12:12 hello.txt && ln -s hello.txt link && ok belt cp link shop_app:/copy && is "$(inside shop_app stat -c '%u %F' /copy)" "0 regular file"
ok belt cp shop_app:/copy copy.txt && cmp hello.txt copy.txt
# A folder goes into a destination that is a folder, and FOLDER/. copies only the contents.
mkdir -p site/css && touch site/css/a && ok belt cp site shop_app:/tmp && ok belt cp site/. shop_app:/tmp && inside shop_app ls /tmp/site/css/a /tmp/css/a
# Secrets, configs and a tmpfs are refused; in a folder, they are named and arrive empty.
inside shop_app touch /var/scratch/a && (for path in /run/secrets/key /page /var/scratch/a; do exits 2 belt cp "shop_app:$path" got || exit; done) && [ ! -e got ]
ok belt cp shop_app:/run run && says secrets/key && is "$(wc -c <run/secrets/key)" 0
# Devices, pipes and links that lead out are left out and named. Owners and set-id bits are dropped.
ok belt exec shop_web.1 -- sh -c 'mkdir /odd && cd /odd && mkfifo fifo && mknod null c 1 3 && ln -s ../../hello.txt away && touch tool && ln -s tool near && chown 12 tool && chmod 6755 tool'
ok belt cp shop_web.1:/odd odd && says fifo null away && is "$(ls odd | xargs) $(stat -c '%u %a' odd/tool)" "near tool 0 755"
# A copy that fails leaves the destination as it was.
! belt cp shop_app:/nothing copy.txt && cmp hello.txt copy.txt

# `run` has the service's entrypoint, environment, user, secrets and configs. It runs once, exits with the task's code and removes it.
exits 42 belt run shop_app -- sh -c 'echo $VIA $A $(id -u) $(cat /run/secrets/key /page); echo wrong >&2; exit 42' && prints "entrypoint b 7 key page" && has err '^wrong$'
is "$(names service belt-run)" ""
# It has no input, and takes none from the script.
echo line | { ok belt run shop_web -- wc -c && prints 0 && is "$(cat)" line; }
# It has the mounts, resources and networks, but no ports, aliases, health check, log driver or labels, and is no member of the stack.
start run belt run shop_app -- sh -c 'echo ready; sleep 1d' && eventually 'has run.out ready' && ok spec "$(names service belt-run-shop_app-)" .
json '.TaskTemplate | .ContainerSpec.Mounts[0].Target == "/var/scratch" and .Resources.Limits.MemoryBytes == 67108864 and (.Networks | map(.Aliases)) == [null]'
json '.EndpointSpec.Ports == null and .TaskTemplate.ContainerSpec.Healthcheck.Test == ["NONE"] and .Labels["belt.data"] == "disposable"' && omits '"team"|stack.namespace'
# Ctrl-C stops and removes the task.
signal run INT && exits 130 finish run && is "$(names service belt-run)" "" && eventually 'ok docker ps && omits belt-run'
# If belt is killed, the next run removes the task, even if it still runs.
start run belt run shop_web -- sh -c 'echo ready; sleep 1d' && eventually 'has run.out ready' && signal run KILL && exits 137 finish run && [ "$(names service belt-run)" ]
ok belt run shop_web -- true && is "$(names service belt-run)" ""

# `ps` gives the reason why a task waits or has failed, and shows an ended task while nothing runs in its place.
create() { docker service create -d --no-resolve-image --restart-condition none --stop-grace-period 1s --name "$@"; }
create nowhere --constraint node.labels.a==b localhost:1/box:1 && create bare localhost:1/none:1 && create taken -p mode=host,published=8080,target=80 localhost:1/box:1
create hungry --limit-memory 16M localhost:1/box:1 sh -c 'sleep 1; a=a; while :; do a=$a$a; done' && create ill --health-cmd 'echo no pulse; false' --health-interval 1s --health-retries 1 localhost:1/box:1
eventually 'is "$(states bare hungry ill)" "Failed Failed Rejected"' && ok belt ps && has out 'nowhere.*node.labels.a' 'bare.*no such image' 'taken.*port' 'ill.*no pulse'
has out 'hungry.*memory'
# --timeout limits the wait for the start of a one-off task.
exits 1 belt run --timeout 2s nowhere -- true && is "$(names service belt-run)" ""
# `logs --follow` picks up new tasks. Ended tasks are included in `logs` and in `ps --all`.
start follow belt logs shop_web --follow && eventually 'has follow.out second' && docker service update -d --no-resolve-image --update-parallelism 0 --args 'sh -c "echo third; sleep 1d"' shop_web
eventually 'has follow.out "web.1.*third" "web.2.*third"' && ok belt logs shop_web.2 --json && json_lines 'map(.text // empty) == ["first", "second", "third"]'
ok belt ps shop_web --all --json && json '.tasks | length == 4'
# It ends when the services are removed.
docker service rm shop_web && ok finish follow
remove_all service secret
