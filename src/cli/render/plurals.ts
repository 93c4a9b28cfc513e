import type { Setting } from "../../core/run/file-edit.ts";
import { BeltError } from "../../util/errors.ts";
import type { Call } from "../command.ts";
import type { CliContext } from "../context.ts";

/** The first word of a call whose usage requires one. */
export function firstWord(call: Call): string {
  const [word] = call.words;
  if (word === undefined) throw new BeltError("internal", "a required argument is missing");
  return word;
}

/**
 * Parses `key=value` words.
 *
 * @throws BeltError `usage.invalid` for a word without a key or without `=`.
 */
export function parseSettings(words: readonly string[], where: string): readonly Setting[] {
  return words.map((word) => {
    const equals = word.indexOf("=");
    if (equals > 0) return { key: word.slice(0, equals), value: word.slice(equals + 1) };
    throw new BeltError("usage.invalid", `${where}: "${word}" is not of the form key=value`, {
      hint: `For example: ${where} region=sgp1`,
    });
  });
}

/**
 * The single machine in a list.
 *
 * @throws BeltError `usage.invalid` if there are several, or none.
 */
export function exactlyOne<T>(names: readonly T[], where: string): T {
  const [only, ...others] = names;
  if (only !== undefined && others.length === 0) return only;
  throw new BeltError("usage.invalid", `${where} takes one machine, not ${names.length}`, { hint: "Give one name." });
}

/** The text of a file that the user named. @throws BeltError `usage.invalid`, with this hint, if there is none. */
export async function readNamedFile({ io }: CliContext, file: string, hint: string): Promise<string> {
  const text = await io.host.readText(file);
  if (text !== undefined) return text;
  throw new BeltError("usage.invalid", `there is no file ${file}`, { hint });
}

/** Whether the argument of a command with the usage `[rotate]` is there. @throws BeltError `usage.invalid` for another one. */
export function rotates({ words: [action] }: Call, command: string): boolean {
  if (action === undefined || action === "rotate") return action !== undefined;
  throw new BeltError("usage.invalid", `unknown argument "${action}" for ${command}`, { hint: `${command} rotate` });
}
