import { rolloutOf } from "../../config/types.ts";
import { emit, type HostKeeper, type LiveCluster, machinesByName } from "../../core/context.ts";
import { whyUnseen } from "../../core/health/picture.ts";
import { managerNow, managerOnceBack } from "../../core/observe/manager-client.ts";
import { observeKnownNodes } from "../../core/observe/observe.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { enforce, type GuardedChange, judgeManagers } from "../../core/plan/guards.ts";
import { type PresentView, pickAgain } from "../../core/plan/pick.ts";
import type { Selection } from "../../core/plan/proposal.ts";
import type { Overrides } from "../../core/run/overrides.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import { trafficOf } from "../../core/traffic/traffic-of.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Phase } from "../../state/events.ts";
import type { ChangeKind, RolloutChange } from "../../state/journal/rollout-value.ts";
import { lastRollout, recordedFlagsFor } from "../../state/journal/rollouts.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import type { MachineName } from "../../util/names.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { isReadOnly } from "../../util/read-only.ts";
import { bringBackOn } from "../drain/bring-back.ts";
import { withDataOn } from "../drain/data-guard.ts";
import { readWorkload } from "../drain/move-tasks.ts";
import { withTasksStopped } from "../drain/stop-tasks.ts";
import { guardFullDisks } from "./full-disks.ts";
import {
  type Baseline,
  faultOf,
  markUnhealthy,
  previewHealthGuard,
  readBaseline,
  recheck,
  recordFailing,
  requireHealthy,
  untilConverged,
  untilHealthy,
} from "./health.ts";
import { findUndoable } from "./history.ts";
import { restartIfMissed } from "./missed-return.ts";
import { closedWindow, nextToRoll, requireWindow, safeTogether, whenItOpens, withinLimit } from "./order.ts";
import { cordonNodes, moveTasksOff, whileCordoned, whileMoved, whileStopped } from "./out-of-service.ts";
import { publishRollout, unprovenElsewhere } from "./status.ts";
import { failedSince, onlyOn } from "./task-failures.ts";

/**
 * How a machine is taken out of service, and what must hold afterwards:
 *
 * - `cordon`: evacuated and drained, a manager demoted; then it is healthy, and services run as before.
 * - `uncordon`: only the end of that, which an interrupted command left to do.
 * - `move`: the tasks that can start elsewhere first do so, and the others stop with it; then as `cordon`.
 * - `replace`: alone, and the change itself moves its tasks; then as `cordon`.
 * - `alone`: with its tasks; then it is healthy.
 * - `together`: the same, at once with others and before all the rest.
 * - `direct`: the same without a check, because it keeps running or is not in service.
 * - `live`: not at all: it keeps its engine and its tasks, so the quorum does not matter, nor the window in `up`; then as `cordon`.
 */
export type Method = "cordon" | "uncordon" | "move" | "replace" | "alone" | "together" | "direct" | "live";

/** A kind of change: what it does to one machine. All the rest is the runner's. */
export interface RolloutKind {
  readonly change: RolloutChange;
  /** The phase that reports a machine's step; of a replacement, only its check. Absent if the caller reports. */
  readonly phase?: Phase;
  /** What the quorum guard judges before each manager; absent if the change guards itself, or the swarm may stop. */
  readonly guard?: GuardedChange | undefined;
  /** Which steps wait for the default hold; all if absent. A hold that the user has set applies to all. */
  readonly holds?: "canaries" | "none";
  /** Whether the command's own data guard has decided for all steps. */
  readonly isDataGuarded?: boolean;
  /** What the machines are that get replaced, by name, such as `image debian-12`. */
  readonly former?: Readonly<Record<string, string>>;
  readonly method: (view: PresentView) => Method;
  /** Runs before the step of these machines; an error ends the rollout, and is no machine's failure. */
  readonly prepare?: (next: readonly PresentView[], observed: Observed) => Promise<void>;
  /** Whether a machine that was just changed needs another step before it can be checked. */
  readonly continues?: (view: PresentView) => boolean;
  /** Changes a machine, and resolves with its new state in a few words. */
  readonly apply: (view: PresentView) => Promise<string>;
}

/** The options of a rollout. */
export interface RolloutOptions extends Overrides {
  /** How long all services must run again before the next machine, in milliseconds, instead of `rollout.hold` of the file. */
  readonly holdMs?: number | undefined;
}

