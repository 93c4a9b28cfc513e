import { z } from "zod";
import { namedIn } from "../../cloud/existing-firewalls.ts";
import { repeatIfLost } from "../../cloud/fault.ts";
import { isNameOf } from "../../cloud/names.ts";
import type { ProviderSpec } from "../../provider.ts";
import type { Client } from "../api/client.ts";
import { isGone } from "../api/fault.ts";
import { optionsOf } from "../options.ts";
import { ensureTag } from "../tag-calls.ts";
import { clusterTag } from "../tags.ts";
import { type Firewall, listFirewalls } from "./firewalls.ts";

/** The user's own firewalls, which the file names: a firewall is around a cluster's droplets if it has their tag. */
interface Given {
  /** Those that are not around them yet. */
  readonly open: readonly Firewall[];
  /** The names of those that do not exist. */
  readonly missing: readonly string[];
}

/** Looks for them; calls nothing if the file names none. */
export async function findGiven(client: Client, spec: ProviderSpec, signal: AbortSignal): Promise<Given> {
  const all = spec.requests.length > 0 ? spec.requests : [spec];
  const words = new Set(all.flatMap(({ options }) => optionsOf(options).firewalls ?? []));
  if (words.size === 0) return { open: [], missing: [] };
  const { found, missing } = namedIn(await listFirewalls(client, signal), [...words]);
  return { open: found.filter(({ tags }) => !tags?.includes(clusterTag(spec.clusterId))), missing };
}

/** What {@link applyGiven} would change, in the user's words. */
export async function inspectGiven(
  client: Client,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly string[]> {
  return (await findGiven(client, spec, signal)).open.map(({ name }) => `put the firewall ${name} around all machines`);
}

/** Puts them around the cluster's droplets, present and future ones. Idempotent. */
export async function applyGiven(client: Client, spec: ProviderSpec, signal: AbortSignal): Promise<void> {
  const tag = clusterTag(spec.clusterId);
  for (const { id, name } of (await findGiven(client, spec, signal)).open) {
    await ensureTag(client, tag, signal);
    const about = { doing: `put the firewall ${name} around the machines`, scope: "firewall:update" };
    const put = () => client.change(z.unknown(), (sdk) => sdk.firewalls.addTagsToFirewall(id, [tag]), about, signal);
    await repeatIfLost(put, signal);
  }
}

/** Takes a cluster's tag off the firewalls that beltkit did not make; they stay as they were before. */
export async function releaseGiven(client: Client, clusterId: string, signal: AbortSignal): Promise<void> {
  const tag = clusterTag(clusterId);
  for (const { id, name, tags } of await listFirewalls(client, signal)) {
    if (isNameOf(clusterId, name) || !tags?.includes(tag)) continue;
    const about = { doing: `take the firewall ${name} off the machines`, scope: "firewall:update" };
    const work = client.change(z.unknown(), (sdk) => sdk.firewalls.removeTagsFromFirewall(id, [tag]), about, signal);
    await work.catch((error: unknown) => {
      if (!isGone(error)) throw error;
    });
  }
}
