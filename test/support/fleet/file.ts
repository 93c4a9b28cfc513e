/** A cluster file from after its provider on: three managers and workers, so many machines in all, as in the template swarm3k. */
export function fleetFile(machines: number): string {
  return `digitalocean: { ipRange: 10.10.0.0/18 }
host: { sysctl: large-swarm }
swarm: { addressPools: [{ base: 192.168.0.0/16, size: 18 }] }
limits: { maxMachines: 10000, maxFailures: 100 }
watch: {}
groups:
  managers: { role: manager, machines: "mg[1:3]", size: c-16, availability: drain }
  nodes: { role: worker, machines: "node[1:${machines - 3}]" }
`;
}
