import { z } from "zod";
import { unlessGone } from "../cloud/api/fault.ts";
import { scrub } from "../cloud/api/send.ts";
import type { Machine, MachineState } from "../provider.ts";
import type { Client } from "./api/client.ts";
import { clusterTag, type Marks, readMarks } from "./marks.ts";

/** The name of the provider. */
export const providerName = "openstack";

const addressSchema = z.object({ addr: z.string(), version: z.int(), "OS-EXT-IPS:type": z.string().optional() });

const serverSchema = z.object({
  id: z.string(),
  tenant_id: z.string(),
  status: z.string(),
  created: z.string(),
  metadata: z.record(z.string(), z.string()),
  /** Empty until the server has a host. */
  hostId: z.string().nullish(),
  addresses: z.record(z.string(), z.array(addressSchema)).default({}),
  flavor: z.object({ original_name: z.string(), vcpus: z.int(), ram: z.int(), disk: z.int() }).partial(),
  /** Empty text for a server that boots from a volume. */
  image: z.unknown().optional(),
  fault: z.object({ message: z.string() }).optional(),
  "OS-EXT-AZ:availability_zone": z.string().nullish(),
  "OS-EXT-STS:task_state": z.string().nullish(),
  "OS-EXT-STS:power_state": z.int().nullish(),
});

/** A server that belt made in this project, with the parts of Nova's reply that are used. */
export interface Server extends z.infer<typeof serverSchema> {
  readonly marks: Marks;
  readonly region: string;
}

/** The servers of one cluster, oldest first. */
export async function listCluster(client: Client, clusterId: string, signal: AbortSignal): Promise<readonly Server[]> {
  const all = await listServers(client, { tags: clusterTag(clusterId) }, signal);
  return all.filter(({ marks }) => marks.clusterId === clusterId);
}

/** Servers of any cluster, oldest first. Nova ignores a filter that it does not know, so the caller checks each one's marks. */
export async function listServers(
  client: Client,
  query: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<readonly Server[]> {
  const listing = { path: "/servers/detail", key: "servers", item: serverSchema, query, doing: "list the servers" };
  const all = await own(client, await client.list({ service: "compute", ...listing }, signal), signal);
  return all.toReversed().sort((left, right) => left.created.localeCompare(right.created));
}

/** One server, or `undefined` if the id does not exist or is not that of a machine. */
export async function findServer(client: Client, id: string, signal: AbortSignal): Promise<Server | undefined> {
  const listing = { path: serverPath(id), key: "server", item: serverSchema, doing: `read the server ${id}` };
  const found = await client.find({ service: "compute", ...listing }, signal);
  return (await own(client, found ? [found] : [], signal))[0];
}

/** Deletes a server whose marks the caller has checked; does nothing if it is already gone. */
export async function deleteServer(client: Client, id: string, signal: AbortSignal): Promise<void> {
  const call = {
    service: "compute",
    method: "DELETE",
    path: serverPath(id),
    doing: `delete the server ${id}`,
  } as const;
  await client.change(call, signal).catch(unlessGone);
}

export function serverPath(id: string): string {
  return `/servers/${encodeURIComponent(id)}`;
}

async function own(
  client: Client,
  servers: readonly z.infer<typeof serverSchema>[],
  signal: AbortSignal,
): Promise<readonly Server[]> {
  const { projectId, region } = await client.session(signal);
  return servers.flatMap((server) => {
    const marks = readMarks(server.metadata);
    return marks && server.tenant_id === projectId ? [{ ...server, marks, region }] : [];
  });
}

/** A server as a machine. */
export function machineOf(server: Server): Machine {
  const { id, marks, region, hostId } = server;
  const { clusterId, clusterName, name, group, specHash, image, imageId } = marks;
  const addresses = Object.values(server.addresses).flatMap((all) => all.filter(({ version }) => version === 4));
  const addressOf = (type: string) => addresses.find((one) => (one["OS-EXT-IPS:type"] ?? "fixed") === type)?.addr;
  const flavor = server.flavor.original_name ?? marks.flavor;
  return {
    id,
    name,
    group,
    clusterId,
    clusterName,
    provider: providerName,
    state: stateOf(server),
    user: loginUser,
    port: 22,
    publicAddress: addressOf(marks.publicAddress),
    privateAddress: addressOf("fixed"),
    size: flavor === marks.flavor ? marks.size : flavor,
    resolvedSize: flavor,
    region,
    zone: (marks.zoned === "yes" && server["OS-EXT-AZ:availability_zone"]) || undefined,
    hardware: hostId || undefined,
    image,
    imageId,
    hostKey: undefined,
    createdAt: new Date(server.created).toISOString(),
    specHash,
  };
}

/** Images differ in their own user, and seldom say which it is. So the user data makes this one. */
export const loginUser = "belt";

/** Nova's power state of a server that is shut down. */
const shutDown = 4;

function stateOf(server: Server): MachineState {
  const { status, "OS-EXT-STS:task_state": task, "OS-EXT-STS:power_state": power } = server;
  if (/deleting/.test(task ?? "") || status.endsWith("DELETED")) return { kind: "removing" };
  if (status === "BUILD") return { kind: "creating" };
  if (status === "ERROR") return { kind: "failed", reason: faultIn(server) };
  if (status === "RESCUE") return { kind: "failed", reason: "its server is in rescue mode" };
  const isOff = /^(SHUTOFF|PAUSED|SUSPENDED|SHELVED)/.test(status) || (/RESIZE/.test(status) && power === shutDown);
  return { kind: isOff ? "stopped" : "running" };
}

/** Why a server has the status ERROR. */
export function faultIn({ fault }: Server): string {
  return scrub(fault?.message.trim() || "its server has the status ERROR");
}
