import type { SeenLock } from "../store.ts";
import type { JournalRecord } from "./records.ts";

/** The last rollout, which upgrades machines one after another, as the journal tells it. */
export interface Rollout {
  /** Such as `belt upgrade engine`, with the options to go on with. */
  readonly command: string;
  readonly flags: readonly string[];
  /** When it was started, and by whom; another command may have gone on with it. */
  readonly startedAt: string;
  readonly user: string;
  readonly host: string;
  /** The fencing number of the last command that worked on it. */
  readonly fence: number;
  readonly done: readonly string[];
  /** Begun without an end; those of a command that was interrupted, too. */
  readonly underWay: readonly string[];
  /** Those that failed in the last run of the command that gave any machine its turn. */
  readonly failed: readonly FailedTurn[];
  /** Not begun in the last run of the command. */
  readonly left: readonly string[];
  readonly stop: RolloutStop | undefined;
}

/** A machine that failed in its turn, and the code of its error. */
export interface FailedTurn {
  readonly at: string;
  readonly machine: string;
  readonly code: string;
  /** The spare machine that was to take its work, if that one failed. */
  readonly spare?: string;
}

/** The machine that needs a look after a failed turn. */
export function culprit({ machine, spare }: Pick<FailedTurn, "machine" | "spare">): string {
  return spare ?? machine;
}

/** Why a rollout stopped, if it says so: on request, or after a machine failed. */
export type RolloutStop =
  | { readonly kind: "paused"; readonly at: string; readonly by: string }
  | ({ readonly kind: "failed" } & FailedTurn);

/** `interrupted` by Ctrl-C, a kill or a crash. */
export type RolloutState = "under way" | "paused" | "failed" | "interrupted" | "done";

/**
 * Finds the last rollout in the records. The same command goes on with an unfinished one, also for some of its machines, unless it
 * begins again with one that was done.
 */
export function lastRollout(records: readonly JournalRecord[]): Rollout | undefined {
  let writer: Extract<JournalRecord, { kind: "command" }> | undefined;
  let last: Turns | undefined;
  for (const record of records) {
    if (record.kind === "command") writer = record;
    if (record.kind === "rollout" && writer) last = new Turns(record, writer, last);
    else last?.add(record, writer?.command);
  }
  return last?.rollout;
}

/** The command that undoes a rollout, which is one itself. */
export const undoing = "belt rollout undo";

/** The machines that a rollout has yet to finish, in their order. */
export function unfinished({
  underWay,
  failed,
  left,
}: Pick<Rollout, "failed" | "left" | "underWay">): readonly string[] {
  return [...underWay, ...failed.map(({ machine }) => machine), ...left];
}

/** The state of a rollout, given who holds the lock in the cluster's folder. */
export function rolloutState(rollout: Rollout, lock: Pick<SeenLock, "number" | "owner"> | undefined): RolloutState {
  if (unfinished(rollout).length === 0) return "done";
  if (lock?.owner === "alive" && lock.number === rollout.fence) return "under way";
  return rollout.stop?.kind ?? "interrupted";
}

/** The last rollout, if it has yet to change machines that exist. */
export interface UnfinishedRollout extends Pick<Rollout, "command" | "host" | "user"> {
  readonly state: Exclude<RolloutState, "done">;
  readonly machines: readonly string[];
  /** Those that have failed, or the spare machines in their place. */
  readonly failed: readonly string[];
  /** The command that goes on with it or, while it is under way, shows it. */
  readonly next: string;
}

/** What the journal and the lock in the cluster's folder know of an unfinished rollout; `undefined` if there is none. */
export function unfinishedRollout(
  records: readonly JournalRecord[],
  lock: Pick<SeenLock, "number" | "owner"> | undefined,
  existing: ReadonlyMap<string, unknown>,
): UnfinishedRollout | undefined {
  const rollout = lastRollout(records);
  if (!rollout) return undefined;
  const state = rolloutState(rollout, lock);
  const machines = unfinished(rollout).filter((name) => existing.has(name));
  if (state === "done" || machines.length === 0) return undefined;
  const { command, user, host } = rollout;
  const failed = rollout.failed.map(culprit);
  const next = state === "under way" ? "belt rollout status" : "belt rollout resume";
  return { command, user, host, state, machines, failed, next };
}

