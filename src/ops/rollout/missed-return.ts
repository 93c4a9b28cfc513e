import { emit, type LiveCluster, machinesByName, reach } from "../../core/context.ts";
import { managerAmong } from "../../core/observe/manager-client.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import { untilItLeads } from "../../core/run/node-wait.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { isMember, membersOf } from "../../swarm/members.ts";
import { faultToleranceOf } from "../../swarm/quorum.ts";
import { poll } from "../../util/async/wait.ts";
import { isBeltError } from "../../util/errors.ts";
import { restartEngineOn } from "../membership/restart-engine.ts";

/** For how long the managers must list a node as down whose engine is connected to them, in milliseconds. */
const missedAfterMs = 10_000;
const patienceMs = 60_000;

/**
 * Restarts a node's engine a second time if the managers have missed its return. A node that registers just as its last heartbeat
 * expires stays down until it registers again, and a restart often takes just that long.
 */
export async function restartIfMissed(context: LiveCluster, view: PresentView, signal: AbortSignal): Promise<void> {
  const missed = await findMissed(context, view, signal).catch((error: unknown) => {
    if (signal.aborted || !isBeltError(error)) throw error; // the step's own checks report what does not answer
  });
  if (!missed) return;
  const { machine, isManager } = missed;
  const message =
    "its engine is back in the swarm, but the managers still list it as down; restarting the engine again";
  emit(context, { event: "note", machine: view.name, message });
  await restartEngineOn(context, machine, signal);
  if (isManager) await untilItLeads(context, { ...view, machine }, signal);
}

/** A manager that is listed as down still votes. It can be spared if all others are well, and are a majority by themselves. */
function canSpare({ id }: SwarmNode, nodes: readonly SwarmNode[]): boolean {
  const members = membersOf(nodes);
  return members.every((one) => one.reachable !== (one.id === id)) && faultToleranceOf(members) >= 0;
}

async function findMissed(
  context: LiveCluster,
  { name, node }: PresentView,
  signal: AbortSignal,
): Promise<{ readonly machine: Machine; readonly isManager: boolean } | undefined> {
  if (node?.status !== "ready") return undefined;
  const machines = await machinesByName(context, signal);
  const machine = machines.get(name);
  if (!machine) return undefined;
  const manager = await managerAmong(context, machines, "", signal);
  // A write waits for those under way, of which one may list the node as down.
  await context.lock.label(async () => ({}), signal).catch(() => signal.throwIfAborted());
  const { clock } = context.deps;
  let connectedAtMs: number | undefined;
  const wait = { ms: patienceMs, everyMs: 250, what: `the managers list ${name} as down` };
  const found = await poll(context.deps, wait, signal, async () => {
    const now = await manager.nodes.get(node.id, signal);
    if (now?.status !== "down") return "left alone";
    const { swarm } = await (await reach(context, machine, signal)).engine.info(signal);
    if (swarm.state !== "active") return swarm.state !== "pending" && "left alone";
    connectedAtMs ??= clock.elapsed();
    if (clock.elapsed() - connectedAtMs < missedAfterMs) return false;
    const isManager = isMember(now);
    return isManager && !canSpare(now, await manager.nodes.list(signal)) ? "left alone" : { machine, isManager };
  });
  return found === "left alone" ? undefined : found;
}
