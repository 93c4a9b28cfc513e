import { type Clock, noLongerNeeded } from "../util/async/clock.ts";
import { sleepUntil } from "../util/async/deadline.ts";
import { patienceAfter, waitLonger } from "../util/async/patience.ts";
import { progressEveryMs } from "../util/async/wait.ts";
import { BeltError, isBeltError, messageOf } from "../util/errors.ts";
import type { Connect, Connection, Target } from "./connection.ts";
import { handshakeLate } from "./failures.ts";
import { isTurnedAway } from "./unreachable.ts";
import type { OnWaiting } from "./waiting.ts";
import { awaitedGreeting } from "./waiting.ts";

/** How long and how to wait for a machine. */
export interface WaitOptions {
  /** For all attempts together, in milliseconds. An attempt that the machine was slow to greet may take longer. */
  readonly deadlineMs: number;
  readonly clock: Clock;
  /** A number in [0, 1), to spread the attempts on many machines. */
  readonly random: () => number;
  /**
   * Also retry when the key is refused, because the first boot may not have installed it yet. These attempts are rare, because
   * OpenSSH blocks clients for a while after too many refusals (PerSourcePenalties in sshd_config(5)).
   */
  readonly retryAuth?: boolean;
  /** Whether the host is known to run, so that it gets two tries, and more only at long intervals. By default it may be booting. */
  readonly isRunning?: boolean;
  /** Whether a host that has accepted the connection counts as alive and slow, although it has not greeted yet and may hang. */
  readonly isIndispensable?: boolean | undefined;
  /** Called once for each step that the machine takes long for, and for each reason why attempts keep failing. */
  readonly onWaiting?: OnWaiting;
  /** Told how much patience the machine calls for, in milliseconds: after each step of the login. */
  readonly onAlive?: ((patienceMs: number) => void) | undefined;
}

const FIRST_PAUSE_MS = 50;
const LONGEST_PAUSE_MS = 250;
const GROWTH = 1.3;
/** A wait this long is for a whole boot, whose stages fail in different ways: silence, a closed port, a slow sshd. */
const BOOT = { leastMs: 180_000, mostStages: 4 } as const;
const REFUSED_PAUSE_MS = { first: 1000, longest: 5000, growth: 2 } as const;
/** Firewalls such as ufw's `limit` block an address at its sixth connection within 30 s. */
const RUNNING_PAUSE_MS = { shortest: 400, long: 7000, longest: 15_000 } as const;

/**
 * Connects to a machine: at once, then again after growing pauses, which are short if it may be booting. Fails at once for problems
 * that waiting does not solve: a wrong host key, a refused key, sudo with a password, a server that does not speak SSH.
 *
 * @throws BeltError the last real error when the time is over.
 */
export async function connectWithin(
  connect: Connect,
  target: Target,
  wait: WaitOptions,
  caller: AbortSignal,
): Promise<Connection> {
  const over = new AbortController();
  const done = new AbortController();
  const signal = AbortSignal.any([caller, over.signal]);
  let refusals = 0;
  const progress = new Progress(target, wait);
  let last: unknown;
  sleepUntil(() => progress.limitMs, wait.clock, AbortSignal.any([caller, done.signal])).then(
    (ms) => over.abort(progress.late(ms) ?? last ?? timedOut(target, ms)),
    () => {}, // done, or given up by the caller
  );
  try {
    for (let tries = 1; ; tries += 1) {
      try {
        return await progress.run((hear, greeted) => connect(target, signal, hear, greeted));
      } catch (error) {
        if (signal.aborted || !passes(error, wait)) throw error;
        // The kernel of a paused or hung host still accepts connections. One that boots refuses them, or does not answer.
        if (wait.isRunning && progress.isMute && !isTurnedAway(error)) throw error;
        last = error;
      }
      const rest = progress.restAfter(last);
      if (rest <= 0) throw last;
      const isRefused = isBeltError(last, "ssh.auth-refused", "ssh.closed");
      const { first, longest, growth } = REFUSED_PAUSE_MS;
      const bootingMs = isRefused
        ? Math.min(longest, first * growth ** refusals)
        : Math.min(LONGEST_PAUSE_MS, FIRST_PAUSE_MS * GROWTH ** (tries - 1));
      if (isRefused) refusals += 1;
      const nextMs = wait.isRunning ? pauseOfRunning(tries, rest) : bootingMs;
      if (nextMs === undefined) throw last;
      progress.failed(last, nextMs);
      await wait.clock.sleep(Math.min(rest, nextMs * (0.75 + wait.random() / 2)), signal);
    }
  } finally {
    done.abort(noLongerNeeded);
  }
}

