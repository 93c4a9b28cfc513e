import { z } from "zod";
import { compressNames } from "../../util/ranges/ranges.ts";
import { unlessGone } from "../cloud/api/fault.ts";
import type { Client } from "./api/client.ts";

const network = z.object({ ip_address: z.string(), type: z.string() });

const dropletSchema = z.object({
  id: z.int(),
  name: z.string(),
  status: z.enum(["new", "active", "off", "archive"]),
  created_at: z.string(),
  size_slug: z.string(),
  image: z.object({ id: z.int() }).nullish(),
  region: z.object({ slug: z.string() }),
  networks: z.object({ v4: z.array(network).nullish() }).nullish(),
  tags: z.array(z.string()).nullish(),
});

/** A droplet, with the parts of the API's reply that are used. */
export type Droplet = z.infer<typeof dropletSchema>;

/** One create call: up to ten droplets that differ only in name, in the API's terms. */
export interface DropletOrder {
  readonly names: readonly string[];
  readonly region: string;
  readonly size: string;
  readonly image: string | number;
  /** Fingerprints of keys in the account. */
  readonly ssh_keys: readonly string[];
  readonly tags: readonly string[];
  readonly user_data: string;
  readonly vpc_uuid: string;
  readonly public_networking: boolean;
  readonly monitoring: boolean;
}

/** The maximum number of names per call. */
export const mostNames = 10;

/** All droplets with a tag, oldest first; one call per 200 droplets. */
export async function listDroplets(client: Client, tag: string, signal: AbortSignal): Promise<readonly Droplet[]> {
  const listing = { path: "/droplets", query: { tag_name: tag }, key: "droplets", item: dropletSchema };
  const droplets = await client.list(listing, { doing: "list droplets", scope: "droplet:read" }, signal);
  return droplets.toSorted((a, b) => a.id - b.id);
}

/** One droplet, or `undefined` if the id does not exist. */
export async function findDroplet(client: Client, id: string, signal: AbortSignal): Promise<Droplet | undefined> {
  const about = { doing: `read droplet ${id}`, scope: "droplet:read" };
  const schema = z.object({ droplet: dropletSchema });
  return await client.read(`/droplets/${id}`, schema, about, signal).then(({ droplet }) => droplet, unlessGone);
}

/**
 * Requests droplets. The API accepts all or none, and they boot later. A repeated call creates more droplets: there is no
 * idempotency token.
 */
export async function orderDroplets(
  client: Client,
  order: DropletOrder,
  signal: AbortSignal,
): Promise<readonly Droplet[]> {
  const { names, ssh_keys, tags, ...rest } = order;
  const what = `${compressNames(names)} (${order.size}, ${order.image}, ${order.region})`;
  const about = { doing: `create ${what}`, scope: "droplet:create" };
  const body = { ...rest, names: [...names], ssh_keys: [...ssh_keys], tags: [...tags] };
  return await client.change(z.array(dropletSchema), (sdk) => sdk.droplets.createMultipleDroplets(body), about, signal);
}

/** Deletes one droplet; does nothing if it is already gone. */
export async function deleteDroplet(client: Client, id: string, signal: AbortSignal): Promise<void> {
  const about = { doing: `delete droplet ${id}`, scope: "droplet:delete" };
  await client.change(z.unknown(), (sdk) => sdk.droplets.deleteDroplet(Number(id)), about, signal).catch(unlessGone);
}

/** Deletes every droplet with a tag, in one call. */
export async function deleteDropletsByTag(client: Client, tag: string, signal: AbortSignal): Promise<void> {
  const about = { doing: "delete the cluster's droplets", scope: "droplet:delete" };
  await client.change(z.unknown(), (sdk) => sdk.droplets.deleteDropletsByTag(tag), about, signal).catch(unlessGone);
}

/** An action on a droplet, as the API shows it. */
export const actionSchema = z.object({ id: z.int(), status: z.enum(["in-progress", "completed", "errored"]) });
export type Action = z.infer<typeof actionSchema>;

/** An action that was begun, and the end of "DigitalOcean could not …". */
export interface Begun {
  readonly dropletId: string;
  readonly id: number;
  readonly doing: string;
}

/** These actions as they are now. Several are read with one call: a page of the account's latest ones. */
export async function findActions(
  client: Client,
  begun: readonly Begun[],
  signal: AbortSignal,
): Promise<readonly Action[]> {
  const page = z.object({ actions: z.array(actionSchema) });
  const about = { doing: "list actions", scope: "actions:read" };
  const latest = begun.length === 1 ? [] : (await client.read("/actions?per_page=200", page, about, signal)).actions;
  const read = async ({ dropletId, id, doing }: Begun): Promise<Action> => {
    const path = `/droplets/${dropletId}/actions/${id}`;
    return (await client.read(path, z.object({ action: actionSchema }), { doing, scope: "droplet:read" }, signal))
      .action;
  };
  return await Promise.all(begun.map((one) => latest.find(({ id }) => id === one.id) ?? read(one)));
}
