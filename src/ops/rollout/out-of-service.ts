import {
  type ClusterContext,
  emit,
  type HostKeeper,
  type LiveCluster,
  machinesByName,
  reach,
} from "../../core/context.ts";
import { whenNodesKnown } from "../../core/observe/known-nodes.ts";
import { managerAmong, managerNow } from "../../core/observe/manager-client.ts";
import type { Allowing } from "../../core/plan/known-bad.ts";
import { beforeCordon, cordonLabel } from "../../core/plan/owned-labels.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import { nodeNow, until, untilItLeads } from "../../core/run/node-wait.ts";
import type { Overrides } from "../../core/run/overrides.ts";
import type { ManagerApi, NodeUpdate, SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isAlive, isMember } from "../../swarm/members.ts";
import { movesOf } from "../../swarm/tasks/moves.ts";
import { withData } from "../../swarm/tasks/moving.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { guardMove } from "../drain/data-guard.ts";
import { untilIdle } from "../drain/drain.ts";
import { drainedForNow, emptyNodes } from "../drain/empty.ts";
import { changeEach, evacuate, readWorkload, reopen } from "../drain/move-tasks.ts";
import { withTasksStopped } from "../drain/stop-tasks.ts";
import { promote, untilCertified } from "../membership/change-nodes.ts";
import { risksDamage } from "../membership/engine-guard.ts";
import { demote, type NodeAtHand } from "../membership/leave.ts";
import { type Certified, noteCertificate, type Returning, reachAgain } from "../membership/reach-again.ts";
import { holdUnlockKey, unlockAgain } from "../membership/unlock.ts";
import { restartIfMissed } from "./missed-return.ts";

type Work = () => Promise<void>;

/**
 * Starts the tasks of nodes elsewhere first where they can, and says which cannot. With `drain: { how: at-once }`, none does.
 *
 * @throws BeltError `guard.data` for data that is new by now; `timeout` if new tasks do not start: then no task was stopped.
 */
export async function moveTasksOff(
  context: LiveCluster,
  nodes: readonly SwarmNode[],
  overrides: Overrides,
  signal: AbortSignal,
): Promise<void> {
  if (context.spec.drain.how === "at-once") return;
  const manager = await managerNow(context, signal);
  const data = await guardMove(context, { manager, nodes, returns: true }, overrides, signal);
  const work = withData(await readWorkload(context, manager, signal), data);
  for (const node of nodes)
    for (const { service, how, why } of movesOf(work, new Set([node.id])))
      if (how !== "starts-first")
        emit(context, {
          event: "note",
          machine: machineNameOf(node),
          message: `${service} stops on this node until the node is back: ${why}`,
        });
  await evacuate(context, { manager, nodes, data, reason: "restart", force: false, drain: async () => {} }, signal);
}

/** Does work that stops a node after {@link moveTasksOff}, then lets tasks onto it again. */
export async function whileMoved(
  context: LiveCluster,
  view: PresentView,
  work: Work,
  signal: AbortSignal,
): Promise<void> {
  const { name, node } = view;
  if (!node || context.spec.drain.how === "at-once") return await whileStopped(context, view, work, signal);
  const unpause = async () =>
    await reopen(context, { manager: await managerNow(context, signal), nodes: [node] }, signal);
  try {
    const manager = await managerNow(context, signal);
    await untilIdle(context, { manager, node, keepsOthers: true }, signal).catch((error: unknown) => {
      if (signal.aborted || !isBeltError(error, "timeout")) throw error;
      emit(context, { event: "note", machine: name, message: `${error.message}; continuing anyway` });
    });
    await whileStopped(context, view, work, signal);
  } catch (error) {
    await unpause().catch(() => {}); // otherwise the next command does it
    throw error;
  }
  await unpause();
}

/**
 * Does work that stops a node, after its tasks have had their grace periods, and waits until it is back. Its own engine is asked: the
 * managers notice late that it was away.
 */
export async function whileStopped(
  context: LiveCluster,
  view: PresentView,
  work: Work,
  signal: AbortSignal,
): Promise<void> {
  await holdUnlockKey(context, view, signal);
  await withTasksStopped(
    context,
    { targets: [view] },
    () => work().then(() => untilBack(context, view, signal)),
    signal,
  );
}

async function untilBack(context: LiveCluster, view: PresentView, signal: AbortSignal): Promise<void> {
  if (!view.node) return;
  const { engine } = await reach(context, view.machine, signal);
  if (view.node.role === "manager") {
    await unlockAgain(context, engine, signal);
    return await untilItLeads(context, view, signal);
  }
  const what = `${view.name} was restarted, but its engine did not return to the swarm`;
  await until(context, what, signal, async (inner) => (await engine.info(inner)).swarm.state === "active");
}

/** Evacuates and drains nodes, and notes on them what they were. @throws BeltError `guard.data`, `timeout` */
export async function cordonNodes(
  context: LiveCluster,
  nodes: readonly SwarmNode[],
  overrides: Overrides,
  signal: AbortSignal,
): Promise<void> {
  const manager = await managerNow(context, signal);
  await emptyNodes(context, { manager, nodes }, { ...overrides, returns: true, drained: drainedForNow }, signal);
}

/** Work on a cordoned machine. */
interface CordonedWork {
  readonly overrides: Overrides;
  /** Whether the machine is stopped; otherwise only its node is left to be restored. */
  readonly stops: boolean;
  readonly work: Work;
}

