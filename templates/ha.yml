# yaml-language-server: $schema=./cluster.schema.json
# Three managers, of which one may fail, and five workers on this host.
#
# For completion and checks in an editor, write the schema beside this file:
#   belt schema > cluster.schema.json
version: 1
name: ha
provider: local # real machines on this host, by systemd-nspawn; needs root

local:
  image: debian-13-docker # includes the engine; on debian-13, belt installs it

swarm:
  advertise: private # nodes talk to each other by their private addresses

# One address in front of the workers: HAProxy on the group edge, which is commented out below too.
# balancer:
#   on: edge
#   groups: [workers]
#   ports: [80, 443]

pinToData: true # a service with a volume waits for its node, instead of starting empty on another

groups:
  managers:
    role: manager
    machines: "mg[1:3]" # an odd number: the swarm works while more than half are up
    availability: drain # managers manage; tasks run on the workers
  workers:
    role: worker
    machines: "node[1:5]"
    labels: { tier: app } # for constraints such as node.labels.tier == app
  # edge:
  #   role: none # outside the swarm
  #   machines: lb1
