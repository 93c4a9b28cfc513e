import type { LiveCluster } from "../../core/context.ts";
import { verdictOf } from "../../core/health/verdict-of.ts";
import { availabilityLabel, cordonLabel, noteOf, wasCordoned } from "../../core/plan/owned-labels.ts";
import type { Overrides } from "../../core/run/overrides.ts";
import { trafficOf } from "../../core/traffic/traffic-of.ts";
import type { NodeUpdate, SwarmNode } from "../../swarm/engine.ts";
import { isMember } from "../../swarm/members.ts";
import { noteRunning } from "./bring-back.ts";
import { guardMove } from "./data-guard.ts";
import { untilMigrated } from "./drain.ts";
import { changeEach, type Evacuation, evacuate } from "./move-tasks.ts";

/** How to drain nodes. */
interface Emptying extends Pick<Overrides, "force" | "allowDataLoss"> {
  /** Whether the nodes get tasks again after the change. */
  readonly returns?: boolean;
  /** Whether their machines are removed afterwards. */
  readonly removes?: boolean;
  /** What drains a node as it is now; nothing if it can stay as it is. */
  readonly drained: (now: SwarmNode) => NodeUpdate | undefined;
}

/**
 * Drains nodes before a change, the way the cluster file wants it: evacuated, or at once.
 *
 * @throws BeltError `guard.data` before anything is done; `timeout` if new tasks do not start elsewhere; see {@link evacuate}.
 */
export async function emptyNodes(
  context: LiveCluster,
  { manager, nodes }: Pick<Evacuation, "manager" | "nodes">,
  { force, drained, returns, removes, allowDataLoss }: Emptying,
  signal: AbortSignal,
): Promise<void> {
  const data = await guardMove(context, { manager, nodes, returns, removes }, { allowDataLoss }, signal);
  if (force) (await verdictOf(context))?.allowOutage();
  await untilMigrated(context, { manager, nodes }, signal);
  const drain = async (): Promise<void> => {
    await noteRunning(context, { manager, nodes }, signal);
    await changeEach(context, { manager, nodes }, drained, signal);
  };
  const reason = returns ? "restart" : removes ? "remove" : "drain";
  if (context.spec.drain.how !== "at-once")
    return await evacuate(context, { manager, nodes, force, returns, reason, data, drain }, signal);
  await trafficOf(context)?.takeOut({ of: nodes, reason, force }, signal);
  await drain();
}

/** Drains a node for good. This counts as requested by the file: a machine that is added to it again becomes active again. */
export function drainedToLeave(now: SwarmNode): NodeUpdate | undefined {
  const { [cordonLabel]: _, ...labels } = now.labels;
  if (now.availability === "drain" && labels[availabilityLabel] === "drain") return undefined;
  return { availability: "drain", labels: { ...labels, [availabilityLabel]: "drain" } };
}

/** Drains a node, and notes what it was. One that an earlier command cordoned keeps its note, unless it was activated since. */
export function drainedForNow(now: SwarmNode): NodeUpdate | undefined {
  if (now.availability === "drain" && (wasCordoned(now) || !isMember(now))) return undefined;
  return { availability: "drain", labels: { ...now.labels, [cordonLabel]: noteOf(now) } };
}

/** Drains a node until someone activates it. */
export function drainedByHand({
  availability,
  labels: { [cordonLabel]: _, ...labels },
}: SwarmNode): NodeUpdate | undefined {
  return availability === "drain" ? undefined : { availability: "drain", labels };
}

/** Lets tasks onto a node again, whoever kept them off. */
export function activated({ labels: { [cordonLabel]: _, ...labels } }: SwarmNode): NodeUpdate {
  return { availability: "active", labels };
}
