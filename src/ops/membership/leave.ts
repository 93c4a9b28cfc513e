import { type ClusterContext, type EngineContext, emit, type LiveCluster, reach } from "../../core/context.ts";
import { verdictOf } from "../../core/health/verdict-of.ts";
import { queryOwnNode } from "../../core/observe/identity.ts";
import { managerAmong } from "../../core/observe/manager-client.ts";
import { managersVia } from "../../core/observe/managers.ts";
import { observe } from "../../core/observe/observe.ts";
import type { OwnWord } from "../../core/observe/observed.ts";
import { querySwarm } from "../../core/observe/query-swarm.ts";
import { enforce, judgeNode } from "../../core/plan/guards.ts";
import { isPresent, managersInOrder, type PresentView } from "../../core/plan/pick.ts";
import { checkSwarmLock } from "../../core/run/check-swarm-lock.ts";
import { demotionEnds, nodeNow, until, untilItLeads } from "../../core/run/node-wait.ts";
import { cautious, type Overrides } from "../../core/run/overrides.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import { trafficOf } from "../../core/traffic/traffic-of.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Engine, ManagerApi, SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isManager, isMember } from "../../swarm/members.ts";
import { unlabelNodes, unlabelSwarm } from "../../swarm/own-labels.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { bringBackOn } from "../drain/bring-back.ts";
import { guardDrained } from "../drain/data-guard.ts";
import { untilIdle } from "../drain/drain.ts";
import { drainedToLeave, emptyNodes } from "../drain/empty.ts";
import { endInterrupted } from "../drain/move-tasks.ts";
import { setRole } from "./set-role.ts";

/**
 * Lets go of the swarm, before all of its machines leave the cluster. It ends with them, unless the cluster file only named its nodes:
 * then it keeps running without beltkit, with its services and nodes as they were before an interrupted command, and without our labels. The
 * machines that beltkit had joined to it leave it first, and keep its quorum; failures go to the results.
 *
 * @returns whether the machines may leave the cluster now.
 * @throws BeltError `guard.lock` if another command is changing the cluster.
 */
export async function leaveAll(
  context: LiveCluster,
  machines: ReadonlyMap<string, Machine>,
  results: RunResults,
  signal: AbortSignal,
  asked = checkSwarmLock(context, machines, signal),
): Promise<boolean> {
  const answer = await asked;
  if (answer?.kind === "answered") await context.lock.meet(managersVia(context, answer), signal, answer.swarm);
  // First, or a watcher would recreate what is removed.
  if (context.spec.watch && answer?.kind === "answered")
    await (await import("../../core/shared/record.ts")).withdrawShared(managersVia(context, answer), signal);
  const staying = new Map([...machines].filter(([, { given }]) => given?.taken === false));
  let manager: ManagerApi | undefined;
  (await verdictOf(context))?.waive();
  if (staying.size > 0 && answer?.kind === "answered") {
    await endInterrupted(context, { manager: managersVia(context, answer) }, signal); // the labels say what to restore
    const going = await goingFrom(context, staying, signal);
    // Whoever ends the cluster has agreed to what its machines do; only the quorum of the others is not theirs.
    const overrides = { ...cautious, acceptNoSpare: true, allowDataLoss: true, force: true, among: machines };
    const left = await leaveInOrder(context, going, { overrides, results }, signal);
    if (left.length < going.length) return false;
    const isGone = left.some(({ name }) => name === answer.by.machine.name);
    const after = isGone ? await querySwarm(context, staying, signal) : answer;
    if (after.kind === "answered") manager = managersVia(context, after);
  }
  if (manager) {
    const engine = manager;
    await context.journal.around("update", engine.name, () => unlabelNodes(engine, signal));
  } else if (staying.size > 0 && answer)
    emit(context, {
      event: "note",
      message: "no manager answers, so the belt.* labels were not removed from the nodes",
    });
  context.lock.leaveSwarm();
  if (manager) await unlabelSwarm(manager, signal);
  return true;
}

