import { createHash } from "node:crypto";
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";

/**
 * Brings `dist` up to date, and does nothing if it is whole and the sources have not changed. `build` writes into an empty folder,
 * whose files then replace the old ones, each at once: `dist` is never missing, and a build that fails leaves it as it was.
 *
 * @param sources globs below `root`.
 */
export async function refresh(
  root: string,
  sources: readonly string[],
  build: (folder: string) => Promise<void>,
): Promise<void> {
  const dist = path.join(root, "dist");
  const stamp = path.join(dist, ".built");
  const digest = digestOf(root, sources);
  const stampText = (): string => [digest, ...filesIn(dist)].join("\n");
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === stampText()) return;
  mkdirSync(dist, { recursive: true });
  const stage = mkdtempSync(path.join(dist, ".stage-"));
  try {
    await build(stage);
    rmSync(stamp, { force: true });
    const [before, built] = [new Set(filesIn(dist)), filesIn(stage)];
    // New names come first: the files that are replaced may load them.
    for (const file of built.toSorted((a, b) => Number(before.has(a)) - Number(before.has(b)))) {
      mkdirSync(path.dirname(path.join(dist, file)), { recursive: true });
      renameSync(path.join(stage, file), path.join(dist, file));
    }
    for (const file of before.difference(new Set(built))) rmSync(path.join(dist, file), { force: true });
    writeFileSync(stamp, stampText());
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

/** Of names and contents, not of times: those miss a deleted file, and change with every checkout. */
function digestOf(root: string, sources: readonly string[]): string {
  const hash = createHash("sha256");
  for (const file of filesIn(root, sources)) hash.update(`\0${file}\0`).update(readFileSync(path.join(root, file)));
  return hash.digest("hex");
}

/** Sorted paths from the folder. A star matches no hidden name. */
function filesIn(folder: string, globs: readonly string[] = ["**/*"]): readonly string[] {
  return globSync(globs, { cwd: folder, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.relative(folder, path.resolve(folder, entry.parentPath, entry.name)))
    .sort();
}
