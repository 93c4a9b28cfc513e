import { z } from "zod";
import type { Clock } from "../../util/async/clock.ts";
import { mayHaveHappened } from "../cloud/fault.ts";
import type { Client } from "./client.ts";
import { codeOf } from "./errors.ts";
import { ofCluster } from "./labels.ts";
import { unlessGone } from "./servers.ts";

/** What a cluster has besides its servers, as the API names its lists. */
export type PartKind = "firewalls" | "networks" | "placement_groups" | "primary_ips" | "ssh_keys";

/** Something that servers share. Its name is unique among its kind in the project. */
export interface Part {
  readonly id: number;
  readonly name: string;
}

const words: Readonly<Record<PartKind, string>> = {
  firewalls: "firewall",
  networks: "network",
  placement_groups: "placement group",
  primary_ips: "reserved address",
  ssh_keys: "SSH key",
};

/** How long a part may still be in use after its servers left the list, and the pause between attempts to remove it. */
const releasingMs = 3 * 60_000;
const pauseMs = 5000;

/** What a cluster has of one kind. */
export async function listParts<T extends Part>(
  client: Client,
  kind: PartKind,
  { clusterId, item }: { readonly clusterId: string; readonly item: z.ZodType<T> },
  signal: AbortSignal,
): Promise<readonly T[]> {
  const query = { label_selector: ofCluster(clusterId) };
  return await client.list({ kind, query, item }, { doing: `list the ${words[kind]}s` }, signal);
}

/** Creates a part. After a lost reply the call is repeated; if the API then says that the name is taken, the first one took effect. */
export async function makePart(
  client: Client,
  kind: PartKind,
  body: { readonly name: string; readonly [field: string]: unknown },
  signal: AbortSignal,
): Promise<void> {
  const about = { doing: `create the ${words[kind]} ${body.name}` };
  const post = () => client.send({ method: "POST", path: `/${kind}`, body }, z.unknown(), about, signal);
  await post().catch(async (error: unknown) => {
    signal.throwIfAborted();
    if (!mayHaveHappened(error)) throw error;
    await post().catch((again: unknown) => {
      if (codeOf(again) !== "uniqueness_error") throw again;
    });
  });
}

/** Removes a part once nothing uses it any more. Resolves with what it was, in the user's words. */
export async function removePart(
  { client, clock }: { readonly client: Client; readonly clock: Clock },
  kind: PartKind,
  { id, name }: Part,
  signal: AbortSignal,
): Promise<string> {
  const about = { doing: `remove the ${words[kind]} ${name}` };
  const call = { method: "DELETE", path: `/${kind}/${id}` } as const;
  for (const until = clock.elapsed() + releasingMs; ; ) {
    try {
      await client.send(call, z.unknown(), about, signal).catch(unlessGone);
      return `the ${words[kind]} ${name}`;
    } catch (error) {
      signal.throwIfAborted();
      if (!/^(resource_in_use|locked|conflict)$/.test(codeOf(error) ?? "") || clock.elapsed() >= until) throw error;
      await clock.sleep(pauseMs, signal);
    }
  }
}
