# docs/reference/stacks.md, "Checks before a deploy" and "Services with data", row by row.
# Not checked: the firewall's ports, since local machines have no firewall; a watcher's `extra` machines; volumes on a server;
# a registry that says that an image does not exist.
. ~/checks.sh && cluster mg1 node1
warns() { ok preview --json "${@:2}" && json ".refusals == null and (.warnings | any(test(\"$1\")))"; }
refuses() { untouched "$1" deploy && has err "$2" '^next: '; }
at() { echo "deploy: { placement: { constraints: [node.hostname==$1] }${2:+, $2} }"; }

# An existing network has other settings: `diff` says that a deploy would be refused. Other labels get a warning.
stack net && service web "$idle" && top networks 'default: { ipam: { config: [{ subnet: 10.77.0.0/24 }] } }' && ok deploy
top networks 'default: { internal: true }' && refuses 2 internal
exits 10 preview --json --detailed-exit-code && json '(.refusals | length) == 1 and .refusals - .warnings == []'
top networks 'default: { ipam: { config: [{ subnet: 10.78.0.0/24 }] } }' && refuses 2 10.78.0.0
top networks 'default: { labels: { team: a } }' && warns team
# A new network overlaps another, has the name of a local one, or has a single-host driver; an external one is local.
docker network create lan && service web "networks: [back], $idle" && top networks 'back: { ipam: { config: [{ subnet: 10.77.0.0/25 }] } }' && refuses 2 overlaps
top networks 'back: { name: lan }' && refuses 2 lan
top networks 'back: { driver: bridge }' && refuses 2 bridge
top networks 'back: { name: lan, external: true }' && refuses 2 lan
# A network that has left the files stays, and the warning has the command that removes it. The library's onWarning receives it.
top networks 'back: {}' && ok node -e 'import { openCluster } from "beltkit"; await using c = await openCluster({}); await c.stacks.deploy({ name: "net", files: ["net.yml"] }, { onWarning: console.log }, AbortSignal.timeout(180000))'
is "$(names network)" "net_back net_default" && $(grep -o 'belt docker network rm [a-z_]*' out) && is "$(names network)" net_back
# A rollback only warns of a network that differs.
docker network create -d overlay --internal --label com.docker.stack.namespace=net net_default && ok rollback && says 'net_default.*internal'
# A new network has too few addresses. This release checks that only for a network without a subnet of its own.
service web 'networks: [tiny], deploy: { replicas: 300 }' && top networks 'tiny: {}' && warns net_tiny

# An existing volume has other options, which only warns if the files never set any; or other labels.
stack vol && docker volume create -o type=none -o o=bind -o device=/srv vol_share && service db "volumes: ['share:/data'], $(at mg1)" && top volumes 'share: {}' && warns vol_share
docker volume create vol_plain && top volumes 'share: { name: vol_plain, labels: { team: a } }' && warns team
top volumes 'share: { driver_opts: { type: none, o: bind, device: /mnt } }' && refuses 2 'device is /srv, not /mnt'
# An external volume or the source of a bind mount is missing: on some nodes, on all, or on one of a global service.
stack outer && top volumes 'vol_plain: { external: true }' && service db 'volumes: ["vol_plain:/data"]' && warns 'vol_plain is missing on node1'
service db "volumes: ['vol_plain:/data'], $(at node1)" && refuses 2 vol_plain
stack every && docker volume create half && top volumes 'half: { external: true }' && service db 'volumes: ["half:/data"], deploy: { mode: global }' && refuses 2 half
stack bind && on mg1 'mkdir /srv/here' && service db 'volumes: ["/srv/here:/data"]' && warns 'missing on node1'
service db "volumes: ['/srv/here:/data'], $(at node1)" && refuses 1 /srv/here
service db 'volumes: ["/srv/here:/data"], deploy: { mode: global }' && refuses 1 /srv/here

# Ports: swapped, moved, taken by the routing mesh, free on too few nodes, twice, or with dnsrr. A job with update_config.
stack port && service a "ports: ['81:80'], $idle" && service b "ports: ['82:80'], $idle" && ok deploy
service a "ports: ['82:80'], $idle" && service b "ports: ['81:80'], $idle" && refuses 2 port_a
service b "$idle" && ok deploy && is "$(spec port_a '.EndpointSpec.Ports[0].PublishedPort')" 82
service c 'ports: [{ target: 80, published: 82, mode: host }]' && refuses 2 82
service c 'ports: [{ target: 80, published: 83, mode: host }], deploy: { replicas: 3 }' && refuses 1 83
service c 'ports: ["84:80", "84:81"]' && refuses 2 84
service c 'ports: ["85:80"], deploy: { endpoint_mode: dnsrr }' && refuses 2 dnsrr
service c 'deploy: { mode: replicated-job, update_config: { parallelism: 1 } }' && refuses 2 update_config