/** The turns of the machines. */
class Turns {
  readonly #head: Pick<Rollout, "command" | "flags" | "startedAt" | "user" | "host" | "fence">;
  readonly #left: Set<string>;
  readonly #done: Set<string>;
  /** Open intents, by their numbers. */
  readonly #open: Map<number, Extract<JournalRecord, { kind: "intent" }>>;
  /** The machines in whose turn Ctrl-C was pressed. */
  readonly #interrupted: Set<string>;
  /** The last failure of each machine, also in an earlier run of the command. */
  readonly #failed: Map<string, FailedTurn>;
  /** Those of them that a later run has left behind with its first turn; until then it may have been refused. */
  #outdated: ReadonlySet<FailedTurn>;
  /** The last machine to fail in this turn that is none of the rollout's. */
  #failedSpare: string | undefined;
  #hasTurn: boolean;
  #pause: Extract<RolloutStop, { kind: "paused" }> | undefined;

  constructor(
    { at, machines, flags }: Extract<JournalRecord, { kind: "rollout" }>,
    { command, user, host, fence }: Extract<JournalRecord, { kind: "command" }>,
    before: Turns | undefined,
  ) {
    const earlier = before?.rollout;
    const isSame = earlier?.command === command;
    const isMore = isSame && earlier.fence === fence; // the same run of a command finds more machines to change
    const goesOn =
      isMore || (isSame && machines.every((name) => unfinished(earlier).includes(name))) ? earlier : undefined;
    const start = goesOn ?? { startedAt: at, user, host };
    this.#head = { command, flags, startedAt: start.startedAt, user: start.user, host: start.host, fence };
    this.#failed = new Map(isSame && before ? before.#failed : []);
    this.#outdated = before ? before.#outdated : new Set();
    this.#hasTurn = isMore && before ? before.#hasTurn : false;
    this.#left = new Set([...machines, ...(goesOn ? unfinished(goesOn) : this.#failed.keys())]);
    this.#done = new Set(goesOn?.done.filter((name) => !machines.includes(name)));
    this.#open = new Map(isMore && before ? before.#open : []); // turns that are under way meanwhile
    this.#interrupted = new Set(isMore && before ? before.#interrupted : []);
    this.#pause = isSame && before ? before.#pause : undefined;
  }

  get rollout(): Rollout {
    const turns = [...this.#open.values()].filter(({ operation }) => operation === "upgrade");
    const begun = new Set([...this.#interrupted, ...turns.map(({ on }) => on)]);
    const failed = [...this.#failed.values()].filter((turn) => !this.#outdated.has(turn));
    const names = [...this.#left].filter((name) => !failed.some(({ machine }) => machine === name));
    return {
      ...this.#head,
      done: [...this.#done],
      underWay: names.filter((name) => begun.has(name)),
      failed,
      left: names.filter((name) => !begun.has(name)),
      stop: this.#pause ?? (failed[0] && { kind: "failed", ...failed[0] }),
    };
  }

  add(record: JournalRecord, command: string | undefined): void {
    if (record.kind === "paused") this.#pause = { kind: "paused", at: record.at, by: record.by };
    const isTurn = record.kind === "intent" && record.operation === "upgrade" && command === this.#head.command;
    if (isTurn || (record.kind === "intent" && record.operation === "remove")) this.#open.set(record.seq, record);
    if (record.kind === "failure" && !this.#left.has(record.machine) && !this.#done.has(record.machine))
      this.#failedSpare = record.machine;
    if (isTurn) {
      this.#failedSpare = undefined;
      if (!this.#hasTurn) this.#outdated = new Set(this.#failed.values());
      this.#hasTurn = true;
      this.#failed.delete(record.on);
      this.#pause = undefined;
    }
    if (record.kind === "outcome") this.#settle(record);
  }

  #settle({ at, seq, ok, detail }: Extract<JournalRecord, { kind: "outcome" }>): void {
    const intent = this.#open.get(seq);
    if (!intent) return;
    const { operation, on } = intent;
    this.#open.delete(seq);
    const isReplaced = [...this.#open.values()].some((one) => one.on === on); // removed in its turn, so another one comes
    if (ok && !isReplaced) this.#failed.delete(on);
    if (ok && !isReplaced && this.#left.delete(on) && operation === "upgrade") this.#done.add(on);
    if (ok || operation !== "upgrade" || detail === "superseded") return;
    if (detail === "interrupted") this.#interrupted.add(on);
    else {
      const spare = this.#failedSpare;
      this.#failed.set(on, { at, machine: on, code: detail, ...(spare !== undefined && { spare }) });
    }
  }
}
