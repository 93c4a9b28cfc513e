import type { WantedMake } from "../../core/observe/observed.ts";
import { missingMake } from "../../core/plan/drift.ts";
import type { JournalRecord } from "../../state/journal/records.ts";
import { isPowerChange, lastRollout, type Rollout, undoing, unfinished } from "../../state/journal/rollouts.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";

/**
 * What `belt rollout undo` brings back: engines as they were before a rollout, or before the first of several that follow on one
 * another although none was finished or undone.
 */
export interface Undoable extends Pick<Rollout, "command" | "startedAt" | "user" | "host"> {
  /** All commands that it takes back, such as `belt up`. */
  readonly commands: ReadonlySet<string>;
  /** The machines whose step has begun since: only these may be changed. */
  readonly machines: readonly string[];
  /** Those of them that undoing has not brought back yet. */
  readonly changed: readonly string[];
  /** The machines that were replaced by new ones, with what they were before, such as `image debian-12`. They cannot go back. */
  readonly replaced: ReadonlyMap<string, string>;
  /** The machines that have yet to finish their step, with the command that was to change them; none once all is undone. */
  readonly unfinished: ReadonlyMap<string, string>;
}

const hostsCommand = "belt upgrade hosts";

/** What could be undone, also if that was begun or finished; `undefined` if no engine was changed. */
export function findUndoable(records: readonly JournalRecord[]): Undoable | undefined {
  return readRollouts(records).series?.undoable;
}

/**
 * The command that brings back engines, if the change to one of them has failed.
 *
 * @param earlier how many of the records are from earlier commands. A rollout that those finished is not to blame.
 */
export function wayBackAfter(
  failures: readonly { readonly machine: string }[],
  records: readonly JournalRecord[],
  earlier: number,
): string | undefined {
  const series = failures.length > 0 ? readRollouts(records).series : undefined;
  const hasBegun = records.slice(earlier).some((record) => record.kind === "rollout" && !record.live);
  if (!series || (series.isOver && !(hasBegun && records.slice(earlier).some(isStep)))) return undefined;
  const { changed } = series.undoable;
  return failures.some(({ machine }) => changed.includes(machine)) ? undoing : undefined;
}

/**
 * {@link findUndoable}, or why there is nothing.
 *
 * @param existing the machines by name: those that were replaced, and are again what they were before, are then left out.
 * @throws BeltError `usage.invalid` if there was no rollout, or if it upgraded the hosts' packages, or only replaced machines.
 */
export function rolloutToUndo(
  records: readonly JournalRecord[],
  existing: ReadonlyMap<string, WantedMake> = new Map(),
): Undoable {
  const { series, wasHosts } = readRollouts(records);
  if (wasHosts && (!series || series.isOver))
    throw new BeltError(
      "usage.invalid",
      `\`${hostsCommand}\` cannot be undone: packages and kernels of hosts do not go back`,
      { hint: "Resume it with `belt rollout resume`, or recreate the machines." },
    );
  if (!series)
    throw new BeltError("usage.invalid", "there was no rollout here that could be undone", {
      hint: records.some((record) => record.kind === "rollout" && !record.live)
        ? "See what was done: belt rollout status"
        : "One that was started from another folder is undone from there. To take back settings of the engine, correct the cluster file, then run: belt up",
    });
  const last = lastRollout(records);
  const isLive = records.findLast((record) => record.kind === "rollout")?.live;
  if (series.isOver && isLive && last && unfinished(last).length > 0)
    throw new BeltError(
      "usage.invalid",
      "the last rollout changes only settings of hosts, which undo does not take back",
      {
        hint: "Change `host` back in the cluster file, then run: belt up",
      },
    );
  const { command, machines, replaced } = series.undoable;
  const different = differentNow(replaced, existing);
  if (replaced.size > 0 && machines.length === 0)
    throw new BeltError("usage.invalid", `\`${command}\` cannot be undone: ${wereReplaced(replaced)}`, {
      hint: different.size > 0 ? wayBack(different) : "Nothing is left to put back: they are as before.",
    });
  if (machines.length === 0)
    throw new BeltError("usage.invalid", `\`${command}\` has changed no engine, so there is nothing to undo`, {
      hint: "See what was done: belt rollout status",
    });
  return { ...series.undoable, replaced: different };
}

