# docs/power.md, and docs/guards.md: one worker does not stop while its service could start on the other, without its data
belt up --yes
tar -C / -cf box.tar bin/busybox && belt docker import - localhost:1/box:1 <box.tar
belt docker save localhost:1/box:1 >image.tar && belt push --input image.tar
belt swarm drain node2
belt docker service create --name db --constraint node.role==worker --mount source=rows,target=/rows --stop-grace-period 1s --no-resolve-image localhost:1/box:1 /bin/busybox sh -c 'echo row >>/rows/table; /bin/busybox sleep 1d'
belt swarm activate node2
belt stop node1 --yes
belt stop node2
belt start node2
belt restart node2
belt restart --engine node2
belt status --wait ready=3 --timeout 60s
belt status --check
