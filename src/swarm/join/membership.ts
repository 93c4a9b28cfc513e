import type { NodeId } from "../../util/names.ts";
import type { LocalSwarm, SwarmNode } from "../engine.ts";

/** The swarm membership of a machine's engine, from the perspective of one swarm. */
export type Membership =
  | { readonly kind: "none" }
  | { readonly kind: "member"; readonly nodeId: NodeId }
  /**
   * Neither in nor out. `joining`: the engine is still trying, or has lost its managers. `failed`: it gave up, or cannot use its
   * swarm state. `dropped`: its managers removed it. In both cases it must leave before it can join again. `locked`: a manager that
   * waits for the unlock key. `reason` is the end of a sentence.
   */
  | {
      readonly kind: "half-joined";
      readonly nodeId: NodeId;
      readonly cause: "joining" | "failed" | "dropped" | "locked";
      readonly reason: string;
      /** Whether a dropped node still acts as a manager. If it was unlocked, it cannot leave before its engine has restarted. */
      readonly isManager?: true;
    }
  /** `isJoining`: it is in no swarm yet, but keeps trying an address that is not one of the managers'. */
  | { readonly kind: "foreign"; readonly reason: string; readonly isJoining?: true };

/** What is known about the swarm that the machine should be in. */
export interface ExpectedSwarm {
  readonly swarmId: string | undefined;
  /** The nodes in a manager's list, read after the machine's own info: a joining node is listed before it knows its own id. */
  readonly nodes: readonly Pick<SwarmNode, "id">[] | undefined;
  /** Addresses of the swarm's managers, each `host:port`. */
  readonly managers: readonly string[];
}

/** The membership of a machine's engine, derived from the swarm part of its own info. */
export function membershipOf(local: LocalSwarm, expected: ExpectedSwarm): Membership {
  if (local.state === "inactive") return { kind: "none" };
  if (wasDropped(local, expected)) {
    const reason = `its managers at ${local.managers.join(", ")} no longer list node ${local.nodeId}`;
    return {
      kind: "half-joined",
      nodeId: local.nodeId,
      cause: "dropped",
      reason,
      ...(local.isManager && { isManager: true }),
    };
  }
  const ours = isOurs(local, expected);
  if (ours === false && isStillJoining(local))
    return { kind: "foreign", reason: `it is still trying to join ${local.managers.join(", ")}`, isJoining: true };
  if (ours === false) return { kind: "foreign", reason: whereItIs(local) };
  if (local.state === "active")
    return ours ? { kind: "member", nodeId: local.nodeId } : { kind: "foreign", reason: whereItIs(local) };
  return { kind: "half-joined", nodeId: local.nodeId, ...halfWay(local) };
}

/**
 * Whether a node still considers itself a member, while the managers that it knows, which are ours, do not list it. A former
 * manager then looks for a leader forever. A join in progress has no node id yet.
 */
function wasDropped(local: LocalSwarm, expected: ExpectedSwarm): boolean {
  const { state, isManager, nodeId, swarmId, managers, managerIds = [] } = local;
  const isListed = (wanted: string) => expected.nodes?.some(({ id }) => id === wanted);
  if (isListed(nodeId) !== false) return false;
  // Removed while it was frozen. Addresses are no proof here: it may hold the last copy of another swarm's state.
  if (state === "active" && isManager) return swarmId === undefined && managerIds.some(isListed);
  const waits = state === "active" || (state === "pending" && nodeId !== "");
  return waits && managers.some((at) => expected.managers.includes(at));
}

/**
 * Whether the engine's swarm is the expected one; `undefined` if that is unknown, for example for an attempt that never got an
 * answer.
 */
function isOurs(local: LocalSwarm, expected: ExpectedSwarm): boolean | undefined {
  if (local.nodeId !== "" && expected.nodes !== undefined) {
    if (expected.nodes.some((node) => node.id === local.nodeId)) return true;
    // A manager that was removed from the list still has the swarm's own id.
    return local.swarmId !== undefined && local.swarmId === expected.swarmId;
  }
  if (local.swarmId !== undefined && expected.swarmId !== undefined) return local.swarmId === expected.swarmId;
  if (local.managers.length > 0 && expected.managers.length > 0)
    return local.managers.some((address) => expected.managers.includes(address));
  return undefined;
}

/** Whether no manager has accepted an engine's join yet. */
export function isStillJoining({ state, nodeId, managers }: LocalSwarm): boolean {
  return state === "pending" && nodeId === "" && managers.length > 0;
}

function whereItIs(local: LocalSwarm): string {
  if (local.swarmId !== undefined) return `it is a manager of the swarm ${local.swarmId}`;
  const managers = local.managers.length === 0 ? "" : `, whose managers are at ${local.managers.join(", ")}`;
  return `it is in another swarm${local.nodeId === "" ? "" : ` as node ${local.nodeId}`}${managers}`;
}

function halfWay(local: LocalSwarm): { cause: "joining" | "failed" | "locked"; reason: string } {
  if (local.state === "locked")
    return { cause: "locked", reason: "its swarm state is locked and needs the unlock key" };
  if (local.state === "error") return { cause: "failed", reason: `its engine reports: ${local.error || "no reason"}` };
  const at = local.managers.length === 0 ? "its managers" : local.managers.join(", ");
  return { cause: "joining", reason: `its engine is still trying to reach ${at}` };
}

/** How engines say that their own certificate has expired. "Not valid before" is a wrong clock instead. */
export const expiredPattern = /swarm certificates have expired|certificate \(.*\) not valid after/i;

/** Whether an engine could not start as a node because its certificate had expired. */
export function hasExpired({ state, error }: LocalSwarm): boolean {
  return state === "error" && expiredPattern.test(error);
}
