import { readdirSync } from "node:fs";
import path from "node:path";

/** The root of the repository. */
export const root = path.resolve(import.meta.dirname, "../..");

/** The folder with everything that was recorded from a release. */
export function folderOf(release: string): string {
  return path.join(import.meta.dirname, "releases", release);
}

/** The recorded releases, by their commits. */
export const releases: readonly string[] = readdirSync(folderOf("")).sort();

/** The paths of a release's examples that match, below its folder `examples`. */
export function examplesOf(release: string, pattern: RegExp): readonly string[] {
  const files = readdirSync(path.join(folderOf(release), "examples"), { recursive: true, encoding: "utf8" });
  return files.filter((file) => pattern.test(file)).sort();
}
