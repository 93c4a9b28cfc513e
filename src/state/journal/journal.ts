import type { Clock } from "../../util/async/clock.ts";
import { Gathering } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { guardChange, isReadOnly } from "../../util/read-only.ts";
import type { JournalLines } from "../store.ts";
import { compact, recentRecords } from "./compact.ts";
import { readRecords } from "./read-records.ts";
import {
  type EmptyStop,
  type JournalEntry,
  type JournalRecord,
  type Operation,
  type StoredLine,
  toRecord,
} from "./records.ts";
import { type ChangeKind, noRollouts, type Rollouts } from "./rollout-value.ts";
import { JournalFold, type JournalState, machineIn, type OpenIntent } from "./state.ts";

/** Writes the outcome of an intent: pass an error if it failed. */
export type CloseIntent = (error?: unknown) => Promise<void>;

/** The intent of work that may have nothing to do. */
export interface LateIntent {
  /**
   * Must be called before every change.
   *
   * @throws BeltError `guard.lock` if the lock was lost since the last one, for example during a laptop's sleep.
   */
  beforeChange(): Promise<void>;
  /**
   * Checks the lock again if a change was begun: the process may have been stopped since.
   *
   * @throws BeltError `guard.lock`
   */
  mayGoOn(): Promise<void>;
  /** Writes the outcome, if there was an intent. */
  readonly close: CloseIntent;
}

/** The writing command, which holds the cluster's lock. */
export interface Writer {
  readonly command: string;
  /** The same with its arguments: see {@link Dependencies.typed}. */
  readonly typed?: string | undefined;
  readonly user: string;
  readonly host: string;
  readonly fence: {
    readonly number: number;
    /** @throws BeltError `guard.lock` if another command has taken the lock: nothing more may be done. */
    assertHeld(): Promise<void>;
    /** @throws BeltError `guard.lock` if the work of an intent must not begin. */
    confirm?(intent: Pick<OpenIntent, "operation">): Promise<void>;
    /** Called before the work of each intent. `isManager` tells whether the cluster file has it on a manager. */
    intends?(intent: Pick<OpenIntent, "on" | "operation">, isManager: () => boolean): void;
  };
}

/** The durable record of a cluster: an intent is stored before the corresponding call is made. */
export interface Journal {
  readonly state: JournalState;
  readonly records: readonly JournalRecord[];
  /** The state of the rollouts before the command that writes now. */
  readonly earlierRollouts: Rollouts;
  /** Whether the stored lines have an older format, which the next write migrates. */
  readonly isOldFormat: boolean;
  /** Is awaited before each intent is written. */
  beforeIntent?: ((intent: Pick<OpenIntent, "on" | "operation">) => Promise<void>) | undefined;
  /** Reads the lines again: another command may have written since it was opened. */
  reload(): Promise<void>;
  /** Sets the command that writes from now on, while it holds the lock. Its name is recorded before its first change. */
  writeAs(writer: Writer): void;
  record(entry: JournalEntry): Promise<void>;
  /** Applies an entry to the state without writing it, as commands that only read must. It is dropped if another command writes first. */
  assume(entry: JournalEntry): void;
  /** Writes the entries that were assumed. */
  recordAssumed(): Promise<void>;
  /** Closes open intents of earlier commands, all or those that `isDone` selects, because a later command has completed them. */
  closeOpen(isDone?: (intent: OpenIntent) => boolean): Promise<void>;
  /** Closes the open intents of the command that writes now. */
  closeOwn(): Promise<void>;
  /** Whether that command has written an intent. */
  readonly hasIntended: boolean;
  /** Forgets the intents of the command that has written so far. */
  endWriting(): void;
  /** Writes an intent; resolves once it is stored, with the function that writes its outcome. */
  intend(operation: Operation, on: string): Promise<CloseIntent>;
  /** Returns an intent that is written before the first change, if there is one. */
  intendLate(operation: Operation, on: string): LateIntent;
  /** Writes the intent, runs the work, and writes the outcome, even if the work throws. A success is stored with `emptyStop`. */
  around<T>(operation: Operation, on: string, work: () => Promise<T>, emptyStop?: EmptyStop): Promise<T>;
  /** The same for a machine's step in a rollout of this kind. */
  step<T>(kind: ChangeKind, machine: string, work: () => Promise<T>): Promise<T>;
  /** Stores the state of the rollouts, if it has changed. After a kill, the next command does so before its first record. */
  storeRollouts(): Promise<void>;
  /** Removes the journal, once nothing of its cluster is left. */
  remove(): Promise<void>;
}

