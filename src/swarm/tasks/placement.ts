import type { SwarmNode, SwarmService } from "../engine.ts";
import { hasPlatform } from "./platforms.ts";

/** The parts of a node that placement constraints refer to. */
export type PlacementNode = Pick<
  SwarmNode,
  "id" | "hostname" | "machineName" | "role" | "labels" | "availability" | "status" | "resources" | "platform"
>;

/** Whether the scheduler may place tasks on a node. */
export function isOpen({ availability, status }: Pick<SwarmNode, "availability" | "status">): boolean {
  return availability === "active" && status === "ready";
}

/**
 * Whether a node meets a constraint, compared as in swarmkit: case-insensitively, with a missing label as an empty one.
 * The labels of its engine, and a platform that it has not reported yet, are assumed to match.
 */
export function fits(constraint: string, node: PlacementNode): boolean {
  const [, key = "", operator, wanted = ""] = /^\s*(\S+?)\s*(==|!=)\s*(.*?)\s*$/.exec(constraint) ?? [];
  const value = placementValue(key, node);
  if (value === undefined || operator === undefined) return true;
  return (value.toLowerCase() === wanted.toLowerCase()) === (operator === "==");
}

/** What a service asks of its nodes. */
export type Placement = Pick<SwarmService, "constraints" | "platforms">;

/** Whether a node meets a service's constraints, and has a platform of its image. */
export function suits({ constraints, platforms }: Placement, node: PlacementNode): boolean {
  return constraints.every((one) => fits(one, node)) && hasPlatform(node, platforms);
}

/** Like {@link fits}, but assumes nothing. */
export function surelyFits(constraint: string, node: PlacementNode): boolean {
  const [key = ""] = constraint.split(/==|!=/);
  return placementValue(key.trim(), node) !== undefined && fits(constraint, node);
}

function placementValue(key: string, { id, hostname, role, labels, platform }: PlacementNode): string | undefined {
  const known: Readonly<Record<string, string | undefined>> = {
    "node.id": id,
    "node.hostname": hostname,
    "node.role": role,
    "node.platform.os": platform?.os,
    "node.platform.arch": platform?.architecture,
  };
  return key.startsWith("node.labels.") ? (labels[key.slice("node.labels.".length)] ?? "") : known[key];
}
