import { z } from "zod";
import { mayHaveHappened } from "../cloud/fault.ts";
import { describeChanges, desiredFirewalls, type InboundRule, members } from "../cloud/firewall-rules.ts";
import { nameFor } from "../cloud/names.ts";
import type { ProviderSpec, SharedResources } from "../provider.ts";
import { releaseAddresses } from "./addresses.ts";
import type { Client } from "./client.ts";
import type { Cloud } from "./cloud.ts";
import { codeOf } from "./errors.ts";
import { clusterLabels, ofCluster, ofGroup } from "./labels.ts";
import { listParts, makePart, removePart } from "./parts.ts";

const firewallSchema = z.object({
  id: z.int(),
  name: z.string(),
  rules: z.array(
    z.object({
      direction: z.string(),
      protocol: z.enum(["tcp", "udp", "icmp", "esp", "gre"]),
      port: z.string().nullish(),
      source_ips: z.array(z.string()).default([]),
    }),
  ),
  applied_to: z.array(z.object({ type: z.string(), label_selector: z.object({ selector: z.string() }).nullish() })),
});

type Firewall = z.infer<typeof firewallSchema>;

/** A firewall as it should be, around the servers that a label selector selects. */
interface DesiredFirewall {
  readonly name: string;
  readonly selector: string;
  /** What it covers, in the user's words: `all machines`, `workers`. */
  readonly where: string;
  readonly inbound: readonly InboundRule[];
}

interface Step {
  readonly wanted: DesiredFirewall;
  readonly found: Firewall | undefined;
  /** Empty if it is already as it should be. */
  readonly changes: readonly string[];
}

/** What `ensureFirewalls` would change, in the user's words. */
export async function inspectFirewalls(
  client: Client,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { steps, surplus } = await compare(client, spec, signal);
  const groupIn = ({ name }: Firewall): string =>
    name.slice(`belt-${spec.clusterName}-`.length, -`-${spec.clusterId}`.length);
  return [
    ...steps.flatMap(({ changes }) => changes),
    ...surplus.flatMap((firewall) => describeChanges(groupIn(firewall), inboundOf(firewall), [])),
  ];
}

/** Makes a cluster's firewalls match its file. Those that already match are not changed. */
export async function ensureFirewalls(cloud: Cloud, spec: ProviderSpec, signal: AbortSignal): Promise<void> {
  const { steps, surplus } = await compare(cloud.client, spec, signal);
  for (const { wanted, found, changes } of steps) {
    if (changes.length === 0) continue;
    const rules = wanted.inbound.map(ruleOf);
    const apply_to = [{ type: "label_selector", label_selector: { selector: wanted.selector } }];
    if (found) {
      await act(cloud.client, found, { action: "set_rules", body: { rules } }, signal);
      if (!isAround(found, wanted))
        await act(cloud.client, found, { action: "apply_to_resources", body: { apply_to } }, signal);
    } else {
      const body = { name: wanted.name, labels: clusterLabels(spec), rules, apply_to };
      await makePart(cloud.client, "firewalls", body, signal);
    }
  }
  for (const firewall of surplus) await remove(cloud, firewall, signal);
}

/** Removes a cluster's firewalls. Resolves with what they were, in the user's words. */
export async function removeFirewalls(
  cloud: Cloud,
  clusterId: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const own = await listParts(cloud.client, "firewalls", { clusterId, item: firewallSchema }, signal);
  const removed: string[] = [];
  for (const firewall of own) removed.push(await remove(cloud, firewall, signal));
  return removed;
}

async function compare(
  client: Client,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<{ readonly steps: readonly Step[]; readonly surplus: readonly Firewall[] }> {
  const { clusterId } = spec;
  const own = await listParts(client, "firewalls", { clusterId, item: firewallSchema }, signal);
  const all = desiredFirewalls(spec).map(({ group, where, inbound }): DesiredFirewall => {
    const outside = inbound.filter(({ peers }) => !peers.includes(members));
    if (group === undefined) return { name: nameFor(spec), selector: ofCluster(clusterId), where, inbound: outside };
    return { name: nameFor(spec, group), selector: ofGroup(clusterId, group), where, inbound: outside };
  });
  const steps = all.map((wanted) => {
    const found = own.find(({ name }) => name === wanted.name);
    if (found && isAround(found, wanted))
      return { wanted, found, changes: describeChanges(wanted.where, inboundOf(found), wanted.inbound) };
    // Without a firewall, a server lets in everything.
    const closing = `close all other ports on ${wanted.where}`;
    return { wanted, found, changes: [...describeChanges(wanted.where, [], wanted.inbound), closing] };
  });
  return { steps, surplus: own.filter(({ name }) => !all.some((wanted) => wanted.name === name)) };
}

function isAround({ applied_to }: Firewall, { selector }: DesiredFirewall): boolean {
  return applied_to.some(({ label_selector }) => label_selector?.selector === selector);
}

function inboundOf({ rules }: Firewall): readonly InboundRule[] {
  const inbound = rules.filter(({ direction }) => direction === "in");
  return inbound.map(({ protocol, port, source_ips }) => ({
    protocol,
    ports: port ?? "0",
    addresses: source_ips,
    peers: [],
  }));
}

function ruleOf({ protocol, ports, addresses }: InboundRule): object {
  return { direction: "in", protocol, port: ports, source_ips: addresses };
}

/** Changes a firewall. All of these calls state the desired result, so one whose reply was lost is repeated. */
async function act(
  client: Client,
  { id, name }: Firewall,
  { action, body }: { readonly action: string; readonly body: object },
  signal: AbortSignal,
): Promise<void> {
  const call = { method: "POST", path: `/firewalls/${id}/actions/${action}`, body } as const;
  const post = () => client.send(call, z.unknown(), { doing: `change the firewall ${name}` }, signal);
  await post().catch(async (error: unknown) => {
    signal.throwIfAborted();
    if (!mayHaveHappened(error)) throw error;
    await post();
  });
}

/** A firewall can be removed only once it applies to nothing. */
async function remove(cloud: Cloud, firewall: Firewall, signal: AbortSignal): Promise<string> {
  const remove_from = firewall.applied_to.filter(({ type }) => type === "label_selector");
  if (remove_from.length > 0)
    await act(cloud.client, firewall, { action: "remove_from_resources", body: { remove_from } }, signal).catch(
      (error: unknown) => {
        if (!/^(not_found|firewall_resource_not_found)$/.test(codeOf(error) ?? "")) throw error;
      },
    );
  return await removePart(cloud, "firewalls", firewall, signal);
}

/** What a cluster's machines share: a network, keys, placement groups and firewalls. Removed last, with reserved addresses, and only what beltkit made. */
export function openShared(cloud: Cloud): SharedResources {
  const { client, ground } = cloud;
  return {
    inspect: async (spec, signal) =>
      (await Promise.all([ground.inspect(spec, signal), inspectFirewalls(client, spec, signal)])).flat(),
    ensure: async (spec, signal) => {
      await ground.ensure(spec, signal);
      await ensureFirewalls(cloud, spec, signal); // in place before the first machine exists
    },
    remove: async (clusterId, signal) => {
      const firewalls = await removeFirewalls(cloud, clusterId, signal);
      const addresses = await releaseAddresses(cloud, clusterId, signal);
      return [...firewalls, ...addresses, ...(await ground.remove(clusterId, cloud.clock, signal))];
    },
  };
}
