import type { ClusterSpec } from "../config/types.ts";
import type { Machine } from "../providers/provider.ts";

type Addressed = Pick<Machine, "publicAddress" | "privateAddress" | "engineEndpoint">;

/** The address at which this host reaches a machine: the public one if there is one, unless the file says `ssh.reach: private`. */
export function addressFromHere({ reach }: Pick<ClusterSpec["ssh"], "reach">, machine: Addressed): string | undefined {
  const { publicAddress, privateAddress } = machine;
  const isPrivate = reach === "private" && !machine.engineEndpoint;
  return isPrivate ? (privateAddress ?? publicAddress) : (publicAddress ?? privateAddress);
}

/** The jump hosts on the way to a machine, which lead to private addresses only. */
export function jumpTo(
  { reach, jump }: Pick<ClusterSpec["ssh"], "reach" | "jump">,
  machine: Addressed,
): string | undefined {
  return addressFromHere({ reach }, machine) === machine.publicAddress ? undefined : jump;
}

/** The cluster as one of its own machines reaches it: at the addresses that the swarm uses, which the firewalls know. */
export function fromInside(spec: ClusterSpec): ClusterSpec {
  const reach = spec.swarm.advertise === "public" ? "public" : "private";
  return { ...spec, ssh: { ...spec.ssh, reach, isInside: true } };
}
