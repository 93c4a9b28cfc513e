# What docs/scripting.md adds to the first release's scripting.sh, and the stacks of docs/registries.md, which are plain docker's.
# Not checked: the event `waiting`, which comes only after a time.
. ~/checks.sh && cluster mg1

# A failure prints the error in place of the document, or in the last line.
exits 2 belt inspect nobody --json && json '.version == 1 and (.error | .code == "usage.no-such-machine" and (.message | test("nobody")) and .hint > "")'
echo 'groups: [' >bad.yml && exits 2 belt plan bad.yml --json && json '.error.code == "spec.invalid"'
exits 2 belt down shop --json && json_lines 'last.error | .code == "usage.confirmation-needed" and (tostring | test("--yes"))'
exits 4 belt swarm demote mg1 --yes --json && json_lines 'last.error.code == "guard.quorum"'
# Progress comes as plain lines without a terminal, and wherever CI is set.
redrawn=$'\e\\[[0-9?]*[AGJKl]' && ok at_terminal 'belt up --yes' && says "$redrawn"
CI=true ok at_terminal 'belt up --yes' && omits "$redrawn" && ok belt up --yes && omits $'\e'
# --log-format json prints the log on stderr in pino's format, and --log-level only the lines from that level up.
ok belt up --yes --log-format json && mv err out && json_lines 'any(.level == 30) and all(.level and .time and .msg)'
exits 4 belt swarm demote mg1 --yes --log-format json --log-level warn && grep '^{' err >out && json_lines 'all(.level >= 40)'
# Without file, template or name, the library opens the same cluster as `belt up`.
ok node -e 'import { openCluster } from "beltkit"; await using c = await openCluster({}); console.log(c.spec.name)' && prints shop
# `belt docker stack deploy` reads local files and the environment, and fails as docker does.
stack shop && service web "$versioned, $idle" && V=2 ok belt docker stack deploy -d --with-registry-auth -c shop.yml shop && is "$(value shop_web V)" 2
untouched 1 belt docker stack deploy -d -c bad.yml shop
# Exit code 6: no manager answers.
on mg1 'systemctl stop docker.socket docker' && exits 6 belt status && exits 6 belt plan
on mg1 'systemctl start docker' && eventually 'belt status' && remove_all service
