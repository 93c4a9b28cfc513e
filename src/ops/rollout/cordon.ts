import { type ClusterContext, emit, type HostKeeper, type LiveCluster, machinesByName } from "../../core/context.ts";
import { type ManagerClient, managerAmong } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { onceClear } from "../../core/observe/once-clear.ts";
import { enforce, judgeNode } from "../../core/plan/guards.ts";
import type { Allowing } from "../../core/plan/known-bad.ts";
import { beforeCordon, cordonLabel, noteOf, wasCordoned } from "../../core/plan/owned-labels.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import { nodeNow, until, untilItLeads } from "../../core/run/node-wait.ts";
import type { Leniency } from "../../core/run/overrides.ts";
import type { NodeUpdate, SwarmNode } from "../../swarm/engine.ts";
import { isAlive, isMember } from "../../swarm/members.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { untilIdle } from "../drain/drain.ts";
import { emptyNodes } from "../drain/empty.ts";
import { changeEach, type Evacuation } from "../drain/move-tasks.ts";
import { promote, untilCertified } from "../membership/change-nodes.ts";
import { risksDamage } from "../membership/engine-guard.ts";
import { demote, type NodeAtHand } from "../membership/leave.ts";
import { type Certified, noteCertificate, type Returning, reachAgain } from "../membership/reach-again.ts";
import { holdUnlockKey, unlockAgain } from "../membership/unlock.ts";

/** A change to a machine, and its options. */
export interface CordonedWork {
  readonly overrides: Leniency;
  /** What the quorum guard judges. */
  readonly change: "resize" | "upgrade";
  /**
   * Whether the whole cluster was named: the swarm may then be without a manager for a moment, so even its only one may be
   * stopped.
   */
  readonly whole: boolean;
  /** Whether the machine is stopped; otherwise only its node is left to be restored. */
  readonly stops: boolean;
  readonly work: () => Promise<void>;
}

/**
 * Takes a machine's node out of service during work that stops the machine, then restores it: the node is evacuated and drained,
 * a manager is demoted unless it is the only one, and after the work it becomes ready, then a manager, and only then gets tasks
 * again. So the other managers hold the majority by themselves, whatever happens to the machine. If the leader is demoted, another
 * manager takes over first. No manager is demoted that might get a damaged snapshot on its way back.
 * If the work fails, the node is restored, too; if the command is killed, running it again does it.
 *
 * @throws BeltError `guard.*` before the node is changed, `timeout`, naming what it waited for.
 */
export async function aside(
  context: LiveCluster & HostKeeper,
  view: PresentView,
  { overrides, change, whole, stops, work }: CordonedWork,
  signal: AbortSignal,
): Promise<void> {
  const { name, node } = view;
  await holdUnlockKey(context, view, signal);
  if (!node) return void (await offAndOn(context, view, work, signal));
  const observed = await observe(context, true, signal);
  const managers = (observed.nodes ?? []).filter(isMember);
  const isOnly = managers.length === 1 && managers[0]?.id === node.id;
  if (stops && isMember(node) && !(isOnly && whole)) {
    const report = judgeNode(change, node, observed);
    enforce(report, overrides.acceptNoSpare || whole);
    emit(context, { event: "note", machine: name, message: report.reasons.join("; ") });
  }
  const stays =
    isOnly || (stops && isMember(node) && (await risksDamage(context, { node, nodes: observed.nodes ?? [] }, signal)));
  if (stays && !isOnly) emit(context, { event: "note", machine: name, message: staysWords(managers.length) });
  // The provider is asked each time: a machine may have another address after a restart.
  const speaker: Finder = async (inner) =>
    managerAmong(context, await machinesByName(context, inner), isOnly ? "" : name, inner);
  const manager = await speaker(signal);
  const before = await nodeNow(manager, node, signal);
  const at: AtNode = { speaker, node: before, view, allowBadEngine: overrides.allowBadEngine };
  await evacuateAndCordon(context, { manager, nodes: [before] }, overrides, signal);
  try {
    await untilIdle(context, { manager, node: before }, signal);
    if (stops && !stays) await resign(context, { manager, node: await nodeNow(manager, before, signal), view }, signal);
    const certified = await offAndOn(context, view, work, signal);
    await until(context, `${name} was restarted, but the managers did not see it as ready`, signal, (inner) =>
      isReady(at, inner),
    );
    if (stays) await untilItLeads(context, view, signal);
    if (certified) await noteCertificate(context, { node: before }, certified, signal);
  } catch (error) {
    await putBack(context, at, signal).catch((other: unknown) => tell(context, name, other));
    throw error;
  }
  await putBack(context, at, signal);
  const reachable = managers.filter(isAlive).map(({ id }) => id);
  await until(context, `${name} is back, but not all managers can be reached`, signal, async (inner) => {
    const now = (await (await speaker(inner)).nodes.list(inner)).filter(isAlive);
    return reachable.every((id) => now.some((one) => one.id === id));
  });
}

function staysWords(managers: number): string {
  const pause = managers === 2 ? "; the swarm cannot make changes until it is back" : "";
  return `stays a manager meanwhile, because the leader's engine would send it a damaged snapshot${pause}`;
}

/** Evacuates and drains nodes, and notes what they were; the same later for one of them has nothing left to do. */
export async function evacuateAndCordon(
  context: LiveCluster,
  at: Pick<Evacuation, "manager" | "nodes">,
  overrides: Leniency,
  signal: AbortSignal,
): Promise<void> {
  await emptyNodes(context, at, { ...overrides, returns: true, drained: cordon }, signal);
}

/** Finds a manager that answers now: an earlier one may have been off in the meantime. */
type Finder = (signal: AbortSignal) => Promise<ManagerClient>;

interface AtNode extends Allowing {
  readonly speaker: Finder;
  readonly node: SwarmNode;
  readonly view: PresentView;
}

/** Drains a node, and notes what it was. One that an earlier command put aside keeps its note, unless it was activated since. */
function cordon(now: SwarmNode): NodeUpdate | undefined {
  if (now.availability === "drain" && (wasCordoned(now) || !isMember(now))) return undefined;
  return { availability: "drain", labels: { ...now.labels, [cordonLabel]: noteOf(now) } };
}

/** Makes a worker of a manager. An interrupted command may have done that a moment ago: its certificate decides. */
async function resign(context: LiveCluster, at: NodeAtHand, signal: AbortSignal): Promise<void> {
  const { node, view } = at;
  if (isMember(node)) await demote(context, at, signal);
  if (beforeCordon(node)?.role === "manager" && node.status === "ready") await untilCertified(context, view, signal);
}

/** No manager may answer for a moment, if the only one was off. */
async function isReady({ speaker, node }: AtNode, signal: AbortSignal): Promise<boolean> {
  const manager = await speaker(signal).catch(() => signal.throwIfAborted());
  const nodes = await manager?.nodes.list(signal).catch(() => signal.throwIfAborted());
  return nodes?.find(({ id }) => id === node.id)?.status === "ready";
}

async function putBack(
  context: LiveCluster,
  { speaker, node, view, allowBadEngine }: AtNode,
  signal: AbortSignal,
): Promise<void> {
  const manager = await speaker(signal);
  const now = await onceClear(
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

function tell(context: Pick<ClusterContext, "deps">, machine: string, error: unknown): void {
  const message = `stays drained; run the same command again to restore it: ${messageOf(error)}`;
  emit(context, { event: "note", machine, message });
}
