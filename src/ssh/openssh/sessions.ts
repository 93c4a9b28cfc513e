import type { Clock } from "../../util/async/clock.ts";
import { Semaphore } from "../../util/async/concurrency.ts";
import type { PipedProcess } from "../../util/process/child-processes.ts";
import { sessionRefused } from "../channels.ts";
import { KeptStreams } from "../kept-streams.ts";
import { Beginning } from "../login-shell.ts";

/** sshd allows 10 sessions per connection by default. */
const usualSessions = 8;
/** How often sshd may refuse the only session, and the pause in between: it counts a session slightly longer than it exists. */
const retries = { refusals: 12, pauseMs: 100 } as const;

/** The sessions of one connection: as many as usual, or as few as sshd turns out to allow. */
export class Sessions {
  readonly kept = new KeptStreams(() => this.#waiting > 0);
  readonly #slots = new Semaphore(usualSessions);
  readonly #name: string;
  readonly #clock: Clock;
  #allowed = usualSessions;
  #open = 0;
  #waiting = 0;

  constructor(name: string, clock: Clock) {
    this.#name = name;
    this.#clock = clock;
  }

  /**
   * Calls `start` in a session of its own until it returns something; undefined means that sshd refused the session. `start` gets
   * the function that gives the session's place back, and must see to it that it is called, unless it throws or was refused.
   *
   * @throws BeltError `ssh.closed` if sshd keeps refusing although no other session is open.
   */
  async run<T>(signal: AbortSignal, start: (release: () => void) => Promise<T | undefined>): Promise<T> {
    for (let refusals = 0; ;) {
      const leave = await this.#enter(signal);
      const started = await start(leave).catch((error: unknown) => {
        leave();
        throw error;
      });
      if (started !== undefined) return started;
      if (this.#allowed > 1) {
        this.#allowed -= 1; // this place stays taken: sshd has none for it
        this.#open -= 1;
        continue;
      }
      leave();
      refusals += 1;
      if (refusals >= retries.refusals) throw sessionRefused(this.#name, new Error("too many open sessions"));
      await this.#clock.sleep(retries.pauseMs, signal);
    }
  }

  async #enter(signal: AbortSignal): Promise<() => void> {
    const entering = this.#slots.acquire(signal);
    this.#waiting += 1;
    if (this.#open >= this.#allowed) this.kept.makeRoom();
    const leave = await entering.finally(() => {
      this.#waiting -= 1;
    });
    this.#open += 1;
    let isInside = true;
    return () => {
      if (isInside) this.#open -= 1;
      isInside = false;
      leave();
    };
  }
}

/** Resolves with whether sshd allows a program its session: once the command has begun, or the program has ended. */
export function isAllowed({ stdout, stderr, ended }: PipedProcess): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const beginning = new Beginning();
  let said = "";
  const watch = (chunk: Buffer): void => {
    beginning.take(chunk);
    if (!beginning.hasBegun) return;
    stdout.off("data", watch);
    stderr.off("data", listen);
    resolve(true);
  };
  const listen = (chunk: Buffer): void => {
    said = `${said}${chunk}`.slice(-2000);
  };
  stdout.on("data", watch);
  stderr.on("data", listen);
  ended.then(
    () => resolve(!said.includes("session request failed")),
    () => resolve(true),
  );
  return promise;
}
