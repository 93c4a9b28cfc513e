import { despiteConflicts } from "../../swarm/conflict.ts";
import type { ManagerApi, SwarmObject } from "../../swarm/engine.ts";
import { requireKnownLabels } from "../../swarm/format.ts";
import { staleAnswer } from "../../swarm/managers.ts";
import {
  clearSwarmLock,
  lockIn,
  measureLease,
  readSwarmLock,
  type SwarmHolder,
  type SwarmLockState,
  swarmLockExpiryMs,
  writeSwarmLock,
} from "../../swarm/swarm-lock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { poll, waitFor } from "../../util/async/wait.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { randomHex } from "../../util/random.ts";
import { isReadOnly } from "../../util/read-only.ts";
import type { OpenIntent } from "../journal/state.ts";
import type { Claim, Holder, Lock, LockRequester, LockStore } from "../store.ts";
import { hasEnded, LockHeld } from "./folder-lock.ts";

/** How often the lock in the swarm is renewed while it is held. */
const renewEveryMs = 20_000;
/** How long a strict lock tries to renew a lease that is about to expire, or expired while the process was suspended. */
const lastChanceMs = 5000;
/** How long a release may take. An unreleased lock expires. */
const releaseMs = 3000;

/** The owners in this process that ended without reaching the swarm: the next command of a program need not wait for them. */
const unreleased = new Set<string>();

/** The labels to set on the swarm, given those that it has. */
type LabelChange = (labels: SwarmObject["labels"]) => Promise<SwarmObject["labels"]>;

/** The lock of the current command; none while nothing is being changed. */
export class HeldLock {
  /** Where the lock is kept. */
  readonly place: LockStore;
  #lock: ClusterLock | undefined;

  constructor(place: LockStore) {
    this.place = place;
  }

  hold(lock: ClusterLock): void {
    this.#lock = lock;
  }

  /** See {@link ClusterLock.hasManager}. */
  get hasManager(): boolean {
    return this.#lock?.hasManager ?? false;
  }

  /** See {@link ClusterLock.wasAbandoned}. */
  get wasAbandoned(): boolean {
    return this.#lock?.wasAbandoned ?? false;
  }

  /** See {@link ClusterLock.meet}. */
  async meet(manager: ManagerApi, signal: AbortSignal, swarm?: SwarmObject): Promise<void> {
    await this.#lock?.meet(manager, signal, swarm);
  }

