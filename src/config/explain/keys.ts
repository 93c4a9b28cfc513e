import { DURATION } from "../../util/text/durations.ts";
import type { JsonSchema } from "../schema/json-schema.ts";
import { examples } from "./examples.ts";

/** One key of the cluster file, as `belt explain` and the reference describe it. */
export interface Key {
  readonly name: string;
  /** Its path, with `NAME` for a name that the user chooses and `[]` for each item of a list: `groups.NAME.host.files[].mode`. */
  readonly path: string;
  readonly schema: JsonSchema;
  readonly meaning: string;
  readonly isRequired: boolean;
  readonly default: Default | undefined;
  /** A valid value. A section has none, and neither may the option of a third-party provider. */
  readonly example: unknown;
  /** The keys below it, if it has known ones. */
  readonly section: Section | undefined;
}

/** What applies if the file leaves a key out: a value, or a rule in words. */
export type Default =
  { readonly kind: "value"; readonly value: unknown } | { readonly kind: "rule"; readonly text: string };

/** A map with known keys: the value of a key, each item of its list, or each entry under a name that the user chooses. */
export interface Section {
  readonly kind: "map" | "list" | "named";
  /** The path that its keys are below: `watch`, `host.files[]`, `groups.NAME`; empty for the file itself. */
  readonly path: string;
  readonly keys: readonly Key[];
}

/** The keys of a cluster file, from its JSON Schema. */
export function fileSection(schema: unknown): Section {
  return { kind: "map", path: "", keys: keysIn("", mapOf(schema)) };
}

/** Every key below a section, each followed by those below it. */
export function allKeys({ keys }: Section): readonly Key[] {
  return keys.flatMap((key) => [key, ...(key.section ? allKeys(key.section) : [])]);
}

/** The type of a value in words: `list of string`, `integer (1 to 100)`. `literal` marks values that are written as shown. */
export function typeOf(schema: JsonSchema, literal: (value: string) => string = String): string {
  const choices = choicesOf(schema);
  if (choices.length > 0) return choices.map((one) => literal(String(one))).join(", ");
  const either = listOf(schema["anyOf"]).map((one) => typeOf(mapOf(one), literal));
  if (either.length > 0) return [...new Set(either)].join(" or ");
  if (schema.type === "array") return `list of ${typeOf(mapOf(schema.items), literal)}`;
  if (schema.type === "object") return "map";
  if (schema["pattern"] === DURATION.source) return "duration";
  return `${String(schema.type ?? "any")}${boundsOf(schema)}`;
}

/** The only values that a key accepts; empty if it is not limited to a few. */
export function choicesOf(schema: JsonSchema): readonly unknown[] {
  return "const" in schema ? [schema["const"]] : listOf(schema["enum"]);
}

/** Whether a value is a map or a list, whose entries a path may name. */
export function hasEntries(schema: JsonSchema): boolean {
  return schema.type === "object" || schema.type === "array" || listOf(schema["anyOf"]).map(mapOf).some(hasEntries);
}

function keysIn(parent: string, map: JsonSchema): readonly Key[] {
  const required = listOf(map["required"]);
  return Object.entries(mapOf(map.properties)).map(([name, given]) => {
    const schema = mapOf(given);
    const path = parent === "" ? name : `${parent}.${name}`;
    const section = sectionOf(path, schema);
    const example = section ? undefined : exampleOf(path, schema);
    return { name, path, schema, ...described(schema), isRequired: required.includes(name), example, section };
  });
}

function sectionOf(path: string, schema: JsonSchema): Section | undefined {
  const places = [
    ["map", path, schema],
    ["list", `${path}[]`, schema.items],
    ["named", `${path}.NAME`, schema.additionalProperties],
  ] as const;
  return places
    .map(([kind, inner, map]) => ({ kind, path: inner, keys: keysIn(inner, mapOf(map)) }))
    .find(({ keys }) => keys.length > 0);
}

/** A description may end with `Default: …`, for a default that the schema cannot hold. */
function described(schema: JsonSchema): Pick<Key, "meaning" | "default"> {
  const description = String(schema["description"] ?? "").replace(/([^.])$/, "$1.");
  const [meaning = "", rule] = description.split(/ ?Default: /);
  if (rule !== undefined) return { meaning, default: { kind: "rule", text: rule.replace(/\.$/, "") } };
  const value = schema["default"];
  const isEmpty = value === undefined || (typeof value === "object" && Object.keys(value ?? {}).length === 0);
  return { meaning, default: isEmpty ? undefined : { kind: "value", value } };
}

function exampleOf(path: string, schema: JsonSchema): unknown {
  // A group's host and rollout have the keys of the cluster's.
  const listed = examples[path] ?? examples[path.replace(/^groups\.NAME\./, "")] ?? listOf(schema["examples"])[0];
  if (listed !== undefined) return listed;
  const usual = schema["default"];
  if (schema.type === "boolean") return usual !== true;
  return choicesOf(schema).find((one) => one !== usual) ?? (typeof usual === "object" ? undefined : usual);
}

function boundsOf({ minimum, maximum }: JsonSchema): string {
  // An integer without a bound of its own has that of JavaScript's numbers.
  const isBound = (value: unknown): boolean => typeof value === "number" && Math.abs(value) < Number.MAX_SAFE_INTEGER;
  return isBound(minimum) && isBound(maximum) ? ` (${minimum} to ${maximum})` : "";
}

function mapOf(value: unknown): JsonSchema {
  return typeof value === "object" && value !== null && !Array.isArray(value) ? (value as JsonSchema) : {};
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}
