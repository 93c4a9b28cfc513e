import { createInterface } from "node:readline/promises";

/** Prints a line. */
export function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Whether the user agrees. Only a typed yes counts: without a terminal, nobody is asked. */
export async function agrees(question: string, signal: AbortSignal): Promise<boolean> {
  if (!process.stdin.isTTY) {
    say("There is no terminal to ask on. To agree, add --yes.");
    return false;
  }
  const lines = createInterface({ input: process.stdin, output: process.stdout });
  try {
    return /^y(es)?$/i.test((await lines.question(`${question} [y/N] `, { signal })).trim());
  } catch {
    return false; // Ctrl-C or Ctrl-D
  } finally {
    lines.close();
  }
}

/**
 * A signal that aborts at Ctrl-C, or when the terminal closes. The process goes on, also after further ones: npm repeats each that
 * it gets, and the cleanup must not end halfway.
 */
export function interruption(): AbortSignal {
  const controller = new AbortController();
  // Writes to a closed terminal or pipe fail.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.on(name, () => {
      if (!controller.signal.aborted) say("\nInterrupted. Please wait while all that was created is removed.");
      controller.abort(new Error("the test was interrupted"));
    });
  return controller.signal;
}
