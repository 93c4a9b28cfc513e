# yaml-language-server: $schema=./cluster.schema.json
# One manager and two workers on this host: a first swarm to try things on.
#
# For completion and checks in an editor, write the schema beside this file:
#   belt schema > cluster.schema.json
version: 1
name: quickstart
provider: local # real machines on this host, by systemd-nspawn; needs root

local:
  image: debian-13-docker # includes the engine; on debian-13, belt installs it

pinToData: true # a service with a volume waits for its node, instead of starting empty on another

groups:
  managers:
    role: manager
    machines: mg1
  workers:
    role: worker
    machines: "node[1:2]"
