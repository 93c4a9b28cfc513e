import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { type Build, current } from "./builds.ts";
import { type Cost, measure } from "./measure.ts";

/** A folder of its own, and belt there. Disposing takes down every cluster that was made in it. */
export interface Bench extends AsyncDisposable {
  readonly folder: string;
  readonly build: Build;
  /** Runs belt. Rejects if it fails. */
  belt(...words: readonly string[]): Promise<Cost>;
  write(file: string, text: string): Promise<void>;
}

/** Opens a bench, where this build of belt runs, and also gets `env`. */
export async function openBench(build = current, env: Readonly<Record<string, string>> = {}): Promise<Bench> {
  const folder = await mkdtemp(path.join(tmpdir(), "belt-bench-"));
  const home = path.join(folder, ".belt");
  await mkdir(home);
  const run = (...words: readonly string[]): Promise<Cost> => measure([...build.argv, ...words], folder, env);
  return {
    folder,
    build,
    belt: run,
    write: (file, text) => writeFile(path.join(folder, file), text),
    [Symbol.asyncDispose]: async () => {
      const entries = await readdir(home, { withFileTypes: true });
      for (const entry of entries) if (entry.isDirectory()) await run("down", entry.name, "--yes");
      await rm(folder, { recursive: true });
    },
  };
}

/** How many machines a cluster has. */
export interface Size {
  readonly managers: number;
  readonly workers: number;
}

/** A small cluster, and the usual one that outlives a manager. */
export const sizes: readonly Size[] = [
  { managers: 1, workers: 2 },
  { managers: 3, workers: 5 },
];

/** The cluster file for local machines. */
export function localFile({ managers, workers }: Size, name = "bench"): string {
  const others = workers === 0 ? "" : `  workers: { role: worker, machines: "node[1:${workers}]" }\n`;
  return `version: 1
name: ${name}
provider: local
groups:
  managers: { role: manager, machines: "mg[1:${managers}]" }
${others}`;
}

/** `count` names: `node1`, `node2`, … */
export function names(word: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `${word}${index + 1}`);
}
