import { type ClusterSpec, type RolloutSpec, rolloutOf } from "../../config/types.ts";
import type { MachineView } from "../../core/observe/observed.ts";
import { availabilityLabel, wasCordoned } from "../../core/plan/owned-labels.ts";
import { managersInOrder, type PresentView } from "../../core/plan/pick.ts";
import type { Overrides } from "../../core/run/overrides.ts";
import { movingOf, type SwarmWork } from "../../swarm/tasks/moving.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { opensAt, withZone } from "../../util/text/weekly-window.ts";

/**
 * The order in which machines are changed one after another: first one that an interrupted command left cordoned, then workers, then
 * managers, the leader last.
 */
export function rollOrder(views: readonly PresentView[]): readonly PresentView[] {
  const managers = managersInOrder(views);
  const ordered = [...views.filter((view) => !managers.includes(view)), ...managers];
  return [...ordered.filter(isCordoned), ...ordered.filter((view) => !isCordoned(view))];
}

/** The machines to change next, of those that are left: a group's workers in batches after the first ones, all others alone. */
export function nextToRoll(
  left: readonly PresentView[],
  done: readonly PresentView[],
  spec: Pick<ClusterSpec, "rollout" | "groupRollouts">,
): readonly PresentView[] {
  const ordered = rollOrder(left);
  const [first] = ordered;
  const managers = new Set(managersInOrder(left));
  const workers = ordered.filter((view) => !isCordoned(view) && !managers.has(view));
  if (!first || first !== workers[0]) return ordered.slice(0, 1);
  const isOfGroup = ({ group }: PresentView): boolean => group === first.group;
  const { batch, canary } = rolloutOf(spec, first.group);
  return done.filter(isOfGroup).length < canary ? [first] : workers.filter(isOfGroup).slice(0, batch);
}

/**
 * As many of the next workers as `maxUnavailable` allows beside those of their group that are unavailable already.
 *
 * @throws BeltError `guard.unhealthy` naming those, if it allows none.
 */
export function withinLimit(
  next: readonly PresentView[],
  machines: readonly MachineView[],
  { maxUnavailable }: Pick<RolloutSpec, "maxUnavailable">,
): readonly PresentView[] {
  const [first] = next;
  if (maxUnavailable === undefined || first?.node?.role !== "worker") return next;
  const unavailable = machines.filter(
    (view) => view.group === first.group && isUnavailable(view) && !next.some(isSame(view)),
  );
  if (unavailable.length < maxUnavailable) return next.slice(0, maxUnavailable - unavailable.length);
  const names = compressNames(unavailable.map(({ name }) => name));
  throw new BeltError(
    "guard.unhealthy",
    `${first.name} cannot be changed yet: ${names} in the group ${first.group} ${unavailable.length === 1 ? "is" : "are"} already unavailable, and rollout.maxUnavailable is ${maxUnavailable}`,
    { hint: "See why with `belt status`, then run the same command again.", retryable: true },
  );
}

/** The window in which a machine may be changed, with its time zone, if it is closed now and the user did not say `--now`. */
export function closedWindow(
  group: string,
  { spec, atMs }: { readonly spec: ClusterSpec; readonly atMs: number },
  { outsideWindow = false }: Pick<Overrides, "outsideWindow">,
): { readonly window: string; readonly opensAtMs: number } | undefined {
  const { window } = rolloutOf(spec, group);
  if (window === undefined || outsideWindow) return undefined;
  const opensAtMs = opensAt(window, atMs);
  return opensAtMs > atMs ? { window: withZone(window), opensAtMs } : undefined;
}

/** Refuses to change a machine while its window is closed. @throws BeltError `guard.window` with the time at which it opens. */
export function requireWindow(name: string, closed: ReturnType<typeof closedWindow>): void {
  if (!closed) return;
  throw new BeltError("guard.window", `${name} may only be changed in its maintenance window, ${closed.window}`, {
    hint: `${whenItOpens(closed.opensAtMs)} To change the machine anyway, use --now with belt up or belt upgrade.`,
  });
}

/** Says when a window opens, to the minute. */
export function whenItOpens(opensAtMs: number): string {
  return `The window opens at ${new Date(opensAtMs).toISOString().slice(0, 16).replace("T", " ")} UTC.`;
}

/** Whether a worker does not take tasks, although the cluster file wants it to. */
function isUnavailable({ node }: MachineView): boolean {
  if (node?.role !== "worker") return false;
  return node.status !== "ready" || node.availability !== (node.labels[availabilityLabel] ?? "active");
}

const isSame =
  ({ name }: MachineView) =>
  (other: MachineView): boolean =>
    other.name === name;

/** Whether an interrupted command left a machine drained. */
export function isCordoned({ node }: PresentView): boolean {
  return node !== undefined && wasCordoned(node);
}

/**
 * As many of the next machines, at least one, as the swarm's services can spare together: all tasks start elsewhere first that
 * would do so if the machines were emptied one after another, and no service stops as a whole that would otherwise keep running.
 */
export function safeTogether<T extends Pick<MachineView, "node">>(
  next: readonly T[],
  work: SwarmWork,
  how: ClusterSpec["drain"]["how"],
): readonly T[] {
  const moving = (views: readonly T[]) => movingOf(work, new Set(views.flatMap(({ node }) => node?.id ?? [])));
  const movable = next.map(
    (view) => new Set(moving([view]).flatMap(({ service, hindrance }) => (hindrance === undefined ? service.id : []))),
  );
  const areSpared = (size: number): boolean =>
    moving(next.slice(0, size)).every(({ service, running, moving: leaving, names, hindrance }) => {
      if (hindrance === undefined && how === "evacuate") return true;
      if (names.length > 1 && leaving.length === running.length) return false;
      return hindrance === undefined || !movable.slice(0, size).some((services) => services.has(service.id));
    });
  let size = next.length;
  while (size > 1 && !areSpared(size)) size -= 1;
  return next.slice(0, size);
}
