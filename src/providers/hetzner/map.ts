import type { Machine, MachineState } from "../provider.ts";
import { readMarks } from "./labels.ts";
import type { Server } from "./servers.ts";

/** The name of the provider. */
export const providerName = "hetzner";

/** A server as a machine; `undefined` if its labels do not mark it as one. */
export function machineOf(server: Server): Machine | undefined {
  const marks = readMarks(server.labels);
  if (!marks) return undefined;
  const { clusterId, clusterName, name, group, specHash, image } = marks;
  const { network_zone: region, name: zone } = server.location;
  const privateAddress = server.private_net?.find(({ ip }) => ip !== "")?.ip;
  return {
    id: String(server.id),
    name,
    group,
    clusterId,
    clusterName,
    provider: providerName,
    state: stateOf(server.status, privateAddress !== undefined),
    user: "root",
    port: 22,
    publicAddress: server.public_net.ipv4?.ip,
    privateAddress,
    size: server.server_type.name,
    region,
    zone,
    image,
    imageId: server.image?.id.toString(),
    hostKey: undefined,
    createdAt: new Date(server.created).toISOString(),
    specHash, // the API does not know host keys
  };
}

/** A server runs before it is in its network, and is not usable before. */
function stateOf(status: string, isInNetwork: boolean): MachineState {
  switch (status) {
    case "running":
      return { kind: isInNetwork ? "running" : "creating" };
    case "off":
      return { kind: "stopped" };
    case "deleting":
      return { kind: "removing" };
    default:
      return { kind: "creating" };
  }
}
