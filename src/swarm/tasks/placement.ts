import type { SwarmNode } from "../engine.ts";

/** The parts of a node that placement constraints refer to. */
export type PlacementNode = Pick<
  SwarmNode,
  "id" | "hostname" | "machineName" | "role" | "labels" | "availability" | "status" | "resources"
>;

/** Whether the scheduler may place tasks on a node. */
export function isOpen({ availability, status }: Pick<SwarmNode, "availability" | "status">): boolean {
  return availability === "active" && status === "ready";
}

/**
 * Whether a node meets a constraint, compared as in swarmkit: case-insensitively, with a missing label as an empty one.
 * Properties that only the engine knows (its labels, its platform) are assumed to match.
 */
export function fits(constraint: string, node: PlacementNode): boolean {
  const [, key = "", operator, wanted = ""] = /^\s*(\S+?)\s*(==|!=)\s*(.*?)\s*$/.exec(constraint) ?? [];
  const value = placementValue(key, node);
  if (value === undefined || operator === undefined) return true;
  return (value.toLowerCase() === wanted.toLowerCase()) === (operator === "==");
}

/** Like {@link fits}, but assumes nothing. */
export function surelyFits(constraint: string, node: PlacementNode): boolean {
  const [key = ""] = constraint.split(/==|!=/);
  return placementValue(key.trim(), node) !== undefined && fits(constraint, node);
}

function placementValue(key: string, { id, hostname, role, labels }: PlacementNode): string | undefined {
  const known: Readonly<Record<string, string>> = { "node.id": id, "node.hostname": hostname, "node.role": role };
  return key.startsWith("node.labels.") ? (labels[key.slice("node.labels.".length)] ?? "") : known[key];
}
