import { type ClusterContext, emit, type LiveCluster } from "../../core/context.ts";
import type { Doubtful } from "../../core/hosts/inspect/taken-ports.ts";
import { type StalePin, stalePins } from "../../core/observe/former-node.ts";
import type { Leader } from "../../core/observe/leader.ts";
import { observe } from "../../core/observe/observe.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { machineOf } from "../../swarm/identity.ts";
import { type ExpectedNode, faultsOf, verifySwarm } from "../../swarm/join/verify.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isAlive, isManager, isMember, membersOf } from "../../swarm/members.ts";
import { faultToleranceOf } from "../../swarm/quorum.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { refusal } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { diagnose } from "../doctor/ladder/diagnose.ts";
import { removeUnclaimed } from "./remove-unclaimed.ts";
import { gossipErrors } from "./verify-gossip.ts";
import { portError } from "./verify-ports.ts";

/** How long the swarm may take to list every node as ready after the last join. */
const verifyDeadlineMs = 90_000;

/** After this long, the network paths of late nodes are diagnosed, because more waiting does not open a blocked port. */
const diagnoseAfterMs = 15_000;

/** How many nodes are asked for their ports at a time. */
const maxAtOnce = 48;

interface Verifying {
  readonly members: readonly ExpectedNode[];
  readonly leader: Leader;
  /** The nodes that the leader has listed since the last change. It is asked again only if they are not as expected. */
  readonly seen?: readonly SwarmNode[] | undefined;
  /** The nodes to ask about overlay networks: the managers list a node as ready without them. */
  readonly doubtful?: readonly Doubtful[];
}

/**
 * Verifies with a manager every node that was brought up, by its id, and reports and returns all nodes of the swarm. Nodes that are not
 * confirmed count as failed, and so do nodes whose former id a stuck service is still constrained to. Nodes that no
 * engine has become are removed.
 */
export async function verify(
  context: LiveCluster,
  { members, leader, seen, doubtful = [] }: Verifying,
  results: RunResults,
  signal: AbortSignal,
): Promise<readonly SwarmNode[]> {
  if (members.length === 0) return [];
  const limits = { clock: context.deps.clock, emit: context.deps.emit };
  let nodes: readonly SwarmNode[] = [];
  let dead: readonly SwarmNode[] = [];
  let pins: readonly StalePin[] = [];
  let unfit: ReadonlyMap<string, BeltError> = new Map();
  const names = new Map(members.map(({ nodeId, name }) => [nodeId, name]));
  const confirm = async (): Promise<PhaseResult> => {
    const within = (deadlineMs: number, waitedMs = 0) =>
      verifySwarm(leader.managers, members, { ...limits, deadlineMs, waitedMs }, signal);
    const untilRight = () =>
      within(diagnoseAfterMs).catch(async (error: unknown) => {
        if (!isBeltError(error, "swarm.unverified")) throw error;
        await refuseBlockedPaths(context, signal);
        return await within(verifyDeadlineMs, diagnoseAfterMs);
      });
    nodes = seen && faultsOf(seen, members).length === 0 ? seen : await untilRight();
    const asked = doubtful.filter(({ machine }) => !results.failed.has(machine.name));
    unfit = await overlayErrors(context, asked, leader, signal);
    if (unfit.size === 0)
      emit(context, {
        event: "verified",
        nodes: nodes.map((node) => ({
          name: names.get(node.id) ?? node.hostname,
          id: node.id,
          role: isManager(node) ? "manager" : "worker",
          status: node.status,
        })),
      });
    dead = deadVoters(context, nodes, names);
    const ours = nodes.filter(({ id }) => names.has(id));
    // The engine of a machine that has failed may still be joining.
    const removing = results.failures.length === 0 && removeUnclaimed(context, leader.managers, signal);
    const [found, hasRemoved] = await Promise.all([stalePins(leader.managers, ours, signal), removing]);
    pins = found;
    return { effect: hasRemoved ? "changed" : "unchanged", detail: compressNames(members.map(({ name }) => name)) };
  };
  // Failures are in the results, so the command ends as partly done.
  await results.phase(leader.name, "verify", confirm).catch(() => signal.throwIfAborted());
  for (const [name, error] of unfit) await results.fail(name, "verify", error);
  for (const node of dead) await results.fail(machineNameOf(node), "verify", deadVoter(node, nodes));
  for (const { nodeId, isStuck, error } of pins) {
    const machine = names.get(nodeId) ?? nodeId;
    if (isStuck) await results.fail(machine, "verify", error);
    else emit(context, { event: "note", machine, message: `${error.message}. ${error.hint}` });
  }
  return nodes;
}

/** Why nodes cannot use overlay networks, by name. The host is asked first, since it can name the cause. */
async function overlayErrors(
  context: LiveCluster,
  doubtful: readonly Doubtful[],
  { managers }: Leader,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, BeltError>> {
  const errors = new Map<string, BeltError>();
  const unclear = new Set(doubtful.map(({ machine }) => machine));
  // A host that cannot be asked again stays unclear.
  await mapBounded(doubtful, maxAtOnce, async (node) => {
    const error = node.seemsToLackPort && (await portError(context, node, signal));
    if (error) errors.set(node.machine.name, error);
    if (error || !node.isGossipUnknown) unclear.delete(node.machine);
  });
  signal.throwIfAborted();
  return new Map([...errors, ...(await gossipErrors(context, { machines: [...unclear], managers }, signal))]);
}

/** @throws BeltError `swarm.unverified` if the diagnosis finds a blocked network path between nodes. */
async function refuseBlockedPaths(context: LiveCluster, signal: AbortSignal): Promise<void> {
  const faults = await diagnose(context, await observe(context, true, signal, readingDeadlineMs), [], signal);
  const closed = faults.find(({ rung, cause }) => rung === "paths" && cause !== undefined);
  if (closed) throw refusal("swarm.unverified", [closed]);
}

/** Dead managers of the cluster, which count against the majority until they are removed. */
function deadVoters(
  { spec }: Pick<ClusterContext, "spec">,
  nodes: readonly SwarmNode[],
  members: ReadonlyMap<string, string>,
): readonly SwarmNode[] {
  const named = new Set(spec.machines.map(({ name }) => name));
  return nodes.filter(
    (node) =>
      isMember(node) &&
      !isAlive(node) &&
      !members.has(node.id) &&
      (machineOf(node) !== undefined || named.has(machineNameOf(node))),
  );
}

function deadVoter(node: SwarmNode, nodes: readonly SwarmNode[]): BeltError {
  const spare = faultToleranceOf(membersOf(nodes));
  const left =
    spare > 0
      ? `further manager failures that the swarm can tolerate: ${spare}`
      : "the swarm cannot lose another manager";
  return new BeltError(
    "swarm.unverified",
    `${machineNameOf(node)} (${node.id}) is still a manager and does not answer; ${left}`,
    {
      hint:
        node.status === "down"
          ? "To bring it back or replace it: belt recover"
          : "Run the same command again once belt status shows that node as down.",
    },
  );
}
