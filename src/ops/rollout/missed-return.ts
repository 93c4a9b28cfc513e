import { emit, type LiveCluster, machinesByName, reach } from "../../core/context.ts";
import { managerAmong } from "../../core/observe/manager-client.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import { untilItLeads } from "../../core/run/node-wait.ts";
import type { Overrides } from "../../core/run/overrides.ts";
import type { Machine } from "../../providers/provider.ts";
import { isMember, membersOf, missedAfterMs } from "../../swarm/members.ts";
import { judge } from "../../swarm/quorum.ts";
import { poll } from "../../util/async/wait.ts";
import { isBeltError } from "../../util/errors.ts";
import { restartEngineOn } from "../membership/restart-engine.ts";

const patienceMs = 60_000;

/**
 * Restarts a node's engine a second time if the managers have missed its return. A node that registers just as its last heartbeat
 * expires stays down until it registers again, and a restart often takes just that long. A manager passes the quorum guard again.
 */
export async function restartIfMissed(
  context: LiveCluster,
  view: PresentView,
  overrides: Overrides,
  signal: AbortSignal,
): Promise<void> {
  const missed = await findMissed(context, view, overrides, signal).catch((error: unknown) => {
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

async function findMissed(
  context: LiveCluster,
  { name, node }: PresentView,
  { acceptNoSpare }: Overrides,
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
    if (!isMember(now)) return { machine, isManager: false };
    const members = membersOf(await manager.nodes.list(signal));
    const { kind } = judge(members, { kind: "restart-engine", manager: { id: now.id, name } });
    return kind === "allowed" || (kind === "ask" && acceptNoSpare) ? { machine, isManager: true } : "left alone";
  });
  return found === "left alone" ? undefined : found;
}
