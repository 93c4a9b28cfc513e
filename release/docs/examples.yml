# An example of each key of the cluster file whose schema does not show one: the page about the file prints it, and a test tries it.
name: shop
provider: hetzner
providers: { mine: ./my-provider.js }
ssh.user: ops
ssh.authorizedKeys: [~/.ssh/id_ed25519.pub]
ssh.jump: ops@bastion.example
engine.version: "29.10"
engine.daemon: { log-driver: local }
engine.mirrors: ["https://mirror.example"]
engine.proxy.http: http://proxy.example:3128
engine.proxy.https: http://proxy.example:3128
engine.proxy.no: [.corp.example]
engine.registries[].server: registry.example.com:5000
engine.registries[].username: shop
engine.registries[].password: ${REGISTRY_PASSWORD}
swarm.certExpiry: 720h
swarm.dataPathPort: 7789
swarm.dataPathAddr: eth1
swarm.taskHistory: 2
swarm.snapshotInterval: 20000
swarm.addressPools[].base: 10.20.0.0/16
swarm.addressPools[].size: 24
firewall.operators: [203.0.113.7/32]
firewall.publish[].ports: [80, 443, 8000-8010, 53/udp]
firewall.publish[].from: any
firewall.publish[].groups: [workers]
limits.maxHourlyPrice: 2.5
host.sysctl: { vm.max_map_count: 262144 }
host.packages: [nfs-common]
host.files[].path: /etc/logrotate.d/shop
host.files[].content: "/srv/shop/*.log { weekly }\n"
host.files[].from: ./motd
host.files[].mode: "600"
host.hooks.afterReach: mkdir -p /srv/shop
host.hooks.beforeJoin: modprobe ip_vs
host.hooks.healthy: test -w /srv/shop
rollout.hold: 2m
rollout.batch: 5
rollout.canary: 2
rollout.maxUnavailable: 3
rollout.surge: 0
rollout.pauseOnFailure: false
rollout.window: Sun 02:00-05:00 Europe/Berlin
backup.to: /srv/backups
backup.every: 6h
backup.keep: 7d,4w
backup.recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
groups.NAME.machines: node[1:5]
groups.NAME.provider: ssh
groups.NAME.size: 2gb
groups.NAME.image: debian-12-docker
groups.NAME.zones: [a, b, c]
groups.NAME.labels: { disk: ssd }
groups.NAME.overrides.NAME.size: 4gb
groups.NAME.overrides.NAME.image: debian-12-docker
groups.NAME.overrides.NAME.labels: { disk: hdd }
groups.NAME.hosts.NAME.address: 203.0.113.11
groups.NAME.hosts.NAME.privateAddress: 10.0.0.11
groups.NAME.hosts.NAME.user: ops
groups.NAME.hosts.NAME.port: 2222
groups.NAME.hosts.NAME.labels: { disk: hdd }
groups.NAME.hosts.NAME.node: w5oq7b2p7pmm2bjrcilk84vk8
aws.region: eu-central-1
aws.profile: work
aws.zones: [a, b]
aws.otherSizes: [t3a.small]
aws.vpc: vpc-0a1b2c3d
aws.subnets: [subnet-0a1b2c3d]
aws.securityGroups: [sg-0a1b2c3d]
aws.instanceProfile: shop-nodes
aws.tags: { team: web }
aws.userData: "#cloud-config"
azure.zones: ["1", "2"]
azure.otherSizes: [Standard_B2as_v2]
azure.diskGiB: 64
azure.resourceGroup: web
azure.subnet: office/machines
azure.securityGroup: web/office
azure.ipRange: 10.20.0.0/20
azure.tags: { team: web }
azure.userData: "#cloud-config"
digitalocean.otherSizes: [s-1vcpu-2gb]
digitalocean.vpc: office
digitalocean.ipRange: 10.20.0.0/20
digitalocean.firewalls: [office]
digitalocean.tags: [web]
digitalocean.userData: "#cloud-config"
hetzner.zones: [fsn1, nbg1]
hetzner.otherSizes: [cpx22]
hetzner.network: office
hetzner.ipRange: 10.20.0.0/16
hetzner.firewalls: [office]
hetzner.labels: { team: web }
hetzner.userData: "#cloud-config"
docker.baseImage: mirror.example.com/library/debian:trixie-slim
docker.subnet: 10.80.0.0/24
local.subnet: 10.80.0.0/24
watch.machines: { mg1: 10.0.0.2 }
watch.prune: 20%
watch.notify.webhook: https://alerts.example/hook
watch.notify.heartbeat: https://checks.example/ping/shop
watch.notify.command: logger -t belt
groups.NAME.extra: "node[4:10]"
