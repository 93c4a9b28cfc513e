import type { ValidSpec } from "../config/read/parse-spec.ts";
import { isVariable } from "../config/read/sets.ts";
import type { ClusterSpec } from "../config/types.ts";
import type { SpecSource } from "../state/dependencies.ts";
import type { Given } from "../state/journal/state.ts";
import { isCredential, looksLikeCredential, saysCredential } from "../util/credentials.ts";
import { BeltError, isBeltError } from "../util/errors.ts";
import { quoteCommand } from "../util/process/shell.ts";
import { type Reading, readSpecText, readWith, type SpecText } from "./load-spec.ts";

export const noVariables: Given = { sets: [], env: {}, hidden: [] };

/** The `--set` and `--unset` options of one command. */
export interface VariableOptions {
  readonly sets: readonly string[];
  readonly unset?: readonly string[];
}

/** A cluster file, and the values that it was read with. */
export interface SpecWithVariables {
  readonly spec: ClusterSpec;
  readonly given: Given;
}

/**
 * Reads a cluster file with the values that its cluster was brought up with, so that it means the same in another shell. The
 * command's own values have priority. If the environment differs, a note reports it, and the stored value is used.
 *
 * @throws BeltError `spec.invalid`, `usage.invalid`
 */
export async function readVariables(
  source: SpecSource,
  values: VariableOptions,
  remembered: Given,
  deps: Reading,
): Promise<SpecWithVariables> {
  return await readTextVariables(await readSpecText(source, deps), values, remembered, deps);
}

/** {@link readVariables} for a text. */
export async function readTextVariables(
  text: SpecText,
  { sets, unset = [] }: VariableOptions,
  remembered: Given,
  deps: Reading,
): Promise<SpecWithVariables> {
  refuseUnknown(remembered, unset);
  const kept = without(remembered, [...unset, ...sets.map(keyOf)]);
  const own = paramsOf(kept, deps.env);
  const args = [...own.sets, ...sets];
  const read = await readWith(text, args, { ...deps, env: own.env }).catch((error: unknown) => {
    throw withWayToForget(error, sets.length > 0 ? [] : own.sets);
  });
  const differing = [...differences(kept, deps.env, read), ...lacking(kept)];
  for (const message of differing) deps.emit({ event: "note", at: deps.clock.now(), message });
  return { spec: read.spec, given: variablesOf([...kept.sets, ...sets], read, own.env) };
}

/** A value from an earlier command that no longer fits the file, such as one for a key that was removed, must be forgotten by name. */
function withWayToForget(error: unknown, sets: readonly string[]): unknown {
  if (!isBeltError(error, "spec.invalid") || sets.length === 0 || !error.message.includes("--set")) return error;
  if (error.message.includes(" is not set")) return error; // the key is there, and its variable is missing
  const forget = quoteCommand(["belt", "up", ...sets.flatMap((set) => ["--unset", keyOf(set)])]);
  return new BeltError(error.code, error.message, {
    hint: `The --set values of earlier commands are remembered, and the file may no longer have their keys. To forget them: ${forget}`,
    cause: error,
  });
}

/** The arguments of `--set` and the environment for reading a file again. */
export function paramsOf(
  given: Given,
  env: Reading["env"],
): { readonly sets: readonly string[]; readonly env: Reading["env"] } {
  const fixed = Object.entries(given.env).map(([name, value]) => [name, value ?? undefined] as const);
  // Not as --set words: a stored variable that the file no longer uses is not an error of this command.
  const variables = given.sets
    .filter((set) => isVariable(keyOf(set)))
    .map((set) => [keyOf(set), assignedValue(set)] as const);
  return {
    sets: given.sets.filter((set) => !isVariable(keyOf(set))),
    env: { ...env, ...Object.fromEntries(fixed), ...Object.fromEntries(variables) },
  };
}

/** Whether the value of a variable or key is never stored. `passwords` are the variables that stand for one. */
export function isHidden(
  name: string,
  value: string | undefined = "",
  { passwords, env }: Pick<ValidSpec, "passwords"> & Pick<Reading, "env">,
): boolean {
  // A value that only names a variable reveals nothing, and is needed to allow the file that variable's value.
  const [reference, fallback = ""] = /^\$\{\w+(?::-([^}]*))?\}$/.exec(value) ?? [];
  if (reference !== undefined) return looksLikeCredential(fallback);
  // A credential that is not set yet must not be stored as unset.
  return passwords.includes(name) || (value === "" && saysCredential(name)) || isCredential(name, value, env);
}

function variablesOf(sets: readonly string[], { asked, passwords }: ValidSpec, env: Reading["env"]): Given {
  const hides = (name: string, value: string | undefined): boolean => isHidden(name, value, { passwords, env });
  const keys = new Set(sets.map(keyOf));
  const fromEnv = asked.filter((name) => !keys.has(name));
  return {
    sets: sets.filter((set) => !hides(keyOf(set), assignedValue(set))),
    env: Object.fromEntries(fromEnv.filter((name) => !hides(name, env[name])).map((name) => [name, env[name] ?? null])),
    hidden: [
      ...sets.filter((set) => hides(keyOf(set), assignedValue(set))).map(keyOf),
      ...fromEnv.filter((name) => hides(name, env[name])),
    ],
  };
}

/** Keys that were set to a credential itself, which is never stored. */
function lacking({ hidden }: Given): readonly string[] {
  return hidden
    .filter((key) => key.includes("."))
    .map(
      (key) =>
        `--set ${key} held a credential, which belt does not store, so the next belt up reverts that setting; to keep it: belt up --set '${key}=\${VARIABLE}'`,
    );
}

function differences({ env }: Given, now: Reading["env"], { asked, passwords }: ValidSpec): readonly string[] {
  return Object.entries(env).flatMap(([name, value]) => {
    const here = now[name];
    if (!asked.includes(name) || here === undefined || here === (value ?? undefined)) return [];
    if (passwords.includes(name) || isCredential(name, here, now))
      return [
        `ignoring ${name} from this shell: belt keeps the different value that the cluster was brought up with; to change it: --set ${name}=…`,
      ];
    const before = value === null ? "without it" : `with ${value}`;
    return [
      `ignoring ${name}=${here} from this shell: the cluster was brought up ${before}; to change it: belt up --set ${name}=${here}`,
    ];
  });
}

function without({ sets, env, hidden }: Given, names: readonly string[]): Given {
  return {
    sets: sets.filter((set) => !names.includes(keyOf(set))),
    env: Object.fromEntries(Object.entries(env).filter(([name]) => !names.includes(name))),
    hidden: hidden.filter((name) => !names.includes(name)),
  };
}

function refuseUnknown({ sets, env, hidden }: Given, unset: readonly string[]): void {
  const known = [...sets.map(keyOf), ...Object.keys(env), ...hidden];
  const unknown = unset.find((name) => !known.includes(name));
  if (unknown === undefined) return;
  throw new BeltError("usage.invalid", `--unset ${unknown}: no such value is stored`, {
    reason: "not-found",
    hint: known.length === 0 ? "No values are stored: remove --unset." : `Stored values: ${known.join(", ")}`,
  });
}

/** The key or variable of a `--set` value. */
export function keyOf(set: string): string {
  return set.split("=", 1)[0] ?? set;
}

function assignedValue(set: string): string {
  return set.slice(keyOf(set).length + 1);
}
