# yaml-language-server: $schema=./cluster.schema.json
# Three managers with sixteen processors and 4,697 of the smallest droplets: a swarm of 4,700.
#
#   export DIGITALOCEAN_ACCESS_TOKEN=…   (belt policy digitalocean lists the permissions it needs)
#   export OPERATORS=203.0.113.7/32      (your own address, with /32; only it may log in)
#   belt plan swarm3k                    (what it would cost; ask for the droplet limit first)
#
# For completion and checks in an editor, write the schema beside this file:
#   belt schema > cluster.schema.json
version: 1
name: swarm3k
provider: digitalocean

digitalocean:
  region: nyc3 # belt finds a free /16 for the VPC: DigitalOcean's usual /20 is too small
  image: debian-13

host:
  sysctl: large-swarm # neighbor tables, connections and watches for thousands of peers

firewall:
  operators:
    - ${OPERATORS}

swarm:
  addressPools:
    - { base: 10.208.0.0/12, size: 18 } # the ingress network has an address for every node, and for a task on each

limits:
  maxMachines: 4700
  maxFailures: 200 # at this size some always fail, which must not stop the others
  maxHourlyPrice: 40 # US dollars, for all machines

pinToData: true # a service with a volume waits for its node, instead of starting empty on another

groups:
  managers:
    role: manager
    machines: "mg[1:3]"
    size: c-16
    availability: drain # managers manage; tasks run on the nodes
  nodes:
    role: worker
    machines: "node[1:4697]"
    size: 512mb # s-1vcpu-512mb-10gb, the smallest there is