/**
 * Does work that stops a machine after {@link cordonNodes}, then restores its node. A manager is demoted unless it is the only one,
 * and after the work it becomes ready, then a manager, and only then gets tasks
 * again. So the other managers hold the majority by themselves, whatever happens to the machine. If the leader is demoted, another
 * manager takes over first. No manager is demoted that might get a damaged snapshot on its way back.
 * If the work fails, the node is restored, too; if the command is killed, running it again does it.
 *
 * @throws BeltError `timeout`, naming what it waited for.
 */
export async function whileCordoned(
  context: LiveCluster & HostKeeper,
  view: PresentView,
  { overrides, stops, work }: CordonedWork,
  signal: AbortSignal,
): Promise<void> {
  const { name, node } = view;
  await holdUnlockKey(context, view, signal);
  if (!node) return void (await offAndOn(context, view, work, signal));
  const nodes = await (await managerNow(context, signal)).nodes.list(signal);
  const managers = nodes.filter(isMember);
  const isOnly = managers.length === 1 && managers[0]?.id === node.id;
  const stays = isOnly || (stops && isMember(node) && (await risksDamage(context, { node, nodes }, signal)));
  if (stays && !isOnly) emit(context, { event: "note", machine: name, message: staysMessage(managers.length) });
  // The provider is asked each time: a machine may have another address after a restart.
  const findManager: Finder = async (inner) =>
    managerAmong(context, await machinesByName(context, inner), isOnly ? "" : name, inner);
  const manager = await findManager(signal);
  const before = await nodeNow(manager, node, signal);
  const at: AtNode = { findManager, node: before, view, allowBadEngine: overrides.allowBadEngine };
  try {
    await untilIdle(context, { manager, node: before }, signal);
    if (stops && !stays)
      await ensureDemoted(context, { manager, node: await nodeNow(manager, before, signal), view }, signal);
    const certified = await offAndOn(context, view, work, signal);
    if (stops && !isOnly) await restartIfMissed(context, view, overrides, signal);
    await until(context, `${name} was restarted, but the managers did not see it as ready`, signal, (inner) =>
      isReady(at, inner),
    );
    if (stays) await untilItLeads(context, view, signal);
    if (certified) await noteCertificate(context, { node: before }, certified, signal);
  } catch (error) {
    await uncordon(context, at, signal).catch((other: unknown) => reportDrained(context, name, other));
    throw error;
  }
  await uncordon(context, at, signal);
  const reachable = managers.filter(isAlive).map(({ id }) => id);
  await until(context, `${name} is back, but not all managers can be reached`, signal, async (inner) => {
    const now = (await (await findManager(inner)).nodes.list(inner)).filter(isAlive);
    return reachable.every((id) => now.some((one) => one.id === id));
  });
}

function staysMessage(managers: number): string {
  const pause = managers === 2 ? "; the swarm cannot make changes until it is back" : "";
  return `is not demoted for this step, because the leader's engine could send it a damaged snapshot when it is promoted again${pause}`;
}

/** Finds a manager that answers now: an earlier one may have been off in the meantime. */
type Finder = (signal: AbortSignal) => Promise<ManagerApi>;

interface AtNode extends Allowing {
  readonly findManager: Finder;
  readonly node: SwarmNode;
  readonly view: PresentView;
}

/** Makes a worker of a manager. An interrupted command may have done that a moment ago: its certificate decides. */
async function ensureDemoted(context: LiveCluster, at: NodeAtHand, signal: AbortSignal): Promise<void> {
  const { node, view } = at;
  if (isMember(node)) await demote(context, at, signal);
  if (beforeCordon(node)?.role === "manager" && node.status === "ready") await untilCertified(context, view, signal);
}

/** No manager may answer for a moment, if the only one was off. */
async function isReady({ findManager, node }: AtNode, signal: AbortSignal): Promise<boolean> {
  const manager = await findManager(signal).catch(() => signal.throwIfAborted());
  const nodes = await manager?.nodes.list(signal).catch(() => signal.throwIfAborted());
  return nodes?.find(({ id }) => id === node.id)?.status === "ready";
}

async function uncordon(
  context: LiveCluster,
  { findManager, node, view, allowBadEngine }: AtNode,
  signal: AbortSignal,
): Promise<void> {
  const manager = await findManager(signal);
  const now = await whenNodesKnown(
    context,
    () => nodeNow(manager, node, signal),
    (seen) => [seen],
    signal,
  );
  const before = beforeCordon(now);
  if (!before) return;
  if (before.role === "manager" && !isMember(now)) {
    if (now.status !== "ready") throw new BeltError("engine.unreachable", `${view.name} is ${now.status}`);
    await promote(context, { manager, node: now, view, allowBadEngine }, signal);
  }
  const { availability } = before;
  const restored = ({ labels: { [cordonLabel]: _, ...labels } }: SwarmNode): NodeUpdate => ({ availability, labels });
  await changeEach(context, { manager, nodes: [now] }, restored, signal);
}

async function offAndOn(
  context: Returning & Pick<ClusterContext, "lock" | "unlockKeys">,
  { machine }: PresentView,
  work: () => Promise<void>,
  signal: AbortSignal,
): Promise<Certified | undefined> {
  await context.lock.assertHeld(); // while there is the connection that it may need
  await context.sessions.drop(machine);
  await work();
  const { engine, certified } = await reachAgain(context, machine, signal);
  await unlockAgain(context, engine, signal);
  return certified;
}

function reportDrained(context: Pick<ClusterContext, "deps">, machine: string, error: unknown): void {
  const message = `stays drained; run the same command again to restore it: ${messageOf(error)}`;
  emit(context, { event: "note", machine, message });
}
