import type { CliCommand } from "../../../src/cli/command.ts";
import { addedLines } from "../exceptions.ts";
import type { Step } from "./session.ts";

// A fact is one line that a program may rely on. `NAME = *` says that any value is accepted, so it implies `NAME = VALUE`.

type Command = Pick<CliCommand, "usage" | "options" | "json" | "rest"> & { readonly name: string };

/** The recorded facts that no longer hold. */
export function lostFacts(recorded: readonly string[], today: readonly string[]): readonly string[] {
  const known = new Set(today.flatMap((fact) => [fact, ...keysNamedBy(fact)]));
  return recorded.filter((fact) => !known.has(fact) && !known.has(fact.replace(/ = .*/, " = *")));
}

/** `.a[].b: string` says that `.a` and `.a[].b` exist. */
function keysNamedBy(fact: string): readonly string[] {
  const path = /^[\w-]*\.\S+?(?=: |$| is optional)/.exec(fact)?.[0] ?? "";
  return [...path.matchAll(/(?<=.)(?:[.[]|$)/g)].map(({ index }) => path.slice(0, index));
}

/** How many arguments a command takes, its options in all their spellings, and its kind of JSON. */
export function commandFacts({ name, usage, options = [], json, rest }: Command): readonly string[] {
  const operands = usage.replace(/ ?\[?-- .*$/, "").match(/\S+/g) ?? [];
  const least = operands.filter((one) => one.startsWith("<")).length;
  const most = operands.some((one) => one.includes("...")) ? Number.POSITIVE_INFINITY : operands.length;
  const counts = [0, 1, 2, 3].filter((count) => least <= count && count <= most);
  return [
    ...counts.map((count) => `takes ${count} arguments`),
    ...(rest ? [`passes on ${rest}`] : []),
    ...(json === "none" ? [] : [`prints JSON ${json}`]),
    ...options.flatMap(({ flags, alias = "", choices = ["*"], repeatable }) =>
      (`${alias} ${flags}`.match(/(?<=^| )--?[\w-]+/g) ?? []).flatMap((flag) => [
        ...(flags.includes("<") ? choices.map((choice) => `${flag} = ${choice}`) : [flag]),
        ...(repeatable ? [`${flag} repeats`] : []),
      ]),
    ),
  ].map((fact) => `belt ${name} ${fact}`);
}

/** The combinations of options that a command refuses: `belt up --plan with --dry-run`, `belt create --no-wait without --bare`. */
export function refusedCombinations({ name, options = [] }: Command): readonly string[] {
  return options.flatMap(({ flags, alias, excludes = [], needs, onlyWarns }) => {
    const others = [...excludes.map((other) => `with ${other}`), ...(needs ? [`without ${needs}`] : [])];
    return onlyWarns ? [] : others.map((other) => `belt ${name} ${alias ?? /--[\w-]+/.exec(flags)?.[0]} ${other}`);
  });
}

/** Today's refusals of command lines that a release accepted. */
export function newRefusals(
  release: { readonly commands: readonly string[]; readonly refused: readonly string[] },
  today: readonly string[],
): readonly string[] {
  const options = new Set(release.commands.map((fact) => fact.replace(/ = .*/, "")));
  return today.filter((refusal) => {
    const [, command, flag, other] = /^(.*?) (--\S+) (?:with (\S+)|without \S+)$/.exec(refusal) ?? [];
    const had = (one: string | undefined) => !one || options.has(`${command} ${one}`) || options.has(`belt * ${one}`);
    return had(flag) && had(other) && !release.refused.includes(refusal);
  });
}

interface Schema {
  readonly $ref?: string;
  readonly $defs?: Readonly<Record<string, Schema>>;
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly allOf?: readonly Schema[];
}

/** Each key of a JSON Schema with the types and values that it takes, and whether it may be left out. */
export function schemaFacts(root: Schema): readonly string[] {
  const walk = (schema: Schema, at: string, followed: readonly string[]): readonly string[] => {
    const { $ref, properties = {}, required = [], additionalProperties: others, items } = schema;
    if ($ref !== undefined) {
      const target = root.$defs?.[$ref.replace("#/$defs/", "")];
      if (!target) throw new Error(`the schema has no ${$ref}`);
      return followed.includes($ref) ? [] : walk(target, at, [...followed, $ref]);
    }
    const values = schema.enum ?? ("const" in schema ? [schema.const] : ["*"]);
    const types = [schema.type ?? []].flat().flatMap((type) => (type === "number" ? [type, "integer"] : type));
    return [
      ...types.flatMap((type) => values.map((value) => `${at || "."}: ${type} = ${value}`)),
      ...[schema.anyOf, schema.oneOf, schema.allOf].flatMap((some = []) =>
        some.flatMap((one) => walk(one, at, followed)),
      ),
      ...Object.entries(properties).flatMap(([key, one]) => [
        `${at}.${key}${required.includes(key) ? "" : " is optional"}`,
        ...walk(one, `${at}.${key}`, followed),
      ]),
      ...(typeof others === "object" ? walk(others, `${at}.*`, followed) : []),
      ...(items ? walk(items, `${at}[]`, followed) : []),
    ];
  };
  return distinct(walk(root, "", []));
}

/** The exit code of a step, and its text or the keys and types of its JSON. The keys of an event follow its name. */
export function outputFacts({ words, isText, dependsOnHost }: Step, code: number, stdout: string): readonly string[] {
  if (isText) return [`exits ${code}`, `prints ${JSON.stringify(stdout.replace(addedLines, ""))}`];
  if (!words.includes("--json") && !stdout.startsWith("{")) return [`exits ${code}`];
  const isDocument = /^[{[]\n/.test(stdout);
  const documents = (isDocument ? [stdout] : stdout.split("\n").filter((line) => line.startsWith("{"))).map((text) =>
    JSON.parse(text),
  );
  const keys = documents.flatMap((one) => keysIn(one, one.event ?? ""));
  return dependsOnHost ? distinct(keys.map((key) => key.replace(/: .*/, ""))) : [`exits ${code}`, ...distinct(keys)];
}

/** A key whose value is `null` or empty is recorded without a type: it says only that the key exists. */
function keysIn(value: unknown, at: string): readonly string[] {
  if (Array.isArray(value)) return value.length === 0 ? [at] : value.flatMap((one) => keysIn(one, `${at}[]`));
  if (value === null) return [at];
  if (typeof value !== "object") return [`${at}: ${typeof value}`];
  const entries = Object.entries(value);
  return entries.length === 0 ? [at] : entries.flatMap(([key, one]) => keysIn(one, `${at}.${key}`));
}

function distinct(facts: readonly string[]): readonly string[] {
  return [...new Set(facts)].sort();
}
