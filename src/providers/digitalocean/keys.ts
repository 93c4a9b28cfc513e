import { z } from "zod";
import { faultOf } from "../cloud/fault.ts";
import { storedKeys } from "../cloud/key-fingerprint.ts";
import { isNameOf, nameFor } from "../cloud/names.ts";
import type { Client } from "./api/client.ts";
import { isGone } from "./api/fault.ts";

const keySchema = z.object({ id: z.int(), fingerprint: z.string(), name: z.string() });

/** An SSH key in the account. */
type AccountKey = z.infer<typeof keySchema>;

/** The keys that beltkit added to the account for this cluster; their names tell. */
export async function listOwnKeys(
  client: Client,
  clusterId: string,
  signal: AbortSignal,
): Promise<readonly AccountKey[]> {
  return (await listKeys(client, signal)).filter(({ name }) => isNameOf(clusterId, name));
}

/** Adds each of these public keys to the account unless it is there already, under any name. */
export async function ensureKeys(
  client: Client,
  cluster: { readonly clusterId: string; readonly clusterName: string },
  lines: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const there = new Set((await listKeys(client, signal)).map(({ fingerprint }) => fingerprint));
  for (const { fingerprint, line } of storedKeys(lines))
    if (!there.has(fingerprint)) await addKey(client, { name: nameFor(cluster), public_key: line }, signal);
}

/** Removes the cluster's own keys from the account. */
export async function removeKeys(client: Client, clusterId: string, signal: AbortSignal): Promise<readonly string[]> {
  const about = { doing: "remove the cluster's SSH keys", scope: "ssh_key:delete" };
  const own = await listOwnKeys(client, clusterId, signal);
  for (const { id } of own) {
    await client
      .change(z.unknown(), (sdk) => sdk.ssh.deleteKey(String(id)), about, signal)
      .catch((error: unknown) => {
        if (!isGone(error)) throw error;
      });
  }
  return own.map(({ name }) => `the SSH key ${name}`);
}

async function listKeys(client: Client, signal: AbortSignal): Promise<readonly AccountKey[]> {
  const about = { doing: "list the account's SSH keys", scope: "ssh_key:read" };
  return await client.list({ path: "/account/keys", key: "ssh_keys", item: keySchema }, about, signal);
}

/** After a lost reply the call is repeated; if the API then says that the key is in use, it has been added. */
async function addKey(
  client: Client,
  key: { readonly name: string; readonly public_key: string },
  signal: AbortSignal,
): Promise<void> {
  const about = { doing: "add the cluster's SSH key", scope: "ssh_key:create" };
  const add = () => client.change(z.unknown(), (sdk) => sdk.ssh.createNewKey(key), about, signal);
  const unlessThere = (error: unknown): void => {
    if (!isInUse(error)) throw error;
  };
  await add().catch(async (error: unknown) => {
    signal.throwIfAborted();
    if (faultOf(error)?.kind === "answer") return unlessThere(error);
    await add().catch(unlessThere);
  });
}

function isInUse(error: unknown): boolean {
  const fault = faultOf(error);
  return fault?.kind === "answer" && fault.status === 422 && /already in use/i.test(fault.message);
}
