import { Gathering } from "../../util/async/batching.ts";
import type { Clock } from "../../util/async/clock.ts";
import { BeltError } from "../../util/errors.ts";
import type { JournalLines } from "../store.ts";
import { type JournalEntry, type JournalRecord, type Operation, readRecords, toRecord } from "./records.ts";
import { JournalFold, type JournalState, type OpenIntent } from "./state.ts";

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
  };
}

/** The durable record of a cluster: an intent is stored before the corresponding call is made. */
export interface Journal {
  readonly state: JournalState;
  readonly records: readonly JournalRecord[];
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
  /** Writes an intent; resolves once it is stored, with the function that writes its outcome. */
  intend(operation: Operation, on: string): Promise<CloseIntent>;
  /** Returns an intent that is written before the first change, if there is one. */
  intendLate(operation: Operation, on: string): LateIntent;
  /** Writes the intent, runs the work, and writes the outcome, even if the work throws. */
  around<T>(operation: Operation, on: string, work: () => Promise<T>): Promise<T>;
  /** Removes the journal, once nothing of its cluster is left. */
  remove(): Promise<void>;
}

/**
 * Reads a cluster's journal, one JSON document per line. Damage is an error. Reading changes nothing: the lines are converted to
 * the current format before the first new one is written.
 *
 * @throws BeltError `state.damaged` with the file and the line, `state.newer`.
 */
export async function openJournal(lines: JournalLines, clock: Clock): Promise<Journal> {
  const log = new Log(lines);
  await log.read();
  return journalOn(log, clock);
}

/** The stored lines, and their records in memory. */
class Log {
  records: JournalRecord[] = [];
  /** What is part of the state, but not written. */
  assumed: JournalRecord[] = [];
  #fold = new JournalFold();
  readonly #stored: JournalLines;
  /** Lines that arrive while the store is busy are written together: one wait for many machines. */
  readonly #gathered = new Gathering<JournalRecord>((records) => this.#write(records));
  /** The records in the current format, if the stored lines must be converted before one is added. */
  #converted: readonly JournalRecord[] | undefined;
  #broken: { readonly why: unknown } | undefined;

  constructor(stored: JournalLines) {
    this.#stored = stored;
  }

  async read(): Promise<void> {
    const { records, migrated } = readRecords(this.#stored.name, await this.#stored.read());
    if (records.length !== this.records.length) this.assumed = [];
    this.records = [...records];
    this.#fold = new JournalFold();
    for (const record of [...records, ...this.assumed]) this.#fold.add(record);
    this.#converted = migrated ? records : undefined;
  }

  remove(): Promise<void> {
    return this.#stored.remove();
  }

  get state(): JournalState {
    return this.#fold.state;
  }

  assume(record: JournalRecord): void {
    this.assumed.push(record);
    this.#fold.add(record);
  }

  async append(lines: readonly JournalRecord[]): Promise<void> {
    this.records.push(...lines);
    for (const line of lines) this.#fold.add(line);
    await this.#gathered.add(lines);
  }

  /** A failed write may have left half a line: nothing is written after it, so the command stops. */
  async #write(records: readonly JournalRecord[]): Promise<void> {
    if (this.#broken) throw this.#broken.why;
    try {
      if (this.#converted) await this.#stored.replace(this.#converted.map(lineOf));
      this.#converted = undefined;
      await this.#stored.append(records.map(lineOf));
    } catch (error) {
      this.#broken = { why: error };
      throw error;
    }
  }
}

function journalOn(log: Log, clock: Clock): Journal {
  let seq = highestSeq(log.records);
  let writer: Writer | undefined;
  let named = false;
  const record = async (entry: JournalEntry): Promise<void> => {
    await writer?.fence.assertHeld();
    const lines = [toRecord(entry, clock.now())];
    if (writer && !named && entry.kind !== "cluster") {
      named = true;
      const { fence, ...by } = writer;
      lines.unshift(toRecord({ kind: "command", ...by, fence: fence.number }, clock.now()));
    }
    await log.append(lines);
  };
  const intend = async (operation: Operation, on: string): Promise<CloseIntent> => {
    seq += 1;
    const own = seq;
    await record({ kind: "intent", seq: own, operation, on });
    await writer?.fence.assertHeld(); // the process may have been suspended while it waited for the disk
    return (error) =>
      record({ kind: "outcome", seq: own, ok: error === undefined, detail: error === undefined ? "" : codeOf(error) });
  };
  return {
    get state() {
      return log.state;
    },
    get records() {
      return log.records;
    },
    reload: async () => {
      await log.read();
      seq = highestSeq(log.records);
    },
    writeAs: (command) => {
      writer = command;
      named = false;
    },
    record,
    assume: (entry) => log.assume(toRecord(entry, clock.now())),
    recordAssumed: async () => void (await Promise.all(log.assumed.splice(0).map(record))),
    closeOpen: async (isDone = () => true) => {
      for (const { seq } of log.state.open.filter(isDone))
        await record({ kind: "outcome", seq, ok: false, detail: "superseded" });
    },
    intend,
    intendLate: (operation, on) =>
      lateIntent(
        () => intend(operation, on),
        async () => await writer?.fence.assertHeld(),
      ),
    around: async (operation, on, work) => {
      const close = await intend(operation, on);
      try {
        const result = await work();
        await close();
        return result;
      } catch (error) {
        await close(error);
        throw error;
      }
    },
    remove: () => log.remove(),
  };
}

function lateIntent(intend: () => Promise<CloseIntent>, assertHeld: () => Promise<void>): LateIntent {
  let close: Promise<CloseIntent> | undefined;
  const mayGoOn = async (): Promise<void> => {
    if (close) await assertHeld();
  };
  return {
    mayGoOn,
    beforeChange: async () => {
      await mayGoOn();
      close ??= intend();
      await close;
    },
    close: async (error) => await (await close)?.(error),
  };
}

function highestSeq(records: readonly JournalRecord[]): number {
  return records.reduce((highest, record) => ("seq" in record ? Math.max(highest, record.seq) : highest), 0);
}

function lineOf(record: JournalRecord): string {
  return JSON.stringify(record);
}

/** Only the code of an error is stored: a message could quote a command's output. */
function codeOf(error: unknown): string {
  return error instanceof BeltError ? error.code : "internal";
}
