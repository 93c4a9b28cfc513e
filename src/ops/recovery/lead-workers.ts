import { type ClusterContext, reach } from "../../core/context.ts";
import { endRedirection, redirectManagers } from "../../core/hosts/redirect-managers.ts";
import { readNodeCertificate, usualRoot } from "../../core/hosts/swarm-state.ts";
import { until } from "../../core/run/node-wait.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Connection } from "../../ssh/connection.ts";
import type { LocalSwarm, SwarmNode } from "../../swarm/engine.ts";
import { hostIn } from "../../swarm/ports.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { forceLeave } from "../membership/force-leave.ts";

/** How many workers are led at a time. */
const maxAtOnce = 32;

/** How long a worker may take to answer, in milliseconds. */
const answerMs = 60_000;

/** The swarm that workers are to find. */
export interface Restored {
  /** The address of its manager: `host:port`. */
  readonly manager: string;
  readonly swarmId: string;
  /** Its root certificate, PEM; absent if it is known to be the one that the workers trust. */
  readonly root?: string | undefined;
  readonly nodes: readonly Pick<SwarmNode, "id">[];
}

/**
 * Leads the workers of a restored swarm to its manager, if they know only managers that are gone. Their engines and containers keep
 * running, and their nodes keep their ids. Those that joined after the backup leave, since no manager knows them, and so do those
 * that a later rotation has given another root; they can join again.
 * Failures go to the results.
 */
export async function leadWorkers(
  context: Leading,
  {
    machines,
    results,
    swarm,
  }: { readonly machines: readonly Machine[]; readonly results: RunResults; readonly swarm: Restored },
  signal: AbortSignal,
): Promise<void> {
  await mapBounded(machines, maxAtOnce, (machine) =>
    results.phase(machine.name, "node", () => leadWorker(context, machine, swarm, signal)),
  );
  signal.throwIfAborted();
}

type Leading = Pick<ClusterContext, "deps" | "journal" | "sessions">;

/**
 * Points workers to the manager that is about to start the swarm again, instead of all former ones. They would try those at random,
 * for seconds each: the swarm replaces the containers of a worker that is not back within 30 seconds, and former managers that are
 * switched on would take it into the swarm from before. A worker that fails here is left to itself, or to {@link leadWorkers}.
 *
 * @returns what ends the redirection, which otherwise lasts some minutes.
 */
export async function pointWorkers(
  context: Pick<ClusterContext, "deps" | "sessions">,
  {
    machines,
    manager,
    timeoutMs,
  }: { readonly machines: readonly Machine[]; readonly manager: string; readonly timeoutMs?: number },
  signal: AbortSignal,
): Promise<() => Promise<unknown>> {
  const pointed: Connection[] = [];
  await mapBounded(machines, maxAtOnce, async (machine) => {
    const { connection, engine } = await reach(context, machine, signal, timeoutMs);
    const { swarm } = await engine.info(signal);
    if (!isWorker(swarm)) return;
    pointed.push(connection);
    await pointWorker(connection, swarm, manager, signal);
  });
  signal.throwIfAborted();
  return () => mapBounded(pointed, maxAtOnce, (connection) => endRedirection(connection, signal));
}

function isWorker({ state, isManager }: LocalSwarm): boolean {
  return state !== "inactive" && !isManager;
}

async function pointWorker(
  connection: Connection,
  { managers }: LocalSwarm,
  manager: string,
  signal: AbortSignal,
): Promise<void> {
  const former = managers.filter((one) => one !== manager).map(hostIn);
  if (former.length > 0) await redirectManagers(connection, { former, to: hostIn(manager) }, signal);
}

async function leadWorker(
  context: Leading,
  machine: Machine,
  { manager, swarmId, root, nodes }: Restored,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const { connection, engine } = await reach(context, machine, signal, answerMs);
  const { rootFolder = usualRoot, swarm } = await engine.info(signal);
  const isListed = swarm.nodeId === "" || nodes.some(({ id }) => id === swarm.nodeId);
  const mayDiffer = !isListed || (root !== undefined && isWorker(swarm));
  const certificate = mayDiffer ? await readNodeCertificate(connection, rootFolder, signal) : undefined;
  if (
    certificate?.swarmId === swarmId &&
    (!isListed || (root !== undefined && !certificate.roots.includes(root.trim())))
  ) {
    const why = isListed ? "trusts only a later root than that of the backup" : "is not in the backup";
    await context.journal.around("leave", machine.name, () => forceLeave(context, { connection, engine }, signal));
    return { effect: "changed", detail: `${why}: left the swarm, and will join again` };
  }
  if (!isWorker(swarm) || swarm.managers.includes(manager)) return { effect: "unchanged", detail: "" };
  await pointWorker(connection, swarm, manager, signal);
  const what = `${machine.name} did not find the restored manager at ${manager}`;
  await until(context, what, signal, async (inner) => (await engine.info(inner)).swarm.managers.includes(manager));
  return { effect: "changed", detail: "found the restored manager" };
}
