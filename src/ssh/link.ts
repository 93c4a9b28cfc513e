import type { Duplex } from "node:stream";
import type { Client, ClientChannel } from "ssh2";
import { type Clock, every } from "../util/async/clock.ts";
import { Semaphore } from "../util/async/concurrency.ts";
import { type Deadline, withDeadline } from "../util/async/deadline.ts";
import { following } from "../util/async/following.ts";
import { isBeltError } from "../util/errors.ts";
import type { Target } from "./connection.ts";
import { connectionClosed, doesNotWait } from "./failures.ts";
import { onOverrun } from "./flow-control.ts";
import { KeptStreams } from "./kept-streams.ts";
import type { OnWaiting } from "./waiting.ts";

/** sshd allows 10 sessions per connection by default; two are left for others. */
const MAX_SESSIONS = 8;
/** Sessions that replace sockets live long, so they never get all the sessions. */
const MAX_DIALS = 4;
/** sshd has no such limit for forwarded sockets; this one limits its file descriptors. The engine's client may keep 32 of them. */
const MAX_STREAMS = 96;
/** What carries a connection, and the callback for a machine that takes long. */
interface Wire {
  readonly client: Client;
  readonly socket: Duplex;
  readonly onWaiting: OnWaiting;
}

/** One authenticated SSH connection and its open channels. The other files in this folder work on it. */
export class Link {
  readonly target: Target;
  readonly clock: Clock;
  readonly client: Client;
  readonly onWaiting: OnWaiting;
  readonly sessions = new Semaphore(MAX_SESSIONS);
  readonly dials = new Semaphore(MAX_DIALS);
  /** Streams that replace sockets, and are idle now and then. */
  readonly kept = new KeptStreams(() => this.dials.isContended);
  readonly streams = new Semaphore(MAX_STREAMS);
  /** The host key that the machine presented, once it has matched a pinned one. */
  hostKey = "";
  /** How many keys were offered; the machine has accepted the last one. */
  offeredKeys = 0;
  readonly #socket: Duplex;
  readonly #channels = new Set<ClientChannel>();
  readonly #lost = new AbortController();
  #sessionCount = 0;

  constructor(target: Target, clock: Clock, wire: Wire) {
    this.target = target;
    this.clock = clock;
    this.client = wire.client;
    this.onWaiting = wire.onWaiting;
    this.#socket = wire.socket;
    // The caller creates the link before ssh2 registers its own listeners, so that these run first.
    wire.socket.on("end", () => this.#lose(undefined));
    wire.socket.on("close", () => this.#lose(undefined));
    wire.client.on("error", (cause) => {
      this.#lose(cause);
      wire.socket.destroy();
    });
  }

  /** Aborts with `ssh.closed` when the connection ends, however it ends. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** The number of open sessions. */
  get sessionCount(): number {
    return this.#sessionCount;
  }

  /** Counts a session until its channel is closed. */
  countSession(channel: ClientChannel): void {
    this.#sessionCount += 1;
    channel.once("close", () => {
      this.#sessionCount -= 1;
    });
  }

  /** Tracks a channel until it is closed on both sides, then runs `released`. */
  adopt(channel: ClientChannel, released: () => void): void {
    this.#channels.add(channel);
    closeWithoutFlushing(channel);
    channel.on("close", () => {
      this.#channels.delete(channel);
      released();
    });
    if (this.lost.aborted) retire(channel);
  }

  /** Ends the connection when the peer has sent nothing for so many probes. Counting them, and not the time, survives a laptop's sleep. */
  endWhenSilent(everyMs: number, mostProbes: number): void {
    if (this.lost.aborted) return;
    let probes = 0;
    // In real time, as ssh2 sends its probes.
    const timer = every(everyMs, () => {
      if (++probes <= mostProbes) return;
      this.#lose(new Error("Keepalive timeout"));
      this.#socket.destroy();
    });
    this.#socket.on("data", () => {
      probes = 0;
      timer.restart();
    });
    this.lost.addEventListener("abort", timer.stop, { once: true });
  }

  /** Ends the connection when the peer ignores flow control. Call it once the client has begun to connect. */
  endWhenFlooded(): void {
    onOverrun(this.client, () => {
      this.#lose(doesNotWait(this.target));
      this.#socket.destroy();
    });
  }

  /** Ends the connection from this side; work in progress fails with `ssh.closed`. */
  close(): void {
    this.#lose(new Error("belt closed the connection"));
    this.client.end();
    this.#socket.end(() => this.#socket.destroy());
  }

  #lose(cause: unknown): void {
    for (const channel of this.#channels) retire(channel);
    if (this.lost.aborted) return;
    this.#lost.abort(isBeltError(cause, "ssh.too-much") ? cause : connectionClosed(this.target, cause));
  }
}

/** Closes a channel from this side and discards remaining data, so that its end is noticed and its slot released. */
export function abandon(channel: ClientChannel): void {
  channel.close();
  channel.resume();
  channel.stderr.resume();
}

/**
 * Makes a channel drop its unsent input when it is closed. ssh2 would wait until all of it is sent, and a command that was given up
 * would still get its input.
 */
function closeWithoutFlushing(channel: ClientChannel): void {
  const { close } = channel;
  channel.close = (): void => {
    Reflect.set(channel, "_chunk", undefined);
    close.call(channel);
  };
}

/**
 * Marks a channel as closed for writing. Otherwise ssh2 throws from inside a stream, where nobody can catch it, when
 * something is written, closed or merely read after its connection has ended.
 */
function retire(channel: ClientChannel): void {
  const outgoing = channel.outgoing;
  if (typeof outgoing === "object" && outgoing !== null) Reflect.set(outgoing, "state", "closed");
}

/** The longest delay of a Node.js timer; anything longer means no deadline. */
const LONGEST_MS = 2 ** 31 - 1;

/**
 * Runs `work` on a connection, and settles when the work is done, the deadline passes, the caller aborts, or the connection ends.
 * In the last three cases the signal passed to `work` aborts.
 *
 * @throws BeltError `ssh.closed`, or the deadline's own code.
 */
export async function bounded<T>(
  link: Link,
  deadline: Deadline & { readonly signal: AbortSignal },
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  using either = following(deadline.signal, link.lost);
  const { signal } = either;
  if (deadline.ms <= LONGEST_MS)
    return await withDeadline({ ...deadline, endsWithWork: true }, link.clock, signal, work);
  signal.throwIfAborted();
  const { promise, reject } = Promise.withResolvers<never>();
  const aborted = (): void => reject(signal.reason);
  signal.addEventListener("abort", aborted, { once: true });
  try {
    return await Promise.race([work(signal), promise]);
  } finally {
    signal.removeEventListener("abort", aborted);
  }
}
