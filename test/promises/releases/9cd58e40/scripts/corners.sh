# docs/stack-files.md, and what docs/stacks.md and docs/reference/stacks.md add on revisions, secrets and other commands during a deploy.
# Not checked: the sentences on a watcher that adds machines; the hint after a minute and the ten minutes for the lock, which need a
# clock; revisions by an older belt or that cannot be read, which this release does not write.
. ~/checks.sh && cluster mg1

# A later env file overrides an earlier one, and the environment all. `.env` is read only if it is named. ${NAME:-} may be empty.
stack vars && service web "$idle"', environment: { a: "${A:-}", b: "${B:-}", c: "${C:-}", d: "${D:-}" }'
values() { spec vars_web '.TaskTemplate.ContainerSpec.Env | map(.[2:]) | join("|")'; }
with_env() { printf '%s\n' "$@" >vars.env && deploy --env-file vars.env; }
echo D=from-dot >.env && printf 'A=1\nB=1\nC=1\n' >1.env && printf 'B=2\nC=2\n' >2.env && C=3 ok deploy --env-file 1.env --env-file 2.env && is "$(values)" '1|2|3|'
# The table of lines in an env file.
D=d ok with_env 'A=a#b # note' 'export B=$A' 'C: c' D && is "$(values)" 'a#b|a#b|c|d'
ok with_env 'A="one\ntwo \$5' 'three"' "B='it\\'s \$5" "more'" && is "$(values)" $'one\ntwo $5\nthree|it\'s $5\nmore||'
X=x E= ok with_env 'A=${N:-${X}}' 'B=${X:+${X:?why}y}' 'C=${E-unset}' 'D=${E:-empty}${N:+$N}' && is "$(values)" 'x|xy||empty'
untouched 2 with_env 'A=${N:?why}'
# belt warns of an unset variable, and of forms that are usually mistakes.
ok with_env 'A=x${NOT_SET}' && says 'vars.env:1.*NOT_SET' && is "$(values)" 'x|||'
ok with_env 'A= # note' $'B=b\t# note' && says vars.env:1 vars.env:2
is "$(values)" $'# note|b\t# note||'
ok with_env 'A="C:\bin"' && says vars.env:1
is "$(values)" $'C:\bin|||'
ok with_env "A='one' two" && says vars.env:1 && is "$(values)" 'one|||'
ok with_env $'A="one\r' $'two"\r' && says vars.env:1
is "$(values)" $'one\r\ntwo|||'
# It accepts a few forms that Compose does not, UTF-16, and up to 1 MiB.
ok with_env 'B="${N:-one' 'two}"' "A='C:\\data\\'" && is "$(values)" $'C:\\data\\|one\ntwo||'
printf 'A=1\rB=2\r' | iconv -t UTF-16 >wide.env && ok deploy --env-file wide.env && is "$(values)" '1|2||'
seq -f '# %0100g' 11000 >large.env && untouched 1 deploy --env-file large.env && says '1 MiB'
# An env file does not configure the docker client.
service web "$idle"', environment: { a: "$DOCKER_HOST", b: "$DOCKER_CONTEXT" }' && ok with_env DOCKER_HOST=nonsense:// DOCKER_CONTEXT=absent && is "$(values)" 'nonsense://|absent'

# In a stack file, an unset variable is empty. The warning has the file, the line, the variable and the `.env` that sets it, but no value.
service web "$idle"', environment: { a: "x${D}" }' && ok deploy && says 'vars.yml:4: D .*\.env' && omits from-dot && is "$(values)" x
# ${NAME:?reason} stops the deploy.
service web "$idle"', environment: { a: "${D:?set it}" }' && untouched 2 deploy
# Forms that `docker stack` and Compose read differently get Docker's value, and a warning.
service web "$idle"', environment: { a: "${NA:-$B}", b: "$NB-data", c: "${NC:?must be non-empty}" }' && B=b NC=c ok deploy && says 'yml:4.*NA' 'yml:4.*NB' 'yml:4.*NC' && is "$(values)" '$B|data|empty'
service web "$idle"', environment: { a: "${SET:+text}" }' && { SET=1 preview >out 2>err; says 'yml:4.*SET'; }
# Later files add to earlier ones. $$ is a dollar sign.
service web "$idle"', environment: { a: "5$$", b: first }' && echo '{ version: "3.9", services: { web: { environment: { b: second } } } }' | ok deploy -c - && is "$(values)" '5$|second'
# A service's env_file keeps quotes, comments and $, and fills an empty value, with a warning. `export` is refused.
service web "$idle, env_file: web.env" && printf 'a="x" # $y\nb=\n' >web.env && b=filled ok deploy && says web.env:1 web.env:2 && is "$(values)" '"x" # $y|filled'
echo 'export a=1' >web.env && untouched 2 deploy && says web.env:1
# All keys that the client refuses are in one message.
service web 'mem_limit: 1g' && echo 'name: vars' >>vars.yml && untouched 2 deploy && says 'vars.yml:4: services.web.mem_limit' 'vars.yml:5: name'
rm .env