/**
 * Reads a cluster's journal, one JSON document per line. Damage is an error. Reading changes nothing: the lines are converted to
 * the current format, and a long journal is compacted, before the first new one is written.
 *
 * @throws BeltError `state.damaged` with the file and the line, `state.newer`.
 */
export async function openJournal(lines: JournalLines, clock: Clock): Promise<Journal> {
  const journal = new StoredJournal(lines, clock);
  await journal.reload();
  return journal;
}

/** A record enters the memory only once it is stored, so a failed write leaves nothing behind that the next one could trip over. */
class StoredJournal implements Journal {
  records: JournalRecord[] = [];
  earlierRollouts = noRollouts;
  beforeIntent: Journal["beforeIntent"];
  #stored: StoredLine[] = [];
  readonly #lines: JournalLines;
  readonly #clock: Clock;
  /** Records that arrive while the store is busy are written together: one wait for many machines. */
  readonly #batches = new Gathering<JournalRecord | "rollouts">((records) => this.#write(records));
  #fold = new JournalFold();
  /** What is part of the state, but not written. */
  #assumed: JournalRecord[] = [];
  #seq = 0;
  /** The numbers of the writer's intents. */
  #own = new Set<number>();
  isOldFormat = false;
  #writer: Writer | undefined;
  /** Whether the writer's `command` record is stored. */
  #isWriterNamed = false;
  /** Whether nothing was written since the lines were read. */
  #isJustRead = false;

  constructor(lines: JournalLines, clock: Clock) {
    this.#lines = lines;
    this.#clock = clock;
  }

  get state(): JournalState {
    return this.#fold.state;
  }