# No node meets the constraints. With --grace that is a warning, and the task waits.
stack fit && service web "$(at nowhere)" && refuses 1 nowhere
exits 1 deploy --grace 1s && is "$(states fit_web)" Pending
# The nodes that meet them are drained, paused, or machines of the file that have not joined. A global service misses a drained node.
stack fit && docker node update --availability drain node1 && service web "$(at node1)" && refuses 1 drained
stack fit && service web 'deploy: { mode: global }' && warns node1
docker node update --availability pause node1 && service web "$(at node1)" && warns paused
docker node update --availability active node1 && cp cluster.yml kept.yml && sed -i 's/node1/"node[1:2]"/' cluster.yml && service web "$(at node2)" && warns node2
cp kept.yml cluster.yml
# The labels belt.needs and belt.optional.
service web "$(at node1 'mode: global, labels: { belt.needs: node.role == manager }')" && refuses 1 manager
service web "$(at nowhere 'mode: global, labels: { belt.optional: no graphs }')" && ok deploy && says 'no graphs'
# Running tasks do not move for a new limit or preference.
stack many && service web 'deploy: { replicas: 3 }' && ok deploy && service web 'deploy: { replicas: 3, placement: { max_replicas_per_node: 1 } }' && warns max_replicas_per_node
service web 'deploy: { replicas: 3, placement: { preferences: [{ spread: node.labels.zone }] } }' && warns preferences
# A new image is on only some nodes, or on none.
docker tag localhost:1/box:{1,3} && service web 'image: "localhost:1/box:3"' && warns node1
service web 'image: "localhost:1/box:4"' && refuses 1 box:4

# A renamed volume, another target or a removed mount leaves data behind: a warning with its size, and a refusal with belt.data=keep.
keep='labels: { belt.data: keep }' single='labels: { belt.move: stop-first }' data="volumes: ['data:/data']"
stack shop && top volumes 'data: {}, other: {}' && service db "$data, $(at mg1)" && service tmp "volumes: [/data], $(at mg1)" && ok deploy && inside shop_db cp /bin/busybox /data && inside shop_tmp touch /data/a
service db "volumes: ['other:/data'], $(at mg1)" && warns 'shop_data.*mg1' && says '[0-9] Mi?B'
(for mounts in "'other:/data'" "'data:/elsewhere'" ""; do service db "volumes: [$mounts], $(at mg1 "$keep")" && refuses 4 shop_data || exit; done)
# An update deletes an anonymous volume.
service db "$data, $(at mg1)" && service tmp "$versioned, volumes: [/data], $(at mg1)" && warns shop_tmp
service tmp "$versioned, volumes: [/data], $(at mg1 "$keep")" && refuses 4 shop_tmp
# A renamed stack and a pruned service are never refused.
drop tmp && service db "$data, $(at mg1 "$keep")" && cp shop.yml store.yml && stack=store warns shop_data
drop db && service off "$idle" && warns shop_data --prune
# Two tasks write at once, by start-first, by replicas or as two services: a warning, and a refusal with belt.move=stop-first.
service db "$versioned, $data, $(at mg1 'update_config: { order: start-first }')" && warns start-first
service db "$versioned, $data, $(at mg1 "$single, update_config: { order: start-first }")" && refuses 4 start-first
service db "$versioned, $data, $(at mg1 "$single, update_config: { failure_action: rollback }, rollback_config: { order: start-first }")" && refuses 4 rollback_config
service db "$data, $(at mg1 'replicas: 2')" && warns '2 replicas' && service db "$data, $(at mg1 "$single, replicas: 2")" && refuses 4 '2 replicas'
service db "$data, $(at mg1)" && service twin "$data, $(at mg1)" && warns 'shop_twin.*shop_db'
(stack=store && top volumes 'data: { name: shop_data }' && service db "$data, $(at mg1 "$single")" && refuses 4 shop_db)
# belt.move=start-first and belt.data=disposable turn the warnings off.
drop twin && (for label in 'move: start-first' 'data: disposable'; do service db "$data, $(at mg1 "replicas: 2, labels: { belt.$label }")" && ok preview --json && json '.warnings == []' || exit; done)
# drain.localVolumes: move permits constraints that exclude the node with the data. The page promises a warning; this release gives none.
service db "$data, $(at node1)" && refuses 4 shop_data && echo 'drain: { localVolumes: move }' >>cluster.yml && ok preview --json && json '.refusals == null'
# --allow-data-loss overrides a refusal.
service db "$(at mg1 "$keep")" && ok deploy --allow-data-loss && is "$(spec shop_db .TaskTemplate.ContainerSpec.Mounts)" null
# The paths of an unreachable node are unknown.
engine node1 run -d --name outage localhost:1/box:1 && on node1 'systemctl stop ssh.socket ssh.service && systemd-run sh -c "docker wait outage; systemctl start ssh"'
stack dark && service db "volumes: ['/srv/here:/data'], $(at node1)" && warns node1
engine node1 kill outage && eventually 'on node1 true' && eventually 'remove_all service volume'
