# docs/stacks.md: revisions, secrets and configs, and what a deploy leaves alone or refuses.
. ~/checks.sh && cluster mg1

# Each deploy with a change stores a revision in the swarm. `diff` hides the values of variables.
stack shop && service web "$versioned, $idle" && ok deploy && V=2 ok deploy && V=3 ok deploy && is "$(revisions 'map(.number)')" '[3,2,1]'
V=hidden-value ok preview && says shop_web && omits hidden-value
# A rollback needs no docker client, and returns to the good revision before; a second one goes forth again.
ok without_docker stack rollback shop && is "$(value shop_web V)" 2
ok rollback && is "$(value shop_web V)" 3
# Any operator can roll back, without the files. --to selects a revision.
belt export shop.age && mkdir -p ~/other/.belt && (cd ~/other && belt import ../shop/shop.age && ok rollback --to 1) && is "$(value shop_web V)" 1
untouched 2 rollback --to 99
# A stack keeps five revisions; the oldest go first.
is "$(revisions 'map(.number)')" '[6,5,4,3,2]'
# The last good one is always among them.
service web "$versioned, $slow" && (for v in 11 12 13 14 15; do V=$v exits 1 deploy --timeout 1s || exit; done)
is "$(revisions 'length <= 5 and any(.number == 6)')" true
# After an interrupted deploy, a rollback returns to the last good revision.
start first V=16 belt stack deploy -c shop.yml shop && eventually 'is "$(value shop_web V)" 16' && signal first INT && exits 130 finish first
ok rollback && is "$(value shop_web V) $(replicas shop_web)" "1 0"

# Services that have left the files stay, unless --prune removes them, after the others have converged.
stack left && service old "$idle" && service web "$idle" && ok deploy && drop old && ok deploy && is "$(names service)" "left_old left_web"
service new "command: ['false'], $once" && exits 1 deploy --prune && is "$(names service)" "left_new left_old left_web"
service new "$idle" && ok deploy --prune && is "$(names service)" "left_new left_web"
# A rollback removes the services that later deploys added, and brings back pruned ones.
ok rollback && is "$(names service)" "left_old left_web"
# In a rollback, a job whose spec changes runs again. What it did to data stays.
stack jobs && service job "$versioned, $job"', volumes: ["/srv:/srv"], command: [sh, -c, "echo $$V >>/srv/runs"]'
ok deploy && V=2 ok deploy && ok rollback && is "$(on mg1 'xargs </srv/runs')" "1 2 1"

# A changed mode, a port that another service has, and a missing external network, secret or config are refused before any change.
stack no && service a "$versioned, $idle" && service web "$idle" && ok deploy
service web 'deploy: { mode: global }' && V=2 untouched 2 deploy && says no_web
docker service create -d --name holder --replicas 0 -p 8080:80 --no-resolve-image localhost:1/box:1
service web "ports: ['8080:80'], $idle" && V=2 untouched 2 deploy && says 8080 holder
service web "networks: [absent], $idle" && top networks 'absent: { external: true }' && V=2 untouched 2 deploy && says absent
drop networks && service web "secrets: [absent], $idle" && top secrets 'absent: { external: true }' && V=2 untouched 2 deploy && says absent
drop secrets && service web "configs: [absent], $idle" && top configs 'absent: { external: true }' && V=2 untouched 2 deploy && says absent

# Secrets and configs are named after their content, and their paths in the container stay the same.
stack keys && echo first-key | tee key.txt spare.txt && echo first-page >page.txt && docker secret create shared key.txt
top secrets 'key: { file: key.txt }, spare: { file: spare.txt }, shared: { external: true }' && top configs 'page: { file: page.txt }' && top volumes 'data: {}'
service web 'secrets: [key, shared], configs: [page]' && service db 'volumes: ["data:/data"]' && service off "$versioned, $idle" && ok deploy
key=$(names secret keys_key) && [[ "$key $(names config)" =~ ^keys_key_[0-9a-f]{12}\ keys_page_[0-9a-f]{12}$ ]]
is "$(inside keys_web cat /run/secrets/key /page | xargs)" "first-key first-page"
# The hash is salted.
ok sha256sum key.txt && omits "${key##*_}"
# External ones keep their names, and so do those that no service uses.
is "$(names secret '')" "$key keys_spare shared"
# A revision is a compressed config with the names of secrets and configs, never their content.
docker config inspect $(names config belt-keys) | jq -r '.[0].Spec.Data' | base64 -d | node -p 'String(zlib.brotliDecompressSync(fs.readFileSync(0)))' >revision && has revision "$key" V=1 && lacks revision 'first-|Zmlyc3Qt'
# A changed file rolls the services that use it, and no others.
before=$(tasks keys_db) && echo second-key >key.txt && ok deploy && is "$(inside keys_web cat /run/secrets/key) $(tasks keys_db)" "second-key $before"
# The old secret is removed once no revision needs it.
is "$(names secret "$key")" "$key"
service web "secrets: [key], $idle" && service db "volumes: ['data:/data'], $idle" && (for v in 2 3 4 5; do V=$v ok deploy || exit; done) && is "$(names secret "$key")" ""
# `stack rm` leaves volumes and what is external.
ok belt stack rm keys --yes && is "$(names service)$(names config '.*keys')" "" && is "$(names volume) $(names secret '')" "keys_data shared"

# A stack of plain docker is taken over. Its services with secrets roll once, and `diff` says so.
stack plain && top secrets 'key: { file: key.txt }' && service web 'secrets: [key]' && service db
docker stack deploy -d --resolve-image never -c plain.yml plain && eventually 'is "$(running plain_web plain_db)" 2'
ok preview --json && json '.isTakeover and [.services[] | select(.restarts).service] == ["plain_web"]'
before=$(tasks plain_db) && ok deploy && is "$(tasks plain_db) $(states plain_web)" "$before Running Shutdown" && ok preview --detailed-exit-code
# Its old secrets stay until `rm`, and `docker stack deploy` of the same files still works.
is "$(names secret 'plain_key$')" plain_key
docker stack deploy -d --resolve-image never -c plain.yml plain && eventually 'is "$(states plain_web)" "Running Shutdown Shutdown"'
ok belt stack rm plain --yes && is "$(names secret)$(docker ps -qf name=plain_)" ""

# The revisions of all stacks stay under 1 MiB, and one under 480 KiB.
noise() { head -c "$1" /dev/urandom | base64 -w 30000 | nl -nln -w1 -s= | sed s/^/N/ >noise.env; }
stack large && service web "env_file: noise.env, $idle" && (for _ in 1 2 3 4; do noise 300000 && ok deploy || exit; done) && is "$(revisions 'map(.number)')" '[4,3,2]'
noise 520000 && untouched 2 deploy
remove_all service secret
