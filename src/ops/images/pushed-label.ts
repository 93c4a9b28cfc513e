import type { SwarmNode } from "../../swarm/engine.ts";

/** The node label that lists the repositories that were pushed to a node, so that a machine that joins knows whom to ask. */
export const pushedLabel = "belt.pushed";

/** Nodes are in every snapshot of the swarm, so the list is bounded. */
const mostPaths = 100;

/** The repositories that were pushed to a node, as `pushedPath` writes them. */
export function pushedTo({ labels }: Pick<SwarmNode, "labels">): readonly string[] {
  return labels[pushedLabel]?.split(",") ?? [];
}

/** The label's value with these repositories too. */
export function withPushed(node: Pick<SwarmNode, "labels">, paths: readonly string[]): string {
  return [...new Set([...pushedTo(node), ...paths])].slice(-mostPaths).join(",");
}
