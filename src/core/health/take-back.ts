import { isDeepStrictEqual } from "node:util";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { belt, type Command } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { LiveCluster } from "../context.ts";
import { managerNow } from "../observe/manager-client.ts";
import { availabilityLabel, cordonLabel, ownedKeysLabel } from "../plan/owned-labels.ts";
import type { Comparison } from "./damage.ts";

/** belt's labels that say what the user's labels and the availability are. The others describe the machine, which stays as it is. */
const ownKeys: readonly string[] = [availabilityLabel, cordonLabel, ownedKeysLabel];

/** Gives the open nodes that a command has closed or relabelled their former entries. Resolves with what was taken back. */
export async function restoreNodes(
  context: LiveCluster,
  { before, now, changes }: Comparison,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const present = new Map(now.observed.nodes?.map((node) => [node.id, node]));
  const changed = (before.observed.nodes ?? []).filter((node) => {
    const later = present.get(node.id);
    if (!later || !isOpen(node) || !changes.has(machineNameOf(node), "update")) return false;
    return later.availability !== "active" || !isDeepStrictEqual(labelsAsBefore(node, later), later.labels);
  });
  if (changed.length === 0) return [];
  const { nodes } = await managerNow(context, signal);
  await forAll(changed, (node) =>
    context.journal.around("update", machineNameOf(node), () =>
      despiteConflicts(async () => {
        const latest = await nodes.get(node.id, signal);
        if (latest)
          await nodes.update(latest, { availability: "active", labels: labelsAsBefore(node, latest) }, signal);
      }),
    ),
  );
  const kinds = Map.groupBy(changed, ({ id }) =>
    present.get(id)?.availability === "active" ? "the change of labels on" : "the drain of",
  );
  return [...kinds].map(([what, some]) => `${what} ${compressNames(some.map(machineNameOf))}`);
}

function labelsAsBefore(before: SwarmNode, now: SwarmNode): SwarmNode["labels"] {
  const isRestored = ([key]: readonly [string, string]): boolean => !key.startsWith("belt.") || ownKeys.includes(key);
  return Object.fromEntries([
    ...Object.entries(now.labels).filter((entry) => !isRestored(entry)),
    ...Object.entries(before.labels).filter(isRestored),
  ]);
}

/** The command that gives nodes their former roles, if that is why tasks have no node. It must pass the quorum guard, so the user runs it. */
export function roleFix({ before, now }: Comparison): Command | undefined {
  const needsRole = now.services.judged.some(
    ({ state, service }) => state === "unplaced" && service.constraints.some((one) => /^\s*node\.role/.test(one)),
  );
  const roles = new Map(now.observed.nodes?.map(({ id, role }) => [id, role]));
  const changed = (before.observed.nodes ?? []).filter(({ id, role }) => (roles.get(id) ?? role) !== role);
  const [first] = changed;
  if (!needsRole || !first) return undefined;
  const names = compressNames(changed.filter(({ role }) => role === first.role).map(machineNameOf));
  return first.role === "manager" ? belt("swarm promote", names) : belt("swarm demote", names);
}
