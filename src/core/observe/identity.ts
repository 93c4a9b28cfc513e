import type { Machine } from "../../providers/provider.ts";
import type { LocalSwarm, SwarmNode } from "../../swarm/engine.ts";
import { machineOf } from "../../swarm/identity.ts";
import { hostNameOf } from "../../swarm/machine-name.ts";
import { isMember } from "../../swarm/members.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import { type EngineContext, reach } from "../context.ts";
import type { OwnWord } from "./observed.ts";

/**
 * Determines which node a machine is. Its engine's own answer decides (`GET /info`, Swarm.NodeID). Labels and host names are only
 * hints: they become wrong when a machine leaves on its own, is copied, renamed, or has its state restored elsewhere.
 */

/** How long one machine may take to report its node. */
const queryDeadlineMs = 3000;
/** How many machines are asked at a time. */
const maxAtOnce = 32;

/** Reads an engine's own node from its info. A locked manager cannot read which one it is. */
export function selfReportOf({ state, nodeId }: LocalSwarm): OwnWord {
  if (state === "locked") return { kind: "silent", why: "it waits for the unlock key" };
  return state === "inactive" || nodeId === "" ? { kind: "none" } : { kind: "node", nodeId };
}

/** Asks a machine's own engine which node it is. A machine that is off, or does not answer within a few seconds, is `silent`. */
export async function queryOwnNode(
  context: EngineContext,
  machine: Machine,
  signal: AbortSignal,
  timeoutMs = queryDeadlineMs,
): Promise<OwnWord> {
  if (machine.state.kind !== "running") return { kind: "silent", why: `${machine.name} is ${machine.state.kind}` };
  const deadline = {
    ms: Math.min(timeoutMs, queryDeadlineMs),
    what: `${machine.name} did not answer`,
    patienceMs: () => context.sessions.patienceMs([machine]),
  };
  try {
    const { swarm } = await withDeadline(deadline, context.deps.clock, signal, async (inner) =>
      (await reach(context, machine, inner)).engine.info(inner),
    );
    return selfReportOf(swarm);
  } catch (error) {
    signal.throwIfAborted();
    return { kind: "silent", why: messageOf(error), hasOtherKey: isBeltError(error, "ssh.host-key") };
  }
}

/** Asks only machines whose node is unclear from the list of nodes, to avoid connections. */
export async function queryDoubtful(
  context: EngineContext,
  machines: readonly Machine[],
  nodes: readonly SwarmNode[],
  signal: AbortSignal,
  timeoutMs?: number,
): Promise<ReadonlyMap<string, OwnWord>> {
  const doubtful = doubtfulAmong(machines, nodes);
  const reports = await mapBounded(doubtful, maxAtOnce, (machine) => queryOwnNode(context, machine, signal, timeoutMs));
  signal.throwIfAborted();
  return new Map(
    reports.flatMap((report, index) => {
      const machine = doubtful[index];
      return machine && report.status === "fulfilled" ? [[machine.id, report.value] as const] : [];
    }),
  );
}

/**
 * The running machines that must be asked for their nodes: if the hints name several nodes, or one that is down or has the address
 * of another machine, or if another node has the machine's address. Nodes that are `unknown` for a while after a change of leader
 * are not a reason to ask. Pure.
 */
export function doubtfulAmong(machines: readonly Machine[], nodes: readonly SwarmNode[]): readonly Machine[] {
  const hintsFor = hintsIn(nodes);
  const nodesAt = Map.groupBy(
    nodes.flatMap((node) => addressesOf(node).map((address) => ({ address, node }))),
    ({ address }) => address,
  );
  const taken = new Set(machines.flatMap(({ privateAddress, publicAddress }) => [privateAddress, publicAddress]));
  return machines.filter((machine) => {
    if (machine.state.kind !== "running") return false;
    const [hint, ...more] = hintsFor(machine);
    const here = [machine.privateAddress, machine.publicAddress].flatMap((address) => nodesAt.get(address ?? "") ?? []);
    if (here.some(({ node }) => node !== hint) || more.length > 0) return true;
    if (!hint) return false;
    if (hint.status === "down" || hint.status === "disconnected") return true;
    return here.length === 0 && addressesOf(hint).some((address) => taken.has(address));
  });
}

