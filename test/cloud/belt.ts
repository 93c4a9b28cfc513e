import { spawn } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { createInterface } from "node:readline";
import { messageOf } from "../../src/util/errors.ts";
import { quoteCommand } from "../../src/util/process/shell.ts";
import { say } from "./terminal.ts";

/** Runs the built belt, and resolves with its standard output. Rejects, with its last lines, unless it exits with 0. */
export type Belt = (words: readonly string[], signal: AbortSignal) => Promise<string>;

const program = path.resolve(import.meta.dirname, "../../dist/bin.js");
/** How long an interrupted belt may take to stop cleanly. */
const graceMs = 60_000;
const linesKept = 25;

/** Belt in a folder, with its progress shown. It has always ended when its promise settles, so it no longer holds the lock. */
export function beltIn(cwd: string, env: Readonly<Record<string, string>> = {}): Belt {
  return async (words, signal) => {
    signal.throwIfAborted();
    const command = quoteCommand(["belt", ...words]);
    say(`  $ ${command}`);
    // In a process group of its own, so that Ctrl-C does not reach the commands that clean up.
    const child = spawn(process.execPath, [program, ...words], {
      cwd,
      env: { ...process.env, ...env },
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
    });
    const output: string[] = [];
    const all: string[] = [];
    createInterface(child.stdout).on("line", (line) => {
      output.push(line);
      all.push(line);
    });
    createInterface(child.stderr).on("line", (line) => {
      all.push(line);
      say(`    ${line}`);
    });
    const stop = (): void => {
      child.kill("SIGINT");
      setTimeout(() => child.kill("SIGKILL"), graceMs).unref();
    };
    signal.addEventListener("abort", stop);
    const [code, killedBy] = await once(child, "close").finally(() => signal.removeEventListener("abort", stop));
    if (code === 0) return output.join("\n");
    const ending = signal.aborted ? `was stopped: ${messageOf(signal.reason)}` : `ended with ${code ?? killedBy}`;
    throw new Error([`${command} ${ending}`, ...all.slice(-linesKept)].join("\n"));
  };
}
