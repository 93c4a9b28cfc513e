import { EventEmitter, once } from "node:events";
import type { Clock } from "../../util/async/clock.ts";
import type { Panels } from "./messages.ts";

interface Entry {
  /** As JSON, which is made once for all tabs, and tells whether anything has changed. */
  readonly data?: string | undefined;
  readonly readMs?: number | undefined;
  readonly staleMs: number;
  readonly error?: string | undefined;
}

/** The latest state of each panel, between the polls and the tabs. A slow tab skips states, so nothing piles up for it. */
export class Board {
  readonly #clock: Clock;
  readonly #entries = new Map<keyof Panels, Entry>();
  readonly #events = new EventEmitter().setMaxListeners(0);
  #readers = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Shows data that was read just now. */
  show<Name extends keyof Panels>(panel: Name, data: Panels[Name], staleMs: number): void {
    this.#set(panel, { data: JSON.stringify(data), readMs: this.#clock.now(), staleMs });
  }

  /** Shows why a panel could not be read. Its data stays, and goes on aging. */
  fail(panel: keyof Panels, error: string): void {
    this.#set(panel, { staleMs: 0, ...this.#entries.get(panel), error });
  }

  /** Resolves once a tab is reading. */
  async watched(signal: AbortSignal): Promise<void> {
    if (this.#readers === 0) await once(this.#events, "reader", { signal });
  }

  /** Every panel and then each change, as lines of JSON, until the signal aborts. */
  async *read(signal: AbortSignal): AsyncGenerator<string> {
    const sent = new Map<keyof Panels, Entry>();
    this.#readers += 1;
    this.#events.emit("reader");
    try {
      for (;;) {
        const due = [...this.#entries].filter(([panel, entry]) => sent.get(panel) !== entry);
        if (due.length === 0) await once(this.#events, "change", { signal });
        for (const [panel, entry] of due) {
          const { data, readMs, staleMs, error } = entry;
          const ageMs = readMs === undefined ? undefined : this.#clock.now() - readMs;
          const head = JSON.stringify({ panel, ageMs, staleMs, error });
          const isNew = data !== sent.get(panel)?.data;
          sent.set(panel, entry);
          yield isNew ? `${head.slice(0, -1)},"data":${data}}` : head;
        }
      }
    } finally {
      this.#readers -= 1;
    }
  }

  #set(panel: keyof Panels, entry: Entry): void {
    this.#entries.set(panel, entry);
    this.#events.emit("change");
  }
}