/** The same for the runner: a rollout of `up` is resumed with the changes that were selected. */
export type RunnerOptions = RolloutOptions & Pick<Selection, "only">;

/** The rules that differ between kinds of change. */
interface Policy {
  /** False for what a user asks for at this moment. */
  readonly waitsForWindow: boolean;
  /**
   * Whether it is the way out of a failure. Then unhealthy machines, missing tasks and `maxUnavailable` do not hold it back, nor does
   * a swarm without a manager, or tasks that start nowhere else: any of these may be what it repairs.
   */
  readonly repairs: boolean;
  /** Whether people use it against a full disk: a restart frees deleted files that are still open, and a larger size may add space. */
  readonly mayMakeRoom: boolean;
}

const scheduled: Policy = { waitsForWindow: true, repairs: false, mayMakeRoom: false };
const immediate: Policy = { waitsForWindow: false, repairs: false, mayMakeRoom: true };
const policies: Readonly<Record<RolloutChange["kind"], Policy>> = {
  engine: scheduled,
  hosts: scheduled,
  apply: scheduled,
  restart: immediate,
  resize: immediate,
  undo: { waitsForWindow: false, repairs: true, mayMakeRoom: false },
};

/** The methods for a node that is in service, and whose services must not suffer. */
const protective: ReadonlySet<Method> = new Set(["cordon", "uncordon", "move", "replace", "live"] as const);
const batched: ReadonlySet<Method> = new Set(["cordon", "move", "live"] as const);
/** The methods for which the runner takes a machine out of the balancer and the DNS records. */
const stopping: ReadonlySet<Method> = new Set(["cordon", "move", "alone", "together"] as const);
const maxAtOnce = 16;
/** How long the quorum may refuse a step: another manager may be on its way back. */
const quorumMs = 60_000;

/**
 * The one rolling loop. It changes workers first, canaries alone and then in batches, then managers one at a time under the quorum
 * guard. Before each step it honors a pause and the window; after each, the machine must be healthy and services must run as before.
 */
export class Runner {
  readonly #context: LiveCluster & HostKeeper;
  readonly #kind: RolloutKind;
  readonly #policy: Policy;
  readonly #options: RunnerOptions;
  readonly #results: RunResults;
  /** The machines that are changed and checked, by name. */
  readonly done = new Map<string, PresentView>();
  /** The machines between two steps of one change, with the baseline from before the first. */
  readonly #continuing = new Map<string, Baseline | undefined>();
  /** The machines whose engines were stopped in a step that has not ended, as they were before. */
  readonly #returning = new Map<string, PresentView>();
  /** The errors of machines, by name. */
  readonly failed = new Map<string, unknown>();
  /** Whether a failure has ended it. */
  isHalted = false;
  #pause: { readonly by: string; readonly opensAtMs: number | undefined } | undefined;
  #imported: Promise<void> | undefined;

  constructor(context: LiveCluster & HostKeeper, kind: RolloutKind, options: RunnerOptions, results: RunResults) {
    this.#context = context;
    this.#kind = kind;
    this.#policy = policies[kind.change.kind];
    this.#options = this.#policy.waitsForWindow ? options : { ...options, outsideWindow: true };
    this.#results = results;
  }

  /** Who has paused it, as text. */
  get pausedBy(): string | undefined {
    return this.#pause?.by;
  }

  /** Whether a pause holds back steps of this method. */
  isPausedFor(method: Method): boolean {
    return this.#pause !== undefined && (this.#needsWindow(method) || this.#pause.opensAtMs === undefined);
  }

