import path from "node:path";
import type { Placed, PlacedEntry, PlacedYaml } from "../../../config/placed-yaml.ts";
import type { Dependencies } from "../../../state/dependencies.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { readTextIfThere, sizeOf } from "../../../util/fs/files.ts";
import { decodeText } from "../../../util/text/decode.ts";
import type { StackFiles } from "../types.ts";
import { mostEnvFileBytes, readEnvFile } from "./env-file.ts";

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
  /** Those about the env files. */
  readonly warnings: readonly string[];
}

/** Reads what a deploy names. @throws BeltError `usage.invalid` for an env file that is missing or malformed. */
export async function readSources(
  { cwd, env }: Pick<Dependencies, "cwd" | "env">,
  stack: StackFiles,
): Promise<Sources> {
  const shell = new Map(Object.entries(env).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])));
  const values = new Map<string, string>();
  const around = { above: (name: string) => shell.get(name), below: (name: string) => values.get(name) };
  let warnings: readonly string[] = [];
  for (const file of stack.envFiles ?? []) {
    const own = readEnvFile(file, await readNamed(cwd, file, mostEnvFileBytes), around);
    for (const [name, { value }] of own.variables) values.set(name, value);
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
  return { files, folder: path.dirname(files[0]?.argument ?? ""), variables: new Map([...values, ...shell]), warnings };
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
  if (text === undefined) throw new BeltError("usage.invalid", `there is no file ${file}`, { hint: "Check its path." });
  return text;
}
