import type { Cluster } from "../../api/types.ts";
import type { MachineView } from "../../core/observe/observed.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteArgument } from "../../util/process/shell.ts";
import { compressNames, parseRanges } from "../../util/ranges/ranges.ts";
import { nearestName } from "../../util/text/nearest.ts";

/**
 * The machines that ranges name, in the order written. Only the provider is asked.
 *
 * @throws BeltError `usage.no-such-machine` naming all that do not exist.
 */
export async function selectMachines(
  cluster: Cluster,
  ranges: readonly string[],
  signal: AbortSignal,
): Promise<readonly MachineView[]> {
  const names = parseRanges(ranges);
  const { machines } = await cluster.observe({ swarm: false }, signal);
  return pickMachines(cluster.name, machines, names);
}

/** The names of the machines that {@link selectMachines} finds. */
export async function selectNames(
  cluster: Cluster,
  ranges: readonly string[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  return (await selectMachines(cluster, ranges, signal)).map(({ name }) => name);
}

/** Picks views by name. @throws BeltError `usage.no-such-machine` naming all that do not exist. */
export function pickMachines(
  cluster: string,
  views: readonly MachineView[],
  names: readonly string[],
): readonly MachineView[] {
  const byName = new Map(views.map((view) => [view.name, view]));
  const missing = names.filter((name) => byName.get(name)?.machine === undefined);
  if (missing.length > 0) throw noSuchMachine(cluster, views, missing);
  return names.flatMap((name) => byName.get(name) ?? []);
}

/** Names quoted for a shell. */
export function quotedNames(names: readonly string[]): string {
  return names.length === 0 ? "" : quoteArgument(compressNames(names));
}

function noSuchMachine(cluster: string, views: readonly MachineView[], missing: readonly string[]): BeltError {
  const existing = views.filter((view) => view.machine !== undefined).map((view) => view.name);
  const planned = missing.filter((name) => views.some((view) => view.name === name));
  const names = compressNames(missing);
  if (planned.length === missing.length) {
    return new BeltError("usage.no-such-machine", `cluster ${cluster} has no machine ${names} yet`, {
      hint: "It is in the cluster file. Create it with: belt up",
    });
  }
  // Docker knows existing hosts by their own names.
  const others = views.some(({ machine }) => machine?.given)
    ? " belt swarm status shows the hosts' own names, too."
    : "";
  const near = missing.length === 1 ? nearestName(missing[0] ?? "", existing) : undefined;
  const has = existing.length === 0 ? "It has no machines yet." : `It has ${compressNames(existing)}.`;
  return new BeltError("usage.no-such-machine", `cluster ${cluster} has no machine ${names}`, {
    hint: `${near ? `Did you mean ${near}? ` : ""}${has}${others}`,
  });
}
