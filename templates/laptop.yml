# yaml-language-server: $schema=./cluster.schema.json
# One manager and two workers as containers on your own Docker: a first swarm without root.
#
# For completion and checks in an editor, write the schema beside this file:
#   belt schema > cluster.schema.json
version: 1
name: laptop
provider: docker # each machine is a privileged container with systemd, sshd and its own engine

firewall:
  publish:
    - { ports: [8080], from: any } # answers on 127.0.0.1 only; belt up says at which port

# One address in front of the workers: HAProxy on the group edge, which is commented out below too.
# balancer:
#   on: edge
#   groups: [workers]
#   ports: [{ port: 8443, to: 443 }]

pinToData: true # a service with a volume waits for its node, instead of starting empty on another

groups:
  managers:
    role: manager
    machines: mg1
  workers:
    role: worker
    machines: "node[1:2]"
  # edge:
  #   role: none # outside the swarm
  #   machines: lb1
