# yaml-language-server: $schema=./cluster.schema.json
# One manager and two workers on DigitalOcean, with web ports open to everyone.
#
#   export DIGITALOCEAN_ACCESS_TOKEN=…   (belt policy digitalocean lists the permissions it needs)
#   export OPERATORS=203.0.113.7/32      (your own address, with /32; only it may log in)
#   belt up do-small
#
# For completion and checks in an editor, write the schema beside this file:
#   belt schema > cluster.schema.json
version: 1
name: do-small
provider: digitalocean

digitalocean:
  region: nyc3
  image: debian-13
  size: s-1vcpu-1gb # or an amount of memory, such as 2gb
  otherSizes:
    - s-1vcpu-1gb-amd # used if the size above is sold out

firewall:
  operators:
    - ${OPERATORS}
  publish:
    - ports:
        - 80
        - 443
      from: any

# One address for the workers. DigitalOcean bills the balancer: 12 US dollars a month.
# balancer:
#   groups: [workers]
#   ports: [80, 443]

# Names for that address, in a domain that already exists at DigitalOcean.
# dns:
#   zone: example.com
#   records: { "@": balancer, www: balancer }

limits:
  maxHourlyPrice: 0.1 # US dollars, for all machines

pinToData: true # a service with a volume waits for its node, instead of starting empty on another

groups:
  managers:
    role: manager
    machines: "mg1"
  workers:
    role: worker
    machines: "node[1:2]"
    # disks: { data: { size: 100, mount: /srv/data } } # in GiB; a disk outlives its machine
