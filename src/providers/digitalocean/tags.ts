import { z } from "zod";
import { unlessGone } from "../cloud/api/fault.ts";
import { repeatIfLost } from "../cloud/waits.ts";
import type { Client } from "./api/client.ts";

/** What a droplet's tags say about it; a droplet without all of them is not ours. */
export interface Marks {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly group: string;
  readonly specHash: string;
  /** As requested: the API forgets the slugs of retired images. */
  readonly image: string;
  /** Whether it was requested without a public address. */
  readonly isPrivate: boolean;
  /** The reserved address that it has, if any. */
  readonly reservedIp?: string | undefined;
}

/**
 * The tags that mark a droplet. All contain the cluster's id, so they are unique to the cluster, can be found again, and can be
 * removed with it. Tags have at most 255 letters, digits, colons, hyphens and underscores.
 */
export function tagsFor(marks: Marks): readonly string[] {
  const { clusterId, clusterName, group, specHash, image, isPrivate } = marks;
  return [
    clusterTag(clusterId),
    `${prefixes.name}${clusterId}:${clusterName}`,
    groupTag(clusterId, group),
    `${prefixes.make}${clusterId}:${specHash}:${isPrivate ? "private" : "public"}:${image}`,
  ];
}

/** The tag of every droplet of a cluster. */
export function clusterTag(clusterId: string): string {
  return `${prefixes.id}${clusterId}`;
}

/** The tag of the droplets of one group of a cluster. */
export function groupTag(clusterId: string, group: string): string {
  return `${prefixes.group}${clusterId}:${group}`;
}

/** What a droplet's tags say, if they mark it as a machine of this cluster. */
export function readMarks(clusterId: string, tags: readonly string[]): Marks | undefined {
  if (!tags.includes(clusterTag(clusterId))) return undefined;
  const rest = (prefix: string): string | undefined => {
    const start = `${prefix}${clusterId}:`;
    return tags.find((tag) => tag.startsWith(start))?.slice(start.length);
  };
  const [clusterName, group, make] = [rest(prefixes.name), rest(prefixes.group), rest(prefixes.make)];
  const [, specHash, reach, image] = /^([^:]*):(private|public):(.*)$/.exec(make ?? "") ?? [];
  if (clusterName === undefined || group === undefined || specHash === undefined || image === undefined)
    return undefined;
  const reservedIp = tags.flatMap((tag) => readAddressTag(clusterId, tag)?.ip ?? [])[0];
  return { clusterId, clusterName, group, specHash, image, isPrivate: reach === "private", reservedIp };
}

/** The tag that records for which machine an address is reserved. Tags have no dots. */
export function addressTag(clusterId: string, { machine, ip }: AddressRecord): string {
  return `${prefixes.address}${clusterId}:${machine}:${ip.replaceAll(".", "-")}`;
}

/** A reserved IPv4 address and the name of its machine. */
export interface AddressRecord {
  readonly machine: string;
  readonly ip: string;
}

/** What a tag records, if it is about an address of this cluster. */
export function readAddressTag(clusterId: string, tag: string): AddressRecord | undefined {
  const start = `${prefixes.address}${clusterId}:`;
  if (!tag.startsWith(start)) return undefined;
  const [machine, ip] = tag.slice(start.length).split(":");
  return machine === undefined || ip === undefined ? undefined : { machine, ip: ip.replaceAll("-", ".") };
}

/** Whether a tag is one of this cluster's own. */
export function isTagOf(clusterId: string, tag: string): boolean {
  return (
    tag === clusterTag(clusterId) || Object.values(prefixes).some((prefix) => tag.startsWith(`${prefix}${clusterId}:`))
  );
}

/** The id in a tag that holds a cluster's name, if it is the given name. */
export function clusterIdIn(tag: string, clusterName: string): string | undefined {
  const end = `:${clusterName}`;
  if (!tag.startsWith(prefixes.name) || !tag.endsWith(end)) return undefined;
  return tag.slice(prefixes.name.length, -end.length);
}

/** The user's own tags must not begin with this. */
export const tagPrefix = "belt-";

const prefixes = {
  id: "belt-cluster-id:",
  name: "belt-cluster:",
  group: "belt-group:",
  make: "belt-make:",
  address: "belt-address:",
} as const;

const tagSchema = z.object({
  name: z.string(),
  resources: z.object({ droplets: z.object({ count: z.int() }).nullish() }).nullish(),
});

/** A tag in the account, and how many droplets have it; `undefined` if the API does not say. */
export interface AccountTag {
  readonly name: string;
  readonly droplets: number | undefined;
}

/** All tags in the account. */
export async function listTags(client: Client, signal: AbortSignal): Promise<readonly AccountTag[]> {
  const about = { doing: "list the account's tags", scope: "tag:read" };
  const tags = await client.list({ path: "/tags", key: "tags", item: tagSchema }, about, signal);
  return tags.map(({ name, resources }) => ({ name, droplets: resources?.droplets?.count }));
}

/** Creates a tag. Does nothing if it exists, so a call whose reply was lost can be repeated. */
export async function ensureTag(client: Client, name: string, signal: AbortSignal): Promise<void> {
  const about = { doing: `create the tag ${name}`, scope: "tag:create" };
  await repeatIfLost(() => client.change(z.unknown(), (sdk) => sdk.tags.createTag(name), about, signal), signal);
}

/** Removes every tag of a cluster. */
export async function removeTags(client: Client, clusterId: string, signal: AbortSignal): Promise<readonly string[]> {
  const own = (await listTags(client, signal)).filter(({ name }) => isTagOf(clusterId, name));
  for (const { name } of own) await removeTag(client, name, signal);
  return own.map(({ name }) => `the tag ${name}`);
}

/** Removes a tag from the account; does nothing if it is gone. */
export async function removeTag(client: Client, name: string, signal: AbortSignal): Promise<void> {
  const about = { doing: `remove the tag ${name}`, scope: "tag:delete" };
  await client.change(z.unknown(), (sdk) => sdk.tags.deleteTag(name), about, signal).catch(unlessGone);
}

/** Gives a droplet a tag that exists. Idempotent, so a call whose reply was lost is repeated. */
export async function tagDroplet(client: Client, tag: string, id: string, signal: AbortSignal): Promise<void> {
  const about = { doing: `tag droplet ${id}`, scope: "tag:create" };
  const body = { resources: [{ resource_id: id, resource_type: "droplet" }] };
  const call = { method: "POST", path: `/tags/${tag}/resources`, body } as const;
  await repeatIfLost(() => client.send(call, z.unknown(), about, signal), signal);
}
