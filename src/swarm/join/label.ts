import { BeltError } from "../../util/errors.ts";
import type { NodeId } from "../../util/names.ts";
import { despiteConflicts } from "../conflict.ts";
import type { Engine, NodeUpdate, SwarmNode } from "../engine.ts";
import { machineLabel } from "../identity.ts";

/** The desired settings of a node. Everything not listed here stays unchanged. */
export interface NodeSettings {
  /** The machine's id, for the link label. */
  readonly machineId: string;
  /** Labels to set, key by key; other labels of the node are not changed. */
  readonly labels: Readonly<Record<string, string>>;
  /** Keys that were set from an earlier cluster file; those no longer in `labels` are removed. */
  readonly ownedLabelKeys?: readonly string[];
  /** Absent to keep it, for example if someone drained the node by hand. */
  readonly availability?: SwarmNode["availability"] | undefined;
  /** The node as it was just read. It is read again only if it has changed since. */
  readonly known?: SwarmNode | undefined;
}

type NodesClient = Pick<Engine, "name" | "nodes">;

/**
 * Sets labels, the link label and the availability of a node through a manager; does nothing if they are already set.
 *
 * @throws BeltError `engine.missing` if the manager has no such node; `engine.conflict` if others keep changing it.
 */
export async function applyNodeSettings(
  manager: NodesClient,
  nodeId: NodeId,
  settings: NodeSettings,
  signal: AbortSignal,
): Promise<"changed" | "unchanged"> {
  let { known } = settings;
  return await despiteConflicts(async () => {
    const node = known ?? (await findNode(manager, nodeId, signal));
    known = undefined;
    const change = changeFor(node, settings);
    if (change === undefined) return "unchanged";
    await manager.nodes.update(node, change, signal);
    return "changed";
  });
}

/** Whether a node already has these settings. */
export function hasNodeSettings(node: SwarmNode, settings: NodeSettings): boolean {
  return changeFor(node, settings) === undefined;
}

async function findNode(manager: NodesClient, nodeId: NodeId, signal: AbortSignal): Promise<SwarmNode> {
  const node = await manager.nodes.get(nodeId, signal);
  if (node === undefined)
    throw new BeltError("engine.missing", `${manager.name}'s swarm has no node ${nodeId}`, {
      hint: "The node may have been removed in the meantime. Run the same command again.",
    });
  return node;
}

function changeFor(node: SwarmNode, settings: NodeSettings): NodeUpdate | undefined {
  const labels = desiredLabels(node.labels, settings);
  const availability = settings.availability ?? node.availability;
  if (availability === node.availability && sameLabels(labels, node.labels)) return undefined;
  return { labels, availability };
}

function desiredLabels(present: SwarmNode["labels"], settings: NodeSettings): Readonly<Record<string, string>> {
  const dropped = new Set(settings.ownedLabelKeys ?? []);
  const kept = Object.entries(present).filter(([key]) => !dropped.has(key));
  return { ...Object.fromEntries(kept), ...settings.labels, [machineLabel]: settings.machineId };
}

function sameLabels(left: SwarmNode["labels"], right: SwarmNode["labels"]): boolean {
  const keys = Object.keys(left);
  return keys.length === Object.keys(right).length && keys.every((key) => left[key] === right[key]);
}