  /** See {@link ClusterLock.label}. */
  async label(change: LabelChange, signal: AbortSignal): Promise<void> {
    await this.#lock?.label(change, signal);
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
 * Takes the lock where the cluster is stored. The lock in the swarm follows with the first change (`assertHeld`), so that a command
 * that changes nothing writes nothing.
 *
 * @param isStrict whether the command ends with `guard.lock` if a manager that was met does not take the lock, if another command may
 *   have held it since, or if the lease cannot be renewed. Otherwise it carries on, as it may be the repair.
 */
export async function takeClusterLock(
  place: LockStore,
  claim: Claim,
  requester: LockRequester,
  isStrict = false,
): Promise<ClusterLock> {
  return new ClusterLock(await place.take(claim), requester, isStrict);
}

/**
 * A cluster's lock: a file in its folder and, once a manager is known, a label in the swarm. The label is a lease: no other command
 * can take it while it is renewed in time. After a gap, such as a laptop's sleep, the swarm is asked again before anything is done.
 */
export class ClusterLock implements Lock {
  readonly number: number;
  readonly holder: Holder;
  readonly lost: AbortSignal;
  /** Whether the swarm had the lease of a command that ended after its first change without releasing it. */
  wasAbandoned = false;
  /** Sees the swarm when its first manager is met. What it throws ends the whole command. */
  onMeet: ((swarm: SwarmObject) => Promise<void>) | undefined;
  readonly #local: Lock;
  readonly #requester: LockRequester;
  readonly #ended = new AbortController();
  readonly #loss = new AbortController();
  readonly #own: Omit<SwarmHolder, "beatMs">;
  /** The names of the managers that were met. Some may have been demoted since. */
  readonly #managers = new Set<string>();
  #client: ManagerApi | undefined;
  #isStrict: boolean;
  #isFenced = false;
  #isRetaking = false;
  /** Whether this command has started the swarm, perhaps from a state with somebody's lease in it. */
  #hasStartedSwarm = false;
  /** The version of the swarm's cluster object when this command first looked. */
  #seenVersion: number | undefined;
  /** Another command's lease that was found to have expired. */
  #expired: SwarmHolder | undefined;
  /** When the last successful renewal began, and the version of the cluster object that it replaced. */
  #renewed: { readonly nowMs: number; readonly elapsedMs: number; readonly version: number } | undefined;
  /** When the last attempt to renew ended. */
  #triedMs = 0;
  /** Why the command went on without a lease. */
  #givenUp: unknown;
  #renewing: Promise<void> | undefined;
  #writing: Promise<void> | undefined;
  #beating: Promise<void> | undefined;

  constructor(local: Lock, requester: LockRequester, isStrict: boolean) {
    this.number = local.number;
    this.holder = local.holder;
    this.lost = AbortSignal.any([local.lost, this.#loss.signal]);
    this.#local = local;
    this.#requester = requester;
    this.#isStrict = isStrict;
    const { number: fence, typed: _, ...rest } = local.holder;
    this.#own = { owner: randomHex(8), fence, ...rest };
  }

  /**
   * Adds a manager of the swarm. The lease is not taken until something is about to be changed.
   *
   * @param swarm what the manager has just reported of the swarm; it is asked otherwise.
   * @throws BeltError `guard.lock` if a command in another folder or on another host is changing the cluster.
   */
  async meet(manager: ManagerApi, signal: AbortSignal, swarm?: SwarmObject): Promise<void> {
    if (this.#ended.signal.aborted) return;
    const isFirst = this.#managers.size === 0;
    this.#managers.add(manager.name);
    this.#client = manager;
    if (!isFirst) return;
    const free = await this.#requireFree(manager, swarm ? lockIn(swarm) : await readSwarmLock(manager, signal), signal);
    this.#seenVersion = free.swarm.version;
    this.wasAbandoned ||= free.holder !== undefined && free.holder.owner !== this.#own.owner;
    await this.onMeet?.(free.swarm).catch((error: unknown) => {
      this.#loss.abort(error);
      throw error;
    });
  }

  /** Takes the lease for a command that had given the lock up, and so expects that others have changed the swarm. */
  async retake(): Promise<void> {
    this.#isRetaking = true;
    await this.assertHeld().finally(() => {
      this.#isRetaking = false;
    });
  }

  /** Sets labels of the swarm under the lease; nothing if the swarm is gone. Fails if the swarm did not take the lease. */
  async label(change: LabelChange, signal: AbortSignal): Promise<void> {
    await this.assertHeld();
    if (!this.#client && this.#givenUp) throw this.#givenUp;
    if (!this.#client) return;
    await despiteConflicts(async () => {
      const { labels, version } = await this.#writer.swarm.inspect(signal);
      await this.#writer.swarm.setLabels({ ...labels, ...(await change(labels)) }, version, signal);
    });
  }

  /** Whether a manager has answered this command, even if the lease could not be written. */
  get hasManager(): boolean {
    return this.#seenVersion !== undefined;
  }

  /** Forgets the swarm, which is about to be removed or switched off: there is nothing to release in it. */
  leaveSwarm(): void {
    this.#managers.clear();
    this.#client = undefined;
    this.#renewed = undefined;
  }

  /** From now on, nothing is changed at a provider unless the swarm has just renewed the lease. */
  fenceProviders(): void {
    this.#isFenced = true;
  }

  /** Called before the work of each intent. @throws BeltError `guard.lock` */
  async confirm({ operation }: Pick<OpenIntent, "operation">): Promise<void> {
    if (!this.#isFenced || !["share", "create", "power", "remove"].includes(operation)) return;
    await this.#renewing?.catch(() => {});
    await this.#write(this.#ended.signal).catch((error: unknown) => {
      throw this.#end(
        `cannot confirm that this command still holds the cluster's lock in the swarm: ${messageOf(error)}`,
        error,
      );
    });
  }

  /** Learns what the command is about to do. One that switches off a manager, or removes the last, must outlast the outage. */
  intends({ operation, on }: Pick<OpenIntent, "on" | "operation">, isManager: () => boolean): void {
    if (operation === "init") this.#hasStartedSwarm = true;
    if (this.#isFenced) return;
    const isKnown = this.#managers.has(on);
    if ((operation === "power" || operation === "resize") && (isKnown || isManager())) this.#isStrict = false;
    if ((operation === "leave" || operation === "remove") && isKnown && this.#managers.size === 1)
      this.#isStrict = false;
  }

  /** Who has asked in the swarm to pause this command's rollout, if anyone. */
  async pausedBy(signal: AbortSignal): Promise<string | undefined> {
    if (!this.#client) return undefined;
    const { holder } = await readSwarmLock(this.#client, signal);
    return holder?.owner === this.#own.owner ? holder.pause : undefined;
  }

  async assertHeld(): Promise<void> {
    await this.#local.assertHeld();
    this.lost.throwIfAborted();
    if (this.#ageMs() >= swarmLockExpiryMs / 2) await this.#renew();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#ended.signal.aborted) return;
    this.#ended.abort();
    await this.#beating;
    if (this.#renewed) {
      const { owner } = this.#own;
      const deadline = { ms: releaseMs, what: "the lock in the swarm was not released" };
      const release = (inner: AbortSignal) => clearSwarmLock(this.#writer, owner, inner);
      await withDeadline(deadline, this.#requester.clock, new AbortController().signal, release).catch(() =>
        unreleased.add(owner),
      );
    }
    await this.#local[Symbol.asyncDispose]();
  }

  /** The age of the own lease. The monotonic clock stands still during a sleep, and the other one can be set back. */
  #ageMs(): number {
    const { clock } = this.#requester;
    if (!this.#renewed) return Number.POSITIVE_INFINITY;
    return Math.max(clock.now() - this.#renewed.nowMs, clock.elapsed() - this.#renewed.elapsedMs);
  }

  /** Concurrent calls share one renewal, with its retries. */
  async #renew(): Promise<void> {
    if (this.#managers.size === 0 || isReadOnly()) return;
    this.#renewing ??= (this.#isStrict ? this.#renewOrEnd() : this.#renewIfPossible()).finally(() => {
      this.#renewing = undefined;
      this.#triedMs = this.#requester.clock.now();
    });
    await this.#renewing;
  }

  /** The first write gets one attempt; a renewal is repeated until the lease expires. */
  async #renewOrEnd(): Promise<void> {
    const { signal } = this.#ended;
    if (!this.#renewed)
      return await this.#write(signal).catch((error: unknown) => {
        throw this.#end(`cannot take the lock in the swarm: ${messageOf(error)}`, error);
      });
    let cause: unknown;
    const retryIf = (error: unknown): boolean => {
      cause = error;
      return !this.lost.aborted;
    };
    const what = "the lock in the swarm was not renewed";
    const wait = { ms: Math.max(swarmLockExpiryMs - this.#ageMs(), lastChanceMs), everyMs: 1000, what, retryIf };
    const isSettled = async (inner: AbortSignal): Promise<true> => {
      if (this.#isStrict && this.#managers.size > 0) await this.#write(inner);
      return true;
    };
    await waitFor(this.#requester, wait, signal, isSettled).catch(() => {
      signal.throwIfAborted();
      if (!this.#isStrict) return;
      throw this.#end(`${what} in time: ${cause === undefined ? "no manager answered" : messageOf(cause)}`, cause);
    });
  }

  /**
   * If the swarm does not answer, nobody can change it, and the lock file still protects the cluster. A lease is given up only when it
   * has expired: the swarm may be between two leaders. If it expired while this process was suspended, another command may have run,
   * and may be why the manager is unreachable.
   */
  async #renewIfPossible(): Promise<void> {
    const isExpired = this.#ageMs() >= swarmLockExpiryMs;
    const wasSuspended = this.#renewed && this.#requester.clock.now() - this.#triedMs > 2 * renewEveryMs;
    await this.#write(this.#ended.signal).catch((error: unknown) => {
      if (isBeltError(error, "engine.conflict", "guard.lock", "state.newer")) throw error;
      if (isExpired && wasSuspended)
        throw this.#end("the lock in the swarm expired while this command was suspended", error);
      if (!isExpired) return;
      this.#givenUp = error;
      this.leaveSwarm();
    });
  }

  /** Concurrent calls share one write: what one has read before another wrote would look like the answer of a manager that lags. */
  async #write(signal: AbortSignal): Promise<void> {
    this.#writing ??= this.#writeLease(signal).finally(() => {
      this.#writing = undefined;
    });
    await this.#writing;
  }

  async #writeLease(signal: AbortSignal): Promise<void> {
    const { clock } = this.#requester;
    const write = async (manager: ManagerApi): Promise<void> => {
      const seen = await readSwarmLock(manager, signal);
      const isOwn = seen.holder?.owner === this.#own.owner;
      // A state from before the last renewal says nothing about the lease. One that outlasts the lease may be a restored swarm's.
      if (this.#renewed && seen.swarm.version <= this.#renewed.version && this.#ageMs() < swarmLockExpiryMs)
        throw staleAnswer(manager.name, "lacks the last renewal of the lock");
      // If the own lease is gone, someone else may have held the lock in between.
      if (this.#renewed && !isOwn) throw this.#end(`the lock in the swarm was lost: ${whoHas(seen.holder)}`);
      const { swarm, holder } = await this.#requireFree(manager, seen, signal);
      const hasChanged = !isOwn && seen.swarm.version !== (this.#seenVersion ?? seen.swarm.version);
      if (this.#isStrict && hasChanged && !this.#isRetaking)
        throw this.#end("the swarm has changed since this command read its state; this command changed nothing");
      const began = { nowMs: clock.now(), elapsedMs: clock.elapsed() };
      const fence = Math.max(this.#own.fence, (holder?.fence ?? 0) + (isOwn ? 0 : 1));
      const pause = isOwn ? holder?.pause : undefined;
      await writeSwarmLock(manager, swarm, { ...this.#own, beatMs: began.nowMs, fence, pause }, signal);
      this.#renewed = { ...began, version: swarm.version };
    };
    await despiteConflicts(() => write(this.#writer)).catch((error: unknown) => {
      if (isBeltError(error, "guard.lock", "state.newer")) this.#loss.abort(error);
      throw error;
    });
    this.#beating ??= this.#beat().catch(() => {}); // it ends with the lock
  }

  async #beat(): Promise<void> {
    while (!this.lost.aborted) {
      await this.#requester.clock.sleep(renewEveryMs, this.#ended.signal);
      await this.#renew().catch(() => {}); // unless the lock is lost, the next change asks again
    }
  }

  /**
   * The swarm's state, once it is certain that no other command holds the lock. A lease has expired if the swarm's own timestamps
   * say so, or if it stays unchanged while this command watches it.
   *
   * @throws BeltError `guard.lock`, naming the holder; `state.newer`.
   */
  async #requireFree(manager: ManagerApi, seen: SwarmLockState, signal: AbortSignal): Promise<SwarmLockState> {
    requireKnownLabels(seen.swarm);
    if (isReadOnly()) return seen;
    if (!seen.holder || seen.holder.owner === this.#own.owner || isSame(seen.holder, this.#expired)) return seen;
    // Nobody could renew a lease in the state that this command has started the swarm from.
    if (this.#hasStartedSwarm) return seen;
    if (unreleased.has(seen.holder.owner) || (await hasEnded(seen.holder, this.#requester))) return seen;
    const { ageMs, ...state } = await measureLease(manager, seen, signal).catch(() => ({ ...seen, ageMs: 0 }));
    signal.throwIfAborted();
    const { holder } = state;
    if (!holder || ageMs > swarmLockExpiryMs) return state;
    // Only a holder whose renewal is overdue is worth waiting for.
    if (ageMs < swarmLockExpiryMs / 2) throw new LockHeld(holder);
    const what = `\`${holder.command}\` run by ${holder.user} on ${holder.host} did not renew its lock in the swarm`;
    const wait = { ms: swarmLockExpiryMs - ageMs, everyMs: 1000, what };
    const changed = await poll(this.#requester, wait, signal, async () => {
      const now = await readSwarmLock(manager, signal);
      return !isSame(holder, now.holder) && now;
    });
    if (changed?.holder) throw new LockHeld(changed.holder);
    this.#expired = holder;
    return changed ?? state;
  }

  /** A lease has its own deadlines, so its writes do not wait for an election. */
  get #writer(): ManagerApi {
    if (!this.#client) throw new BeltError("swarm.no-leader", "no manager is known");
    return this.#client.withoutWaiting ?? this.#client;
  }

  /** Ends the whole command, also what works on other machines meanwhile. Returns the first reason for that. */
  #end(message: string, cause?: unknown): unknown {
    const hint = "Nothing more was done. Check with: belt status. Then run the same command again.";
    this.#loss.abort(new BeltError("guard.lock", message, { hint, cause }));
    return this.#loss.signal.reason;
  }
}

function isSame(lease: SwarmHolder, other: SwarmHolder | undefined): boolean {
  return lease.owner === other?.owner && lease.beatMs === other.beatMs;
}

function whoHas(holder: SwarmHolder | undefined): string {
  return holder ? `\`${holder.command}\` run by ${holder.user} on ${holder.host} holds it now` : "it was removed";
}
