import type { ClusterContext } from "../../core/context.ts";
import { BeltError } from "../../util/errors.ts";

/** Opens the cluster once more, with its own connections, journal and lock. */
export type Open = () => Promise<ClusterContext>;

/** Runs work on a cluster that is opened for it alone. */
export async function withOwn<T>(open: Open, work: (context: ClusterContext) => Promise<T>): Promise<T> {
  const context = await open();
  await using _fleet = context.fleet;
  await using _sessions = context.sessions;
  return await work(context);
}

/** Work that may take long, and so runs beside the watcher's rounds; one piece at a time. */
export class SideJob implements AsyncDisposable {
  #running: { readonly ended: Promise<void>; readonly stop: AbortController } | undefined;

  /** Resolves when the work has ended; `undefined` if there is none. */
  get ended(): Promise<void> | undefined {
    return this.#running?.ended;
  }

  /** Starts work unless some is under way. The work reports its own failure. */
  start(work: (signal: AbortSignal) => Promise<void>): void {
    if (this.#running) return;
    const stop = new AbortController();
    const forget = (): void => {
      this.#running = undefined;
    };
    this.#running = { ended: work(stop.signal).then(forget, forget), stop };
  }

  /** Interrupts the work, and waits until it has tidied up. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#running?.stop.abort(new BeltError("interrupted", "the watcher has stopped this work"));
    await this.ended;
  }
}
