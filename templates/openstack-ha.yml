# yaml-language-server: $schema=./cluster.schema.json
# Three managers and four workers in an OpenStack cloud, with web ports open to everyone.
#
#   export OS_CLOUD=…                    (a cloud in your clouds.yaml; or source your openrc file)
#   export IMAGE=debian-13               (as your cloud names Debian or Ubuntu; belt plan lists the names)
#   export OPERATORS=203.0.113.7/32      (your own address, with /32; only it may log in)
#   belt up openstack-ha
#
# For completion and checks in an editor, write the schema beside this file:
#   belt schema > cluster.schema.json
version: 1
name: openstack-ha
provider: openstack

openstack:
  image: ${IMAGE:-debian-13}
  size: 2gb # the smallest flavor with this much memory, or a flavor's name
  # externalNetwork: public # if the cloud has several

firewall:
  operators:
    - ${OPERATORS}
  publish:
    - ports:
        - 80
        - 443
      from: any

# One address for the workers: HAProxy on a machine outside the swarm. It needs the group edge below.
# balancer:
#   on: edge
#   groups: [workers]
#   ports: [80, 443]

pinToData: true # a service with a volume waits for its node, instead of starting empty on another

groups:
  managers:
    role: manager
    machines: "mg[1:3]" # one may fail; they are spread over the cloud's zones
    availability: drain # managers manage; tasks run on the workers
  workers:
    role: worker
    machines: "node[1:4]"
    # disks: { data: { size: 100, mount: /srv/data } } # in GiB; a disk outlives its machine
  # edge: { role: none, machines: edge1 }