/** Leaves out what the new machines have again. */
function differentNow(replaced: Undoable["replaced"], existing: ReadonlyMap<string, WantedMake>): Undoable["replaced"] {
  const makes = [...replaced].map(([name, former]) => {
    const machine = existing.get(name);
    return [name, machine ? missingMake(former, machine) : former] as const;
  });
  return new Map(makes.filter(([, make]) => make !== ""));
}

/** Says which machines were replaced. */
export function wereReplaced(replaced: Undoable["replaced"]): string {
  return `${compressNames([...replaced.keys()])} ${replaced.size === 1 ? "was replaced by a new machine" : "were replaced by new machines"}`;
}

/** Says how replaced machines get back what they were, which undoing does not do. */
export function wayBack(replaced: Undoable["replaced"]): string {
  const makes = [...new Set(replaced.values())].map((make) => {
    const names = [...replaced].flatMap(([name, one]) => (one === make ? [name] : []));
    return `${make} for ${compressNames(names)}`;
  });
  const ones = replaced.size === 1 ? "a new one as it was" : "new ones as they were";
  return `To have ${ones}, put this back into the cluster file: ${makes.join(", ")}. Then run: belt up --allow-remove`;
}

type RolloutRecord = Extract<JournalRecord, { kind: "rollout" }>;
type CommandRecord = Extract<JournalRecord, { kind: "command" }>;

/** The last series of rollouts that changed engines, and whether one of the hosts' packages followed it. */
function readRollouts(records: readonly JournalRecord[]): { readonly series?: Series; readonly wasHosts: boolean } {
  let writer: CommandRecord | undefined;
  let series: Series | undefined;
  let next: Series | undefined; // until its first step, there is nothing that it could have changed
  let wasHosts = false;
  const live = new Set<string>(); // the machines whose next step changes no engine
  for (const record of records) {
    if (record.kind === "command") writer = record;
    if (!writer || isPowerChange(writer.command)) continue;
    const { command, fence } = writer;
    if (record.kind !== "rollout") {
      const isLive = record.kind === "intent" && isStep(record) && live.has(record.on);
      if (next && isStep(record) && !isLive && command !== hostsCommand && command !== undoing) {
        series = next;
        next = undefined;
      }
      series?.add(record, command, isLive);
      continue;
    }
    for (const name of record.machines) live[record.live ? "add" : "delete"](name);
    if (command !== undoing && !record.live) {
      wasHosts = command === hostsCommand;
      if (wasHosts) continue;
      if (series && (!series.isOver || series.fence === fence)) series.extend(record, writer);
      else {
        next = next?.undoable.command === command ? next : new Series(record, writer);
        next.extend(record, writer);
      }
    }
  }
  return { ...(series && { series }), wasHosts };
}

function isStep(record: JournalRecord): boolean {
  return record.kind === "intent" && record.operation === "upgrade";
}

/** Rollouts from a good state of all engines to the next one. */
class Series {
  readonly #head: Pick<Undoable, "command" | "startedAt" | "user" | "host">;
  readonly #commands = new Set<string>();
  /** That of the last command in it. */
  fence = 0;
  readonly #unfinished = new Map<string, string>();
  readonly #begun = new Set<string>();
  /** The machines whose step replaces them: their engines are not changed. */
  readonly #replacing = new Set<string>();
  /** Those of them that undoing has brought back. */
  readonly #back = new Set<string>();
  /** What the machines are that get replaced, and those of them that were. */
  readonly #former = new Map<string, string>();
  readonly #replaced = new Map<string, string>();
  /** Open intents, by their numbers. */
  readonly #open = new Map<number, Extract<JournalRecord, { kind: "intent" }>>();

