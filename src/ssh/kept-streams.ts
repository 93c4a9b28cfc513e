import type { Duplex } from "node:stream";

/**
 * Streams that occupy a session and are kept between requests. They are closed when something else needs the session: sshd may
 * allow only one (MaxSessions in sshd_config(5)).
 */
export class KeptStreams {
  readonly #idle = new Set<Duplex>();
  readonly #isWanted: () => boolean;

  /** `isWanted` tells whether something waits for a session, so that a stream is not kept at all. */
  constructor(isWanted: () => boolean) {
    this.#isWanted = isWanted;
  }

  /** Watches a stream that carries HTTP: Node emits `free` on it after an exchange, and calls `ref` before the next one. */
  watch(stream: Duplex): void {
    const taken = (): Duplex => {
      this.#idle.delete(stream);
      return stream;
    };
    stream.on("free", () => {
      this.#idle.add(stream);
      if (this.#isWanted()) this.makeRoom();
    });
    stream.once("close", taken);
    Object.assign(stream, { ref: taken });
  }

  /** Closes one stream that nobody uses at the moment, if there is one. */
  makeRoom(): void {
    const [stream] = this.#idle;
    if (!stream) return;
    this.#idle.delete(stream); // it reports its end later, and the next caller needs another one
    stream.destroy();
  }
}
