import type { Machine } from "../../providers/provider.ts";
import { isAlive, isManager } from "../../swarm/members.ts";
import { BeltError } from "../../util/errors.ts";
import type { MachineName } from "../../util/names.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { nearestName } from "../../util/text/nearest.ts";
import type { MachineView, Observed } from "../observe/observed.ts";

/** A view whose machine exists. */
export type PresentView = MachineView & { readonly machine: Machine };

/**
 * The machines of these names, each of which must exist.
 *
 * @throws BeltError `usage.no-such-machine` naming all missing machines and the nearest existing name.
 */
export function pickViews(names: readonly MachineName[], views: readonly MachineView[]): readonly PresentView[] {
  const present = views.filter(isPresent);
  const byName = new Map(present.map((view) => [view.name, view]));
  const absent = names.filter((name) => !byName.has(name));
  const first = absent[0];
  if (first === undefined) return names.flatMap((name) => byName.get(name) ?? []);
  throw new BeltError("usage.no-such-machine", `no such machine: ${compressNames(absent)}`, {
    hint: hintFor(first, byName),
  });
}

/** A machine's node. @throws BeltError `usage.invalid` for a machine outside the swarm. */
export function nodeOf({ name, node, role }: PresentView): NonNullable<PresentView["node"]> {
  if (node) return node;
  throw new BeltError("usage.invalid", `${name} is not a node of the swarm`, {
    reason: "not-applicable",
    hint: role === "manager" || role === "worker" ? "To join it: belt up" : "List the nodes: belt swarm status",
  });
}

/** The same machines in a later observation, by id: another one may have the name by now. Without those that are gone. */
export function pickAgain(
  machines: readonly Pick<Machine, "id">[],
  views: readonly MachineView[],
): readonly PresentView[] {
  const ids = new Set(machines.map(({ id }) => id));
  return views.filter(isPresent).filter(({ machine }) => ids.has(machine.id));
}

/** Whether the machine of a view exists. */
export function isPresent(view: MachineView): view is PresentView {
  return view.machine !== undefined;
}

/** Whether these are all existing machines: the swarm ends with them, so no node has to leave it. */
export function areAll(targets: readonly PresentView[], { machines }: Observed): boolean {
  return machines.filter(isPresent).length === targets.length;
}

/** Managers in the order in which they are changed: those that do not answer first, the leader last. */
export function managersInOrder(views: readonly PresentView[]): readonly PresentView[] {
  const rank = ({ node }: PresentView): number => (node?.manager?.leader ? 2 : node && isAlive(node) ? 1 : 0);
  const isOne = ({ node, former = [] }: PresentView): boolean =>
    (node !== undefined && isManager(node)) || former.some(isManager);
  return views.filter(isOne).sort((left, right) => rank(left) - rank(right));
}

function hintFor(name: MachineName, byName: ReadonlyMap<string, unknown>): string {
  if (byName.size === 0) return "There are no machines yet; `belt up` creates those in the cluster file.";
  const near = nearestName(name, [...byName.keys()]);
  return near === undefined ? `Existing machines: ${compressNames(byName.keys())}` : `Did you mean ${near}?`;
}
