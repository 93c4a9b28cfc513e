import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { MachineView } from "../observe/observed.ts";

/** The machines that the user was shown before confirming: each one's ID at its provider, by name. */
export type Shown = ReadonlyMap<string, string>;

type Named = Pick<MachineView, "name" | "machine">;

/** The IDs of the machines that exist. */
export function idsOf(views: readonly Named[]): Shown {
  return new Map(views.flatMap(({ name, machine }) => (machine ? [[name, machine.id] as const] : [])));
}

/**
 * Refuses machines that were not shown: new ones, and ones that replaced a machine of the same name.
 *
 * @throws BeltError `guard.changed`
 */
export function requireShown(shown: Shown, views: readonly Named[]): void {
  const others = [...idsOf(views)].filter(([name, id]) => shown.get(name) !== id).map(([name]) => name);
  if (others.length === 0) return;
  const [came, replaced] = [others.filter((name) => !shown.has(name)), others.filter((name) => shown.has(name))];
  const what = [
    ...(came.length === 0 ? [] : [`${compressNames(came)} ${came.length === 1 ? "is" : "are"} new`]),
    ...(replaced.length === 0 ? [] : [`${compressNames(replaced)} ${replaced.length === 1 ? "was" : "were"} replaced`]),
  ];
  throw new BeltError("guard.changed", `the machines have changed: ${what.join(", and ")}; nothing was done`, {
    hint: "Run the same command again to see the current machines.",
  });
}