/** The machines that leave a swarm of others, which has managers beside them; none if it ends with its last managers. */
async function goingFrom(
  context: LiveCluster,
  staying: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
): Promise<readonly PresentView[]> {
  const { machines, nodes = [] } = await observe(context, true, signal);
  const going = machines.filter(isPresent).filter(({ name, node }) => node && !staying.has(name));
  const ids = new Set(going.map(({ node }) => node?.id));
  return nodes.some((node) => isMember(node) && !ids.has(node.id)) ? going : [];
}

/** How many workers leave at a time. */
const maxAtOnce = 8;

/**
 * Removes nodes from the swarm; failures go to the results. After a manager's failure, no further manager is touched. Returns the
 * machines that are now outside the swarm.
 */
export async function leaveInOrder(
  context: LiveCluster,
  targets: readonly PresentView[],
  { overrides, results }: { readonly overrides: Leaving; readonly results: RunResults },
  signal: AbortSignal,
): Promise<readonly PresentView[]> {
  const left = new Set(targets.filter(({ node, former }) => node === undefined && former === undefined));
  const leave = async (view: PresentView, ready = Promise.resolve()): Promise<void> => {
    await results.phase(view.name, "leave", async () => {
      await ready;
      return await leaveSwarm(context, view, overrides, signal);
    });
    left.add(view);
  };
  const managers = managersInOrder(targets);
  const workers = targets.filter((view) => !left.has(view) && !managers.includes(view));
  const emptied = emptyWorkers(context, workers, overrides, signal);
  await mapBounded(workers, maxAtOnce, (view) => leave(view, emptied));
  signal.throwIfAborted();
  for (const [index, view] of managers.entries()) {
    await leave(view).catch(() => signal.throwIfAborted());
    if (left.has(view)) continue;
    const kept = managers.slice(index + 1).map(({ name }) => name);
    for (const machine of kept)
      emit(context, { event: "note", machine, message: `not removed, because ${view.name} did not leave the swarm` });
    break;
  }
  return targets.filter((view) => left.has(view));
}

/** Drains all workers together: a task that leaves one of them does not move to the next. */
async function emptyWorkers(
  context: LiveCluster,
  workers: readonly PresentView[],
  { among, ...overrides }: Leaving,
  signal: AbortSignal,
): Promise<void> {
  const nodes = workers.flatMap(({ node }) => (node && node.status !== "down" ? [node] : []));
  if (nodes.length < 2) return; // one alone is drained as it leaves
  const manager = await managerAmong(context, among, "", signal);
  await emptyNodes(context, { manager, nodes }, { ...overrides, drained: drainedToLeave }, signal);
}

/** How to leave, and the machines as they were last listed: a manager among them is asked. */
export interface Leaving extends Overrides {
  readonly among: ReadonlyMap<string, Machine>;
  /** Whether the machines are removed afterwards. */
  readonly removes?: boolean;
}

/**
 * Removes one machine from the swarm in the safe order: drain, wait until no task is left, demote a manager and wait until that
 * is visible, leave, remove the node. The machine's own engine decides, not the list of nodes, which may be outdated: if the
 * machine has already left, only its node is removed. The guards check again with the current state.
 *
 * @throws BeltError `guard.*`, `timeout`, naming what it waited for. Completed steps stay, and the same command continues.
 */
export async function leaveSwarm(
  context: LiveCluster,
  view: PresentView,
  overrides: Leaving,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const { node, former = [] } = view;
  const report = node && (await queryOwnNode(context, view.machine, signal));
  const isOut = node && report && !isUnreachable(report) && !isNode(report, node);
  const behind = isOut ? [node, ...former] : former;
  if (behind.length === 0 && !node) return { effect: "unchanged", detail: "is not in a swarm" };
  for (const one of node ? [node, ...former] : former)
    if (isMember(one)) await judgeNow(context, one, overrides, signal);
  const manager = await managerAmong(context, overrides.among, view.name, signal);
  for (const one of behind) await forgetFormer(context, { manager, node: one, view }, signal);
  if (!node || isOut) return { effect: "changed", detail: "had already left the swarm; its node was removed" };
  return await leaveAlive(context, { manager, node: await nodeNow(manager, node, signal), view }, overrides, signal);
}

