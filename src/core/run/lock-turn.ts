import { requireJournal } from "../../state/keys/keys.ts";
import { type ClusterLock, takeClusterLock } from "../../state/lock/cluster-lock.ts";
import { noLongerNeeded } from "../../util/async/clock.ts";
import { BeltError } from "../../util/errors.ts";
import { type ClusterContext, machinesByName } from "../context.ts";
import { managersVia } from "../observe/managers.ts";
import { querySwarm } from "../observe/query-swarm.ts";
import { whenFree } from "./lock-wait.ts";

/** How long a command waits before it gives the lock up, and at least for having it back, in milliseconds. */
const asideMs = { after: 10_000, back: 1_800_000 };

/** Who takes the lock, and how. */
export interface Claimant {
  /** Such as `up`. */
  readonly command: string;
  /** See {@link takeClusterLock}. */
  readonly isStrict: boolean;
  readonly isFenced: boolean;
}

/** Secures the part of the cluster that a command needs to its end, before it gives the lock up. If that fails, it keeps the lock. */
export type Keep = (holder: ClusterLock["holder"]) => Promise<void>;

/** One command's hold on the cluster's lock and its journal. */
export class LockTurn implements AsyncDisposable {
  readonly #context: ClusterContext;
  readonly #claimant: Claimant;
  readonly #loss = new AbortController();
  #lock: ClusterLock | undefined;
  /** Node.js keeps a combined signal that has a listener, and with it the whole context. */
  #unfollow = (): void => {};

  constructor(context: ClusterContext, claimant: Claimant) {
    this.#context = context;
    this.#claimant = claimant;
  }

  /** Aborted if the lock is lost. */
  get lost(): AbortSignal {
    return this.#loss.signal;
  }

  /** The lock, unless it is given up now. */
  get lock(): ClusterLock | undefined {
    return this.#lock;
  }

  /** Takes the lock, and reads what others have written to the journal. @throws BeltError `guard.lock` */
  async take(): Promise<ClusterLock["holder"]> {
    const lock = await this.#take();
    this.#follow(lock);
    return lock.holder;
  }

  /**
   * Lets other commands run while this one only waits, if that takes long. What it knows of the cluster may be old afterwards.
   *
   * @throws BeltError `guard.lock` if it does not get the lock back.
   */
  async aside<T>(waiting: Promise<T>, keep: Keep | undefined, signal: AbortSignal): Promise<T> {
    const { clock } = this.#context.deps;
    const ended = Promise.allSettled([waiting]);
    const done = new AbortController();
    const late = clock.sleep(asideMs.after, done.signal).catch(() => {});
    const isSoon = await Promise.race([ended, late]).finally(() => done.abort(noLongerNeeded));
    if (isSoon) return await waiting;
    const [kept] = await Promise.allSettled([this.#lock && keep?.(this.#lock.holder)]);
    if (kept.status === "rejected") return await waiting;
    await this.release();
    await ended;
    signal.throwIfAborted();
    await this.retake(signal);
    return await waiting;
  }

  /** Gives the lock up, if it is held. */
  async release(): Promise<void> {
    // To other commands, open intents without a lock are those of an interrupted one.
    if (this.#lock) await this.#context.journal.closeOwn();
    await this[Symbol.asyncDispose]();
  }

  /** Waits for the lock, unless it is held. An interrupted command, which only tidies up, tries once. @throws BeltError `guard.lock` */
  async retake(outer: AbortSignal): Promise<void> {
    if (this.#lock) return;
    const context = this.#context;
    const { lockWaitMs = 0 } = context.deps;
    const signal = outer.aborted ? new AbortController().signal : outer;
    const takeAgain = async (): Promise<void> => {
      try {
        const lock = await this.#take();
        const answer = await querySwarm(context, await machinesByName(context, signal), signal);
        if (answer.kind === "answered") await lock.meet(managersVia(context, answer), signal, answer.swarm);
        await lock.retake();
        this.#follow(lock);
      } catch (error) {
        await this[Symbol.asyncDispose]();
        throw error;
      }
    };
    await whenFree(context, () => (outer.aborted ? 0 : Math.max(asideMs.back, lockWaitMs)), signal, takeAgain);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const lock = this.#lock;
    this.#lock = undefined;
    this.#unfollow();
    await lock?.[Symbol.asyncDispose]();
  }

  async #take(): Promise<ClusterLock> {
    const { deps, journal, lock: held } = this.#context;
    const { username: user, hostname: host, typed } = deps;
    const command = `belt ${this.#claimant.command}`;
    journal.endWriting();
    const claim = { command, typed, after: journal.state.fence };
    const lock = await takeClusterLock(held.place, claim, deps, this.#claimant.isStrict);
    this.#lock = lock;
    if (this.#claimant.isFenced) lock.fenceProviders();
    held.hold(lock);
    const opened = journal.state.clusterId;
    await journal.reload(); // no other command writes while we hold the lock
    await requireIdentity(this.#context, opened);
    journal.writeAs({ command, typed, user, host, fence: lock });
    return lock;
  }

  #follow({ lost }: ClusterLock): void {
    lost.throwIfAborted();
    const lose = (): void => this.#loss.abort(lost.reason);
    lost.addEventListener("abort", lose);
    this.#unfollow = () => lost.removeEventListener("abort", lose);
  }
}

/**
 * Refuses a changed or missing journal. If its id has changed since the cluster was opened, another command has created a new cluster in
 * the meantime; if both journal and keys are gone, another command has removed the cluster.
 */
async function requireIdentity(
  { journal, id, folder, spec }: Pick<ClusterContext, "folder" | "id" | "journal" | "spec">,
  opened: string | undefined,
): Promise<void> {
  const { clusterId } = journal.state;
  await requireJournal(folder, spec.name, journal.state);
  if (opened !== undefined && clusterId === undefined)
    throw new BeltError("guard.lock", `another command has just removed the cluster ${spec.name}`, {
      hint: "Run the same command again to start from the current state.",
      retryable: true,
    });
  if (clusterId !== undefined && clusterId !== id)
    throw new BeltError("guard.lock", `another command has just created the cluster ${spec.name}`, {
      hint: "Run the same command again.",
      retryable: true,
    });
}
