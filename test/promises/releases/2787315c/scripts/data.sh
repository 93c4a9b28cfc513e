# docs/stacks.md, "Services with data", and what docs/tasks.md says of several nodes.
# Not checked: that the first lines wait at most 14 seconds for a silent node, which only a clock can show.
. ~/checks.sh && cluster mg1 node1
pinned='deploy: { placement: { constraints: ["node.hostname==${NODE:-node1}"] } }'

# Without a constraint, `diff` warns that an update may start a service with an empty volume.
stack shop && top volumes 'data: {}' && service db "volumes: ['data:/data'], $pinned" && ok deploy && ok belt exec shop_db -- sh -c 'echo 42 >/data/orders'
service db "volumes: ['data:/data'], $versioned" && ok preview --json && json '.warnings | any(test("shop_db"))'
# Constraints that move a service away from its data are refused.
service db "volumes: ['data:/data'], $pinned" && NODE=mg1 untouched 4 deploy --json && json_lines 'last.error.code == "guard.data"'
# A one-off task has the service's constraints and mounts.
ok belt run shop_db -- cat /data/orders && prints 42
# A renamed service that takes over a volume starts only when --prune has stopped the old one; a rollback does the same.
writing='volumes: ["data:/data"], stop_grace_period: 4s, command: [sh, -c, "while hostname >>/data/writers; do sleep 0.3; done"]'
turns() { ok belt exec "$1" -- uniq /data/writers && is "$(wc -l <out)" "$2"; }
service db "$writing, $pinned" && ok deploy && drop db && service store "$writing, $pinned"
ok deploy --prune && is "$(names service)" shop_store && turns shop_store 2
ok rollback && is "$(names service)" shop_db && turns shop_db 3
# --move-local-volumes permits the move. The volume stays on its node.
drop store && service db "volumes: ['data:/data'], $pinned" && NODE=mg1 ok deploy --move-local-volumes && ok inside shop_db ls /data && prints ""
is "$(on node1 'cat /var/lib/docker/volumes/shop_data/_data/orders')" 42
# The label belt.data=disposable exempts a service's data.
stack cache && service db 'volumes: ["/srv:/data"], deploy: { labels: { belt.data: disposable }, placement: { constraints: ["node.hostname==$NODE"] } }'
NODE=node1 ok deploy && NODE=mg1 ok deploy && inside cache_db true
# A renamed service takes over a port.
stack port && service old "ports: ['8080:80'], $idle" && ok deploy && drop old && service new "ports: ['8080:80'], $idle" && ok deploy --prune && is "$(names service)" port_new

# A task is named by its node's name or id, and belt finds the node.
stack all && service web 'hostname: "{{.Node.Hostname}}", command: [sh, -c, "hostname; sleep 1d"], deploy: { mode: global }' && service far "$pinned" && ok deploy
ok belt exec all_web.node1 -- hostname && prints node1
ok belt exec "all_web.$(docker node inspect -f '{{.ID}}' mg1)" -- hostname && prints mg1
# The lines of all nodes are merged by time.
say() { belt exec "all_web.$1" -- sh -c "echo $2 >/proc/1/fd/1"; }
say node1 one && say mg1 two && say node1 three && ok belt logs all_web --json && json_lines 'map(.text // empty)[2:] == ["one", "two", "three"]'
# --follow resumes a broken connection after the last line that it got.
start follow belt logs all_web.node1 --follow --json && eventually 'has follow.out three'
exits 255 on node1 'kill $(ss -Htnp state established sport = :22 | grep -o "pid=[0-9]*" | cut -c5-); sleep 5'
say node1 four && eventually 'has follow.out four'
signal follow INT && exits 130 finish follow && json_lines 'map(select(.event == "log").text) == ["node1", "one", "three", "four"]'
# A one-off task is never moved: a drain of its node ends it.
start run belt run all_far -- sh -c 'echo begun; sleep 1d' && eventually 'has run.out begun' && docker node update --availability drain node1
! finish run && is "$(<run.out)" begun && is "$(names service belt-run)" ""
docker node update --availability active node1 && eventually 'is "$(running all_web)" 2'
# A node that does not answer is named on stderr: `exec` exits with 255, `logs` and `stats` with 3.
on node1 'systemctl stop ssh.socket ssh.service && systemd-run sh -c "docker wait $(docker ps -qf name=all_web); systemctl start ssh"'
exits 255 belt exec all_web.node1 -- true
exits 3 belt logs all_web && has out ': +two$' && is "$(grep -c node1 err)" 1
exits 3 belt stats all_web --json && json '[.tasks[].node] == ["mg1"] and [.failures[].node] == ["node1"]'
remove_all service volume && eventually 'on node1 true'
