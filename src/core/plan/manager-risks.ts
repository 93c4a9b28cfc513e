import type { ClusterSpec } from "../../config/types.ts";
import type { Machine } from "../../providers/machine.ts";
import type { SizeNames } from "../../providers/size-names.ts";
import { isMember } from "../../swarm/members.ts";
import { type Finding, warning } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { Observed } from "../observe/observed.ts";

/** What is wrong with an even number of managers, as text. */
function evenRisk(count: number): readonly string[] {
  return count > 0 && count % 2 === 0
    ? [`${count} managers tolerate no more failures than ${count - 1} would: add or demote a manager`]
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

/** The CPUs that a manager of this many nodes should have, going by the public trials with 2,300 and 4,700; 0 if any size will do. */
export function managerCpusFor(nodes: number): number {
  return nodes > 2000 ? 16 : nodes >= 500 ? 8 : 0;
}

/** Warns of managers that are too small for their swarm, with a size to choose. Sizes are the providers' own names. Pure. */
export function sizeFindings(
  managers: readonly { readonly name: string; readonly size: string; readonly sizeNames?: SizeNames | undefined }[],
  nodes: number,
): readonly Finding[] {
  const cpus = managerCpusFor(nodes);
  return [...Map.groupBy(managers, ({ sizeNames }) => sizeNames)].flatMap(([names, some]): readonly Finding[] => {
    const small = some.filter(({ size }) => names && names.cpusOf(size) < cpus).map(({ name }) => name);
    if (!names || small.length === 0) return [];
    const what = `managers of a swarm with ${nodes} nodes should have ${cpus} CPUs, but the size of ${compressNames(small)} has fewer`;
    return [warning("managers.too-small", "managers", what, `choose the size ${names.sizeWith(cpus)}`)];
  });
}

/** What makes it likelier than it need be that the swarm loses the majority of its managers, as text. Pure. */
export function managerRisks({ machines, nodes = [] }: Pick<Observed, "machines" | "nodes">): readonly string[] {
  const count = nodes.filter(isMember).length;
  const managers = machines.flatMap(({ node, machine }) => (node && isMember(node) ? [machine] : []));
  const zones = new Set(managers.map((machine) => machine?.zone));
  const [zone] = zones;
  return [
    ...evenRisk(count),
    ...(count > 1 && zones.size === 1 && zone !== undefined
      ? [
          `all managers are in the zone ${zone}, so an outage of that zone stops them all: give their group several zones`,
        ]
      : []),
    ...sharedHardware(managers, count),
  ];
}

/** Managers on one physical host, if the others are no majority without them. */
function sharedHardware(managers: readonly (Machine | undefined)[], count: number): readonly string[] {
  const known = managers.flatMap((machine) => (machine?.hardware === undefined ? [] : [machine]));
  return [...Map.groupBy(known, ({ hardware }) => hardware).values()]
    .filter(({ length }) => length > 1 && length >= count / 2)
    .map((some) => compressNames(some.map(({ name }) => name)))
    .map((names) => `the managers ${names} run on one physical host, so the swarm loses its quorum if that host fails`);
}
