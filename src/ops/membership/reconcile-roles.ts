import { type ClusterContext, emit, type LiveCluster, type SwarmContext } from "../../core/context.ts";
import { rememberOrphan } from "../../core/observe/former-node.ts";
import { queryDoubtful } from "../../core/observe/identity.ts";
import type { Leader } from "../../core/observe/leader.ts";
import { observedFrom } from "../../core/observe/observe.ts";
import type { Observed, OwnWord } from "../../core/observe/observed.ts";
import { isDead, nodeName, staleNodesIn } from "../../core/plan/findings.ts";
import { enforce, judgeNode } from "../../core/plan/guards.ts";
import { isPresent } from "../../core/plan/pick.ts";
import { plan } from "../../core/plan/plan.ts";
import type { ChangeAction } from "../../core/plan/planned.ts";
import { type Approval, isInScope } from "../../core/run/approval.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isMember } from "../../swarm/members.ts";
import { poll } from "../../util/async/wait.ts";
import { changeOneByOne } from "./change-nodes.ts";
import { forgetNode } from "./leave.ts";

/** The state after all desired machines have been brought up. */
export interface Reconciling {
  readonly results: RunResults;
  readonly leader: Leader;
  readonly machines: ReadonlyMap<string, Machine>;
  readonly overrides: Approval;
  /** What engines have just reported about themselves, by machine id; other machines are queried if their node is unclear. */
  readonly words?: ReadonlyMap<string, OwnWord>;
}

/** How long a node may still be listed as ready after its machine is gone, and as `unknown` after a change of leader. */
const listLagMs = { ready: 20_000, unclear: 90_000 };

/**
 * Sets the nodes' roles and removes nodes whose machines are gone, according to the leader's list of nodes: one request if
 * everything matches the file. Promotions come first, so that managers are added before any is removed; failures go to the results.
 *
 * @returns the state that was observed before these changes.
 */
export async function reconcileRoles(
  context: LiveCluster,
  reconciling: Reconciling,
  signal: AbortSignal,
): Promise<Observed> {
  const observed = await observeThrough(context, reconciling, signal);
  await changeRoles(context, observed, { reconciling, kind: "promote" }, signal);
  await removeDeadNodes(context, observed, reconciling, signal);
  await changeRoles(context, observed, { reconciling, kind: "demote" }, signal);
  return observed;
}

/** Only removes nodes whose machines are gone; failures go to the results. */
export async function removeStaleNodes(
  context: SwarmContext & Pick<ClusterContext, "fleet" | "journal">,
  reconciling: Reconciling,
  signal: AbortSignal,
): Promise<void> {
  await removeDeadNodes(context, await observeThrough(context, reconciling, signal), reconciling, signal);
}

async function observeThrough(
  context: SwarmContext & Pick<ClusterContext, "fleet" | "journal">,
  reconciling: Reconciling,
  signal: AbortSignal,
): Promise<Observed> {
  const { leader, machines, words: reported = new Map<string, OwnWord>() } = reconciling;
  const nodes = await leader.managers.nodes.list(signal);
  const others = [...machines.values()].filter(({ id }) => !reported.has(id));
  const queried = await queryDoubtful(context, others, nodes, signal);
  return await observedFrom(context, machines, { nodes, words: new Map([...queried, ...reported]) });
}

async function changeRoles(
  context: LiveCluster,
  observed: Observed,
  { reconciling, kind }: { readonly reconciling: Reconciling; readonly kind: "promote" | "demote" },
  signal: AbortSignal,
): Promise<void> {
  const { failures } = reconciling.results;
  // A worker whose host was refused, as for a taken managers' port, would drop out of the swarm as a manager.
  const unfit = failures.flatMap(({ machine, error }) =>
    kind === "promote" && error.code === "host.unfit" ? machine : [],
  );
  const names = namesFor(context, observed, kind).difference(new Set(unfit));
  const targets = observed.machines
    .filter(isPresent)
    .filter(({ name, node }) => node && names.has(name) && isInScope(reconciling.overrides, name));
  if (targets.length === 0) return;
  const request = {
    ...reconciling.overrides,
    change: { kind },
    names: targets.map(({ name }) => name),
    among: reconciling.machines,
  };
  await changeOneByOne(context, targets, { request, results: reconciling.results }, signal);
}

/** The machines whose nodes need this change, without the plan's changes to nodes that have no machine. */
function namesFor(
  { spec }: Pick<ClusterContext, "spec">,
  observed: Observed,
  action: ChangeAction,
): ReadonlySet<string> {
  const changes = plan(spec, { ...observed, nodes: observed.machines.flatMap(({ node }) => node ?? []) });
  return new Set(changes.filter((change) => change.action === action).map(({ machine }) => machine));
}

/** Removes dead nodes whose machines no provider lists any more. */
async function removeDeadNodes(
  context: Pick<ClusterContext, "deps" | "fleet" | "journal" | "spec">,
  observed: Observed,
  reconciling: Reconciling,
  signal: AbortSignal,
): Promise<void> {
  for (const stale of staleNodesIn(context.spec, observed))
    if (
      [stale.hostname, machineNameOf(stale), nodeName(stale, observed)].some((name) =>
        isInScope(reconciling.overrides, name),
      )
    )
      await reconciling.results
        .phase(nodeName(stale, observed), "leave", () =>
          removeDeadNode(context, { stale, observed }, reconciling, signal),
        )
        .catch(() => signal.throwIfAborted());
}

async function removeDeadNode(
  context: Pick<ClusterContext, "deps" | "fleet" | "journal" | "spec">,
  { stale, observed }: { readonly stale: SwarmNode; readonly observed: Observed },
  { leader: { managers }, machines }: Reconciling,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const name = nodeName(stale, observed);
  const node = isDead(stale, observed) ? stale : await untilDown(context, { managers, stale, name }, signal);
  if (!node) return { effect: "unchanged", detail: "is no longer listed" };
  if (node.status === "ready" && !isDead(node, observed))
    return { effect: "unchanged", detail: "has no machine in this cluster, but is still ready: not removed" };
  if (isMember(node)) {
    const nodes = await managers.nodes.list(signal);
    const now = { nodes, words: observed.words };
    enforce(judgeNode("demote", node, await observedFrom(context, machines, now)), true); // already dead: no spare manager is lost
  }
  return await context.journal.around("leave", name, async () => {
    await rememberOrphan(context, node, observed);
    await forgetNode(context, { manager: managers, node, name }, signal);
    return { effect: "changed", detail: "its machine is gone; the node was removed" };
  });
}

/** Waits until the swarm lists a node as down, or the time is up. The node list lags after a failure and after a change of leader. */
async function untilDown(
  context: Pick<ClusterContext, "deps">,
  {
    managers,
    stale,
    name,
  }: { readonly managers: Leader["managers"]; readonly stale: SwarmNode; readonly name: string },
  signal: AbortSignal,
): Promise<SwarmNode | undefined> {
  const message = `waiting to remove a node that has no machine in this cluster: the swarm lists it as ${stale.status}, not yet as down`;
  emit(context, { event: "note", machine: name, message });
  const ms = stale.status === "ready" ? listLagMs.ready : listLagMs.unclear;
  let node: SwarmNode | undefined;
  await poll(context.deps, { ms, everyMs: 1000, what: `the swarm does not list ${name} as down` }, signal, async () => {
    node = await managers.nodes.get(stale.id, signal);
    return !node || node.status === "down";
  });
  return node;
}
