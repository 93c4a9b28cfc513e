import type { Duplex } from "node:stream";
import type { Clock } from "../util/async/clock.ts";
import { LineSplitter } from "../util/text/lines.ts";
import type { Target } from "./connection.ts";
import { notSsh, oldSsh, sentTooMuch } from "./failures.ts";
import { afterQuiet, awaitedGreeting, type OnWaiting } from "./waiting.ts";

/** The next step of a handshake that a machine has to complete. */
type Step = "identification" | "key exchange" | "login";

/** How much a machine may send before it identifies itself as SSH (a kilobyte is usual), and before the login is complete. */
const MOST_BYTES = { identification: 64 * 1024, handshake: 1024 ** 2 } as const;

const PENDING = { identification: awaitedGreeting, "key exchange": "finish the key exchange" } as const;

/** How a socket tells that the machine ended the connection: a reset is an error. */
const endings = ["end", "error"] as const;

/** What watching a handshake needs; the time is for the whole handshake, in milliseconds. */
interface HandshakeOptions {
  readonly target: Target;
  readonly clock: Clock;
  readonly ms: number;
  readonly onWaiting: OnWaiting;
  readonly onProgress?: (() => void) | undefined;
}

/**
 * Watches the login to a machine: tracks the current step, reports when it takes long, and aborts if the data is not a handshake
 * (RFC 4253, section 4.2) or does not end.
 */
export class Handshake implements Disposable {
  readonly #socket: Duplex;
  readonly #options: HandshakeOptions;
  readonly #until: number;
  readonly #failed = new AbortController();
  readonly #lines = new LineSplitter();
  #step: Step = "identification";
  #bytes = 0;
  /**
   * The first line that is not an SSH identification: an SSH server may send a greeting first, and other servers identify
   * themselves.
   */
  #heard: string | undefined;
  #isDismissed = false;
  #stopWaiting: () => void;

  constructor(socket: Duplex, options: HandshakeOptions) {
    this.#socket = socket;
    this.#options = options;
    this.#until = options.clock.now() + options.ms;
    socket.pause(); // until ssh2 reads too
    socket.on("data", this.#take);
    for (const ending of endings) socket.once(ending, this.#end);
    this.#stopWaiting = afterQuiet(options.clock, this.#report);
  }

  /** Aborts with the machine's error if continuing makes no sense. */
  get failed(): AbortSignal {
    return this.#failed.signal;
  }

  /** The pending step: the end of a sentence that begins with "did not" or "has yet to". */
  get owes(): string {
    return this.#step === "login" ? `authenticate ${this.#options.target.user}` : PENDING[this.#step];
  }

  /** Whether the machine ended the connection during login with a message, so that another attempt would end the same way. */
  get isDismissed(): boolean {
    return this.#isDismissed;
  }

  /** Whether the key exchange is complete, and the machine is authenticating the user. */
  get isLogin(): boolean {
    return this.#step === "login";
  }

  /** Call this when the key exchange is complete. */
  beginLogin(): void {
    if (this.#step !== "login") this.#enter("login");
  }

  [Symbol.dispose](): void {
    this.#stopWaiting();
    this.#socket.off("data", this.#take);
    for (const ending of endings) this.#socket.off(ending, this.#end);
  }

  #enter(step: Step): void {
    this.#step = step;
    this.#options.onProgress?.();
    this.#stopWaiting();
    this.#stopWaiting = afterQuiet(this.#options.clock, this.#report);
  }

  readonly #report = (): void => {
    const { target, onWaiting } = this.#options;
    if (this.#step === "identification" && this.#heard !== undefined) this.#fail(notSsh(target, this.#heard));
    else onWaiting({ machine: target.name, owes: this.owes, until: this.#until });
  };

  readonly #take = (chunk: Buffer): void => {
    this.#bytes += chunk.length;
    if (this.#step === "identification") for (const line of this.#lines.push(chunk)) if (this.#read(line)) break;
    const most = this.#step === "identification" ? MOST_BYTES.identification : MOST_BYTES.handshake;
    if (this.#bytes > most) this.#fail(sentTooMuch(this.#options.target, most, this.owes));
  };

  /** @returns whether this line is the identification, which is always the last line. */
  #read(line: string): boolean {
    const version = /^SSH-([^-]*)-/.exec(line)?.[1];
    if (version === undefined) {
      this.#heard ??= line.trim();
      if (line.startsWith("HTTP/")) this.#fail(notSsh(this.#options.target, line.trim()));
      return false;
    }
    if (version === "2.0" || version === "1.99") this.#enter("key exchange");
    else this.#fail(oldSsh(this.#options.target, version));
    return true;
  }

  readonly #end = (): void => {
    // ssh2 closes its side when it receives a disconnect message; a peer that just hangs up is noticed before that.
    this.#isDismissed = this.isLogin && this.#socket.writableEnded;
    const heard = this.#heard ?? this.#lines.flush()[0];
    if (this.#step === "identification" && heard) this.#fail(notSsh(this.#options.target, heard.trim()));
  };

  #fail(error: Error): void {
    this.#failed.abort(error);
    this[Symbol.dispose]();
  }
}
