import type { GivenHost, HostEntry } from "../hosts.ts";
import type { Machine, MachineState } from "../provider.ts";
import type { AdoptedHost } from "./memory.ts";
import { wayTo } from "./route.ts";

/** The name of this provider, on every machine. */
export const providerName = "ssh";

/** An adopted host as a machine. The connection settings in the current cluster file override those from when it was adopted. */
export function adoptedMachine(
  host: AdoptedHost,
  entry: HostEntry | undefined,
  state: MachineState,
): Machine & Required<Pick<Machine, "given">> {
  const { name, id, clusterId, clusterName, createdAt, specHash, hostKey } = host;
  const way = entry ? wayTo(entry) : { address: host.address, user: undefined, port: host.port, jump: host.jump };
  return {
    id,
    name,
    clusterId,
    clusterName,
    createdAt,
    specHash,
    hostKey,
    user: entry?.user ?? host.user,
    state,
    provider: providerName,
    group: entry?.group ?? host.group,
    size: "",
    region: "",
    image: "",
    publicAddress: host.publicAddress,
    privateAddress: entry?.privateAddress ?? host.privateAddress,
    port: way.port ?? host.port,
    given: { way, taken: true, node: entry?.node, hostname: host.hostname, jump: way.jump ?? host.jump },
  };
}

/** What to remember of a host that another copy of the cluster has adopted: the inverse of {@link adoptedMachine}. */
export function hostOfMachine(machine: Machine, { way, hostname, jump }: GivenHost): AdoptedHost {
  const { name, group, id, clusterId, clusterName, createdAt, specHash, hostKey = "" } = machine;
  const { user, port, publicAddress, privateAddress } = machine;
  return {
    name,
    group,
    id,
    clusterId,
    clusterName,
    createdAt,
    specHash,
    hostKey,
    user,
    port,
    publicAddress,
    privateAddress,
    address: way.address,
    hostname,
    jump,
  };
}
