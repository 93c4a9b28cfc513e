# yaml-language-server: $schema=./cluster.schema.json
# Three managers with eight processors and 2,300 of the smallest droplets, in one swarm.
#
#   export DIGITALOCEAN_ACCESS_TOKEN=…   (belt policy digitalocean lists the permissions it needs)
#   export OPERATORS=203.0.113.7/32      (your own address, with /32; only it may log in)
#   belt plan swarm2k                    (what it would cost; ask for the droplet limit first)
#
# For completion and checks in an editor, write the schema beside this file:
#   belt schema > cluster.schema.json
version: 1
name: swarm2k
provider: digitalocean

digitalocean:
  region: nyc3
  image: debian-13

host:
  sysctl: large-swarm # neighbor tables, connections and watches for thousands of peers

firewall:
  operators:
    - ${OPERATORS}

swarm:
  addressPools:
    - { base: 192.168.0.0/16, size: 20 } # every node has an address in the ingress network

limits:
  maxMachines: 2303
  maxFailures: 100 # at this size some always fail, which must not stop the others
  maxHourlyPrice: 25 # US dollars, for all machines

pinToData: true # a service with a volume waits for its node, instead of starting empty on another

groups:
  managers:
    role: manager
    machines: "mg[1:3]"
    size: s-8vcpu-16gb
    availability: drain # managers manage; tasks run on the nodes
  nodes:
    role: worker
    machines: "node[1:2300]"
    size: 512mb # s-1vcpu-512mb-10gb, the smallest there is
