import type { Engine, SwarmObject } from "../../swarm/engine.ts";
import { throughElection } from "../../swarm/managers.ts";
import {
  clearSwarmLock,
  lockIn,
  otherHolder,
  readSwarmLock,
  type SwarmHolder,
  type SwarmLockTry,
  swarmLockExpiryMs,
  writeSwarmLock,
} from "../../swarm/swarm-lock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { randomHex } from "../../util/random.ts";
import type { Claim, Lock, LockPlace, LockRequester } from "../store.ts";
import { hasEnded, heldBy } from "./folder-lock.ts";

/** How often the lock in the swarm is renewed while it is held. */
const renewEveryMs = 20_000;
/** How long a release may take. An unreleased lock expires. */
const releaseMs = 3000;

/** The owners in this process that ended without reaching the swarm: the next command of a program need not wait for them. */
const unreleased = new Set<string>();

/** A cluster's lock: a file in its folder and, once a manager is known, a label in the swarm. */
export interface ClusterLock extends Lock {
  /**
   * Adds a manager of the swarm. Nothing is written there until something is about to be changed.
   *
   * @param swarm what the manager has just told of the swarm; it is asked otherwise.
   * @throws BeltError `guard.lock` if a command in another folder or on another host is changing the cluster.
   */
  meet(manager: Engine, signal: AbortSignal, swarm?: SwarmObject): Promise<void>;
  /** Forgets the swarm, which is about to be removed: there is nothing to release in it. */
  leaveSwarm(): void;
  /** Who has asked in the swarm to pause this command's rollout, if anyone. */
  pausedBy(signal: AbortSignal): Promise<string | undefined>;
}

/** The lock of the current command; none while nothing is being changed. */
export class HeldLock {
  /** Where the lock is kept. */
  readonly place: LockPlace;
  #lock: ClusterLock | undefined;

  constructor(place: LockPlace) {
    this.place = place;
  }

  hold(lock: ClusterLock): void {
    this.#lock = lock;
  }

  /** See {@link ClusterLock.meet}. */
  async meet(manager: Engine, signal: AbortSignal, swarm?: SwarmObject): Promise<void> {
    await this.#lock?.meet(manager, signal, swarm);
  }

  /** See {@link Lock.assertHeld}. */
  async assertHeld(): Promise<void> {
    await this.#lock?.assertHeld();
  }

  /** See {@link ClusterLock.leaveSwarm}. */
  leaveSwarm(): void {
    this.#lock?.leaveSwarm();
  }

  /** See {@link ClusterLock.pausedBy}. */
  async pausedBy(signal: AbortSignal): Promise<string | undefined> {
    return await this.#lock?.pausedBy(signal);
  }
}

/**
 * Takes the lock where the cluster is remembered. The lock in the swarm follows with the first change (`assertHeld`), so that a command
 * that changes nothing writes nothing. It is a lease: no other command can take it while it is renewed in time. After a gap, such
 * as a laptop's sleep, the swarm is asked again before anything more is done.
 *
 * @param isStrict whether the first change fails with `guard.lock` if a manager that was met does not take the lock, or if
 *   another command may have held it since.
 */
export async function takeClusterLock(
  place: LockPlace,
  claim: Claim,
  asker: SwarmContext,
  isStrict = false,
): Promise<ClusterLock> {
  const local = await place.take(claim);
  const swarm = new SwarmLease(local, asker, isStrict);
  return {
    number: local.number,
    holder: local.holder,
    lost: AbortSignal.any([local.lost, swarm.lost]),
    meet: (manager, signal, told) => swarm.meet(manager, signal, told),
    leaveSwarm: () => swarm.forget(),
    pausedBy: (signal) => swarm.pausedBy(signal),
    assertHeld: async () => {
      await local.assertHeld();
      await swarm.assertHeld();
    },
    [Symbol.asyncDispose]: async () => {
      await swarm[Symbol.asyncDispose]();
      await local[Symbol.asyncDispose]();
    },
  };
}

type SwarmContext = Pick<LockRequester, "clock" | "hostname">;

class SwarmLease implements AsyncDisposable {
  readonly #asker: SwarmContext;
  readonly #ended = new AbortController();
  readonly #loss = new AbortController();
  readonly #own: Omit<SwarmHolder, "beatMs">;
  /** Known managers of the swarm, the most recent one last. Some may have been demoted since. */
  readonly #managers = new Map<string, Engine>();
  #writing: Promise<void> | undefined;
  #renewedMs: number | undefined;
  /** When the last attempt to write the lock ended. */
  #triedMs = 0;
  #beating: Promise<void> | undefined;
  /** Until the lock was written once. */
  #isStrict: boolean;
  /** The version of the swarm's cluster object when this command first looked. */
  #seenVersion: number | undefined;

  constructor({ holder }: Lock, asker: SwarmContext, isStrict: boolean) {
    this.#isStrict = isStrict;
    this.#asker = asker;
    const { number: fence, typed: _, ...rest } = holder;
    this.#own = { owner: randomHex(8), fence, ...rest };
  }

