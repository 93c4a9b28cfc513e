import type { Clock } from "../util/async/clock.ts";
import type { Surroundings } from "../util/process/surroundings.ts";
import type { Emit } from "./events.ts";

/**
 * Where clusters are remembered: their journals, locks and cluster files, each by its path. beltkit keeps them in files
 * (`folderStore`); a service can keep them elsewhere. What they mean does not depend on the store.
 */
export interface Store {
  journal(path: string): JournalLines;
  lock(path: string, requester: LockRequester): LockStore;
  readonly specs: SpecFiles;
}

/** The lines of one journal, without their line ends. */
export interface JournalLines {
  /** Their place, for messages. */
  readonly name: string;
  /** All complete lines. Changes nothing. */
  read(): Promise<readonly string[]>;
  /** Resolves once the lines are stored durably. If it fails, some of them may be stored, but only whole. */
  append(lines: readonly string[]): Promise<void>;
  /** Replaces all lines in one step, unless `confirm` rejects or someone else writes after it was called. */
  replace(lines: readonly string[], confirm?: () => Promise<void>): Promise<void>;
  /** Removes the journal, if there is one. */
  remove(): Promise<void>;
}

/** The texts of cluster files. */
export interface SpecFiles {
  /** `undefined` if there is no such file. */
  read(
    path: string,
    options?: {
      /** For a file that goes to the machines: its byte order mark and line ends stay. */
      readonly isCopied?: boolean;
    },
  ): Promise<string | undefined>;
  /** Replaces the file in one step. */
  write(path: string, text: string): Promise<void>;
}

/** One cluster's lock: only one command at a time changes a cluster. */
export interface LockStore {
  /** @throws BeltError `guard.lock`, naming the holder. */
  take(claim: Claim): Promise<Lock>;
  /** The current lock; `undefined` if nobody holds it. */
  read(): Promise<SeenLock | undefined>;
  /** Removes the lock, whoever holds it: its owner can change nothing more. */
  break(): Promise<void>;
}

/** The process that asks for a lock. */
export type LockRequester = Pick<Surroundings, "pid" | "hostname" | "username"> & {
  readonly clock: Clock;
  readonly emit: Emit;
};

/** The command that takes the lock, and the highest fencing number so far. */
export interface Claim {
  readonly command: string;
  /** The same with its arguments: see {@link Holder.typed}. */
  readonly typed?: string | undefined;
  readonly after: number;
}

/** Who holds a cluster's lock. */
export interface Holder {
  /** The fencing number, which increases with every owner. */
  readonly number: number;
  readonly pid: number;
  readonly startTime: string;
  readonly boot: string;
  /** Tells containers on one host apart. */
  readonly pidNamespace?: string | undefined;
  readonly host: string;
  readonly user: string;
  readonly command: string;
  /** The command as the user typed it; absent if an argument may be a secret. */
  readonly typed?: string | undefined;
  readonly since: string;
}

/** A lock as others see it. */
export interface SeenLock extends Holder {
  /** When its owner last renewed it, in milliseconds since the epoch. */
  readonly beatMs: number;
  /** `gone` if its process has ended; `silent` if the lock has expired without being renewed. */
  readonly owner: "alive" | "silent" | "gone";
}

/** A lock that is held. */
export interface Lock extends AsyncDisposable {
  readonly number: number;
  readonly holder: Holder;
  /** Aborted with the error once another command has taken the lock. */
  readonly lost: AbortSignal;
  /** @throws BeltError `guard.lock` if another command has taken the lock. */
  assertHeld(): Promise<void>;
}
