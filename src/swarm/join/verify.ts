import { poll, type Waiter } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import type { NodeId } from "../../util/names.ts";
import type { Engine, SwarmNode } from "../engine.ts";
import { isTransient } from "../managers.ts";
import { isMember } from "../members.ts";

/** A node that must be in the swarm. */
export interface ExpectedNode {
  /** The machine's name. */
  readonly name: string;
  readonly nodeId: NodeId;
  readonly role: "manager" | "worker";
}

/**
 * Checks through a manager, by node id, until every expected node is listed once, with its role, Ready, and each manager among
 * them is reachable. Other nodes are ignored.
 *
 * @param time `waitedMs` is the part of the deadline that an earlier call has used.
 * @returns all nodes of the swarm, as the manager lists them then.
 * @throws BeltError `swarm.unverified` when the time is over, with each node and its problem.
 */
export async function verifySwarm(
  manager: Pick<Engine, "name" | "nodes">,
  expected: readonly ExpectedNode[],
  time: Waiter & { readonly deadlineMs: number; readonly waitedMs?: number },
  signal: AbortSignal,
): Promise<readonly SwarmNode[]> {
  let faults: readonly string[] = [];
  let cause: BeltError | undefined;
  const what = () => cause?.message ?? (faults.join("; ") || `${manager.name} did not list the nodes`);
  const found = await poll(time, { ms: time.deadlineMs - (time.waitedMs ?? 0), what }, signal, async () => {
    try {
      const nodes = await manager.nodes.list(signal);
      cause = undefined;
      faults = faultsOf(nodes, expected);
      return faults.length === 0 ? nodes : undefined;
    } catch (error) {
      if (signal.aborted || !isTransient(error)) throw error;
      cause = error;
      return undefined;
    }
  });
  if (found !== undefined) return found;
  throw unverified(manager.name, time.deadlineMs, cause === undefined ? faults : [cause.message], cause);
}

/** The problems of the swarm in a manager's list: one sentence per node, empty if there are none. */
export function faultsOf(nodes: readonly SwarmNode[], expected: readonly ExpectedNode[]): readonly string[] {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const taken = new Map<string, string>();
  return expected.flatMap((want) => {
    const twin = taken.get(want.nodeId);
    if (twin !== undefined)
      return [`${want.name} is the same node as ${twin} (${want.nodeId}); one may be a copy of the other`];
    taken.set(want.nodeId, want.name);
    const faults = faultsOfOne(byId.get(want.nodeId), want);
    return faults.length === 0 ? [] : [`${want.name} (node ${want.nodeId}) ${faults.join(", ")}`];
  });
}

function faultsOfOne(node: SwarmNode | undefined, want: ExpectedNode): readonly string[] {
  if (node === undefined) return ["is not in the swarm"];
  const faults: string[] = [];
  if (node.role !== want.role) faults.push(`is a ${node.role}, should be a ${want.role}`);
  if (want.role === "worker" && node.role === "worker" && isMember(node))
    faults.push("is a worker that still votes as a manager");
  if (node.status !== "ready") faults.push(`is ${node.status}${node.message === "" ? "" : ` (${node.message})`}`);
  if (want.role === "manager" && node.role === "manager" && node.manager?.reachability !== "reachable")
    faults.push(`is a manager that the others cannot reach (${node.manager?.reachability ?? "not yet started"})`);
  return faults;
}

function unverified(from: string, deadlineMs: number, faults: readonly string[], cause: unknown): BeltError {
  const seconds = Math.round(deadlineMs / 1000);
  return new BeltError(
    "swarm.unverified",
    `the swarm is not complete after ${seconds} s, according to ${from}: ${faults.join("; ")}`,
    {
      hint: "Run the same command again to continue. To see why a node does not recover: belt status",
      retryable: true,
      cause,
    },
  );
}
