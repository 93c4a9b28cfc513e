import { z } from "zod";
import { unlessGone } from "../cloud/api/fault.ts";
import { repeatIfLost } from "../cloud/waits.ts";
import type { Client } from "./api/client.ts";
import { isTagOf } from "./tags.ts";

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
