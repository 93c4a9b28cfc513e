import { BeltError } from "../../util/errors.ts";

/** Turns Ctrl-C and similar signals into an abort. */
export interface Interrupts {
  readonly signal: AbortSignal;
  /** Handles a signal of this name. */
  receive(name: "SIGINT" | "SIGTERM" | "SIGHUP"): void;
  /** Until disposed, Ctrl-C only aborts the signal that this returns: a child program may receive it too. */
  hold(): Held;
}

/** What gets Ctrl-C for a while. */
export type Held = Disposable & { readonly signal: AbortSignal };

/** What interrupts do to the process. */
export interface InterruptActions {
  /** Prints a message at once. */
  readonly say: (text: string) => void;
  /** Ends the process at once. */
  readonly exit: (code: number) => void;
}

/** The first signal stops cleanly, with a complete journal, so the same command can continue. The second exits at once. */
export function createInterrupts({ say, exit }: InterruptActions): Interrupts {
  const controller = new AbortController();
  const holders = new Set<AbortController>();
  return {
    signal: controller.signal,
    receive: (name) => {
      if (name === "SIGINT" && holders.size > 0) {
        for (const holder of holders) holder.abort();
        return;
      }
      if (controller.signal.aborted) return exit(130);
      if (name !== "SIGHUP") say("Stopping cleanly. Interrupt again to stop at once.\n");
      controller.abort(
        new BeltError("interrupted", "interrupted; nothing is lost", {
          hint: "Run the same command again to continue.",
        }),
      );
    },
    hold: () => {
      const holder = new AbortController();
      holders.add(holder);
      return { signal: holder.signal, [Symbol.dispose]: () => void holders.delete(holder) };
    },
  };
}
