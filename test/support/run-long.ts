import { spawn } from "node:child_process";
import { once } from "node:events";
import { capabilities } from "./capabilities.ts";
import { changedParts } from "./changed.ts";
import { engineFiles, otherEngines, rootWith } from "./other-engines.ts";
import { filesMatching } from "./projects.ts";
import { allParts } from "./source-parts.ts";

/**
 * `run-long.ts [PART or FILE]… [--changed [REF]] [--list] [VITEST OPTIONS]`: the long tests, or the named parts and those that the
 * changes since REF call for. `--list` prints the parts, one a line, and runs nothing.
 */
const words = process.argv.slice(2).flatMap((word) => word.split(/(?<=^--changed)=/));
const args = words.filter((word) => word !== "--list");
const changed = takeChanged(args);
const firstOption = args.findIndex((arg) => arg.startsWith("-"));
const named = firstOption < 0 ? args : args.slice(0, firstOption);
const options = args.slice(named.length);
const parts = changed || named.length > 0 ? [...new Set([...named, ...(changed ?? [])])] : allParts;

const files = parts.filter((part) => part !== "engines").flatMap(filesOfPart);
if (words.includes("--list")) {
  for (const part of parts) console.log(part);
} else {
  const { BELT_TEST_ENGINE: chosen } = process.env;
  if (files.length > 0) await run(files, chosen === undefined ? {} : rootWith(chosen));
  if (parts.includes("engines")) for (const engine of otherEngines) await run(engineFiles, rootWith(engine));
}

/** The parts that `--changed [REF]` picks. Removes the option, because vitest has one of the same name. */
function takeChanged(args: string[]): readonly string[] | undefined {
  const at = args.indexOf("--changed");
  if (at < 0) return undefined;
  const [, ref] = args.splice(at, args[at + 1]?.startsWith("-") ? 1 : 2);
  if (args.includes("--changed")) refuse("--changed is given twice");
  try {
    const { parts, reasons } = changedParts(ref);
    console.error(reasons.join("\n"));
    return parts;
  } catch (error) {
    return refuse((error as Error).message);
  }
}

function filesOfPart(part: string): readonly string[] {
  const found = filesMatching(Object.hasOwn(capabilities, part) ? (capabilities[part] ?? []) : [part]);
  return found.length > 0 ? found : refuse(`${part} is no test file, and none of: ${allParts.join(", ")}`);
}

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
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
