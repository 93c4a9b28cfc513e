import type { RolloutSpec } from "../../config/types.ts";
import { rolloutOf } from "../../config/types.ts";
import type { HostKeeper, LiveCluster } from "../../core/context.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { observeClear } from "../../core/observe/observe.ts";
import { type PresentView, pickAgain } from "../../core/plan/pick.ts";
import type { Leniency } from "../../core/run/overrides.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Phase } from "../../state/events.ts";
import { lastRollout, undoing, unfinished } from "../../state/journal/rollouts.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { readWorkload } from "../drain/move-tasks.ts";
import { requireConverged, servicesBefore, untilConverged } from "./converged.ts";
import { aside, evacuateAndCordon } from "./cordon.ts";
import { untilHealthy } from "./healthy.ts";
import { closedWindow, nextToRoll, requireWindow, safeTogether, withinLimit } from "./order.ts";
import { pausedError, whoPauses } from "./pauses.ts";
import { findUndoable } from "./undoable.ts";

/** Machines that are changed one after another. */
export interface Turns {
  readonly overrides: Leniency;
  readonly phase: Phase;
  readonly results: RunResults;
  /** The options of the command that goes on with it. */
  readonly flags: readonly string[];
  /** Whether workers are changed one at a time, too, whatever the cluster file says. */
  readonly alone?: boolean;
  /** What the machines are that get replaced, by name, such as `image debian-12`. */
  readonly former?: Readonly<Record<string, string>>;
  /** Changes the next ones. Resolves with those whose change succeeded. */
  readonly change: (next: readonly PresentView[], rollout: RolloutSpec) => Promise<readonly PresentView[]>;
}

/** A change to several machines that stay, one after another. */
export interface Roll extends Omit<Turns, "alone" | "change" | "former"> {
  /** How long all services must run again before the next machine, instead of what the cluster file says. */
  readonly holdMs?: number | undefined;
  /** Changes one machine, whose engine may stop meanwhile, and resolves with its new state in a few words. */
  readonly work: (view: PresentView) => Promise<string>;
}

/**
 * Changes machines one after another, or workers in batches, each without its tasks, and goes on only once everything has run
 * again for a while: see {@link inTurn}.
 *
 * @returns the machines that were changed.
 */
export async function roll(
  context: LiveCluster & HostKeeper,
  targets: readonly PresentView[],
  how: Roll,
  signal: AbortSignal,
): Promise<readonly PresentView[]> {
  const change: Turns["change"] = (next, { holdMs }) =>
    changeTogether(context, next, { ...how, holdMs: how.holdMs ?? holdMs }, signal);
  return await inTurn(context, targets, { ...how, change }, signal);
}

/**
 * Gives machines their turns, in the order and the batches of the cluster file; batches are smaller if services cannot spare as many
 * machines. A failure ends it unless `pauseOnFailure` is false. The journal has each machine's turn, for `belt rollout status`.
 *
 * @returns the machines that were changed.
 * @throws BeltError `guard.unhealthy` before anything is done, if services still lack tasks since an earlier change, or later if
 *   too many workers are unavailable; `guard.window` outside of the window; `partial` if it closes, or if someone has asked to pause.
 */
