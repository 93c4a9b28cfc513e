import type { DnsPlugin, DnsSpec, Zone } from "../../../providers/dns/dns.ts";
import { findDnsService } from "../../../providers/dns/registry.ts";
import type { ResourceKind, ResourceProblem, ResourceScope } from "../../../providers/resources/resource.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { guardMethods } from "../../../util/read-only.ts";
import { balancerOf, findBalancer } from "../balancer.ts";
import type { ResourceContext, Standing } from "../scope.ts";
import type { Destinations } from "./answers.ts";
import { diffZone, type NameDiff, type ZoneWish } from "./diff.ts";
import { inChildZones } from "./obstacles.ts";

/** How often a zone is listed and changed, if a change meets somebody else's or its reply is lost. */
const mostRounds = 3;

/**
 * The kind `dns`: a cluster's names in one zone. Without `wanted`, all that bear its mark are removed.
 *
 * @throws BeltError `usage.plugin` if the DNS service is not installed.
 */
export async function dnsKind(
  context: ResourceContext,
  place: Pick<DnsSpec, "provider" | "zone" | "options">,
  wanted: DnsSpec | undefined,
): Promise<ResourceKind> {
  const { plugin, findZone, note } = await openDnsService(context, place);
  const base = { zone: place.zone, abilities: plugin };
  const wishOf = async (scope: ResourceScope, signal: AbortSignal): Promise<ZoneWish> => {
    const { clusterId, machines, service, onlyFollows } = scope;
    // Other commands than `up` follow the marks, so that they apply no edit of the cluster file.
    const names = onlyFollows ? "marked" : wanted;
    const usesBalancer = onlyFollows || wanted?.records.some(({ target }) => target.kind === "balancer");
    const balancer = usesBalancer ? await balancerNow(context, { machines, service }, signal) : undefined;
    return { ...base, clusterId, machines, service, balancer, names };
  };
  const write = async (zone: Zone, wish: ZoneWish, signal: AbortSignal): Promise<readonly NameDiff[]> => {
    const diffs = await converge(zone, wish, signal);
    for (const { name } of diffs.filter(({ leavesRecords }) => leavesRecords))
      note(`${name} keeps a record that somebody else has changed or claimed; check it at ${plugin.title}`);
    return diffs;
  };
  return {
    kind: "dns",
    key: "dns",
    stage: "after",
    needs: ["balancer"],
    inspect: async (scope, signal) => {
      const listing = findZone(place.zone, signal).then((zone) =>
        Promise.all([zone?.list(signal), zone && wanted && inChildZones(zone, wanted, signal)]),
      );
      const [[sets, hidden = []], wish] = await Promise.all([listing, wishOf(scope, signal)]);
      if (!sets) return { changes: [], problems: wanted ? [await noZone(plugin, place.zone, findZone, signal)] : [] };
      const diffs = diffZone(sets, wish);
      return { changes: diffs.flatMap(({ changes }) => changes), problems: [...problemsIn(diffs), ...hidden] };
    },
    ensure: async (scope, signal) => {
      const [zone, wish] = await Promise.all([findZone(place.zone, signal), wishOf(scope, signal)]);
      const diffs = zone ? await write(zone, wish, signal) : [];
      const problems = zone || !wanted ? problemsIn(diffs) : [await noZone(plugin, place.zone, findZone, signal)];
      if (problems.length > 0 && (!scope.onlyFollows || diffs.some(({ isStale }) => isStale))) throw refusal(problems);
      for (const { message } of problems) note(`DNS records do not follow the machines: ${message}`);
      return diffs.flatMap(({ changes, writes }) => (writes.length > 0 ? changes.map(({ what }) => what) : []));
    },
    remove: async (clusterId, signal) => {
      const zone = await findZone(place.zone, signal);
      if (!zone) note(`${plugin.title} shows no zone ${place.zone}, so no DNS records were removed`);
      const wish = { ...base, clusterId, machines: [], service: new Map(), names: undefined };
      return zone ? (await write(zone, wish, signal)).map(({ name }) => `the DNS name ${name}`) : [];
    },
  };
}

/** A zone's DNS service. Calls no API. @throws BeltError `usage.plugin` if it is not installed. */
export async function openDnsService(
  context: Pick<ResourceContext, "deps">,
  place: Pick<DnsSpec, "provider" | "zone" | "options">,
): Promise<{ readonly plugin: DnsPlugin; readonly findZone: FindZone; note(message: string): void }> {
  const { clock, env, random, emit, providers } = context.deps;
  const plugin = await findDnsService(place.provider, providers);
  if (!plugin)
    throw new BeltError("usage.plugin", `there is no DNS service "${place.provider}" for the zone ${place.zone}`, {
      hint: `Install the package beltkit-provider-${place.provider}, or give its path under "providers" in the cluster file.`,
    });
  const note = (message: string): void => emit({ event: "note", at: clock.now(), message });
  const findZone: FindZone = async (zone, signal) =>
    guardMethods(await plugin.zone({ clock, env, random, note }, { zone, options: place.options }, signal), [
      "list",
      "hasChild",
    ]);
  return { plugin, findZone, note };
}

type FindZone = (name: string, signal: AbortSignal) => Promise<Zone | undefined>;

async function balancerNow(
  context: ResourceContext,
  standing: Standing,
  signal: AbortSignal,
): Promise<Destinations["balancer"]> {
  const kind = await balancerOf(context);
  if (!kind) return undefined;
  return { isNamed: kind.driver.isNamed === true, found: (await findBalancer(context, standing, signal))?.balancer };
}

/** Makes a zone match a wish. Resolves with what each name needed at first, or with its problem if one has come up since. */
async function converge(zone: Zone, wish: ZoneWish, signal: AbortSignal): Promise<readonly NameDiff[]> {
  const seen = new Map<string, NameDiff>();
  for (let round = 1; ; round += 1) {
    const diffs = diffZone(await zone.list(signal), wish);
    for (const diff of diffs) if (diff.problem || !seen.get(diff.name)?.writes.length) seen.set(diff.name, diff);
    const writes = diffs.flatMap((diff) => diff.writes);
    try {
      if (writes.length > 0) await zone.change(writes, signal);
      return [...seen.values()];
    } catch (error) {
      if (round === mostRounds || !isBeltError(error) || !error.retryable) throw error;
    }
  }
}

function problemsIn(diffs: readonly NameDiff[]): readonly ResourceProblem[] {
  return diffs.flatMap(({ problem }) => problem ?? []);
}

async function noZone(
  { title }: DnsPlugin,
  zone: string,
  findZone: FindZone,
  signal: AbortSignal,
): Promise<ResourceProblem> {
  const parent = zone.slice(zone.indexOf(".") + 1);
  // Only for the hint: credentials that are limited to one zone may not ask for another.
  const hasParent = parent.includes(".") && (await findZone(parent, signal).catch(() => undefined));
  return {
    key: ["dns", "zone"],
    message: `${title} has no zone ${zone}`,
    hint: hasParent
      ? `It has the zone ${parent}: set dns.zone to that, and end the records' names with .${zone.split(".")[0]}.`
      : "belt never creates a zone. Create it there, or check its name and that your credentials can see it.",
  };
}

function refusal(problems: readonly ResourceProblem[]): BeltError {
  return new BeltError("provider.refused", problems.map(({ message }) => message).join("\n"), {
    hint: [...new Set(problems.map(({ hint }) => hint))].join("\n"),
  });
}
