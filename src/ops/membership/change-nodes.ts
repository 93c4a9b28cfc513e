import { type EngineContext, type LiveCluster, reach } from "../../core/context.ts";
import { inspectDisk, requireRoom } from "../../core/hosts/disk-risks.ts";
import { readNodeCertificate, usualRoot } from "../../core/hosts/swarm-state.ts";
import { refuseTasksOnWatchers } from "../../core/hosts/watcher-files.ts";
import { queryOwnNode } from "../../core/observe/identity.ts";
import { managerAmong } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { enforce, judgeChange } from "../../core/plan/guards.ts";
import type { Allowing } from "../../core/plan/known-bad.ts";
import { requireNodes } from "../../core/plan/no-swarm.ts";
import { managersInOrder, nodeOf, type PresentView, pickAgain, pickViews } from "../../core/plan/pick.ts";
import type { GuardReport, NodeChange } from "../../core/plan/planned.ts";
import { demotionEnds, nodeNow, until, untilItLeads } from "../../core/run/node-wait.ts";
import { conclude } from "../../core/run/outcome.ts";
import type { Overrides } from "../../core/run/overrides.ts";
import { type PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Operation } from "../../state/journal/records.ts";
import type { Outcome } from "../../state/result.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { isManager, isMember } from "../../swarm/members.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { bringBackOn } from "../drain/bring-back.ts";
import { untilIdle } from "../drain/drain.ts";
import { activated, drainedByHand, emptyNodes } from "../drain/empty.ts";
import { guardEvictions } from "../drain/evictions.ts";
import { changeEach } from "../drain/move-tasks.ts";
import { restoreSpecsFor } from "../drain/service-specs.ts";
import { guardNewManagers } from "./engine-guard.ts";
import { redirectJoinAddress } from "./join-address.ts";
import { demote, type Leaving, leaveSwarm, type NodeAtHand, settled } from "./leave.ts";
import { setRole } from "./set-role.ts";

/** The operations of these commands: the next command completes one that was cut off. */
const ofNodes: ReadonlySet<Operation> = new Set(["update", "leave"] as const);

/** What to change on which nodes. */
interface ChangeNodes extends Overrides {
  readonly change: NodeChange;
  readonly names: readonly string[];
}

/**
 * Changes nodes of the swarm one at a time: workers first, then managers, the leader last. The guard judges managers again before
 * each step, and the first failure ends the command: the remaining changes were confirmed under other conditions.
 */
export async function changeNodes(context: LiveCluster, request: ChangeNodes, signal: AbortSignal): Promise<Outcome> {
  if (request.change.kind === "activate") refuseTasksOnWatchers(context.spec, request.names);
  const observed = await observe(context, true, signal);
  const targets = pickViews(request.names, observed.machines);
  enforce(report(request.change, targets, observed), request.acceptNoSpare);
  if (request.change.kind !== "leave") requireNodes(observed);
  const rising = targets.filter(({ node }) => request.change.kind === "promote" && node?.role === "worker");
  await guardNewManagers(
    context,
    { names: rising.map(({ name }) => name), swarm: observed.nodes ?? [] },
    request,
    signal,
  );
  const changed = targets.flatMap(({ node }) => (node && relabelled(node, request.change)) ?? []);
  await guardEvictions(context, { observed, changed }, request, signal);
  const results = new RunResults(context);
  const done = await changeOneByOne(
    context,
    targets,
    { request: { ...request, among: machinesIn(observed) }, results },
    signal,
  );
  const left = targets.filter((view) => !done.includes(view)).map(({ name }) => name);
  if (results.failures.length === 0 && left.length === 0)
    await context.journal.closeOpen(({ operation, on }) => ofNodes.has(operation) && request.names.includes(on));
  const resumeCommand = quoteCommand([
    "belt",
    "swarm",
    request.change.kind,
    compressNames(left),
    ...labelArguments(request.change),
  ]);
  return conclude(
    context,
    results,
    done.map(({ machine }) => machine),
    resumeCommand,
  );
}

