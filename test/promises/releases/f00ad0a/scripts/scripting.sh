# README.md, "In scripts" and "Run a service"; docs/scripting.md in later releases. This release has no commands for stacks or tasks.
# Not checked: exit code 5, which takes a cloud that says no; that ui.perfetto.dev opens the trace. The examples have their own test.
. ~/checks.sh && sed -i 's/"node\[1:2\]"/node1/' cluster.yml

# Exit code 2: the words or the cluster file are wrong, and nothing was touched.
exits 2 belt up --no-such-flag && prints "" && has err no-such-flag
sed 's/role: worker/role: boss/' cluster.yml >bad.yml && exits 2 belt up bad.yml --yes && prints "" && has err bad.yml:6
# Exit code 10: there are changes.
exits 10 belt plan --detailed-exit-code --json && json '[.changes[] | select(.action == "create").machine] == ["mg1", "node1"]'
# Exit code 130: interrupted; the same command goes on.
start up belt up --yes --json && { timeout 90 sh -c 'until grep -q creating up.out; do sleep 0.05; done'; signal up INT; }
exits 130 finish up && json_lines 'last | .event == "finished" and .outcome == "interrupted"'
# Commands that do work print JSON lines, from `started` to `finished`. --trace writes what took how long.
ok belt up --yes --json --trace trace.json && json_lines 'any(.event == "started") and (last | .event == "finished" and .outcome == "done")'
json_lines '["phase-started", "phase-finished", "machine-state", "machine-ready", "verified"] - map(.event) == []'
ok cat trace.json && json '.traceEvents | any(.dur > 0)'
# Exit code 0 also means that there was nothing to do.
ok belt up --yes --json && json_lines 'last.outcome == "unchanged"' && ok belt plan --detailed-exit-code
# Commands that show something print one JSON document.
ok belt ls --json && json '[.machines[].name] == ["mg1", "node1"]'
ok belt status --json && json '.statuses | any(.status == "ready" and .count == 2)'
ok belt inspect node1 --json && json '[.. | strings] | any(. == "node1")'
ok belt cluster ls --json && json '[.clusters[].name] == ["shop"]'
# The completion is a script for bash.
ok belt completion bash && bash -c '. ./out && complete -p belt'
# Without a terminal, a command that would have to ask stops with code 2 and names the flag.
exits 2 belt down shop && has err --yes && on node1 true
# `ssh` passes on the input, and exits with the worst code of the commands.
echo hello | ok belt ssh node1 -- wc -c && prints 6
exits 9 belt ssh mg1,node1 -- 'hostname; [ $(hostname) = mg1 ] && exit 3 || exit 9' && has out '^mg1: +mg1$' '^node1: node1$'

# `belt docker` takes local files and pipes, and runs a service.
tar -C / -c bin/busybox | ok belt --host node1 docker import - localhost:1/box:1
ok belt docker service create -d --name db --constraint node.role==worker --mount source=rows,target=/rows --stop-grace-period 1s --no-resolve-image localhost:1/box:1 /bin/busybox sh -c 'echo row >/rows/table; /bin/busybox sleep 1d'
eventually "ok belt docker service ps db --format '{{.Name}} {{.Node}} {{.CurrentState}}' && has out '^db.1 node1 Running'"
exits 1 belt docker service ps nothing && has err 'no such service'
# Exit code 4: refused by a guard, for the quorum, for data or for a removal.
exits 4 belt swarm demote mg1 --yes
exits 4 belt rm node1 --yes && has err rows && has cluster.yml node1
ok belt docker service rm db && cp cluster.yml whole.yml && sed -i /workers:/d cluster.yml && exits 4 belt up --yes && says --allow-remove
cp whole.yml cluster.yml && on node1 true
# Exit code 255: a connection failed. Exit code 3: partly done, with what is left and the command that goes on.
on node1 'mount --bind /dev/null ~/.ssh/authorized_keys' && exits 255 belt ssh node1 -- true
exits 3 belt up --yes --json && json_lines 'any(.event == "phase-failed" and .machine == "node1") and (last | .outcome == "partial" and (tostring | test("node1") and test("belt ")))'
# Exit code 1: failed, with the reason on stderr.
exits 1 belt status --wait ready=3 --timeout 1s && has err ready
# Results are on stdout, and progress is on stderr.
ok belt down shop --yes && has out 'shop is down' && has err 'mg1.*: removed' && lacks out 'mg1.*: removed'

# The library prints nothing, and emits the events.
ok node scripting.mjs && omits .