/** The pause after a failed try at a running host; `undefined` if too little time is left for another. */
function pauseOfRunning(tries: number, restMs: number): number | undefined {
  const { shortest, long, longest } = RUNNING_PAUSE_MS;
  if (tries === 1) return shortest;
  return restMs < long ? undefined : Math.min(tries === 2 ? long : longest, 0.75 * restMs);
}

/** Reports what a machine takes long to do, and at the end knows what is still pending. */
class Progress {
  readonly #target: Target;
  readonly #wait: WaitOptions;
  readonly #began: number;
  readonly #reported = new Set<string>();
  #waitingFor: string | undefined;
  #patienceMs = 0;
  #hasGreeted = false;
  readonly #stages = new Set<string>();
  readonly #from: number;
  #deadlineMs: number;

  constructor(target: Target, wait: WaitOptions) {
    this.#target = target;
    this.#wait = wait;
    this.#began = wait.clock.now();
    this.#from = wait.clock.elapsed();
    this.#deadlineMs = wait.deadlineMs;
  }

  /** The time that is left after a failed attempt. It begins again when a booting machine reaches a new stage. */
  restAfter(error: unknown): number {
    const { clock, deadlineMs, isRunning } = this.#wait;
    const [waitedMs, known] = [clock.elapsed() - this.#from, this.#stages.size];
    if (!isRunning && deadlineMs >= BOOT.leastMs && known < BOOT.mostStages) this.#stages.add(messageOf(error));
    if (known > 0 && this.#stages.size > known) this.#deadlineMs = deadlineMs + 1000 * Math.round(waitedMs / 1000);
    return this.#deadlineMs - waitedMs;
  }

  /** How long all attempts may take. */
  get limitMs(): number {
    return Math.max(this.#deadlineMs, this.#patienceMs);
  }

  /** Whether the machine has accepted the connection, and has not greeted for long. */
  get isMute(): boolean {
    return this.#waitingFor === awaitedGreeting && !this.#hasGreeted;
  }

  /** Runs one attempt. Later reports concern an open connection, which has its own deadline. */
  async run(connect: (hear: OnWaiting, greeted: () => void) => Promise<Connection>): Promise<Connection> {
    this.#waitingFor = undefined;
    this.#patienceMs = 0;
    this.#hasGreeted = false;
    const { clock, onAlive } = this.#wait;
    const from = clock.elapsed();
    const alive = (): void => {
      this.#patienceMs = patienceAfter(clock.elapsed() - from);
      onAlive?.(this.#patienceMs);
    };
    const greeted = (): void => {
      this.#hasGreeted = true;
      alive();
    };
    let isOpen = false;
    const connection = await connect((waiting) => {
      if (isOpen) return this.#wait.onWaiting?.(waiting);
      this.#waitingFor = waiting.owes;
      if (this.#wait.isIndispensable && this.isMute) alive();
      if (this.#reported.has(waiting.owes)) return;
      this.#reported.add(waiting.owes);
      this.#wait.onWaiting?.({ ...waiting, until: this.#began + this.limitMs });
    }, greeted);
    alive();
    isOpen = true;
    return connection;
  }

  /** Reports why an attempt failed, unless the wait is still short at the next one. */
  failed(error: unknown, pauseMs: number): void {
    const { clock, isRunning, onWaiting } = this.#wait;
    const found = messageOf(error).replace(` ${waitLonger}`, "");
    const quietMs = isRunning ? RUNNING_PAUSE_MS.long : progressEveryMs;
    if (clock.now() + pauseMs - this.#began < quietMs || this.#reported.has(found)) return;
    this.#reported.add(found);
    const owes = this.#waitingFor ?? "accept an SSH login";
    onWaiting?.({ machine: this.#target.name, owes, found, until: this.#began + this.limitMs });
  }

  /** The error for a machine that is still busy with the current attempt. */
  late(waitedMs: number): BeltError | undefined {
    if (this.#waitingFor === undefined) return undefined;
    const what = handshakeLate(this.#target, this.#waitingFor);
    return new BeltError("ssh.unreachable", `${what} within ${waitedMs / 1000} s ${waitLonger}`, {
      hint: `Check the machine's console: belt console ${this.#target.name}`,
      retryable: true,
    });
  }
}

function passes(error: unknown, wait: WaitOptions): boolean {
  if (isBeltError(error, "ssh.auth-refused")) return wait.retryAuth === true;
  return isBeltError(error) && error.retryable;
}

function timedOut(target: Target, deadlineMs: number): BeltError {
  return new BeltError(
    "ssh.unreachable",
    `could not reach ${target.name} within ${deadlineMs / 1000} s ${waitLonger}`,
    {
      hint: `Check the machine's console: belt console ${target.name}`,
      retryable: true,
    },
  );
}
