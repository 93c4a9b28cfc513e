import type { Connection } from "../../ssh/connection.ts";
import { visible } from "../../util/text/visible.ts";
import type { CliContext } from "../context.ts";
import { renderError } from "./error.ts";
import { painter } from "./paint.ts";

/** Writes text and waits for a slower reader, so that output does not pile up in memory. */
export async function writeAll(
  stream: NodeJS.WritableStream,
  text: string | Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  if (stream.write(text)) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const done = (): void => resolve();
  // The next write notices an error or a closed stream: here only the waiting matters.
  for (const event of ["drain", "close", "error"]) stream.once(event, done);
  signal.addEventListener("abort", done, { once: true });
  await promise;
  for (const event of ["drain", "close", "error"]) stream.removeListener(event, done);
  signal.removeEventListener("abort", done);
}

/**
 * Lines prefixed with their machine's name: `node1: text`. Names are padded to align the text. Control characters are made
 * visible, because many machines share the terminal.
 */
export function prefixLines(name: string, lines: readonly string[], width: number): string {
  const prefix = `${name}:`.padEnd(width + 2);
  return lines.map((line) => `${prefix}${visible(line.replace(/\r$/, ""))}\n`).join("");
}

/**
 * Text as indented whole lines, below a heading that no text can imitate: lines at the margin are ours, and control characters are
 * visible.
 */
export function indentLines(text: string): string {
  const lines = text.replace(/\n$/, "").split("\n");
  return text === "" ? "" : lines.map((line) => `  ${visible(line.replace(/\r$/, ""))}\n`).join("");
}

/** The width of the longest of these names. */
export function widest(names: readonly string[]): number {
  return Math.max(0, ...names.map((name) => name.length));
}

/** Prints the error of one of several machines, with the machine's name before each line. */
export function reportOn({ io, globals }: CliContext, name: string, error: unknown, width = name.length): void {
  const text = renderError(error, { paint: painter(false), debug: globals.debug }); // a prefix shows styles as codes
  io.stderr.write(prefixLines(name, text.trimEnd().split("\n"), width));
}

/** Runs a command on a machine with belt's own input and outputs, for as long as it takes; resolves with its exit code. */
export async function execAttached(
  { io }: CliContext,
  connection: Connection,
  { argv, sudo }: { readonly argv: readonly string[]; readonly sudo: boolean },
  signal: AbortSignal,
): Promise<number> {
  const { code } = await connection.exec(argv, {
    signal,
    deadlineMs: Number.POSITIVE_INFINITY,
    sudo,
    stdin: io.stdin,
    collect: false,
    onStdout: (chunk) => writeAll(io.stdout, chunk, signal),
    onStderr: (chunk) => writeAll(io.stderr, chunk, signal),
  });
  return code;
}
