# yaml-language-server: $schema=./cluster.schema.json
# Three managers in three zones of Azure and four workers, with web ports open to everyone.
# They need 14 vCPUs in the location, of the families Bsv2 or DSv5, and 7 public addresses. A new subscription may have
# fewer, or none of a family: ask for more under Quotas in the portal.
#
#   az login
#   export AZURE_SUBSCRIPTION_ID=…       (az account show --query id -o tsv)
#   export OPERATORS=203.0.113.7/32      (your own address, with /32; only it may log in)
#   belt up azure-ha
#
# For completion and checks in an editor, write the schema beside this file:
#   belt schema > cluster.schema.json
version: 1
name: azure-ha
provider: azure

azure:
  location: centralus
  image: debian-13
  size: Standard_B2s_v2
  otherSizes:
    - Standard_D2s_v5 # used if the size above has no capacity or no quota
  ipRange: 10.10.0.0/20 # the cluster's own network

firewall:
  operators:
    - ${OPERATORS}
  publish:
    - ports:
        - 80
        - 443
      from: any

# One address for the workers. Azure bills the balancer and its address by the hour.
# balancer:
#   groups: [workers]
#   ports: [80, 443]

# Names for that address, in a zone that already exists at Azure DNS.
# dns:
#   zone: example.com
#   records: { "@": balancer, www: balancer }

pinToData: true # a service with a volume waits for its node, instead of starting empty on another

groups:
  managers:
    role: manager
    machines: "mg[1:3]" # one may fail, and so may a zone
    zones:
      - 1
      - 2
      - 3
    availability: drain # managers manage; tasks run on the workers
  workers:
    role: worker
    machines: "node[1:4]"
    # disks: { data: { size: 100, mount: /srv/data } } # in GiB; a disk outlives its machine
    zones:
      - 1 # for services: --placement-pref spread=node.labels.belt.zone
      - 2
      - 3