  async reload(): Promise<void> {
    const { records, migrated } = readRecords(this.#lines.name, await this.#lines.read());
    if (JSON.stringify(records.at(-1)) !== JSON.stringify(this.#stored.at(-1))) this.#assumed = [];
    this.#stored = [...records];
    this.records = records.filter((one) => one.kind !== "rollouts");
    this.#fold = new JournalFold([...records, ...this.#assumed]);
    this.#seq = records.reduce((highest, record) => ("seq" in record ? Math.max(highest, record.seq) : highest), 0);
    this.isOldFormat = migrated;
    this.#isJustRead = true;
  }

  writeAs(writer: Writer): void {
    this.#writer = writer;
    this.#isWriterNamed = false;
    this.earlierRollouts = this.state.rollouts;
  }

  get hasIntended(): boolean {
    return this.#own.size > 0;
  }

  endWriting(): void {
    this.#own = new Set();
  }

  closeOwn(): Promise<void> {
    return this.closeOpen(({ seq }) => this.#own.has(seq));
  }

  async record(entry: JournalEntry): Promise<void> {
    await this.#assertHeld();
    await this.#batches.add([toRecord(entry, this.#clock.now())]);
  }

  assume(entry: JournalEntry): void {
    const record = toRecord(entry, this.#clock.now());
    this.#assumed.push(record);
    this.#fold.add(record);
  }

  async recordAssumed(): Promise<void> {
    const assumed = this.#assumed.splice(0);
    await Promise.all(assumed.map((record) => this.record(record))).catch((error: unknown) => {
      this.#assumed.unshift(...assumed);
      throw error;
    });
  }

  async closeOpen(isDone: (intent: OpenIntent) => boolean = () => true): Promise<void> {
    for (const { seq } of this.state.open.filter(isDone))
      await this.record({ kind: "outcome", seq, ok: false, detail: "superseded" });
  }

  async intend(operation: Operation, on: string, emptyStop?: EmptyStop, rollout?: ChangeKind): Promise<CloseIntent> {
    // Changes of nodes and services check their guards after the intent, and then go through an engine, which ends a dry run.
    if (operation !== "update" && operation !== "leave") guardChange(`begin "${operation}" on ${on}`);
    if (this.beforeIntent) await Promise.all([this.beforeIntent({ operation, on }), this.#assertHeld()]);
    this.#seq += 1;
    const seq = this.#seq;
    await this.record({ kind: "intent", seq, operation, on, ...(rollout && { rollout }) });
    this.#own.add(seq);
    await this.#assertHeld(); // the process may have been suspended while it waited for the disk
    await this.#writer?.fence.confirm?.({ operation });
    this.#writer?.fence.intends?.({ operation, on }, () => machineIn(this.state.spec, on)?.role === "manager");
    return (error) =>
      this.record({
        kind: "outcome",
        seq,
        ok: error === undefined,
        ...(error === undefined ? { detail: "", ...(emptyStop && { emptyStop }) } : { detail: codeOf(error) }),
      });
  }

  intendLate(operation: Operation, on: string): LateIntent {
    let close: Promise<CloseIntent> | undefined;
    const mayGoOn = async (): Promise<void> => {
      if (close) await this.#assertHeld();
    };
    const beforeChange = async (): Promise<void> => {
      await mayGoOn();
      close ??= this.intend(operation, on);
      await close;
    };
    return { mayGoOn, beforeChange, close: async (error) => await (await close)?.(error) };
  }

  async around<T>(operation: Operation, on: string, work: () => Promise<T>, emptyStop?: EmptyStop): Promise<T> {
    return await this.#closing(await this.intend(operation, on, emptyStop), work);
  }

  async step<T>(kind: ChangeKind, machine: string, work: () => Promise<T>): Promise<T> {
    return await this.#closing(await this.intend("upgrade", machine, undefined, kind), work);
  }

  async storeRollouts(): Promise<void> {
    if (!this.#fold.unstoredRollouts) return;
    await this.#assertHeld();
    await this.#batches.add(["rollouts"]);
  }

  async #closing<T>(close: CloseIntent, work: () => Promise<T>): Promise<T> {
    let result: T;
    try {
      result = await work();
    } catch (error) {
      await close(error);
      throw error;
    }
    await close();
    return result;
  }

  remove(): Promise<void> {
    return this.#lines.remove();
  }

  readonly #assertHeld = async (): Promise<void> => await this.#writer?.fence.assertHeld();

  async #write(batch: readonly (JournalRecord | "rollouts")[]): Promise<void> {
    const records = batch.filter((one) => one !== "rollouts");
    if (isReadOnly() && this.#writer) return this.#remember(records);
    const first = records.find(({ kind }) => kind !== "cluster");
    const writer = first && !this.#isWriterNamed ? this.#writer : undefined;
    if (this.isOldFormat) await this.#lines.replace(this.#stored.map(lineOf), this.#assertHeld);
    this.isOldFormat = false;
    // Only here is the value that of exactly the stored lines.
    const value = writer || records.length < batch.length ? this.#fold.unstoredRollouts : undefined;
    if (value)
      await this.#append([{ kind: "rollouts", at: first?.at ?? new Date(this.#clock.now()).toISOString(), value }]);
    if (first && writer) {
      const { fence, ...by } = writer;
      const command = toRecord({ kind: "command", ...by, fence: fence.number }, Date.parse(first.at));
      records.splice(records.indexOf(first), 0, command);
    }
    if (this.#isJustRead && this.#writer) await this.#compact();
    this.#isJustRead = false;
    if (records.length > 0) await this.#append(records);
    if (writer) this.#isWriterNamed = true;
  }

  async #append(records: readonly StoredLine[]): Promise<void> {
    await this.#lines.append(records.map(lineOf));
    this.#remember(records);
  }

  #remember(records: readonly StoredLine[]): void {
    for (const record of records) {
      this.#stored.push(record);
      if (record.kind !== "rollouts") this.records.push(record);
      this.#fold.add(record);
    }
  }

  /** Only the stored lines shrink. The memory follows at the next reload, so that records keep their positions during a command. */
  async #compact(): Promise<void> {
    if (this.#stored.length < 4 * recentRecords) return;
    const kept = compact(this.#stored);
    if (kept.length > this.#stored.length / 2) return;
    // Without room for a second file, a later command tries again.
    await this.#lines.replace(kept.map(lineOf), this.#assertHeld).catch(() => {});
    await this.#assertHeld();
  }
}

function lineOf(record: StoredLine): string {
  return JSON.stringify(record);
}

/** Only the code of an error is stored: a message could quote a command's output. */
function codeOf(error: unknown): string {
  return error instanceof BeltError ? error.code : "internal";
}