/** The labels of a change as they are typed. */
function labelArguments(change: NodeChange): readonly string[] {
  if (change.kind !== "label") return [];
  return [...Object.entries(change.set).map((label) => label.join("=")), ...change.drop.map((key) => `${key}-`)];
}

/** A node as it is after a change of its labels or its role; `undefined` for other changes. */
function relabelled(node: SwarmNode, change: NodeChange): SwarmNode | undefined {
  if (change.kind === "promote" || change.kind === "demote")
    return { ...node, role: change.kind === "promote" ? "manager" : "worker" };
  if (change.kind !== "label") return undefined;
  const kept = Object.entries(node.labels).filter(([key]) => !change.drop.includes(key));
  return { ...node, labels: { ...Object.fromEntries(kept), ...change.set } };
}

/** A change, and the machines as they were last listed: a manager among them is asked. */
type Changing = ChangeNodes & Leaving;

/** Applies the change to observed nodes; failures go to the results, and the first one ends it. Returns the changed nodes. */
export async function changeOneByOne(
  context: LiveCluster,
  targets: readonly PresentView[],
  { request, results }: { readonly request: Changing; readonly results: RunResults },
  signal: AbortSignal,
): Promise<readonly PresentView[]> {
  const managers = managersInOrder(targets);
  const workers = targets.filter((view) => !managers.includes(view));
  const done: PresentView[] = [];
  for (const view of [...workers, ...managers]) {
    const settled = await results
      .phase(view.name, "node", () => changeNode(context, view, request, signal))
      .catch(() => signal.throwIfAborted());
    if (!settled) break;
    done.push(view);
  }
  return done;
}

function report(change: NodeChange, targets: readonly PresentView[], observed: Observed): GuardReport {
  if (change.kind === "promote" || change.kind === "demote") return judgeChange(change.kind, targets, observed);
  if (change.kind === "leave") return judgeChange("demote", targets, observed);
  return { verdict: "allowed", reasons: [], offer: undefined };
}

async function changeNode(
  context: LiveCluster,
  view: PresentView,
  request: Changing,
  signal: AbortSignal,
): Promise<PhaseResult> {
  if (request.change.kind === "leave") return await leaveSwarm(context, view, request, signal); // writes its own journal records
  const node = nodeOf(view);
  // A manager that is being demoted must not be asked itself.
  const manager = await managerAmong(context, request.among, request.change.kind === "demote" ? view.name : "", signal);
  const at: NodeAtHand = { manager, node: await nodeNow(manager, node, signal), view };
  return await context.journal.around("update", view.name, () => apply(context, at, request, signal));
}

async function apply(
  context: LiveCluster,
  at: NodeAtHand,
  request: Changing,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const { manager, node } = at;
  const { change } = request;
  switch (change.kind) {
    case "promote":
      if (isMember(node) && node.role === "manager") return { effect: "unchanged", detail: "is already a manager" };
      await promote(context, { ...at, allowBadEngine: request.allowBadEngine }, signal);
      return { effect: "changed", detail: "is a manager" };
    case "demote":
      if (!isManager(node)) return { effect: "unchanged", detail: "is already a worker" };
      await judgeAgain(context, at, request, signal);
      await demote(context, at, signal);
      if (node.status === "ready") await untilCertified(context, at.view, signal);
      return { effect: "changed", detail: "is a worker" };
    case "drain":
      await emptyNodes(context, { manager, nodes: [node] }, { ...request, drained: drainedByHand }, signal);
      await untilIdle(context, { manager, node, skipsJobs: request.force }, signal);
      await bringBackOn(context, { manager, nodes: [node] }, signal);
      return { effect: node.availability === "drain" ? "unchanged" : "changed", detail: "is drained" };
    case "activate":
      if (node.availability === "active") return { effect: "unchanged", detail: "is already active" };
      await restoreSpecsFor(context, { manager, node }, signal);
      await changeEach(context, { manager, nodes: [node] }, activated, signal);
      await bringBackOn(context, { manager, nodes: [node] }, signal);
      return { effect: "changed", detail: "is active" };
    case "leave":
      return await leaveSwarm(context, at.view, request, signal);
    case "label":
      return await despiteConflicts(() => setLabels(at, change, signal));
  }
}

