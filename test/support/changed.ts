import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { capabilities } from "./capabilities.ts";
import { importsOf } from "./imports.ts";
import { engineFiles } from "./other-engines.ts";
import { filesMatching } from "./projects.ts";
import { allParts, partsBySource } from "./source-parts.ts";

/** Without a REF, the first of these that exists. The remote comes first, so that unpushed commits on main count. */
const usualBases = ["origin/HEAD", "origin/main", "main"];

/** The parts of the long tests that the work since `ref` calls for, and lines that say why. Runs git in the current folder. */
export function changedParts(ref = usualBases.find(isCommit)): {
  parts: readonly string[];
  reasons: readonly string[];
} {
  if (ref === undefined) throw new Error(`git finds none of ${usualBases.join(", ")}. Name a commit: --changed REF`);
  if (!isCommit(ref)) throw new Error(`--changed: git finds no commit "${ref}"`);
  const base = git("merge-base", ref, "HEAD").trim();
  const files = changedFiles(base);
  // A source folder that the table lacks could affect anything.
  const mapped = new Map(files.map((file) => [file, isUnmapped(file) ? allParts : mappedParts(file)]));
  const causes = allParts.map((part) => {
    const tests = withHelpers(filesMatching(capabilities[part] ?? engineFiles));
    return { part, files: files.filter((file) => tests.has(file) || mapped.get(file)?.includes(part)) };
  });
  const picked = causes.filter(({ files }) => files.length > 0);
  const others = files.filter((file) => !picked.some(({ files }) => files.includes(file)));
  const reasons = [
    `Files changed since ${base.slice(0, 8)} (the merge base with ${ref}): ${files.length}`,
    ...picked.map(({ part, files }) => `  ${part}: ${firstFew(files)}`),
  ];
  const unmapped = files.filter(isUnmapped);
  if (unmapped.length > 0) reasons.push(`All parts, because source-parts.ts has no line for: ${firstFew(unmapped)}`);
  if (others.length > 0) reasons.push(`No part for: ${firstFew(others)}`);
  if (picked.length === 0) reasons.push("No long tests to run. To include earlier commits: --changed REF");
  return { parts: picked.map(({ part }) => part), reasons };
}

/** The parts that the table names for a file. */
export function mappedParts(file: string): readonly string[] {
  return Object.entries(partsBySource).flatMap(([glob, parts]) => (path.matchesGlob(file, glob) ? parts : []));
}

function isUnmapped(file: string): boolean {
  return file.startsWith("src/") && mappedParts(file).length === 0;
}

/** Test files, and all that they import from outside `src`, directly or not. */
function withHelpers(tests: readonly string[]): ReadonlySet<string> {
  const found = new Set(tests);
  for (const file of found) {
    if (!existsSync(file)) continue;
    for (const name of importsOf(readFileSync(file, "utf8"))) {
      const target = path.join(path.dirname(file), name);
      if (/^\..*\.ts$/.test(name) && !target.startsWith("src/")) found.add(target);
    }
  }
  return found;
}

/** What differs from a commit in the index or the working tree. A renamed file counts under both names. */
function changedFiles(base: string): readonly string[] {
  const diff = ["diff", "-z", "--name-only", "--no-renames", "--relative", base];
  const lists = [git(...diff), git(...diff, "--cached"), git("ls-files", "-z", "--others", "--exclude-standard")];
  return [...new Set(lists.join("").split("\0"))].filter(Boolean).sort();
}

function firstFew(files: readonly string[]): string {
  return `${files.slice(0, 3).join(", ")}${files.length > 3 ? ` and ${files.length - 3} more` : ""}`;
}

function isCommit(ref: string): boolean {
  return spawnSync("git", ["rev-parse", "--verify", "--end-of-options", `${ref}^{commit}`]).status === 0;
}

function git(...words: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync("git", words, { encoding: "utf8", maxBuffer: 2 ** 26 });
  if (status !== 0) throw new Error(`git ${words.join(" ")} failed: ${stderr.trim() || "it found nothing"}`);
  return stdout;
}
