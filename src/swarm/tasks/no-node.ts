import { bytesText } from "../../util/text/bytes-text.ts";
import type { Resources, SwarmNode, SwarmService } from "../engine.ts";
import { fits, isOpen } from "./placement.ts";

/** The scheduler counts nodes by the first filter that they fail: `no suitable node (insufficient resources on 2 nodes; …)`. */
export function whyNoNode(
  error: string,
  service: Pick<SwarmService, "constraints" | "hostPorts" | "maxPerNode" | "reserves">,
  nodes: readonly SwarmNode[],
): string {
  const { constraints, reserves, hostPorts, maxPerNode } = service;
  const open = nodes.filter(isOpen);
  const unmet = constraints.find((one) => !open.some((node) => fits(one, node)));
  if (open.length === 0) return "all nodes are down, drained or paused";
  if (unmet !== undefined) return `no available node meets the constraint ${unmet}`;
  return error
    .replace(/^no suitable node \((.*)\)$/, "$1")
    .replace("insufficient resources", () => `no room for its reservation of ${resourcesText(reserves)}`)
    .replace("scheduling constraints not satisfied", () => `${constraints.join(", ")} is not met`)
    .replace("host-mode port already in use", () => `port ${hostPorts.join(" or ")} is already in use`)
    .replace("max replicas per node limit exceed", `max_replicas_per_node (${maxPerNode}) is reached`);
}

/** Such as `2 CPUs and 1 GiB`. */
export function resourcesText(reserves: Resources): string {
  const reserved = [
    ...(reserves.nanoCpus > 0 ? [`${reserves.nanoCpus / 1e9} CPUs`] : []),
    ...(reserves.memoryBytes > 0 ? [bytesText(reserves.memoryBytes)] : []),
  ];
  return reserved.join(" and ") || "resources";
}

/** By the scheduler's words. */
export const roomFixes = {
  "insufficient resources": "Lower its reservations or its replicas, or add a node with room for it.",
  "host-mode port already in use": "Publish another port, or run at most one task with that port for each node.",
  "max replicas per node": "Raise its max_replicas_per_node, lower its replicas, or add a node.",
};

/** What makes room for a task with this error; empty if it does not lack room. */
export function roomFixFor(error: string): string {
  return Object.entries(roomFixes)
    .flatMap(([words, fix]) => (error.includes(words) ? fix : []))
    .join(" ");
}
