import type { SwarmSpec } from "../../config/types.ts";
import { type ClusterContext, emit } from "../../core/context.ts";
import type { HostFacts } from "../../core/hosts/inspect/facts.ts";
import { networksScript } from "../../core/hosts/inspect/host-script.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { clashOf, type NetworksByMachine, poolsForNew } from "../../core/plan/address-pools.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Journal } from "../../state/journal/journal.ts";
import type { SwarmSettings } from "../../swarm/engine.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { type BeltError, isBeltError } from "../../util/errors.ts";

/** How many machines are asked at a time. */
const atOnce = 32;

/**
 * Why no swarm can be started with the address pools of the file: one overlaps a network of a running machine. A machine that does
 * not answer, or does not exist yet, is checked when it does.
 *
 * @returns `spec.invalid`, with a free pool as its hint; `undefined` if nothing is wrong, or there is a swarm already.
 */
export async function takenPools(
  { spec, journal, sessions }: Pick<ClusterContext, "journal" | "sessions" | "spec">,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<BeltError | undefined> {
  if (spec.swarm.addressPools.length === 0 || journal.state.swarmId !== undefined) return undefined;
  const running = machines.filter(({ state }) => state.kind === "running");
  const results = await mapBounded(running, atOnce, async (machine) => {
    const connection = await sessions.connect(machine, readingDeadlineMs, signal);
    const script = { title: "read the routes", readOnly: true, text: networksScript };
    return [machine.name, (await mustRunScript(connection, script, signal)).get("network") ?? []] as const;
  });
  signal.throwIfAborted();
  const networks = new Map(results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : [])));
  try {
    poolsForNew(spec, networks);
    return undefined;
  } catch (error) {
    if (isBeltError(error, "spec.invalid")) return error;
    throw error;
  }
}

/**
 * Refuses address pools of the file that overlap a machine's networks as soon as these are known, before the machine is changed.
 *
 * @throws BeltError `spec.invalid`, with a free pool.
 */
export function requirePoolsBeside(
  { spec, journal }: { readonly spec: ClusterContext["spec"]; readonly journal: Pick<Journal, "state"> },
  name: string,
  { networks, swarmState }: Pick<HostFacts, "networks" | "swarmState">,
): void {
  const isNew = journal.state.swarmId === undefined && !swarmState;
  if (isNew && spec.swarm.addressPools.length > 0) poolsForNew(spec, new Map([[name, networks]]));
}

/** Reports an overlap of a running swarm's address pools with the networks of its machines. */
export function reportClash(
  context: Pick<ClusterContext, "deps">,
  { addressPools }: SwarmSettings,
  networks: NetworksByMachine,
): void {
  const clash = clashOf(addressPools, networks);
  if (clash === undefined) return;
  const message = `the swarm's address pool ${clash}: give new overlay networks a free --subnet; the pool of an existing swarm cannot be changed`;
  emit(context, { event: "note", message });
}

/** The address pools to start a swarm with. Pools that the file does not name are reported in a note. @throws BeltError `spec.invalid` */
export function choosePools(
  context: Pick<ClusterContext, "deps" | "spec">,
  networks: NetworksByMachine,
): SwarmSpec["addressPools"] {
  const pools = poolsForNew(context.spec, networks);
  if (pools.length > 0 && context.spec.swarm.addressPools.length === 0) {
    const chosen = pools.map(({ base, size }) => `${base} in subnets of /${size}`).join(", ");
    const isUsual = pools[0]?.base === "10.0.0.0/8";
    const why = isUsual
      ? "Docker's default /24 is too small for this many nodes"
      : "Docker's default 10.0.0.0/8 overlaps the machines' networks";
    const message = `overlay networks get their addresses from ${chosen}: ${why}`;
    emit(context, { event: "note", message });
  }
  return pools;
}