/** The node of each machine, by machine id: the engines' own answers first, then the hints, each node once. Pure. */
export function nodesByMachine(
  machines: readonly Machine[],
  nodes: readonly SwarmNode[],
  reports: ReadonlyMap<string, OwnWord>,
): ReadonlyMap<string, SwarmNode> {
  const found = new Map<string, SwarmNode>();
  const taken = new Set<string>();
  const take = (machine: Machine, node: SwarmNode | undefined): void => {
    if (!node || taken.has(node.id)) return;
    taken.add(node.id);
    found.set(machine.id, node);
  };
  const hintsFor = hintsIn(nodes);
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const claims = machines.flatMap((machine) => {
    const report = reports.get(machine.id);
    return report?.kind === "node" ? [{ machine, node: byId.get(report.nodeId) }] : [];
  });
  // If two machines report the same node, one is a copy: the original has the label's machine id, else the node's address.
  const rank = ({ machine, node }: (typeof claims)[number]): number =>
    node && machineOf(node) === machine.id ? 0 : node && isAt(node, machine) ? 1 : 2;
  for (const { machine, node } of claims.toSorted((left, right) => rank(left) - rank(right))) take(machine, node);
  for (const machine of machines) {
    const report = reports.get(machine.id);
    if (report && report.kind !== "silent") continue;
    const hints = hintsFor(machine).filter(({ id }) => !taken.has(id));
    take(machine, hints.find(({ status }) => status === "ready") ?? hints[0]);
  }
  return found;
}

/** The machines that report the node of another machine: copies, by machine id, each with that node's id. Pure. */
export function copiesAmong(
  reports: ReadonlyMap<string, OwnWord>,
  nodes: ReadonlyMap<string, SwarmNode>,
): ReadonlyMap<string, string> {
  const holders = new Set([...nodes.values()].map(({ id }) => id));
  return new Map(
    [...reports].flatMap(([id, report]) =>
      report.kind === "node" && nodes.get(id)?.id !== report.nodeId && holders.has(report.nodeId)
        ? [[id, report.nodeId] as const]
        : [],
    ),
  );
}

/**
 * Whether a node is obsolete although the swarm may still list it as ready: its machine reports another node or none, and no
 * other machine has the node's address. Pure.
 */
export function isLeftBehind(
  node: SwarmNode,
  machines: readonly Machine[],
  reports: ReadonlyMap<string, OwnWord>,
): boolean {
  const linked = machines.find(({ id }) => id === machineOf(node));
  const report = linked && reports.get(linked.id);
  if (!linked || !report || report.kind === "silent") return false;
  return (
    (report.kind === "none" || report.nodeId !== node.id) && !machines.some((one) => one !== linked && isAt(node, one))
  );
}

/** The nodes that may belong to a machine: by the machine label, else by the cluster file, else unlabeled ones by host name. */
function hintsIn(nodes: readonly SwarmNode[]): (machine: Machine) => readonly SwarmNode[] {
  const linked = Map.groupBy(nodes, machineOf);
  const written = Map.groupBy(nodes, ({ id }): string | undefined => id);
  const named = Map.groupBy(linked.get(undefined) ?? [], ({ hostname }) => hostname);
  return ({ id, given, name }) => linked.get(id) ?? written.get(given?.node) ?? named.get(hostNameOf(name)) ?? [];
}

function addressesOf(node: SwarmNode): readonly string[] {
  return [node.address, ...(isMember(node) ? [node.manager.address.replace(/:\d+$/, "")] : [])].filter(Boolean);
}

function isAt(node: SwarmNode, { privateAddress, publicAddress }: Machine): boolean {
  return addressesOf(node).some((one) => one === privateAddress || one === publicAddress);
}
