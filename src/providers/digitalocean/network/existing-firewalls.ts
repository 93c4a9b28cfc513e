import { z } from "zod";
import { unlessGone } from "../../cloud/api/fault.ts";
import { optionBlocks } from "../../cloud/check.ts";
import { namedIn } from "../../cloud/existing-firewalls.ts";
import { isNameOf } from "../../cloud/names.ts";
import { repeatIfLost } from "../../cloud/waits.ts";
import type { ProviderSpec } from "../../provider.ts";
import type { Client } from "../api/client.ts";
import { optionsOf } from "../options.ts";
import { ensureTag } from "../tag-calls.ts";
import { clusterTag } from "../tags.ts";
import { type Firewall, listFirewalls } from "./firewalls.ts";

/** The user's own firewalls, which the file names: a firewall is around a cluster's droplets if it has their tag. */
interface Existing {
  /** Those that are not around them yet. */
  readonly open: readonly Firewall[];
  /** The names of those that do not exist. */
  readonly missing: readonly string[];
}

/** Looks for them; calls nothing if the file names none. */
export async function findExisting(client: Client, spec: ProviderSpec, signal: AbortSignal): Promise<Existing> {
  const names = new Set(optionBlocks(spec).flatMap((options) => optionsOf(options).firewalls ?? []));
  if (names.size === 0) return { open: [], missing: [] };
  const { found, missing } = namedIn(await listFirewalls(client, signal), [...names]);
  return { open: found.filter(({ tags }) => !tags?.includes(clusterTag(spec.clusterId))), missing };
}

/** What {@link applyExisting} would change, in the user's words. */
export async function inspectExisting(
  client: Client,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly string[]> {
  return (await findExisting(client, spec, signal)).open.map(
    ({ name }) => `put the firewall ${name} around all machines`,
  );
}

/** Puts them around the cluster's droplets, present and future ones. Idempotent. */
export async function applyExisting(client: Client, spec: ProviderSpec, signal: AbortSignal): Promise<void> {
  const tag = clusterTag(spec.clusterId);
  for (const { id, name } of (await findExisting(client, spec, signal)).open) {
    await ensureTag(client, tag, signal);
    const about = { doing: `put the firewall ${name} around the machines`, scope: "firewall:update" };
    const put = () => client.change(z.unknown(), (sdk) => sdk.firewalls.addTagsToFirewall(id, [tag]), about, signal);
    await repeatIfLost(put, signal);
  }
}

/** Takes a cluster's tag off the firewalls that beltkit did not make; they stay as they were before. */
export async function releaseExisting(client: Client, clusterId: string, signal: AbortSignal): Promise<void> {
  const tag = clusterTag(clusterId);
  for (const { id, name, tags } of await listFirewalls(client, signal)) {
    if (isNameOf(clusterId, name) || !tags?.includes(tag)) continue;
    const about = { doing: `take the firewall ${name} off the machines`, scope: "firewall:update" };
    const work = client.change(z.unknown(), (sdk) => sdk.firewalls.removeTagsFromFirewall(id, [tag]), about, signal);
    await work.catch(unlessGone);
  }
}
