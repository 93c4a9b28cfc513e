# yaml-language-server: $schema=./cluster.schema.json
# Three managers in three zones of AWS and four workers, with web ports open to everyone.
# They need 14 vCPUs, and a new account may have only 5: ask for more under Service Quotas (Running On-Demand Standard instances).
#
#   aws sso login                        (or any other credentials; belt policy aws lists the permissions they need)
#   export OPERATORS=203.0.113.7/32      (your own address, with /32; only it may log in)
#   belt up aws-ha
#
# For completion and checks in an editor, write the schema beside this file:
#   belt schema > cluster.schema.json
version: 1
name: aws-ha
provider: aws

aws:
  region: us-east-1
  image: debian-13
  size: t3.small # or an amount of memory, such as 2gb
  otherSizes:
    - t3a.small # used if no zone has capacity for the size above
  ipRange: 10.200.0.0/16 # the cluster's own network

firewall:
  operators:
    - ${OPERATORS}
  publish:
    - ports:
        - 80
        - 443
      from: any

# One DNS name for the workers. AWS bills the network load balancer by the hour and by its traffic.
# balancer:
#   groups: [workers]
#   ports: [80, 443]

# Your own names for the balancer, in a public zone that already exists in Route 53.
# dns:
#   zone: example.com
#   records: { "@": balancer, www: balancer }

pinToData: true # a service with a volume waits for its node, instead of starting empty on another

groups:
  managers:
    role: manager
    machines: "mg[1:3]" # one may fail, and so may a zone
    zones:
      - a
      - b
      - c
    availability: drain # managers manage; tasks run on the workers
  workers:
    role: worker
    machines: "node[1:4]"
    # disks: { data: { size: 100, mount: /srv/data } } # in GiB; a disk outlives its machine
    zones:
      - a # each node has its zone in the label belt.zone
      - b
      - c