  readonly #isGone = async (holder: SwarmHolder): Promise<boolean> =>
    unreleased.has(holder.owner) || (await hasEnded(holder, this.#asker));

  async meet(manager: Engine, signal: AbortSignal, swarm?: SwarmObject): Promise<void> {
    const isFirst = this.#managers.size === 0;
    this.#managers.delete(manager.name);
    this.#managers.set(manager.name, manager);
    if (!isFirst) return;
    const asker = { owner: this.#own.owner, nowMs: this.#asker.clock.now(), isGone: this.#isGone };
    const read = () => throughElection(this.#asker.clock, signal, () => readSwarmLock(manager, signal));
    const state = swarm ? lockIn(swarm) : await read();
    this.#seenVersion = state.swarm.version;
    const other = await otherHolder(state, asker);
    if (other) throw heldBy(other);
  }

  /** See {@link Lock.lost}. */
  get lost(): AbortSignal {
    return this.#loss.signal;
  }

  forget(): void {
    this.#managers.clear();
    this.#renewedMs = undefined;
  }

  async pausedBy(signal: AbortSignal): Promise<string | undefined> {
    if (this.#managers.size === 0) return undefined;
    const { holder } = await this.#byAny((manager) => readSwarmLock(manager, signal));
    return holder?.owner === this.#own.owner ? holder.pause : undefined;
  }

  /** Concurrent calls share one write. */
  async assertHeld(): Promise<void> {
    this.lost.throwIfAborted();
    if (this.#managers.size === 0 || this.#isFresh()) return;
    this.#writing ??= this.#write().finally(() => {
      this.#writing = undefined;
    });
    await this.#writing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort();
    await this.#beating;
    if (this.#renewedMs === undefined) return;
    const deadline = { ms: releaseMs, what: "the lock in the swarm was not released" };
    const { signal } = new AbortController();
    const release = (inner: AbortSignal) => this.#byAny((manager) => clearSwarmLock(manager, this.#own.owner, inner));
    await withDeadline(deadline, this.#asker.clock, signal, release).catch(() => unreleased.add(this.#own.owner)); // it expires
  }

  /** Asks the managers one at a time, the most recent one first: older ones may no longer be managers. */
  async #byAny<T>(ask: (manager: Engine) => Promise<T>): Promise<T> {
    let last: unknown;
    for (const manager of [...this.#managers.values()].reverse()) {
      try {
        return await ask(manager);
      } catch (error) {
        if (isBeltError(error, "engine.conflict")) throw error;
        last = error;
      }
    }
    throw last;
  }

  #isFresh(): boolean {
    return this.#renewedMs !== undefined && this.#asker.clock.now() - this.#renewedMs < swarmLockExpiryMs / 2;
  }

  async #write(): Promise<void> {
    if (this.#managers.size === 0) return;
    const beatMs = this.#asker.clock.now();
    const tried = await this.#tryToWrite(beatMs);
    if (!tried) return;
    if (tried.kind === "outdated") throw this.#lostTo(changedMeanwhile());
    if (tried.kind === "lost") {
      if (this.#renewedMs === undefined && tried.to) throw this.#lostTo(heldBy(tried.to));
      const now = tried.to ? `\`${tried.to.command}\` of ${tried.to.user} on ${tried.to.host} has it` : "it is gone";
      throw this.#lostTo(
        new BeltError("guard.lock", `the lock in the swarm was lost: ${now}`, {
          hint: "Nothing more was done. Check with: belt status. Then run the same command again.",
        }),
      );
    }
    this.#renewedMs = beatMs;
    this.#isStrict = false;
    this.#beating ??= this.#beat();
  }

  /** Ends the whole command, also what works on other machines meanwhile. */
  #lostTo(error: BeltError): BeltError {
    this.#loss.abort(error);
    return error;
  }

  /**
   * If the swarm does not answer, nobody can change it, and the lock file in the folder still protects the cluster. A lock that is there
   * is given up only when it has expired: the swarm may be between two leaders. If it expired while this process was suspended,
   * another command may have run, and may be why the manager is silent.
   */
  async #tryToWrite(beatMs: number): Promise<SwarmLockTry | undefined> {
    const isRenewal = this.#renewedMs !== undefined;
    const wasSuspended = beatMs - this.#triedMs > 2 * renewEveryMs;
    const version = this.#isStrict ? this.#seenVersion : undefined;
    const lock = { holder: { ...this.#own, beatMs }, isRenewal, version, isGone: this.#isGone };
    try {
      return await this.#byAny((manager) => writeSwarmLock(manager, lock, this.#ended.signal));
    } catch (error) {
      if (isBeltError(error, "engine.conflict")) throw error;
      if (this.#isStrict) throw this.#lostTo(notTaken(error));
      const isExpired = this.#renewedMs !== undefined && beatMs - this.#renewedMs >= swarmLockExpiryMs;
      if (isExpired && wasSuspended) throw this.#lostTo(overslept(error));
      if (this.#renewedMs === undefined || isExpired) this.forget();
      return undefined;
    } finally {
      this.#triedMs = this.#asker.clock.now();
    }
  }

  async #beat(): Promise<void> {
    try {
      for (;;) {
        await this.#asker.clock.sleep(renewEveryMs, this.#ended.signal);
        await this.#write().catch(() => {}); // unless the lock is lost, the next change asks again
      }
    } catch {
      // the lock has ended
    }
  }
}

function changedMeanwhile(): BeltError {
  return new BeltError(
    "guard.lock",
    "the swarm has changed since this command looked at it; nothing was changed here",
    {
      hint: "Another operator may have just run a command. Check with: belt status. Then run the same command again.",
    },
  );
}

function overslept(cause: unknown): BeltError {
  return new BeltError("guard.lock", "the lock in the swarm expired while this command was suspended", {
    hint: "Check with: belt status. Then run the same command again.",
    cause,
  });
}

function notTaken(cause: unknown): BeltError {
  return new BeltError("guard.lock", `cannot take the lock in the swarm: ${messageOf(cause)}`, {
    hint: "A manager may have just failed. Check with: belt status. Then run the same command again.",
    cause,
  });
}
