import type { Setting } from "../../core/run/file-edit.ts";
import { BeltError } from "../../util/errors.ts";
import type { Call } from "../command.ts";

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
 * The single name in a list.
 *
 * @throws BeltError `usage.invalid` if there are several, or none.
 */
export function exactlyOne(names: readonly string[], where: string): string {
  const [only, ...others] = names;
  if (only !== undefined && others.length === 0) return only;
  throw new BeltError("usage.invalid", `${where} takes one machine, not ${names.length}`, { hint: "Give one name." });
}
