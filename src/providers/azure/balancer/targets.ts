import { z } from "zod";
import { Mutex } from "../../../util/async/concurrency.ts";
import { poll } from "../../../util/async/wait.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { notYet } from "../../cloud/api/explain.ts";
import { tenantOf } from "../../cloud/names.ts";
import type { Machine } from "../../provider.ts";
import type { AtBalancer, BalancerDriver, Target } from "../../resources/balancer.ts";
import type { Cloud } from "../cloud.ts";
import { subnetRef, virtualNetworkId } from "../network/networks.ts";
import { isBusy, isPartOf, type LoadBalancer, listBalancers, onlyIf, untilWritten } from "./parts.ts";
import { poolName, ruleName } from "./rules.ts";

type Pool = NonNullable<LoadBalancer["backendAddressPools"]>[number];
/** A target in the pool. Its name is the machine's id. */
type Entry = NonNullable<Pool["loadBalancerBackendAddresses"]>[number];

/** A load balancer's pool, and where it is. */
interface Found {
  readonly resourceGroup: string;
  readonly balancer: LoadBalancer;
  readonly pool: Pool;
  readonly entries: readonly Entry[];
}

/** How long a drained target may still be reported as up. */
const takesEffectMs = 60_000;

/**
 * The targets of a load balancer. Its pool lists private addresses instead of network interfaces: one call then changes any number of
 * targets, a machine keeps its outbound access, and its interface stays free to be deleted with it. Source: Azure's documentation,
 * "Backend pool management", "Administrative state" and "Default outbound access".
 */
export function openTargets(
  cloud: Cloud,
): Required<Pick<BalancerDriver, "add" | "drain" | "drop" | "states" | "targets" | "targetsMs">> {
  const { clock } = cloud;
  const writing = new Mutex();
  /** Azure does not count connections, so a target is `draining` for as long as the file lets them last. By machine id. */
  const drainedAtMs = new Map<string, number>();
  const change = (at: AtBalancer, doing: string, edit: Edit, signal: AbortSignal) =>
    writing.run(() => changePool(cloud, at, { doing, edit }, signal));
  const stateOf = ({ scope }: AtBalancer, { name: id = "", adminState }: Entry): Pick<Target, "id" | "state"> => {
    if (adminState !== "Down") return { id, state: "in" };
    const sinceMs = clock.elapsed() - (drainedAtMs.get(id) ?? Number.NEGATIVE_INFINITY);
    const isDraining = sinceMs < (scope.balancer?.drainMs ?? 0) && scope.machines.some((one) => one.id === id);
    return { id, state: isDraining ? "draining" : "out" };
  };
  return {
    targetsMs: 60_000, // health is a long-running operation, with pauses of up to 15 s between its polls
    states: async (at, signal) => ((await findPool(cloud, at, signal))?.entries ?? []).map((one) => stateOf(at, one)),
    targets: async (at, signal) => {
      const found = await findPool(cloud, at, signal);
      if (!found || found.entries.length === 0) return [];
      const checks = await Promise.all(at.balancer.ports.map(({ port }) => readHealth(cloud, found, port, signal)));
      return found.entries.map((one) => ({ ...stateOf(at, one), health: checks.map((healthOf) => healthOf(one)) }));
    },
    add: async (at, machines, signal) => {
      const added = machines.map((machine) => entryOf(cloud, at, machine));
      // Azure gives a deleted machine's address to the next one, and a pool takes each address once.
      const taken = new Set(added.flatMap(({ name, ipAddress }) => [name, ipAddress]));
      const edit: Edit = (all) => [...all.filter((one) => !taken.has(one.name) && !taken.has(one.ipAddress)), ...added];
      if (!(await change(at, `add ${namesOf(machines)} to the balancer`, edit, signal))) throw unfinished(at);
    },
    drain: async (at, machines, signal) => {
      const ids = new Set(machines.map(({ id }) => id));
      const isMeant = ({ name = "" }: Entry): boolean => ids.has(name);
      const edit: Edit = (all) => all.map((one) => (isMeant(one) ? { ...one, adminState: "Down" } : one));
      const found = await change(at, `drain ${namesOf(machines)} at the balancer`, edit, signal);
      const drained = found?.entries.filter(isMeant) ?? [];
      const [first] = at.balancer.ports;
      if (!found || !first || drained.length === 0) return;
      // The change is complete, so a report that stays behind is no reason to fail.
      const wait = { ms: takesEffectMs, everyMs: 2000, what: `the balancer still reports ${namesOf(machines)} as up` };
      await poll(cloud, wait, signal, async () =>
        drained.map(await readHealth(cloud, found, first.port, signal)).every(({ status }) => status !== "healthy"),
      );
      for (const id of ids) drainedAtMs.set(id, clock.elapsed());
    },
    drop: async (at, ids, signal) => {
      const edit: Edit = (all) => all.filter(({ name = "" }) => !ids.includes(name));
      await change(at, "remove former targets from the balancer", edit, signal);
    },
  };
}

