import { z } from "zod";
import { invalid, nextId, notFound, type PrimaryIp, type Project, Refusal, type Server } from "./state.ts";

/** Gives a new server the address that was ordered, or a new one, which goes with it. @throws Refusal if it cannot have that one. */
export function giveAddress(
  project: Project,
  server: Pick<Server, "id" | "location">,
  wanted: number | undefined,
): void {
  const id = wanted ?? nextId(project);
  const { location, id: serverId } = server;
  const fresh = { id, name: `primary_ip-${id}`, ip: undefined, location, labels: {}, auto_delete: true };
  const address = wanted === undefined ? { ...fresh, serverId } : project.addresses.get(id);
  if (!address) throw notFound("primary IP");
  if (wanted !== undefined && address.serverId !== undefined)
    throw new Refusal(422, "primary_ip_assigned", "primary ip already assigned to another server");
  if (address.location !== location)
    throw new Refusal(422, "primary_ip_datacenter_mismatch", "primary ip and server are in different locations");
  project.addresses.set(id, { ...address, serverId });
}

/** The address of a server, as the server shows it; `null` until what stands behind it has one. */
export function addressOf(project: Project, serverId: number): { readonly id: number; readonly ip: string } | null {
  const address = [...project.addresses.values()].find((one) => one.serverId === serverId);
  const ip = address && ipOf(project, address);
  return address && ip !== undefined ? { id: address.id, ip } : null;
}

/** Takes the address from a server that is being deleted; call the result when it is gone. */
export function takeAddress(project: Project, serverId: number): () => void {
  const address = [...project.addresses.values()].find((one) => one.serverId === serverId);
  if (!address) return () => {};
  const ip = ipOf(project, address);
  project.addresses.set(address.id, { ...address, ip }); // until the server is gone
  return () => {
    project.addresses.delete(address.id);
    const heldUntilMs = project.agenda.nowMs() + 10 * project.timings.unlistedMs;
    if (!address.auto_delete) project.addresses.set(address.id, { ...address, ip, serverId: undefined, heldUntilMs });
  };
}

/** Changes an address's labels, and whether it goes with its server. */
export function updateAddress(project: Project, id: number, body: unknown): object {
  const address = project.addresses.get(id);
  if (!address) throw notFound("primary IP");
  const change = z.strictObject({ auto_delete: z.boolean(), labels: z.record(z.string(), z.string()) }).safeParse(body);
  if (!change.success) throw invalid("invalid input");
  const changed = { ...address, ...change.data };
  project.addresses.set(id, changed);
  return { primary_ip: renderAddress(project, changed) };
}

/** Deletes an address that no server has, or had a moment ago. */
export function deleteAddress(project: Project, id: number): undefined {
  const address = project.addresses.get(id);
  if (!address) throw notFound("primary IP");
  if (address.serverId !== undefined || project.agenda.nowMs() < (address.heldUntilMs ?? 0))
    throw new Refusal(422, "must_be_unassigned", "primary IP must be unassigned");
  project.addresses.delete(id);
}

/** An address as the API shows it. */
export function renderAddress(project: Project, address: PrimaryIp): object {
  const { id, name, labels, auto_delete, location, serverId = null } = address;
  return {
    id,
    name,
    labels,
    auto_delete,
    type: "ipv4",
    ip: ipOf(project, address),
    assignee_id: serverId,
    assignee_type: "server",
    location: { name: location },
  };
}

/** One that outlived a server keeps its address; a new one has that of what stands behind its server. */
function ipOf({ hosts }: Project, { ip, serverId }: PrimaryIp): string | undefined {
  return ip ?? hosts.addresses(String(serverId))?.publicAddress;
}