# With only one release, a rollback undoes the changes made by hand.
by_hand() { docker service update -d --no-resolve-image "$@"; }
stack hand && service web "$versioned, $idle" && ok deploy && by_hand --env-add DEBUG=1 hand_web && ok rollback && is "$(value hand_web DEBUG)" null
# A revision has the images, and those that changed.
service web "image: 'localhost:1/box:2', $versioned, $idle" && service new "$idle" && V=2 ok deploy && ok revisions '.[0]'
json '(.images | length) == 2 and (.changes | map([.from, .to])) == [[null, "localhost:1/box:1"], ["localhost:1/box:1", "localhost:1/box:2"]]'
ok belt stack ls hand && has out 'web: localhost:1/box:1 → localhost:1/box:2' 'box:1 \(new\)'
# A rollback returns to the release before, even if services were scaled or updated by hand since, and says what it changed.
by_hand --replicas 1 hand_web && untouched 0 rollback --dry-run && ok rollback && says 'hand_web: .*environment.V' 'box:2 → .*box:1' && is "$(value hand_web V) $(replicas hand_web)" "1 0"
V=3 ok deploy && V=4 ok deploy && by_hand --env-add DEBUG=1 hand_web && ok rollback && is "$(value hand_web DEBUG)" null
is "after an update by hand: $(value hand_web V)" "after an update by hand: 3"
# A deploy first stores the changes made by hand as a revision.
by_hand --env-add DEBUG=2 hand_web && V=5 ok deploy && ok rollback && is "$(value hand_web DEBUG)" 2
# After a failed rollback, the next one returns to the same revision.
stack back && service web "$versioned, $slow" && open_gate && ok deploy && service web "$versioned, $idle" && V=2 ok deploy && V=3 ok deploy
close_gate && exits 1 rollback --to-revision 1 --timeout 1s && open_gate && ok rollback && is "$(value back_web V)" 1
# Failed revisions make room first.
service web "command: ['false'], $once" && exits 1 deploy && service web "$idle" && ok deploy && is "$(revisions 'map(.number)')" '[6,4,3,2,1]'

# --service leaves the other services unchanged, with their old secrets; the revision records the whole stack.
stack some && echo one | tee key.txt spare.txt && top secrets 'key: { file: key.txt }, spare: { file: spare.txt }' && service a "$versioned, secrets: [key], $idle" && service b "$versioned, secrets: [key], $idle" && ok deploy
echo two >key.txt && ok preview --service a --json && json '[.services[].service] == ["some_a"]'
before=$(spec some_b .) && V=2 ok deploy --service a && is "$(value some_a V) $(spec some_b .) $(revisions '.[0].images | length')" "2 $before 2"
# It excludes --prune, and the whole files must be valid.
untouched 2 deploy --service a --prune && service c 'mem_limit: 1g' && untouched 2 deploy --service a
# New content under a fixed name is refused. A secret that belt did not create gets a warning.
drop c && echo two >spare.txt && untouched 2 deploy && says some_spare
docker secret rm some_spare && docker secret create some_spare key.txt && ok deploy && says 'some_spare.*may differ'

# Another stack can be deployed while a deploy waits for its tasks.
stack side && service web "$idle" && stack busy && close_gate && service web "$versioned, $slow" && start first belt stack deploy -c busy.yml busy && eventually 'tasks busy_web'
stack=side ok deploy && signal first 0
# With --wait-for-lock 0s, a deploy exits with 4 while the lock is held.
start holder node -e 'import { openCluster } from "beltkit"; const c = await openCluster({ onEvent: (e) => { if (e.event === "phase-started") { fs.writeSync(1, "ready\n"); child_process.execSync("until [ -e go ]; do sleep 1; done"); } } }); await c.up({}, AbortSignal.timeout(180000)); process.exit(); import fs from "fs"; import child_process from "child_process"'
eventually 'has holder.out ready' && stack=side exits 4 deploy --wait-for-lock 0s
touch go && ok finish holder
# If someone scales or restarts the service, belt prints a note, and waits for the service in its new form.
start scale belt service scale busy_web=2 && eventually 'has first.err scaled'
by_hand --force busy_web && eventually 'has first.err restarted' && open_gate && ok finish first && ok finish scale && is "$(running busy_web)" 2
# The next deploy resets the replicas. Any other change fails it, and belt names the fields.
close_gate && start first V=2 belt stack deploy -c busy.yml busy && eventually 'is "$(value busy_web V) $(replicas busy_web)" "2 1"'
eventually 'by_hand --env-add DEBUG=1 busy_web' && exits 1 finish first && says environment.DEBUG
# After an update with start-first, belt does not wait for the old tasks, and names them.
stack grace && service web "$versioned, stop_grace_period: 1h, deploy: { update_config: { order: start-first } }" && ok deploy && V=2 ok deploy && says 'stop_grace_period.*grace_web.1' && is "$(docker ps -qf name=grace_web | wc -l)" 2
remove_all service && docker kill $(docker ps -qf name=grace_web)
# If Docker has rolled back all that a deploy changed, belt does not suggest a rollback.
stack auto && service web 'command: [sleep, "${FOR:-1d}"], deploy: { update_config: { failure_action: rollback } }' && ok deploy && FOR=never exits 1 deploy && omits 'belt stack rollback'
service new "$idle" && FOR=ever exits 1 deploy && says 'belt stack rollback'
# docs/health.md: a service that publishes a port and exits with 0 is down, unless it is labelled as a one-shot.
stack port && service app "command: ['true'], ports: [{ target: 80, published: 8080, mode: host }], $once" && exits 1 deploy
service app "command: ['true'], ports: [{ target: 80, published: 8080, mode: host }], deploy: { labels: { belt.kind: one-shot }, restart_policy: { condition: none } }" && ok deploy
remove_all service secret