type Edit = (entries: readonly Entry[]) => readonly Entry[];

async function findPool(
  { client, resourceGroups }: Cloud,
  { scope }: AtBalancer,
  signal: AbortSignal,
): Promise<Found | undefined> {
  for (const resourceGroup of await resourceGroups.groupsOf(scope.clusterId, signal)) {
    const balancer = (await listBalancers(client, resourceGroup, signal)).find((one) => isPartOf(scope.clusterId, one));
    const pool = balancer?.backendAddressPools?.find(({ name }) => name === poolName);
    if (balancer && pool) return { resourceGroup, balancer, pool, entries: pool.loadBalancerBackendAddresses ?? [] };
  }
  return undefined;
}

/** A PUT replaces all targets, so it is made only on the pool as it was read. Resolves with that pool, if there is one. */
async function changePool(
  cloud: Cloud,
  at: AtBalancer,
  { doing, edit }: { readonly doing: string; readonly edit: Edit },
  signal: AbortSignal,
): Promise<Found | undefined> {
  let found: Found | undefined;
  await untilWritten(cloud, doing, signal, async () => {
    found = await findPool(cloud, at, signal);
    if (!found) return true;
    const { resourceGroup, balancer, pool, entries } = found;
    if (isBusy(balancer) || isBusy(pool)) return false;
    const wanted = edit(entries);
    if (summaryOf(wanted) === summaryOf(entries) && pool.provisioningState !== "Failed") return true;
    const body = { ...pool, loadBalancerBackendAddresses: [...wanted] };
    await cloud.client.complete(
      ({ network }, options) =>
        network.loadBalancerBackendAddressPools.createOrUpdate(resourceGroup, balancer.name, poolName, body, {
          ...options,
          ...onlyIf(pool.etag ?? balancer.etag),
        }),
      { doing, action: "Microsoft.Network/loadBalancers/backendAddressPools/write" },
      signal,
    );
    return true;
  });
  return found;
}

function summaryOf(entries: readonly Entry[]): string {
  return entries
    .map(({ name, ipAddress, adminState }) => `${name} ${ipAddress} ${adminState ?? "None"}`)
    .sort()
    .join();
}

/** The state `None` leaves the decision to the probe; `Up` would send connections to a machine that fails it. */
function entryOf({ client, resourceGroups }: Cloud, { scope }: AtBalancer, machine: Machine): Entry {
  const { id: name, privateAddress: ipAddress } = machine;
  if (ipAddress === undefined) throw notYet(`Azure does not show the private address of ${machine.name} yet`);
  const tenant = tenantOf(scope);
  const id = virtualNetworkId(client.subscription, subnetRef(tenant, resourceGroups.groupFor(tenant)));
  return { name, ipAddress, virtualNetwork: { id }, adminState: "None" };
}

const healthSchema = z.object({
  loadBalancerBackendAddresses: z
    .array(z.object({ ipAddress: z.string().nullish(), state: z.string().nullish(), reason: z.string().nullish() }))
    .nullish(),
});

type Health = Target["health"][number];

const statuses: Readonly<Record<string, Health["status"]>> = { Up: "healthy", Down: "unhealthy" };

/** What the probe of one port says about each target. If Azure cannot tell, that is unknown, with the reason. */
async function readHealth(
  { client }: Cloud,
  { resourceGroup, balancer }: Found,
  port: number,
  signal: AbortSignal,
): Promise<(entry: Entry) => Health> {
  const about = {
    doing: "read the health of the balancer's targets",
    action: "Microsoft.Network/loadBalancers/loadBalancingRules/health/action",
  };
  try {
    const { loadBalancerBackendAddresses: all } = await client.ask(
      healthSchema,
      ({ network }, options) =>
        network.loadBalancerLoadBalancingRules.health(resourceGroup, balancer.name, ruleName(port), options),
      about,
      signal,
    );
    const byAddress = new Map(all?.map((one) => [one.ipAddress, one]));
    return ({ ipAddress }) => {
      const { state, reason } = byAddress.get(ipAddress) ?? {};
      return { port, status: statuses[state ?? ""] ?? "unknown", ...(reason ? { detail: reason } : {}) };
    };
  } catch (error) {
    signal.throwIfAborted();
    if (!isBeltError(error)) throw error;
    return () => ({ port, status: "unknown", detail: error.message });
  }
}

function namesOf(machines: readonly Machine[]): string {
  return compressNames(machines.map(({ name }) => name));
}

function unfinished({ balancer }: AtBalancer): BeltError {
  return new BeltError("provider.refused", `the balancer ${balancer.name} is incomplete, and cannot take targets`, {
    hint: "Finish it with: belt up",
  });
}
