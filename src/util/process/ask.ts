import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { BeltError } from "../errors.ts";

/** Writes a question and reads a one-line answer; `undefined` at the end of input. */
export async function askLine(
  { input, output }: { readonly input: Readable; readonly output: Writable },
  question: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  signal.throwIfAborted();
  const reader = createInterface({ input, output, terminal: false });
  const { promise, resolve, reject } = Promise.withResolvers<string | undefined>();
  const aborted = (): void => reject(signal.reason);
  signal.addEventListener("abort", aborted, { once: true });
  reader.once("line", resolve).once("close", () => resolve(undefined));
  output.write(question);
  try {
    return await promise;
  } finally {
    signal.removeEventListener("abort", aborted);
    reader.close();
  }
}

/** A terminal to ask on, with control over whether typed text is shown. */
export interface HiddenPrompt {
  readonly input: Readable;
  readonly output: Writable;
  readonly setRawMode: (raw: boolean) => void;
}

/**
 * Writes a question and reads one line without showing it; `undefined` at the end of input.
 *
 * @throws BeltError `interrupted` at Ctrl-C.
 */
export async function askHidden(
  { input, output, setRawMode }: HiddenPrompt,
  question: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  signal.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<string | undefined>();
  let line = "";
  const onData = (chunk: Buffer): void => {
    for (const char of chunk.toString()) {
      if (char === "\r" || char === "\n") resolve(line);
      else if (char === "\u0003") reject(new BeltError("interrupted", "interrupted while entering a passphrase"));
      else if (char === "\u0004") resolve(undefined);
      else line = char === "\u007f" || char === "\b" ? line.slice(0, -1) : line + char;
    }
  };
  const onEnd = (): void => resolve(undefined);
  const onAbort = (): void => reject(signal.reason);
  signal.addEventListener("abort", onAbort, { once: true });
  output.write(question);
  setRawMode(true);
  input.on("data", onData).once("end", onEnd);
  try {
    return await promise;
  } finally {
    input.off("data", onData).off("end", onEnd).pause();
    setRawMode(false);
    output.write("\n");
    signal.removeEventListener("abort", onAbort);
  }
}
