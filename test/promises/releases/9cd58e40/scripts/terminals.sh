# What docs/tasks.md and docs/scripting.md add to tasks.sh: ports, --watch, filters, colors, and input for `run`.
# Not checked: the limits of 2 seconds, 5 and 10 minutes, which need a clock; macOS; --watch with several managers.
. ~/checks.sh && cluster mg1
create() { docker service create -d --no-resolve-image --stop-grace-period 1s --name "$@"; }
say() { inside web sh -c "{ $1; } >/proc/1/fd/1"; }
create web -p mode=host,target=80 localhost:1/box:1 sh -c 'echo started; sleep 1d' && create mesh -p 8080:80 localhost:1/box:1 && eventually 'is "$(running web mesh)" 2'

# `ps` shows published ports, also those that Docker chose.
ok belt ps && has out PORTS '\*:8080->80/tcp' 'mg1:[0-9]+->80/tcp' && ok belt ps --json && json '.tasks | length == 2 and all(.ports | length == 1)'
# A server that has exited with 0 is reported as down.
create server --restart-condition on-failure --label belt.kind=server localhost:1/box:1 true && eventually 'is "$(states server)" Complete' && ok belt ps server --json && json '.tasks[0].reason > ""' && exits 6 belt status --check
# More than 200 tasks are summarized on a terminal, and not in a file. --watch redraws the table there, and says how many it leaves out.
create crowd --replicas 201 --constraint node.labels.a==b localhost:1/box:1 && eventually 'is "$(tasks crowd | wc -l)" 201'
ok at_terminal 'belt ps crowd' && says 201 && (($(wc -l <out) < 30)) && ok belt ps crowd && is "$(grep -c '^crowd\.\| crowd\.' out)" 201
docker service rm crowd server && create ready --replicas 60 --constraint node.labels.a==b localhost:1/box:1 && eventually 'is "$(tasks ready | wc -l)" 60'
exits 130 at_terminal 'belt ps --watch' '\003' && says '[0-9]+ more' && omits 'web\.1'
docker service rm ready
# Commands without JSON output refuse --json. `forward` and `ps --watch` have the error in the last line.
exits 2 belt exec --json web -- true && exits 2 belt ssh --json mg1 -- true && exits 2 belt cluster new --json other
exits 2 belt ps nothing --watch --json && json_lines 'last.error.code == "usage.no-such-task"' && exits 2 belt forward nothing:80 --json && json_lines 'last.error.code > ""'

# --grep is a case-sensitive regular expression that sees neither colors nor the prefix, and applies after --tail. --raw prints only the text.
say 'printf "ER\033[31mROR a\nerror b\n\033[5;8mWARN\007\nlast\n"' && ok belt logs web --grep '^(WARN|ERROR)' --json && json_lines 'map(.text // empty) == ["ER\u001b[31mROR a", "\u001b[5;8mWARN\u0007"]'
ok belt logs web --tail 1 --grep 'ERROR|mg1' && prints ""
# Colors stay on a terminal, without blinking or concealed text. In a pipe or with NO_COLOR they are removed; other control characters are escaped.
ok belt logs web --grep 'WARN|ERROR' --raw && prints $'ERROR a\nWARN\\u0007'
ok belt logs web --grep ERROR && prints 'web.1@mg1: ERROR a'
ok belt logs web && has out '^web.1@mg1: ERROR a$'
ok at_terminal 'belt logs web' && says $'\e\\[[0;]*31mROR' && omits $'\e\\[5|8m'
ok at_terminal 'NO_COLOR=1 belt logs web; belt logs web --no-color; TERM=dumb belt logs web' && is "$(grep -c 'ERROR a' out)" 3
# A line over 1 MiB comes in parts.
say 'head -c 1200000 /dev/zero | tr "\0" x; echo' && ok belt logs web --raw --grep ^x >/dev/null && is "$(wc -lc <out | xargs)" "2 1200002"
# At a damaged line, belt says so and exits with 3; --tail reaches the lines after it.
log=$(docker inspect -f '{{.LogPath}}' "$(docker ps -qf name=web)") && say 'echo after'
begin_second_line() { on mg1 "printf '$1' | dd of=$log conv=notrunc bs=1 seek=\$(head -1 $log | wc -c)"; }
# By chance, the engine sends its error in place of the lines that it has read before.
begin_second_line x && eventually 'exits 3 belt logs web && has out started' && has err web.1 && ok belt logs web --tail 1 --raw && prints after
# Beside running tasks, the lines of ended ones are marked. --running leaves them out.
begin_second_line { && docker service update -d --no-resolve-image --force web && eventually 'is "$(states web)" "Running Shutdown"'
ok at_terminal 'belt logs web --no-color --grep started' && has out '^web.1@mg1 \(ended\): +started'
ok belt logs web --grep started && has out '^web.1@mg1 \(ended\): +started'
ok belt logs web --running && prints 'web.1@mg1: started'

# `run` reads stdin only with -i, and says so if it is a pipe. With -i or -t, the command is not process 1.
echo hello | exits 5 belt run -i web -- sh -c 'wc -c; [ $$ != 1 ] && exit 5' && prints 6
echo hello | ok belt run web -- wc -c && prints 0 && has err ' -i'
ok belt run -t web -- test -t 1
# At a terminal it has a TTY, so `sh` opens a shell; with -T or in the background it has none.
exits 7 at_terminal "set -m; belt run -e PS1=ready web -- sh; exit \$?" 'exit 7\n'
printf 'belt run web -- test -t 1\nexit $?\n' >typed.sh && ok at_terminal 'bash typed.sh'
ok at_terminal "belt run -T web -- sh -c 'test ! -t 1 && test \$\$ = 1'" && ok at_terminal 'timeout 50 belt run web -- test ! -t 1; exit $?'
# A command that does not exist exits with 1, and with -i with 126 or 127.
exits 1 belt run web -- nothing && { belt run -i web -- nothing; [[ $? = 12[67] ]]; }
# Without /bin/sh, -i fails; at a terminal, the command runs without a TTY.
tar -C / -c bin/busybox | docker import - localhost:1/bare:1 && create bare --replicas 0 localhost:1/bare:1 && ! belt run -i bare -- /bin/busybox true 2>err && has err /bin/sh
ok at_terminal 'belt run bare -- /bin/busybox test ! -t 1' && is "$(names service belt-run)" ""

# --watch prints the table once and then each change, or events. A removed service has no tasks until it is deployed again.
start text belt ps mesh --watch && start events belt ps mesh --watch --json && eventually 'has text.out mesh.1 && has events.out current'
docker service rm mesh && eventually 'has text.out gone && has events.out task-gone' && create mesh --replicas 2 localhost:1/box:1 && eventually 'has text.out mesh.2 && has events.out mesh.2'
# While the manager does not answer, the list is stale.
on mg1 'systemctl stop docker.socket docker' && eventually 'has text.err [Ss]tale && has events.out stale'
on mg1 'systemctl start docker' && eventually '(($(grep -c "\"current\"" events.out) > 1))'
signal text INT && exits 130 finish text && is "$(grep -c NODE out)" 1
signal events INT && exits 130 finish events && json_lines '.[0].task.name == "mesh.1" and (.[:-1] | all(.time)) and any(.event == "stale" and .readAt and .message)'
# Programs call cluster.tasks.watch.
ok node -e 'import { openCluster } from "beltkit"; await using c = await openCluster({}); for await (const { tasks } of c.tasks.watch(["web"], {}, AbortSignal.timeout(60000))) { console.log(tasks[0].name); break; }' && prints web.1
remove_all service