/** One node, the machine that it is, and a manager to ask. */
export interface NodeAtHand {
  readonly manager: ManagerApi;
  readonly node: SwarmNode;
  readonly view: PresentView;
}

async function leaveAlive(
  context: LiveCluster,
  at: NodeAtHand,
  overrides: Leaving,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const { manager, node, view } = at;
  return await context.journal.around("leave", view.name, async () => {
    if (drainedToLeave(node))
      await emptyNodes(context, { manager, nodes: [node] }, { ...overrides, drained: drainedToLeave }, signal);
    const reason = overrides.removes ? "remove" : "drain";
    await trafficOf(context)?.takeOut({ of: [node], reason, force: overrides.force }, signal); // a drained node may relay
    if (isOn(view)) await idle(context, { manager, node }, overrides, signal);
    await (await verdictOf(context))?.requireMoved(signal);
    // Before it leaves: then the engine deletes the containers of its tasks, and with them what is known of their mounts.
    if (overrides.removes) await guardDrained(context, { manager, views: [view] }, overrides, signal);
    // A manager without a vote needs no demotion.
    if (isManager(node) && isMember(await settled(context, at, signal))) {
      await judgeNow(context, node, overrides, signal); // another one may have failed in the meantime
      await demote(context, at, signal);
    }
    await depart(context, at, signal);
    return { effect: "changed", detail: "drained and left the swarm" };
  });
}

/** Removes an old node of a machine from the list. */
async function forgetFormer(
  context: Pick<ClusterContext, "deps" | "journal">,
  { manager, node, view }: NodeAtHand,
  signal: AbortSignal,
): Promise<void> {
  const now = await manager.nodes.get(node.id, signal);
  if (!now) return;
  const forget = () => forgetNode(context, { manager, node: now, name: view.name }, signal);
  await context.journal.around("leave", view.name, forget);
}

/** A node that no engine runs as any more, its display name, and a manager to ask. */
interface DeadNode {
  readonly manager: ManagerApi;
  readonly node: SwarmNode;
  readonly name: string;
}

/** Removes a dead node from the list. A Raft member is demoted first, or it would count against the majority. */
export async function forgetNode(
  context: Pick<ClusterContext, "deps">,
  { manager, node, name }: DeadNode,
  signal: AbortSignal,
): Promise<void> {
  if (isMember(node)) await makeWorker(context, { manager, node, name }, signal);
  await manager.nodes.remove(node.id, true, signal);
}

/** Demotes a manager, and waits until the others and its own engine know: a promotion or a leave before that would fail. */
export async function demote(context: EngineContext, at: NodeAtHand, signal: AbortSignal): Promise<void> {
  const { manager, node, view } = at;
  const isAlive = isNode(await queryOwnNode(context, view.machine, signal), node);
  if (isAlive && node.role === "manager") await settled(context, at, signal);
  await makeWorker(context, { manager, node, name: view.name }, signal);
  if (isAlive) await untilWorker(context, view, signal);
}

/**
 * Waits until a machine's own engine is not a manager, and returns that engine. The managers know of a demotion slightly earlier.
 */
async function untilWorker(context: EngineContext, view: PresentView, signal: AbortSignal): Promise<Engine> {
  const { engine } = await reach(context, view.machine, signal);
  await until(context, `the engine of ${view.name} has not confirmed that it is a worker`, signal, async (inner) => {
    const { swarm } = await engine.info(inner);
    return !swarm.isManager;
  });
  return engine;
}

/** Demotes a manager, and waits until the others know: its own engine need not answer. */
export async function makeWorker(
  context: Pick<ClusterContext, "deps">,
  { manager, node, name }: DeadNode,
  signal: AbortSignal,
): Promise<void> {
  const isOne = async (inner: AbortSignal): Promise<boolean> => {
    const seen = await manager.nodes.get(node.id, inner);
    return !seen || (seen.role === "worker" && !isMember(seen));
  };
  const giveRole = (role: SwarmNode["role"]) => setRole(manager, node.id, role, signal);
  const what = `${name} was demoted, but the swarm still lists it as a manager`;
  const now = await nodeNow(manager, node, signal);
  if (now.role === "worker" && isMember(now)) {
    if (await demotionEnds(context, { manager, node }, signal)) return;
    // Promoting and demoting the node again removes the vote.
    await giveRole("manager");
  }
  await giveRole("worker");
  await until(context, what, signal, isOne);
}

