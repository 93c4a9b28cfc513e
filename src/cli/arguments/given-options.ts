import type { Command } from "commander";
import { looksLikeCredential, saysCredential } from "../../util/credentials.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import type { Call, CliCommand, OptionSpec } from "../command.ts";

/** An option as the user typed it. */
interface Given extends OptionSpec {
  readonly name: string;
  /** Its values; none for a flag. */
  readonly values: readonly string[];
}

/**
 * Refuses options that exclude each other, and those that need another one. Returns the warnings of those that only warn.
 *
 * @throws BeltError `usage.invalid`
 */
export function checkContradictions(command: Command, verb: CliCommand): readonly string[] {
  const isGiven = (name: string): boolean => command.options.some((one) => one.long === name && isTyped(command, one));
  return givenOptions(command, verb).flatMap((option) => {
    const found = contradictionOf(option, isGiven);
    if (!found) return [];
    if (option.onlyWarns) return [`warning: ${found.message}. ${found.hint}`];
    throw new BeltError("usage.invalid", found.message, { hint: found.hint });
  });
}

function contradictionOf(
  { name, excludes = [], needs }: Given,
  isGiven: (name: string) => boolean,
): { readonly message: string; readonly hint: string } | undefined {
  const other = excludes.find(isGiven);
  if (other !== undefined)
    return { message: `${name} and ${other} exclude each other`, hint: "Leave one of them out." };
  if (needs === undefined || isGiven(needs)) return undefined;
  return { message: `${name} needs ${needs}`, hint: `Add ${needs}, or leave ${name} out.` };
}

/** The command line again, without the options that all commands take; `undefined` if an argument may be a secret. */
export function typedLine(
  command: Command,
  { name, verb }: { readonly name: string; readonly verb: CliCommand },
  { words, rest = [] }: Pick<Call, "words" | "rest">,
): string | undefined {
  const given = givenOptions(command, verb);
  if ([verb.usage, ...given.map(({ flags }) => flags)].some((text) => text.includes("key=value"))) return undefined;
  const options = given.flatMap((one) =>
    one.values.length > 0 ? one.values.flatMap((value) => [one.name, value]) : one.name,
  );
  const all = [...words, ...options, ...(rest.length > 0 ? ["--", ...rest] : [])];
  return all.some(mayBeSecret) ? undefined : quoteCommand(["belt", ...name.split(" "), ...all]);
}

function givenOptions(command: Command, verb: CliCommand): readonly Given[] {
  return verb.options.flatMap((spec) => {
    const option = command.options.find(({ flags }) => flags === spec.flags);
    if (!option?.long || !isTyped(command, option)) return [];
    const value: unknown = command.getOptionValue(option.attributeName());
    const values = typeof value === "boolean" ? [] : [value].flat().map(String);
    return [{ ...spec, name: option.long, values }];
  });
}

function isTyped(command: Command, option: Command["options"][number]): boolean {
  return command.getOptionValueSource(option.attributeName()) === "cli";
}

function mayBeSecret(word: string): boolean {
  const equals = word.indexOf("=");
  return looksLikeCredential(word) || (equals > 0 && saysCredential(word.slice(0, equals)));
}
