import { z } from "zod";
import type { ClusterSpec } from "../../config/types.ts";
import { type ClusterContext, emit, type LiveCluster, machinesByName } from "../../core/context.ts";
import { managersVia } from "../../core/observe/managers.ts";
import { querySwarm, readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { wasCordoned } from "../../core/plan/owned-labels.ts";
import { changeActions } from "../../core/plan/plan.ts";
import type { ChangeSelector } from "../../core/plan/planned.ts";
import { surgeFor } from "../../core/plan/surge.ts";
import { type LockState, swarmHolder } from "../../core/run/lock-state.ts";
import { sourceName } from "../../core/run/outcome.ts";
import type { Machine } from "../../providers/provider.ts";
import { isPowerChange, type RolloutValue, rolloutValueSchema } from "../../state/journal/rollout-value.ts";
import {
  flagsFor,
  lastRollout,
  type Rollout,
  type RolloutState,
  recordedFlagsFor,
  rolloutState,
  undoing,
  unfinished,
} from "../../state/journal/rollouts.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { SwarmNode, SwarmObject } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { askToPause } from "../../swarm/swarm-lock.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { findUndoable, type Undoable } from "./history.ts";

/** The last rollout of a cluster, whichever operator has run it. */
export interface RolloutStatus extends Omit<Rollout, "change" | "done" | "fence" | "left" | "options" | "storedAt"> {
  readonly state: RolloutState;
  /** `undefined` if another operator runs it with a release that does not store it in the swarm. */
  readonly done: readonly string[] | undefined;
  readonly left: readonly string[] | undefined;
  /** What `belt rollout undo` would bring back, until that was finished or undone: it may be more than the last rollout. */
  readonly undo: Pick<Undoable, "command" | "startedAt" | "machines"> | undefined;
  /** Who has asked to pause it, while it is under way. */
  readonly pausing: string | undefined;
  /** What resuming it would run; absent if there is nothing to resume. */
  readonly resumable?: StoredRollout | undefined;
  /** The arguments of a command that does the same as resuming it, after `belt`; `undefined` if there is nothing to resume. */
  readonly next: readonly string[] | undefined;
}

/** A rollout as a value: its change and options, and the machines that are unfinished and still exist. */
export interface StoredRollout extends RolloutValue {
  readonly targets: readonly string[];
  /** The changes of the plan that resume it, if `up` was given only some. */
  readonly only?: readonly ChangeSelector[];
}

/** The commands that are rollouts, or may have one. */
const rolling = new Set([
  "belt upgrade engine",
  "belt upgrade hosts",
  "belt up",
  "belt restart",
  "belt resize",
  undoing,
]);

/** The label of the swarm with its last rollout, for operators who lack the journal that has it. */
const rolloutLabel = "belt.rollout";

const electionWaitMs = 30_000;

const names = z.array(z.string());
const publishedSchema = z.lazy(() =>
  z.object({
    ...rolloutValueSchema.shape,
    command: z.string(),
    startedAt: z.string(),
    storedAt: z.string(),
    user: z.string(),
    host: z.string(),
    done: names,
    underWay: names,
    left: names,
    failed: z.array(z.object({ at: z.string(), machine: z.string(), code: z.string() })),
    pause: z.object({ kind: z.literal("paused"), at: z.string(), by: z.string() }).optional(),
  }),
);

/** The rollout in the swarm's label, if another operator has stored it and none of this journal has followed it. */
function publishedElsewhere({ journal }: Pick<LiveCluster, "journal">, { labels }: SwarmObject): Rollout | undefined {
  let published: z.infer<typeof publishedSchema>;
  try {
    published = publishedSchema.parse(JSON.parse(labels[rolloutLabel] ?? ""));
  } catch {
    return undefined; // none, or of another version
  }
  const { pause, ...rollout } = published;
  const { last, power } = journal.state.rollouts;
  if ([last, power].some((one) => one?.storedAt === rollout.storedAt)) return undefined;
  if (journal.records.some(({ kind, at }) => kind === "rollout" && at === rollout.storedAt)) return undefined;
  const own = lastRollout(journal.state.rollouts);
  const isSuspended =
    own && isPowerChange(own.change.kind) && own.change.kind !== rollout.change.kind && isOpen(rollout);
  if (own && own.storedAt > rollout.storedAt && !isSuspended) return undefined;
  const [failure] = rollout.failed;
  return {
    ...rollout,
    fence: 0,
    flags: recordedFlagsFor(rollout),
    stop: pause ?? (failure && { kind: "failed", ...failure }),
  };
}

function isOpen(rollout: Pick<Rollout, "failed" | "left" | "underWay">): boolean {
  return unfinished(rollout).length > 0;
}

/** A manager's answer, if there is a swarm and one answers soon. */
async function querySoon(context: LiveCluster, signal: AbortSignal, machines?: ReadonlyMap<string, Machine>) {
  if (context.journal.state.swarmId === undefined) return undefined;
  const among = machines ?? (await machinesByName(context, signal));
  const answer = await querySwarm(context, among, signal, readingDeadlineMs);
  return answer.kind === "answered" ? answer : undefined;
}

/**
 * Stores the state of a rollout that has stopped, and copies the journal's last one into the swarm. A rollout needs no manager, so it continues if that fails.
 *
 * @param starting the machines whose step is about to begin.
 */
export async function publishRollout(
  context: LiveCluster,
  signal: AbortSignal,
  starting: readonly string[] = [],
): Promise<void> {
  const rollout = lastRollout(context.journal.state.rollouts);
  const publish = async (): Promise<void> => {
    let answer = await querySoon(context, signal);
    // An election must not hide the end of a rollout: other operators would take its last machine for unproven.
    if (!answer && rollout && !isOpen(rollout) && context.lock.hasManager) {
      const wait = { ms: electionWaitMs, everyMs: 1000, what: "no manager has recorded the end of the rollout" };
      answer = await poll(context.deps, wait, signal, () => querySoon(context, signal));
    }
    if (!answer || publishedElsewhere(context, answer.swarm)) return;
    const managers = managersVia(context, answer);
    await context.lock.meet(managers, signal, answer.swarm);
    await context.lock.assertHeld();
    const waits = (name: string): boolean => !starting.includes(name);
    const value =
      rollout &&
      publishedSchema.parse({
        ...rollout,
        underWay: [...rollout.underWay.filter(waits), ...starting],
        failed: rollout.failed.filter(({ machine }) => waits(machine)),
        left: rollout.left.filter(waits),
        pause: rollout.stop?.kind === "paused" && starting.length === 0 ? rollout.stop : undefined,
      });
    await despiteConflicts(async () => {
      const { labels, version } = await managers.swarm.inspect(signal);
      const { [rolloutLabel]: before, ...others } = labels;
      const text = value && JSON.stringify(value);
      if (text !== before)
        await managers.swarm.setLabels(text ? { ...others, [rolloutLabel]: text } : others, version, signal);
    });
  };
  if (starting.length === 0) await context.journal.storeRollouts().catch(() => {}); // or else the next command does
  await publish().catch(() => {});
}

/** The machines that another operator's rollout has changed, and has not seen healthy. */
export async function unprovenElsewhere(context: LiveCluster, signal: AbortSignal): Promise<readonly string[]> {
  const answer = await querySoon(context, signal);
  const rollout = answer && publishedElsewhere(context, answer.swarm);
  return rollout ? unfinished({ ...rollout, left: [] }) : [];
}

/** Says which rollout of another folder may have changed engines since this time; `undefined` if none is known. */
export async function laterElsewhere(
  context: LiveCluster,
  since: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const answer = await querySoon(context, signal);
  const later = answer && publishedElsewhere(context, answer.swarm);
  if (!later || later.storedAt <= since || !["engine", "apply"].includes(later.change.kind)) return undefined;
  const file = context.spec.watch ? ", and the watchers keep their cluster file" : "";
  return `${later.user} on ${later.host} ran \`${later.command}\` later, at ${later.startedAt}: what it changed can be undone only from that folder${file}`;
}

/** What the journal, the swarm and the locks say about the last rollout; `undefined` if there was none. Changes nothing. */
export function rolloutStatus(context: ClusterContext, signal: AbortSignal): Promise<RolloutStatus | undefined> {
  return readStatus(context, signal, (rollout, targets) => argumentsFor(context, rollout, targets));
}

/** Whether a command of any folder is running a rollout now. */
export async function isRolloutUnderWay(context: LiveCluster, signal: AbortSignal): Promise<boolean> {
  return (await readStatus(context, signal))?.state === "under way";
}

async function readStatus(
  context: LiveCluster,
  signal: AbortSignal,
  nextOf?: (rollout: Rollout, targets: readonly string[]) => RolloutStatus["next"],
): Promise<RolloutStatus | undefined> {
  const folder = await context.lock.place.read();
  // The journal tells most of it, even if neither the provider nor the swarm answers.
  const machines = await machinesByName(context, signal).catch(() => signal.throwIfAborted());
  const answer = machines ? await querySoon(context, signal, machines) : undefined;
  if (!answer && context.journal.state.swarmId !== undefined)
    emit(context, {
      event: "note",
      message: "no manager answers now, so another operator's rollout would not be shown",
    });
  const lock = answer && (await swarmHolder(context, answer.by.engine, signal).catch(() => signal.throwIfAborted()));
  const holder = lock && !lock.expired ? lock : undefined;
  const published = answer && publishedElsewhere(context, answer.swarm);
  const other = holder && rolling.has(holder.command) && !isSame(holder, folder) ? holder : undefined;
  if (answer && other && !(published?.command === other.command && isOpen(published)))
    return fromLockAlone(other, answer.nodes);
  const rollout = published ?? lastRollout(context.journal.state.rollouts);
  if (!rollout) return undefined;
  const state = other ? "under way" : rolloutState(rollout, published ? undefined : folder);
  const targets = unfinished(rollout).filter((name) => machines?.has(name) ?? true);
  const canResume = state !== "done" && state !== "under way" && targets.length > 0;
  const { storedAt: _, change, options, ...shown } = rollout;
  const only = change.kind === "apply" && change.only && selectionNow(context.spec, change.only, machines ?? undefined);
  return {
    ...shown,
    state,
    stop: rollout.stop?.kind === state ? rollout.stop : undefined,
    pausing: state === "under way" ? holder?.pause : undefined,
    undo: undoIn(context),
    resumable: canResume ? { change, targets, options, ...(only && { only }) } : undefined,
    next: canResume ? nextOf?.(rollout, targets) : undefined,
  };
}

/** A stored selection, with what an interruption adds to it, and without the machines that it has removed. */
function selectionNow(
  spec: ClusterSpec,
  stored: readonly { readonly machine: string; readonly action?: string | undefined }[],
  machines: ReadonlyMap<string, Machine> | undefined,
): readonly ChangeSelector[] {
  const selectors = stored.flatMap(({ machine, action: text }): readonly ChangeSelector[] => {
    const action = changeActions.find((one) => one === text);
    const desired = spec.machines.find(({ name }) => name === machine);
    if (!desired)
      return machines?.has(machine) || machine === "swarm" || action === "configure" ? [{ machine, action }] : [];
    // The node may have been left cordoned.
    if (action === "restart-engine")
      return [
        { machine, action },
        { machine, action: "availability" },
      ];
    if (action !== "replace" && action !== undefined) return [{ machine, action }];
    // The machine may be gone, and a surge machine have its work.
    const surge = surgeFor(spec, desired)?.name;
    return surge !== undefined && machines?.has(surge) ? [{ machine }, { machine: surge }] : [{ machine }];
  });
  return [...new Map(selectors.map((one) => [`${one.action} ${one.machine}`, one])).values()];
}

function undoIn({ journal }: Pick<ClusterContext, "journal">): RolloutStatus["undo"] {
  const found = findUndoable(journal.state.rollouts);
  if (!found || found.changed.length === 0 || found.unfinished.size === 0) return undefined;
  const { command, startedAt, changed: machines } = found;
  return { command, startedAt, machines };
}

type Holder = NonNullable<LockState["swarm"]>;

/** Whether the command that holds the lock in the swarm is the one with the lock in this folder. */
function isSame({ pid, startTime, host }: Holder, folder: LockState["folder"]): boolean {
  return folder?.pid === pid && folder.startTime === startTime && folder.host === host;
}

/** `up` reads its cluster file again, also for any other command that restarts engines. */
function argumentsFor(context: ClusterContext, { command, change, options }: Rollout, targets: readonly string[]) {
  const flags = flagsFor({ change, options });
  if (change.kind === "apply") return change.only ? ["rollout", "resume"] : ["up", sourceName(context), ...flags];
  const machines = change.kind === "undo" ? [] : [compressNames(targets)];
  return [...command.split(" ").slice(1), ...machines, ...(change.kind === "resize" ? [change.size] : []), ...flags];
}

/** Another operator's command that has stored no rollout in the swarm: only the nodes that it has cordoned show. */
function fromLockAlone({ command, user, host, since, pause }: Holder, nodes: readonly SwarmNode[]): RolloutStatus {
  const underWay = nodes.filter(wasCordoned).map(machineNameOf);
  const unknown = { done: undefined, left: undefined, stop: undefined, undo: undefined, next: undefined };
  const begun = { command, flags: [], startedAt: since, user, host };
  return { ...begun, ...unknown, state: "under way", pausing: pause, underWay, failed: [] };
}

/**
 * What is left of the last rollout.
 *
 * @throws BeltError `usage.invalid` if there is none, or it is under way or done.
 */
export function requireResumable(cluster: string, rollout: RolloutStatus | undefined): StoredRollout {
  if (rollout?.resumable) return rollout.resumable;
  if (!rollout)
    throw new BeltError("usage.invalid", `there was no rollout of ${cluster}`, {
      reason: "not-applicable",
      hint: "To start one, run belt upgrade engine, belt upgrade hosts, or belt up after a change to engine in the cluster file.",
    });
  const what = rollout.state === "under way" ? "is still under way" : "has nothing left to do";
  throw new BeltError("usage.invalid", `the last rollout of ${cluster} ${what}`, {
    reason: "not-applicable",
    hint: "See its progress: belt rollout status",
  });
}

/**
 * Asks the rollout that is under way to stop after the machine that it is on, wherever it was started. Resolves with the command.
 *
 * @throws BeltError `usage.invalid` if there is none, `swarm.no-leader` if no manager answers.
 */
export async function pauseRollout(
  context: ClusterContext,
  signal: AbortSignal,
): Promise<{ readonly command: string; readonly user: string; readonly host: string }> {
  const answer = await querySwarm(context, await machinesByName(context, signal), signal);
  if (answer.kind === "none")
    throw new BeltError("swarm.no-leader", `cannot pause the rollout: ${answer.why}`, {
      hint: "Try again in a moment, or press Ctrl-C where a rollout runs. To see why no manager answers: belt status",
      retryable: true,
    });
  const holder = await swarmHolder(context, answer.by.engine, signal);
  if (!holder || holder.expired || !rolling.has(holder.command))
    throw new BeltError("usage.invalid", `no rollout of ${context.spec.name} is under way`, {
      reason: "not-applicable",
      ...(lastRollout(context.journal.state.rollouts) && { hint: "See the last rollout: belt rollout status" }),
    });
  const { username, hostname } = context.deps;
  await askToPause(answer.by.engine, { owner: holder.owner, by: `${username} on ${hostname}` }, signal);
  return holder;
}