export async function inTurn(
  context: LiveCluster,
  targets: readonly PresentView[],
  { overrides, phase, results, flags, alone = false, former, change }: Turns,
  signal: AbortSignal,
): Promise<readonly PresentView[]> {
  const { spec } = context;
  const names = namesOf(targets);
  const [foremost] = targets;
  if (foremost) {
    const at = { spec, atMs: context.deps.clock.now() };
    requireWindow(foremost.name, closedWindow(foremost.group, at, overrides));
    await requireConverged(context, names, signal);
    await context.journal.record({ kind: "rollout", machines: [...names], flags: [...flags], former });
  }
  const done: PresentView[] = [];
  const failed: PresentView[] = [];
  const isLeft = ({ machine }: PresentView): boolean =>
    ![...done, ...failed].some((one) => one.machine.id === machine.id);
  for (;;) {
    const { machines } = await observeClear(context, signal); // the leader may be another one by now
    const left = targets.filter(isLeft);
    const views = pickAgain(
      left.map(({ machine }) => machine),
      machines,
    );
    const gone = left.filter(({ machine }) => !views.some((one) => one.machine.id === machine.id));
    if (gone.length > 0) {
      for (const { name } of gone) await results.phase(name, phase, async () => throwGone(name)).catch(() => {});
      return done;
    }
    const first = views.find(({ name }) => context.journal.state.lacking.has(name)); // so that it gets healthy before the others
    const due = first ? [first] : nextToRoll(views, done, spec);
    if (!due[0] || (failed.length > 0 && due[0].role === "manager")) return done;
    const pause = await whoPauses(context, due[0].group, overrides, signal);
    if (pause) throw pausedError({ ...pause, done: namesOf(done), left: namesOf(views) });
    const rollout = rolloutOf(spec, due[0].group);
    const next = await spared(context, withinLimit(alone ? due.slice(0, 1) : due, machines, rollout), signal);
    const changed = await change(next, rollout);
    done.push(...changed);
    failed.push(...next.filter((view) => !changed.includes(view)));
    if (failed.length > 0 && (rollout.pauseOnFailure || context.journal.state.lacking.size > 0)) return done;
  }
}

function namesOf(views: readonly PresentView[]): readonly string[] {
  return views.map(({ name }) => name);
}

/** As many of the next machines as all services can spare. */
async function spared(
  context: LiveCluster,
  next: readonly PresentView[],
  signal: AbortSignal,
): Promise<readonly PresentView[]> {
  if (next.filter(({ node }) => node).length < 2) return next;
  const work = await readWorkload(context, await managerNow(context, signal), signal);
  return safeTogether(next, work, context.spec.drain.how);
}

/** Changes machines at the same time, each without its tasks. @returns those whose change succeeded. */
async function changeTogether(
  context: LiveCluster & HostKeeper,
  next: readonly PresentView[],
  { holdMs, overrides, phase, results, work }: Roll & { readonly holdMs: number },
  signal: AbortSignal,
): Promise<readonly PresentView[]> {
  const nodes = next.flatMap(({ node }) => node ?? []);
  const manager = nodes.length > 0 ? await managerNow(context, signal) : undefined;
  const before = manager ? await servicesBefore(context, manager, signal) : [];
  // Together, so that no task moves from one to the other.
  const emptied =
    manager && nodes.length > 1 ? evacuateAndCordon(context, { manager, nodes }, overrides, signal) : undefined;
  const turn = async (view: PresentView) => {
    let detail = "";
    const keep = async (): Promise<void> => {
      detail = await work(view);
    };
    await emptied;
    await aside(context, view, { overrides, change: "upgrade", whole: false, stops: true, work: keep }, signal);
    await untilHealthy(context, view, signal);
    if (view.node) await untilConverged(context, { name: view.name, before, holdMs }, signal);
    return { effect: "changed", detail } as const;
  };
  const change = async (view: PresentView) =>
    await turn(view).catch((error: unknown) => {
      signal.throwIfAborted(); // whatever failed then, the journal is to say that it was interrupted
      throw error;
    });
  const settled = await mapBounded(next, next.length, (view) =>
    results.phase(view.name, phase, () => context.journal.around("upgrade", view.name, () => change(view))),
  );
  signal.throwIfAborted();
  return next.filter((_, index) => settled[index]?.status === "fulfilled");
}

function throwGone(name: string): never {
  throw new BeltError("machine.missing", `${name} no longer exists, according to its provider`, {
    hint: "No further machine is changed now. Create it again: belt up",
  });
}

/**
 * Notes that unfinished rollouts of this command have nothing left to do on machines that were found up to date, or that no longer
 * exist.
 */
export async function closeRollout(
  { journal }: Pick<LiveCluster, "journal">,
  command: string,
  isOver: (name: string) => boolean = () => true,
): Promise<void> {
  const rollout = lastRollout(journal.records);
  const undoable = findUndoable(journal.records);
  const earlier = [...(undoable?.unfinished ?? [])].flatMap(([name, by]) => (by === command ? [name] : []));
  const due = command === undoing ? (undoable?.changed ?? []) : earlier;
  const names = new Set([...(rollout?.command === command ? unfinished(rollout) : []), ...due]);
  for (const name of names) if (isOver(name)) await journal.around("upgrade", name, async () => {});
}
