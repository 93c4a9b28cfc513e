# yaml-language-server: $schema=./cluster.schema.json
# Three managers in three locations of Hetzner Cloud and four workers, with web ports open to everyone.
#
#   export HCLOUD_TOKEN=…                (an API token of the project; belt policy hetzner says which)
#   export OPERATORS=203.0.113.7/32      (your own address, with /32; only it may log in)
#   belt up hetzner-ha
#
# For completion and checks in an editor, write the schema beside this file:
#   belt schema > cluster.schema.json
version: 1
name: hetzner-ha
provider: hetzner

hetzner:
  region: eu-central
  image: debian-13
  size: cx23 # or an ARM type such as cax11: the image follows
  otherSizes:
    - cpx22 # used if no location has capacity for the size above
  ipRange: 10.98.0.0/16 # the cluster's own network

firewall:
  operators:
    - ${OPERATORS}
  publish:
    - ports:
        - 80
        - 443
      from: any

# One address for the workers. Hetzner bills the balancer by the hour. It reaches the workers over the
# private network, so firewall.publish can then go.
# balancer:
#   groups: [workers]
#   ports: [80, 443]

# Names for that address, in a zone that already exists in the project.
# dns:
#   zone: example.com
#   records: { "@": balancer, www: balancer }

limits:
  maxHourlyPrice: 0.3 # euros, for all machines, without tax; enough for seven cpx22

pinToData: true # a service with a volume waits for its node, instead of starting empty on another

groups:
  managers:
    role: manager
    machines: "mg[1:3]" # one may fail, and so may a location
    zones:
      - fsn1
      - nbg1
      - hel1
    availability: drain # managers manage; tasks run on the workers
  workers:
    role: worker
    machines: "node[1:4]"
    # disks: { data: { size: 100, mount: /srv/data } } # in GiB; a disk outlives its machine
