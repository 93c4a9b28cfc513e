import { readFileSync } from "node:fs";
import path from "node:path";
import { parse, stringify } from "yaml";
import { z } from "zod";
import type { JsonSchema } from "../../src/config/schema/json-schema.ts";
import { fullSchema } from "../../src/core/load-spec.ts";
import { providers } from "../../src/providers/registry.ts";
import { anchorOf, code, table } from "./markdown.ts";

/** One key of the cluster file: its path with `NAME` for names of the user's own, and `[]` for each item of a list. */
export interface Key {
  readonly path: string;
  readonly schema: JsonSchema;
  readonly isRequired: boolean;
  /** A valid value; `undefined` for a map with known keys, which have their own. */
  readonly example: unknown;
}

/** A map of the cluster file with known keys. */
export interface Block {
  readonly path: string;
  readonly meaning: string;
  readonly keys: readonly Key[];
}

const flow = { collectionStyle: "flow", flowCollectionPadding: false, lineWidth: 0 } as const;

const examples = z
  .record(z.string(), z.unknown())
  .parse(parse(readFileSync(path.join(import.meta.dirname, "examples.yml"), "utf8")));

/** The page about every key of the cluster file, from the schema that files are checked with. */
export async function clusterFilePage(): Promise<string> {
  const blocks = await clusterFileBlocks();
  return `${intro}\n${blocks.map((block) => section(block, blocks)).join("\n\n")}\n`;
}

/** All maps with known keys, the file itself first. */
export async function clusterFileBlocks(): Promise<readonly Block[]> {
  return blocksIn("", await fullSchema(providers));
}

const intro = `# Keys of the cluster file

Every key of \`cluster.yml\`. In paths, \`NAME\` stands for a name of your own, and \`[]\` for each item of a list. \`belt schema\`
prints the same as a JSON Schema, for completion and checks in an editor.
`;

function section({ path: place, meaning, keys }: Block, blocks: readonly Block[]): string {
  const rows = keys.map(({ schema, isRequired, example, ...key }) => {
    const [text, byDefault] = splitDefault(schema);
    const name = code(key.path.slice(key.path.lastIndexOf(".") + 1));
    const below = blocks.find((block) => block.path !== "" && block.path.replace(/(\.NAME|\[\])$/, "") === key.path);
    const linked = below ? `[${name}](#${anchorOf(below.path)})` : name;
    const shown = below ? "" : code(stringify(example, flow).trim());
    return [linked, typeOf(schema), isRequired ? "required" : byDefault, text, shown];
  });
  const heading = place === "" ? "## The whole file" : `## ${code(place)}\n\n${meaning}`;
  return `${heading}\n\n${table(["key", "type", "default", "meaning", "example"], rows)}`;
}

function blocksIn(place: string, schema: JsonSchema): readonly Block[] {
  const required = listOf(schema["required"]);
  const keys = Object.entries(mapOf(schema.properties)).map(([name, given]) => {
    const own = mapOf(given);
    const isRequired = required.includes(name);
    const at = place === "" ? name : `${place}.${name}`;
    const ofCluster = examples[at.replace(/^groups\.NAME\./, "")]; // a group's own setting in place of the cluster's
    return { path: at, schema: own, isRequired, example: examples[at] ?? ofCluster ?? exampleOf(own) };
  });
  const below = keys.flatMap((key) => innerOf(key).flatMap(([inner, own]) => blocksIn(inner, own)));
  const [meaning] = splitDefault(schema);
  return keys.length === 0 ? below : [{ path: place, meaning, keys }, ...below];
}

/** The maps in a key's value: itself, the items of a list, or the values under names of the user's own. */
function innerOf({ path: place, schema }: Key): readonly (readonly [path: string, schema: JsonSchema])[] {
  const { description } = schema;
  const told = (own: unknown): JsonSchema => ({ description, ...mapOf(own) });
  return [
    [place, schema],
    [`${place}[]`, told(schema.items)],
    [`${place}.NAME`, told(schema.additionalProperties)],
  ].filter(([, own]) => Object.keys(mapOf(mapOf(own).properties)).length > 0) as [string, JsonSchema][];
}

/** A description often ends with the default in words; otherwise the schema has it. */
function splitDefault(schema: JsonSchema): readonly [meaning: string, byDefault: string] {
  const text = String(schema["description"] ?? "").replace(/([^.])$/, "$1.");
  const [meaning = "", words] = text.split(/ ?Default: (?=[^:]*$)/);
  if (words !== undefined) return [meaning, words.replace(/\.$/, "")];
  const value = schema["default"];
  const isEmpty = value === undefined || (typeof value === "object" && Object.keys(value ?? {}).length === 0);
  return [meaning, isEmpty ? "" : code(String(value))];
}

function typeOf(schema: JsonSchema): string {
  const choices = listOf(schema["enum"]);
  if (choices.length > 0) return choices.map((one) => code(String(one))).join(", ");
  if ("const" in schema) return code(String(schema["const"]));
  const either = listOf(schema["anyOf"]).map((one) => typeOf(mapOf(one)));
  if (either.length > 0) return [...new Set(either)].join(" or ");
  if (schema.type === "array") return `list of ${typeOf(mapOf(schema.items))}`;
  return schema.type === "object" ? "map" : String(schema.type ?? "any");
}

/** The example that follows from the type. */
function exampleOf(schema: JsonSchema): unknown {
  const usual = schema["default"];
  if ("const" in schema) return schema["const"];
  if (schema.type === "boolean") return usual !== true;
  const other = listOf(schema["enum"]).find((one) => one !== usual);
  if (other !== undefined) return other;
  return typeof usual === "object" ? undefined : usual;
}

function mapOf(value: unknown): JsonSchema {
  return typeof value === "object" && value !== null && !Array.isArray(value) ? (value as JsonSchema) : {};
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}
