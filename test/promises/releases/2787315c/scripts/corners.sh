# The sentences of docs/stacks.md and docs/tasks.md that the next release's pages lack or contradict, and those on variables.
. ~/checks.sh && cluster mg1

# Variables come from the environment and from each --env-file; the environment wins. `.env` is read only if it is named.
stack vars && service web "$idle"', environment: { a: "${A:-}", b: "${B:-}", c: "${C:-}", d: "${D:-}" }'
values() { spec vars_web '.TaskTemplate.ContainerSpec.Env | map(.[2:]) | join("|")'; }
with_env() { printf '%s\n' "$@" >vars.env && deploy --env-file vars.env; }
echo D=dot >.env && printf 'A=1\nB=1\nC=1\n' >1.env && printf 'B=2\nC=2\n' >2.env && C=3 ok deploy --env-file 1.env --env-file 2.env && is "$(values)" '1|2|3|'
# Single quotes keep a value as it is; elsewhere $NAME, ${NAME} and ${NAME:-default} are replaced.
X=x ok with_env "A='pa\$word \\n # b'" 'B=$X' 'C="${B}y"' 'D=${NOT_SET:-default}' && is "$(values)" 'pa$word \n # b|x|xy|default'
# A variable that is not set is an error.
untouched 2 with_env 'A=${NOT_SET}'
untouched 2 with_env 'A=pa$word'
untouched 2 with_env 'A="x${NOT_SET}"'
# A comment is no part of a value, and a Windows path and Windows line ends do no harm.
ok with_env 'A= # note' && is "$(values)" '|||'
ok with_env $'A=prod\t# note' 'B=a#b # note' && is "$(values)" 'prod|a#b||'
ok with_env 'A="C:\bin"' 'B="C:\apps\files\v1\0"' && is "$(values)" 'C:\bin|C:\apps\files\v1\0||'
ok with_env $'A=one\r' $'B="two\r' $'three"\r' && is "$(values)" $'one|two\nthree||'
# An env file has at most 1 MiB.
seq -f '# %0100g' 11000 >large.env && untouched 1 deploy --env-file large.env && says '1 MiB'

# A stack that was changed with plain docker is rolled back to its last deploy.
stack hand && service web "$versioned, $idle" && ok deploy && V=2 ok deploy && docker service update -d --no-resolve-image --env-add DEBUG=1 hand_web
ok rollback && is "$(value hand_web V) $(value hand_web DEBUG)" "2 null"
service other "$idle" && V=3 ok deploy && docker service rm hand_other && ok rollback && is "$(value hand_web V) $(names service)" "3 hand_other hand_web"
V=4 ok deploy && docker service scale -d hand_web=1 && ok rollback && is "$(replicas hand_web)" 0
is "after scaling by hand: $(value hand_web V)" "after scaling by hand: 4"

# A deploy leaves networks that exist alone: with the files of the last deploy, and with changed ones.
stack net && top networks 'default: { attachable: true }' && service web "$versioned, $idle" && ok deploy
docker service rm net_web && docker network rm net_default && docker network create -d overlay --label com.docker.stack.namespace=net net_default
ok deploy && is "$(names service) $(docker network inspect -f '{{.Attachable}}' net_default)" "net_web false"
V=2 ok deploy && is "$(value net_web V)" 2
top networks 'default: { internal: true }' && ok deploy && is "$(docker network inspect -f '{{.Internal}}' net_default)" false
# It leaves volumes alone, and a missing external volume is not among the refusals.
stack outer && top volumes 'absent: { external: true }' && service db 'volumes: ["absent:/data"]' && ok deploy && is "$(running outer_db)" 1
stack vol && top volumes 'data: {}' && service db 'volumes: ["data:/data"]' && ok deploy
top volumes 'data: { driver_opts: { type: none, o: bind, device: /srv } }' && ok deploy && is "$(docker volume inspect -f '{{len .Options}}' vol_data)" 0
# Tasks may lack a node for a while.
stack early && service web 'deploy: { placement: { constraints: [node.labels.late==yes] } }' && start first belt stack deploy -c early.yml early
eventually 'tasks early_web || ! signal first 0' && docker node update --label-add late=yes mg1 && ok finish first

# A deploy keeps its stack until it ends, however long it waits. The commands for tasks take no lock.
stack held && service web "$versioned, $slow" && start first belt stack deploy -c held.yml held && eventually 'tasks held_web' && sleep 12
ok belt ps held && ok belt logs held && ok belt run held_web -- true
start second V=2 belt stack deploy -c held.yml held && sleep 12 && is "$(value held_web V)" 1
open_gate && ok finish first
# The second deploy may be refused, or have its turn.
finish second; [[ "$? $(value held_web V)" =~ ^(4 1|0 2)$ ]]

# A one-off task has no input and no terminal, also in a script at a terminal.
stack shop && service web 'command: [sh, -c, "echo started; sleep 1d"]' && ok deploy
in_script() { printf '%s\nexit $?\n' "$1" >typed.sh && at_terminal 'bash typed.sh'; }
ok in_script 'belt run shop_web -- cat'
ok in_script "belt run shop_web -- sh -c 'echo wrong >&2' 2>file" && has file '^wrong$'
ok in_script "belt run shop_web -- sh -c 'test ! -t 1 && test \$\$ = 1'"
# The lines of ended tasks are included in the log, each after its task and node.
docker service update -d --no-resolve-image --force shop_web && eventually 'is "$(states shop_web)" "Running Shutdown"'
is "$(belt logs shop_web | grep -c '^shop_web.1@mg1: started$')" 2
# Colors are shown as \u001b.
inside shop_web sh -c 'printf "\033[31mred\n" >/proc/1/fd/1' && ok belt logs shop_web && has out '\\u001b\[31mred'

# A one-shot has converged when it has ended with 0, even if it publishes a port.
stack port && service app "command: ['true'], ports: [{ target: 80, published: 8080, mode: host }], $once" && ok deploy
ok belt status --check && ok deploy && is "$(states port_app)" Complete
# docs/health.md: `status --check` leaves out tasks that ended with 0 and are not restarted, also after a restart of their engine.
stack shot && service short "command: ['true'], $once" && service long "$gated, $once" && close_gate && ok deploy && open_gate
eventually 'is "$(states shot_short shot_long)" "Complete Complete"' && on mg1 'systemctl restart docker' && eventually 'belt status'
# It is chance whether the engine removes their containers when it stops.
docker container prune -f && ok belt status --check
ok deploy && is "$(states shot_short shot_long)" "Complete Complete"
remove_all service