/**
 * The state of a manager once it has fully become one. A manager that is not a Raft member gets time to become one: after a swarm
 * was re-formed, its engine gives up and rejoins after two pauses of 16 s.
 */
export async function settled(
  context: EngineContext,
  { manager, node, view }: NodeAtHand,
  signal: AbortSignal,
): Promise<SwarmNode> {
  if (!isNode(await queryOwnNode(context, view.machine, signal), node)) return node;

  if (!isMember(node)) {
    const message =
      "has the manager role, but is not a Raft member yet: waiting for its engine to join the other managers";
    emit(context, { event: "note", machine: view.name, message });
  }
  await untilItLeads(context, view, signal).catch((error: unknown) => {
    if (signal.aborted || isMember(node) || !isBeltError(error, "timeout")) throw error;
  });
  return await nodeNow(manager, node, signal);
}

/** Waits until the last task has stopped; with force, not for jobs, and no longer than the drain timeout. */
async function idle(
  context: LiveCluster,
  { manager, node }: Pick<NodeAtHand, "manager" | "node">,
  { force }: Overrides,
  signal: AbortSignal,
): Promise<void> {
  await untilIdle(context, { manager, node, skipsJobs: force }, signal).catch((error: unknown) => {
    if (signal.aborted || !isBeltError(error, "timeout")) throw error;
    if (!force)
      throw new BeltError("timeout", error.message, {
        hint: `${error.hint ?? ""} Nothing was removed. Run the same command again to continue, or remove the machine anyway: belt rm ${machineNameOf(node)} --force`,
        cause: error,
      });
    emit(context, {
      event: "note",
      machine: machineNameOf(node),
      message: `${error.message}; removing the node anyway`,
    });
  });
  await bringBackOn(context, { manager, nodes: [node] }, signal); // its notes go with the node
}

/**
 * The machine leaves by itself if it answers; it may only have been busy when it was asked first. If the provider lists it as off, it
 * counts as gone; otherwise the managers decide. With another host key than the pinned one, nothing may be sent to it, and it would
 * never go down by itself: its empty node is removed.
 */
async function depart(context: EngineContext, { manager, node, view }: NodeAtHand, signal: AbortSignal): Promise<void> {
  let report = await queryOwnNode(context, view.machine, signal);
  if (report.kind === "silent" && !report.hasOtherKey && isOn(view)) {
    const what = `${view.name} is unreachable, but the swarm does not list its node as down`;
    await until(context, what, signal, async (inner) => {
      if ((await nodeNow(manager, node, inner)).status === "down") return true;
      report = await queryOwnNode(context, view.machine, inner);
      return !isUnreachable(report);
    });
  }
  if (isNode(report, node)) await (await untilWorker(context, view, signal)).swarm.leave(false, signal);
  else if (report.kind === "silent" && report.hasOtherKey) {
    const message =
      "its SSH host key differs from the pinned key, so belt removes its node through the managers without connecting to the machine";
    emit(context, { event: "note", machine: view.name, message });
  }
  // The managers see a node that has left as down only some heartbeats later; its own answer is enough.
  await manager.nodes.remove(node.id, true, signal);
}

/** Looks again, at the machines too: a manager may have failed or been switched off since the command began. */
async function judgeNow(
  context: LiveCluster,
  node: SwarmNode,
  { acceptNoSpare }: Overrides,
  signal: AbortSignal,
): Promise<void> {
  enforce(judgeNode("remove", node, await observe(context, true, signal)), acceptNoSpare);
}

function isOn({ machine }: PresentView): boolean {
  return machine.state.kind === "running";
}

function isUnreachable(report: OwnWord): boolean {
  return report.kind === "silent";
}

function isNode(report: OwnWord, { id }: SwarmNode): boolean {
  return report.kind === "node" && report.nodeId === id;
}
