import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Belt } from "./belt.ts";

/** The versions of all that takes part on this host. Rejects without a docker client, which the deploy would miss only later. */
export async function versionsOf(belt: Belt, signal: AbortSignal): Promise<Readonly<Record<string, string>>> {
  const outputOf = async (command: string, ...args: readonly string[]): Promise<string | undefined> => {
    const ended = await promisify(execFile)(command, args, { cwd: import.meta.dirname, signal }).catch(() => undefined);
    return ended?.stdout.trim();
  };
  const docker = await outputOf("docker", "--version");
  signal.throwIfAborted();
  if (docker === undefined) throw new Error("the docker client is missing: belt stack deploy reads its files with it");
  return {
    Version: await belt(["version"], signal),
    Commit: (await outputOf("git", "describe", "--always", "--dirty")) ?? "unknown",
    "Node.js": `${process.version} on ${process.platform} ${process.arch}`,
    "Docker client": docker,
  };
}