/**
 * Waits until a demoted node has a worker's certificate, about ten seconds. An engine that restarts before that becomes a voter
 * again that the other managers cannot reach.
 */
export async function untilCertified(
  context: EngineContext,
  { machine, name }: Pick<PresentView, "machine" | "name">,
  signal: AbortSignal,
): Promise<void> {
  const { connection, engine } = await reach(context, machine, signal);
  const { rootFolder = usualRoot } = await engine.info(signal);
  const what = `${name} was demoted, but still has a manager's certificate; do not restart it yet`;
  await until(context, what, signal, async (inner) => {
    return !(await readNodeCertificate(connection, rootFolder, inner))?.isManager;
  });
}

/** Makes a node a manager, and waits until the others reach it and its own engine can act for the swarm. */
export async function promote(
  context: LiveCluster,
  { manager, node, view, allowBadEngine }: NodeAtHand & Allowing,
  signal: AbortSignal,
): Promise<void> {
  const report = await queryOwnNode(context, view.machine, signal);
  if (report.kind === "none" || (report.kind === "node" && report.nodeId !== node.id))
    throw new BeltError("swarm.not-in", `${view.name} has left the swarm on its own: it is no longer node ${node.id}`, {
      hint: "To join the machine to the swarm again: belt up",
    });
  const mayJoin = report.kind !== "silent" && !(node.role === "manager" && isMember(node));
  await using _ = mayJoin ? await redirectJoinAddress(context, { manager, node, view }, signal) : undefined;
  // A manager without a vote cannot be demoted; its engine rejoins the managers by itself.
  const now = node.role === "manager" ? await settled(context, { manager, node, view }, signal) : node;
  // A promotion in the middle of an interrupted demotion may get lost.
  if (now.role === "worker" && isMember(now) && (await demotionEnds(context, { manager, node }, signal)))
    await untilCertified(context, view, signal);
  if (now.role === "worker") {
    await guardNewManagers(context, { names: [view.name], swarm: manager }, { allowBadEngine }, signal);
    const { connection } = await reach(context, view.machine, signal);
    requireRoom(view.name, (await inspectDisk(connection, { measures: false }, signal)).freeMiB);
    await setRole(manager, node.id, "manager", signal);
  }
  await until(
    context,
    `${view.name} was promoted, but the other managers could not reach it`,
    signal,
    async (inner) => {
      const now = await nodeNow(manager, node, inner);
      return now.manager?.reachability === "reachable";
    },
  );
  await untilItLeads(context, view, signal);
}

async function setLabels(
  { manager, node: before }: NodeAtHand,
  change: NodeChange,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const node = await nodeNow(manager, before, signal);
  const { labels } = relabelled(node, change) ?? node;
  const same = Object.keys(labels).length === Object.keys(node.labels).length;
  if (same && Object.entries(labels).every(([key, value]) => node.labels[key] === value))
    return { effect: "unchanged" };
  await manager.nodes.update(node, { labels }, signal);
  return { effect: "changed", detail: "labels set" };
}

/** Looks again, at the machines too: a manager may have failed or been switched off since the command began. */
async function judgeAgain(
  context: LiveCluster,
  { view }: NodeAtHand,
  request: ChangeNodes,
  signal: AbortSignal,
): Promise<void> {
  const observed = await observe(context, true, signal);
  const targets = pickAgain([view.machine], observed.machines);
  enforce(judgeChange("demote", targets, observed), request.acceptNoSpare);
}
