import { spawn } from "node:child_process";
import { once } from "node:events";
import { capabilities } from "./capabilities.ts";
import { engineFiles, otherEngines, rootWith } from "./other-engines.ts";
import { filesMatching } from "./projects.ts";

/**
 * `run-long.ts [CAPABILITY or FILE]… [VITEST OPTIONS]`: the long tests, or the named part of them. `engines` is the part that brings
 * swarms back on other engines than the default one.
 */
const args = process.argv.slice(2);
const firstOption = args.findIndex((arg) => arg.startsWith("-"));
const named = firstOption < 0 ? args : args.slice(0, firstOption);
const options = args.slice(named.length);
const parts = named.length > 0 ? named : [...Object.keys(capabilities), "engines"];

const files = parts.filter((part) => part !== "engines").flatMap(filesOfPart);
const { BELT_TEST_ENGINE: chosen } = process.env;
if (files.length > 0) await run(files, chosen === undefined ? {} : rootWith(chosen));
if (parts.includes("engines")) for (const engine of otherEngines) await run(engineFiles, rootWith(engine));

function filesOfPart(part: string): readonly string[] {
  const found = filesMatching(Object.hasOwn(capabilities, part) ? (capabilities[part] ?? []) : [part]);
  if (found.length > 0) return found;
  console.error(`${part} is no test file, and none of: ${[...Object.keys(capabilities), "engines"].join(", ")}`);
  return process.exit(2);
}

/** Runs vitest to its end, and keeps the exit code of a run that fails. */
async function run(files: readonly string[], env: Readonly<Record<string, string>>): Promise<void> {
  const child = spawn("vitest", ["run", "--project", "long:*", ...files, ...options], {
    stdio: "inherit",
    env: { ...process.env, ...env },
  });
  const [code] = await once(child, "close");
  if (code !== 0) process.exitCode = code ?? 1;
}