  #needsWindow(method: Method): boolean {
    return method !== "live" || this.#kind.change.kind === "hosts";
  }

  /** Whether it may change the machines of a group now; if not, it is paused, and the journal says so. */
  async mayStart(group: string, method: Method, signal: AbortSignal): Promise<boolean> {
    if (this.isPausedFor(method)) return false;
    const { journal, lock } = this.#context;
    const closed = this.#needsWindow(method) ? this.#closedWindow(group) : undefined;
    const asked = await lock.pausedBy(signal);
    const by = asked ?? (closed && `the cluster file (window ${closed.window})`);
    if (by === undefined) return true;
    this.#pause = { by, opensAtMs: asked === undefined ? closed?.opensAtMs : undefined };
    await journal.record({ kind: "paused", by });
    return false;
  }

  /** The error that ends a command whose rollout was paused with these machines left. */
  pausedError(left: readonly string[]): BeltError {
    const { by, opensAtMs } = this.#pause ?? {};
    const after = this.done.size === 0 ? "before the first machine" : `after ${compressNames([...this.done.keys()])}`;
    return new BeltError(
      "partial",
      `the rollout was paused ${after}, as requested by ${by}; still to do: ${compressNames(left)}`,
      {
        hint:
          opensAtMs === undefined
            ? "Resume with: belt rollout resume"
            : `${whenItOpens(opensAtMs)} Resume then with: belt rollout resume. Or let belt wait for it: belt rollout resume --wait-for-window --yes`,
      },
    );
  }

  /**
   * Stores the rollout for these machines in the journal, or adds them to it.
   *
   * @param live whether their engines stay as they are, so that there is nothing to undo.
   */
  async enlist(names: readonly MachineName[], signal: AbortSignal, live?: true): Promise<void> {
    await this.#importUnproven(signal);
    const { change: planned, former } = this.#kind;
    const { holdMs, allowDataLoss = false, force, allowBadEngine, copyVolumes, only } = this.#options;
    const selected = only?.map(({ machine, action }) => ({ machine, action }));
    const change = planned.kind === "apply" && selected ? { ...planned, only: selected } : planned;
    const options = { holdMs, moveLocalVolumes: allowDataLoss, force, allowBadEngine, copyVolumes };
    const flags = [...recordedFlagsFor({ change, options })];
    for (const name of names) this.done.delete(name);
    await this.#context.journal.record({ kind: "rollout", machines: [...names], change, options, flags, former, live });
  }

  /**
   * Changes machines until all are done, or a failure halts it. Failures go to the results.
   *
   * @throws BeltError `guard.window` and `guard.unhealthy` before anything is done; `guard.*` before a later step; `partial` if it
   *   is paused.
   */
  async run(targets: readonly PresentView[], signal: AbortSignal): Promise<void> {
    const [first] = targets;
    if (!first) return;
    requireWindow(first.name, this.#closedWindow(first.group));
    await this.#importUnproven(signal);
    await recheck(this.#context, namesOf(targets.filter((view) => protective.has(this.#kind.method(view)))), signal);
    await this.#requireHealthy(targets, signal);
    await this.enlist(namesOf(targets), signal);
    const isLeft = ({ name }: PresentView) => !this.failed.has(name) && !this.done.has(name);
    const together = targets.filter((view) => ["together", "direct"].includes(this.#kind.method(view)));
    try {
      if (together.length > 0) await this.#change(together, signal);
      for (let left = targets.filter(isLeft); left.length > 0 && !this.isHalted; left = left.filter(isLeft)) {
        await this.step(machinesOf(left), signal);
        if (this.#pause) throw this.pausedError(namesOf(left));
      }
    } finally {
      await publishRollout(this.#context, signal);
    }
    if (this.#results.failures.length === 0) for (const error of this.failed.values()) throw error; // nobody has reported it
  }

  /** Changes the next of these machines, unless the rollout pauses or halts instead. @throws BeltError `guard.*` */
  async step(left: readonly Machine[], signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const observed = await observeKnownNodes(context, signal); // the leader may be another one by now
    const views = pickAgain(left, observed.machines);
    const gone = left.filter(({ id }) => !views.some(({ machine }) => machine.id === id));
    for (const { name } of gone) await this.#report(name, async () => throwGone(name)).catch(this.#fail(name));
    // It gets healthy before the others.
    const suspect = views.find(({ name }) => context.journal.state.lacking.has(name) && !this.#continuing.has(name));
    const due = suspect ? [suspect] : nextToRoll(views, [...this.done.values()], context.spec);
    const [first] = due;
    this.isHalted ||= gone.length > 0 || (this.failed.size > 0 && !(await this.#maySkipFailed(due, signal)));
    if (!first || this.isHalted || !(await this.mayStart(first.group, this.#kind.method(first), signal))) return;
    await this.#requireHealthy(due, signal);
    const next = await this.#batchOf(due, observed, signal);
    await this.#guardQuorum(next, observed, signal);
    await this.#kind.prepare?.(next, observed);
    await this.#change(next, signal);
  }

  #closedWindow(group: string): ReturnType<typeof closedWindow> {
    const { deps, spec } = this.#context;
    return closedWindow(group, { spec, atMs: deps.clock.now() }, this.#options);
  }

  /** What another operator's rollout left unproven blocks this one, too. */
  #importUnproven(signal: AbortSignal): Promise<void> {
    this.#imported ??= unprovenElsewhere(this.#context, signal).then(async (names) => {
      for (const name of names) await markUnhealthy(this.#context, name);
    });
    return this.#imported;
  }

  /** A machine that is not in service has nothing to lose. */
  #needsHealth(views: readonly PresentView[]): boolean {
    return !this.#policy.repairs && views.some((view) => protective.has(this.#kind.method(view)));
  }

  async #requireHealthy(views: readonly PresentView[], signal: AbortSignal): Promise<void> {
    const guard = isReadOnly() ? previewHealthGuard : requireHealthy;
    if (this.#needsHealth(views)) await guard(this.#context, namesOf(views), signal);
  }

  /** Without `pauseOnFailure`, other workers follow a failure that has cost neither a machine's health nor tasks. */
  async #maySkipFailed(due: readonly PresentView[], signal: AbortSignal): Promise<boolean> {
    if (due[0]?.role === "manager") return false;
    return !(await faultOf(() => requireHealthy(this.#context, [], signal), signal));
  }

  /** As many of the machines that are due as the cluster file allows, and all services can spare. */
  async #batchOf(due: readonly PresentView[], observed: Observed, signal: AbortSignal) {
    const context = this.#context;
    const [method = "alone", ...others] = due.map(this.#kind.method);
    const some = batched.has(method) && others.every((other) => other === method) ? due : due.slice(0, 1);
    const allowed = this.#policy.repairs
      ? some
      : withinLimit(some, observed.machines, rolloutOf(context.spec, due[0]?.group ?? ""));
    const next = (stopping.has(method) && trafficOf(context)?.sparingOne(allowed, observed)) || allowed;
    const nodes = next.flatMap(({ node }) => node ?? []);
    if (nodes.length < 2 || method === "live") return next;
    const work = await readWorkload(context, await managerNow(context, signal), signal);
    return safeTogether(next, await withDataOn(context, { work, nodes }, signal), context.spec.drain.how);
  }

  async #guardQuorum(next: readonly PresentView[], observed: Observed, signal: AbortSignal): Promise<void> {
    const { guard, method } = this.#kind;
    const [view] = next;
    if (!guard || !view || ["uncordon", "live"].includes(method(view))) return;
    if (this.#policy.repairs && !observed.nodes) return;
    let report = judgeManagers(guard, next, observed);
    const isPossible = async (): Promise<boolean> => {
      const now = await observeKnownNodes(this.#context, signal);
      report = judgeManagers(guard, pickAgain(machinesOf(next), now.machines), now);
      return report.verdict !== "refused";
    };
    const wait = { ms: quorumMs, everyMs: 2_000, what: () => report.reasons.join("; ") };
    if (report.verdict === "refused") await poll(this.#context.deps, wait, signal, isPossible);
    enforce(report, this.#options.acceptNoSpare);
    if (report.reasons.length > 0 && method(view) === "cordon")
      emit(this.#context, { event: "note", machine: view.name, message: report.reasons.join("; ") });
  }

  /** Changes machines at the same time. The journal has each one's step. */
  async #change(next: readonly PresentView[], signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const { method } = this.#kind;
    await publishRollout(context, signal, namesOf(next));
    const serving = next.filter((view) => view.node && protective.has(method(view)));
    const earlier = this.#continuing.get(serving[0]?.name ?? "");
    const traffic = trafficOf(context);
    const reading = { hasNodes: serving.length > 0, isRepair: this.#policy.repairs };
    const isJudged =
      reading.hasNodes || next.some((view) => !view.node && method(view) !== "direct" && traffic?.reaches(view));
    const baseline = isJudged ? (earlier ?? (await readBaseline(context, reading, signal))) : undefined;
    const vacate = async (): Promise<void> => {
      const views = next.filter((view) => stopping.has(method(view)));
      const machines = views.flatMap(({ machine, node }) => (node?.status === "down" ? [] : machine));
      await guardFullDisks(context, { machines, onlyWarns: this.#policy.mayMakeRoom }, signal);
      if (baseline) await this.#vacate(serving, baseline, signal);
      await traffic?.takeOut({ of: machinesOf(views), reason: "restart", force: this.#options.force }, signal);
      if (this.#policy === scheduled) for (const { name } of serving) baseline?.verdict.changes.rolledOut.add(name);
    };
    let vacated: Promise<void> | undefined;
    await mapBounded(next, Math.max(maxAtOnce, serving.length), async (view) => {
      const work = async (): Promise<PhaseResult> => {
        try {
          vacated ??= vacate();
          await vacated;
          return await this.#changeOne(view, baseline, signal);
        } finally {
          signal.throwIfAborted(); // whatever failed then, the journal is to say that it was interrupted
        }
      };
      const step = () => context.journal.step(this.#kind.change.kind, view.name, work);
      const reported = method(view) === "replace" ? step() : this.#report(view.name, step);
      await reported.then(() => this.done.set(view.name, view), this.#fail(view.name));
    });
    signal.throwIfAborted();
    traffic?.release(namesOf(next)); // those that have failed
    const stopped = next.filter((view) => ["alone", "together"].includes(method(view)) && this.done.has(view.name));
    await this.#bringBack(stopped, signal);
    const stops = ({ name, group }: PresentView) =>
      this.failed.has(name) && rolloutOf(context.spec, group).pauseOnFailure;
    this.isHalted ||= next.some(stops);
  }

  /** Takes the tasks off all nodes of a step together, so that none moves from one to the other. */
  async #vacate(views: readonly PresentView[], baseline: Baseline, signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const nodes = views.flatMap(({ node }) => node ?? []);
    const method = views[0] && this.#kind.method(views[0]);
    const overrides = {
      ...this.#options,
      ...(this.#kind.isDataGuarded && { allowDataLoss: true }),
      ...(this.#policy.repairs && { force: true }),
    };
    try {
      if (method === "move") await moveTasksOff(context, nodes, overrides, signal);
      if (method !== "cordon") return;
      await cordonNodes(context, nodes, overrides, signal);
      await baseline.verdict.requireMoved(signal, baseline.before);
    } catch (error) {
      if (signal.aborted || !isBeltError(error, "timeout")) throw error;
      const now = await baseline.verdict.pictures.take(true, signal);
      const names = changedSoFar(context).filter((name) => !namesOf(views).includes(name));
      const changed = (now.observed.nodes ?? []).filter((node) => names.includes(machineNameOf(node)));
      const [ids, failures] = [changed.map(({ id }) => id), failedSince(baseline, now)];
      const [task] = onlyOn(ids, failures);
      const culprit = changed.find(({ id }) => id === task?.nodeId);
      if (task && culprit) throw await recordFailing(context, machineNameOf(culprit), task, baseline);
      if (method === "cordon" || whyUnseen(now) || failures.some(({ nodeId }) => ids.includes(nodeId))) throw error;
      // No changed machine is to blame, and these tasks start again where they are.
      emit(context, {
        event: "note",
        message: `${error.message}; the old tasks are stopped until their machine is back`,
      });
    }
  }

  async #changeOne(view: PresentView, baseline: Baseline | undefined, signal: AbortSignal): Promise<PhaseResult> {
    const context = this.#context;
    const { name, node } = view;
    const method = this.#kind.method(view);
    this.#continuing.delete(name);
    let detail = "";
    const work = async (): Promise<void> => {
      if (method !== "direct") await markUnhealthy(context, name); // first, in case the command is killed
      detail = await this.#kind.apply(view);
    };
    if (method === "cordon" || method === "uncordon")
      await whileCordoned(context, view, { overrides: this.#options, stops: method === "cordon", work }, signal);
    else if (method === "move") await whileMoved(context, view, work, signal);
    else if (method === "alone") await whileStopped(context, view, work, signal);
    else if (method === "together") await withTasksStopped(context, { targets: [view] }, work, signal);
    else await work();
    if (stopping.has(method)) this.#returning.set(name, view);
    const check = async (): Promise<PhaseResult> => {
      const machine = (await machinesByName(context, signal)).get(name); // it may have another address, or be another one
      if (machine) await untilHealthy(context, machine, signal);
      // Not sooner: the managers may list such a node as ready for a moment.
      const returned = this.#returning.get(name);
      this.#returning.delete(name);
      if (baseline && returned) await restartIfMissed(context, returned, this.#options, signal);
      if (baseline && method !== "live") await this.#bringBack([view], signal);
      const holdMs = this.#holdMs(view);
      const underWay = context.journal.state.open.flatMap(({ operation, on }) => (operation === "upgrade" ? on : []));
      const changed = [...changedSoFar(context), ...underWay];
      if (baseline) await untilConverged(context, { name, nodeId: node?.id, baseline, holdMs, changed }, signal);
      await this.#putBack(name, signal);
      return { effect: "changed", detail };
    };
    if (this.#kind.continues?.(view)) this.#continuing.set(name, baseline);
    if (method === "direct") await this.#putBack(name, signal);
    if (method === "direct" || this.#continuing.has(name)) return { effect: "changed", detail };
    return await (method === "replace" ? this.#report(name, check) : check());
  }

  /** A machine that does not serve again halts the rollout in any case: the next one may fare the same. */
  async #putBack(name: MachineName, signal: AbortSignal): Promise<void> {
    const traffic = trafficOf(this.#context);
    const error = traffic?.keepsOut(name) && (await traffic.putBack([name], signal)).get(name);
    if (!error) return;
    this.isHalted = true;
    throw error;
  }

  async #bringBack(views: readonly PresentView[], signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const nodes = views.flatMap(({ node }) => (node?.status === "ready" ? node : []));
    if (nodes.length === 0) return;
    try {
      const manager = await managerOnceBack(context, signal);
      await bringBackOn(context, { manager, nodes }, signal);
    } catch (error) {
      if (signal.aborted || !isBeltError(error)) throw error;
      emit(context, { event: "note", message: `${error.message}; if tasks stay down, run belt up` });
    }
  }

  #holdMs({ group }: PresentView): number {
    const { spec } = this.#context;
    const { holdMs, canary } = rolloutOf(spec, group);
    const { holds } = this.#kind;
    const isHeld = holds === undefined || (holds === "canaries" && this.done.size < canary);
    return this.#options.holdMs ?? spec.groupRollouts?.[group]?.holdMs ?? spec.rollout?.holdMs ?? (isHeld ? holdMs : 0);
  }

  #report(name: MachineName, work: () => Promise<PhaseResult>): Promise<PhaseResult> {
    const { phase } = this.#kind;
    return phase ? this.#results.phase(name, phase, work) : work();
  }

  #fail(name: MachineName): (error: unknown) => void {
    return (error) => void this.failed.set(name, error);
  }
}

/** The names of these machines. */
export function namesOf(views: readonly { readonly name: MachineName }[]): readonly string[] {
  return views.map(({ name }) => name);
}

function machinesOf(views: readonly PresentView[]): readonly Machine[] {
  return views.map(({ machine }) => machine);
}

/** The machines that this rollout has changed, and earlier ones that were neither finished nor undone. */
function changedSoFar({ journal }: LiveCluster): readonly string[] {
  const earlier = findUndoable(journal.state.rollouts);
  return [...(lastRollout(journal.state.rollouts)?.done ?? []), ...(earlier?.unfinished.size ? earlier.changed : [])];
}

function throwGone(name: MachineName): never {
  throw new BeltError("machine.missing", `${name} no longer exists, according to its provider`, {
    hint: "The rollout has stopped. To recreate the machine: belt up",
  });
}

/**
 * Records that unfinished rollouts of this kind have nothing left to do on machines that were found up to date, or that no longer
 * exist.
 */
export async function closeRollout(
  context: LiveCluster,
  kind: ChangeKind,
  signal: AbortSignal,
  isOver: (name: MachineName) => boolean = () => true,
): Promise<void> {
  const { journal } = context;
  const { last, power } = journal.state.rollouts;
  const rollout = [power, last].find((one) => one?.change.kind === kind);
  const undoable = findUndoable(journal.state.rollouts);
  const earlier = [...(undoable?.unfinished ?? [])].flatMap(([name, by]) => (by === kind ? [name] : []));
  const due = kind === "undo" ? (undoable?.changed ?? []) : earlier;
  const names = [...new Set([...(rollout?.unfinished ?? []), ...due])].filter(isOver);
  for (const name of names) await journal.step(kind, name, async () => {});
  if (names.length > 0) await publishRollout(context, signal);
}
