import path from "node:path";
import type { Placed, PlacedEntry, PlacedYaml } from "../../../config/placed-yaml.ts";
import type { Dependencies } from "../../../state/dependencies.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { readTextIfThere, sizeOf } from "../../../util/fs/files.ts";
import { pathExists } from "../../../util/fs/host-files.ts";
import { decodeText } from "../../../util/text/decode.ts";
import type { StackFiles } from "../types.ts";
import { type EnvVariable, mostEnvFileBytes, readEnvFile } from "./env-file.ts";

/** One Compose file. */
export interface Source {
  /** What messages call it. */
  readonly name: string;
  /** What the client is given: a path, or `-` for its standard input. */
  readonly argument: string;
  /** `undefined` if it cannot be read here; the client then has the last word. */
  readonly text: string | undefined;
  /** Whether `text` differs from the file, so that the client must get a copy. */
  readonly isEdited?: boolean;
}

/** The files of a stack, and the variables for them. */
export interface Sources {
  readonly files: readonly Source[];
  /** The folder of the first file, to which paths in all files are relative. It is itself relative to the working folder. */
  readonly folder: string;
  /** Those of the env files and of the environment, which wins. */
  readonly variables: ReadonlyMap<string, string>;
  /** Files that are made for the client, each with its name as its content. */
  readonly standIns?: readonly string[];
  /** Those about the env files. */
  readonly warnings: readonly string[];
}

/** Reads what a deploy names. @throws BeltError `usage.invalid` for an env file that is missing or malformed. */
export async function readSources(
  { cwd, env }: Pick<Dependencies, "cwd" | "env">,
  stack: StackFiles,
): Promise<Sources> {
  const shell = new Map(Object.entries(env).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])));
  const values = new Map<string, EnvVariable>();
  const around = { above: (name: string) => shell.get(name), below: values };
  let warnings: readonly string[] = [];
  const missing: string[] = [];
  for (const file of stack.envFiles ?? [])
    if (!(await pathExists(path.resolve(cwd, file)).catch(() => true))) missing.push(`there is no file ${file}`);
  if (missing.length > 1)
    throw new BeltError("usage.invalid", missing.join("\n"), { reason: "missing-file", hint: "Check their paths." });
  for (const file of stack.envFiles ?? []) {
    const own = readEnvFile(file, await readNamed(cwd, file, mostEnvFileBytes), around);
    for (const [name, variable] of own.variables) values.set(name, variable);
    warnings = [...warnings, ...own.warnings];
  }
  // The client cannot open a pipe that the shell gave to this process.
  const piped = stack.files.find((file) => /^\/dev\/(?:fd\/|stdin$)/.test(file));
  const stdin = piped === undefined ? (stack.stdin ?? "") : await readNamed(cwd, piped);
  const files = await Promise.all(
    stack.files.map(async (name) =>
      name === "-" || name === piped
        ? { name: name === "-" ? "standard input" : name, argument: "-", text: stdin }
        : { name, argument: name, text: await peek(path.resolve(cwd, name)) },
    ),
  );
  const variables = new Map(shell);
  const mayUse = usedBy(files);
  const unused: string[] = [];
  for (const [name, { value, loss }] of values) {
    if (shell.has(name)) continue;
    if (!loss) variables.set(name, value);
    else if (mayUse(name)) throw loss;
    else unused.push(`${loss.message}. The stack does not use it.`);
  }
  return {
    files,
    folder: path.dirname(files[0]?.argument ?? ""),
    variables,
    warnings: [...warnings, ...new Set(unused)],
  };
}

/** Whether a variable may reach the stack. A service also takes one by its bare name, under `environment` or in an `env_file`. */
function usedBy(files: readonly Source[]): (name: string) => boolean {
  const words = new Set(files.flatMap(({ text = "" }) => text.split(/\W+/)));
  const isUnknown = words.has("env_file") || files.some(({ text }) => text === undefined);
  return (name) =>
    isUnknown || name.startsWith("DOCKER_") || (name.match(/\w+/g) ?? []).every((word) => words.has(word));
}

/** The text of a file that is the client's to read, if there is one. A pipe has no size, and so stays unopened. */
export async function peek(file: string, mostBytes?: number): Promise<string | undefined> {
  const size = await sizeOf(file).catch(() => undefined);
  return size ? await readTextIfThere(file, mostBytes, decodeText).catch(unlessRefused) : undefined;
}

/** A file with the lines of its keys. The parser is loaded only here. */
export async function placesIn({ text = "" }: Source): Promise<PlacedYaml | undefined> {
  return (await import("../../../config/placed-yaml.ts")).parsePlacedYaml(text);
}

/** The entries of a map or list, or of the one under `key` in it. */
export function entriesOf(node: Placed | undefined, key?: string): readonly PlacedEntry[] {
  const entries = node === undefined || node.kind === "text" ? [] : node.entries;
  return key === undefined ? entries : entriesOf(entries.find((entry) => entry.key === key)?.value);
}

function unlessRefused(error: unknown): undefined {
  if (!isBeltError(error)) throw error;
}

async function readNamed(cwd: string, file: string, mostBytes?: number): Promise<string> {
  const text = await readTextIfThere(path.resolve(cwd, file), mostBytes, decodeText);
  if (text === undefined)
    throw new BeltError("usage.invalid", `there is no file ${file}`, {
      reason: "missing-file",
      hint: "Check its path.",
    });
  return text;
}