  constructor({ at }: RolloutRecord, { command, user, host }: CommandRecord) {
    this.#head = { command, startedAt: at, user, host };
  }

  get isOver(): boolean {
    return this.undoable.unfinished.size === 0;
  }

  get undoable(): Undoable {
    const machines = [...this.#begun];
    const changed = machines.filter((name) => !this.#back.has(name));
    const isUndone = machines.length > 0 && changed.length === 0;
    const replaced = this.#replaced;
    const unfinished = isUndone ? new Map() : this.#unfinished;
    return { ...this.#head, commands: this.#commands, machines, changed, replaced, unfinished };
  }

  extend({ machines, former = {} }: RolloutRecord, { command, fence }: CommandRecord): void {
    this.fence = fence;
    this.#commands.add(command);
    for (const name of machines) {
      this.#unfinished.set(name, command);
      if (name in former) this.#replacing.add(name);
      else this.#replacing.delete(name);
    }
    for (const [name, make] of Object.entries(former)) if (!this.#former.has(name)) this.#former.set(name, make);
  }

  add(record: JournalRecord, command: string, isLive: boolean): void {
    if (record.kind === "command") this.#open.clear(); // those of a command that was killed
    if (record.kind === "intent" && (record.operation === "remove" || (isStep(record) && command !== hostsCommand))) {
      this.#open.set(record.seq, record);
      if (isStep(record) && command !== undoing && !isLive && !this.#replacing.has(record.on)) {
        this.#begun.add(record.on);
        this.#back.delete(record.on);
      }
    }
    if (record.kind === "outcome") this.#settle(record, command);
  }

  #settle({ seq, ok }: Extract<JournalRecord, { kind: "outcome" }>, command: string): void {
    const intent = this.#open.get(seq);
    this.#open.delete(seq);
    if (!intent || !ok) return;
    const { operation, on } = intent;
    if (operation === "upgrade") {
      if (command === undoing) this.#back.add(on);
      else this.#unfinished.delete(on);
      return;
    }
    this.#begun.delete(on);
    const isReplaced = [...this.#open.values()].some((one) => one.on === on); // removed in its step, so another one comes
    const make = this.#former.get(on);
    if (!isReplaced) this.#unfinished.delete(on);
    else if (make !== undefined) this.#replaced.set(on, make);
  }
}

/** A kind of rollout: the command, and whether it replaces machines, which takes longer than changes in place. */
export interface StepKind {
  readonly command: string;
  readonly replaces: boolean;
}

/** A shorter step is only a note that a machine was found up to date. */
const leastMs = 1000;

/**
 * How long a machine took on average in the last rollout of this kind, in milliseconds, with the wait for its services; `undefined` if
 * none was done.
 */
export function lastStepMs(records: readonly JournalRecord[], { command, replaces }: StepKind): number | undefined {
  const begun = new Map<number, number>();
  let writer: string | undefined;
  let steps: number[] | undefined; // of the rollout that is read, if it is of this kind
  let last: readonly number[] = [];
  for (const record of records) {
    if (record.kind === "command") {
      writer = record.command;
      steps = undefined;
    }
    if (record.kind === "rollout")
      steps = writer === command && !record.live && (record.former !== undefined) === replaces ? [] : undefined;
    if (record.kind === "intent" && record.operation === "upgrade") begun.set(record.seq, Date.parse(record.at));
    const from = record.kind === "outcome" && record.ok ? begun.get(record.seq) : undefined;
    const ms = from === undefined ? 0 : Date.parse(record.at) - from;
    if (ms < leastMs || !steps) continue;
    steps.push(ms);
    last = steps;
  }
  return last.length === 0 ? undefined : last.reduce((sum, ms) => sum + ms, 0) / last.length;
}
