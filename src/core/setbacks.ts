import type { Machine } from "../providers/provider.ts";
import { isTurnedAway } from "../ssh/unreachable.ts";
import { awaitedGreeting } from "../ssh/waiting.ts";
import type { Clock } from "../util/async/clock.ts";
import { type BeltError, isBeltError, messageOf } from "../util/errors.ts";

/** How long a host is left alone, in milliseconds. fail2ban bans an address after five refusals in ten minutes. */
const holdMs = { unreachable: 5000, mute: 15_000, refused: 60_000, longest: 600_000 };

/** How long after its start a machine counts as booting, in milliseconds. */
const bootMs = 180_000;

/** A host that has said nothing for this long counts as silent, in milliseconds. */
const silenceMs = 3000;

/** A host that has accepted a connection and not greeted for this long is paused or hangs, in milliseconds. */
const muteMs = 14_000;

interface Setback {
  readonly error: unknown;
  readonly kind: "mute" | "refused" | "unreachable";
  readonly heldMs: number;
  readonly untilMs: number;
}

/**
 * Keeps belt from causing the next fault: hosts ban clients that keep knocking. After a failed connection, a running host is left alone
 * for a while, and callers get the same error. Machines that boot are exempt.
 */
export class Setbacks {
  readonly #clock: Clock;
  readonly #isNew: (machine: Machine) => boolean;
  readonly #last = new Map<string, Setback>();
  readonly #silences = new Map<string, { readonly reason: BeltError; readonly atMs: number }>();
  readonly #bootsUntilMs = new Map<string, number>();

  /** @param isNew whether a machine has yet to answer for the first time. */
  constructor(clock: Clock, isNew: (machine: Machine) => boolean) {
    this.#clock = clock;
    this.#isNew = isNew;
  }

  expectBoot({ id }: Pick<Machine, "id">): void {
    this.#last.delete(id);
    this.#bootsUntilMs.set(id, this.#clock.elapsed() + bootMs);
  }

  isBooting(machine: Machine): boolean {
    return this.#isNew(machine) || this.#clock.elapsed() < (this.#bootsUntilMs.get(machine.id) ?? 0);
  }

  /** The error of a connection that was waited for in vain a moment ago, if there was one. */
  lastSilence({ id }: Pick<Machine, "id">): BeltError | undefined {
    const { reason, atMs = 0 } = this.#silences.get(id) ?? {};
    return this.#clock.elapsed() - atMs < holdMs.unreachable ? reason : undefined;
  }

  /** Runs an attempt once the host may be asked again. @throws the last error, if that is after the deadline or the host refused or hung. */
  async attempt<T>(machine: Machine, deadlineMs: number, signal: AbortSignal, dial: () => Promise<T>): Promise<T> {
    const last = this.#last.get(machine.id);
    const waitMs = last ? last.untilMs - this.#clock.elapsed() : 0;
    if (last && waitMs > 0) {
      if (last.kind !== "unreachable" || deadlineMs <= 2 * holdMs.unreachable) throw last.error;
      await this.#clock.sleep(waitMs, signal);
    }
    const fromMs = this.#clock.elapsed();
    this.#silences.delete(machine.id);
    try {
      const result = await dial();
      this.#last.delete(machine.id);
      return result;
    } catch (error) {
      const atMs = this.#clock.elapsed();
      const reason = signal.aborted ? signal.reason : error;
      if (atMs - fromMs >= silenceMs && isBeltError(reason, "timeout", "ssh.unreachable"))
        this.#silences.set(machine.id, { reason, atMs });
      if (!signal.aborted && !this.isBooting(machine)) this.#note(machine, error, atMs - fromMs, last);
      throw error;
    }
  }

  #note({ id }: Machine, error: unknown, waitedMs: number, last: Setback | undefined): void {
    const isRefusal = isBeltError(error, "ssh.auth-refused", "ssh.sudo");
    const isMute = waitedMs >= muteMs && messageOf(error).includes(awaitedGreeting);
    // Other silence costs the host nothing, and the next caller may wait longer.
    if (!isRefusal && !isMute && !isTurnedAway(error)) return;
    const kind = isRefusal ? "refused" : isMute ? "mute" : "unreachable";
    const heldMs = isRefusal && last?.kind === kind ? Math.min(3 * last.heldMs, holdMs.longest) : holdMs[kind];
    this.#last.set(id, { error, kind, heldMs, untilMs: this.#clock.elapsed() + heldMs });
  }
}
