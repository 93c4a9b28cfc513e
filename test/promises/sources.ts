import { existsSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";

/** Where the two 0.1.0 releases have the sources that a recording loads. */
const formerly: Readonly<Record<string, string>> = {
  "src/cli/arguments/globals.ts": "src/cli/globals.ts",
  "src/cli/host/dependencies.ts": "src/cli/dependencies.ts",
  "src/cli/host/real-library.ts": "src/cli/real-library.ts",
  "src/util/process/processes.ts": "src/util/processes.ts",
  "src/util/process/surroundings.ts": "src/util/surroundings.ts",
};

/** Imports a file of another checkout by its path in this one. */
export function importFrom(checkout: string, file: string) {
  const there = existsSync(path.resolve(checkout, file)) ? file : (formerly[file] ?? file);
  return import(pathToFileURL(path.resolve(checkout, there)).href);
}
