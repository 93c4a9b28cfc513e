import type { ClusterSpec } from "../../config/types.ts";
import { isMember } from "../../swarm/members.ts";
import type { Observed } from "../observe/observed.ts";

/** What is wrong with an even number of managers, as text. */
function evenRisk(count: number): readonly string[] {
  return count > 0 && count % 2 === 0
    ? [`${count} managers survive no more failures than ${count - 1}: add or demote one`]
    : [];
}

/** The same for a number that a change of the file leads to. Whoever has that number already knows it from `status`. */
export function riskOfChange(before: number, spec: Pick<ClusterSpec, "machines">): readonly string[] {
  const after = managersOf(spec);
  return after === before ? [] : evenRisk(after);
}

/** How many managers a cluster file wants. */
export function managersOf({ machines }: Pick<ClusterSpec, "machines">): number {
  return machines.filter(({ role }) => role === "manager").length;
}

/** What makes it likelier than it need be that the swarm loses the majority of its managers, as text. Pure. */
export function managerRisks({ machines, nodes = [] }: Pick<Observed, "machines" | "nodes">): readonly string[] {
  const count = nodes.filter(isMember).length;
  const zones = new Set(machines.flatMap(({ node, machine }) => (node && isMember(node) ? [machine?.zone] : [])));
  const [zone] = zones;
  return [
    ...evenRisk(count),
    ...(count > 1 && zones.size === 1 && zone !== undefined
      ? [`all managers are in the zone ${zone}, and would fail with it: give their group several zones`]
      : []),
  ];
}
