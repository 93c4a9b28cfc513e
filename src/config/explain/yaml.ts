import { stringify } from "yaml";
import { alternatives, companions, exampleNames, exampleNeighbors } from "./examples.ts";
import type { FoundKey, Step } from "./find-key.ts";
import { allKeys, choicesOf, type Key, type Section } from "./keys.ts";

/** One line of YAML before it is wrapped: a comment, a setting, or a setting that is commented out. */
export interface YamlLine {
  readonly kind: "comment" | "set" | "unset";
  /** The spaces before it. */
  readonly indent: string;
  readonly text: string;
}

/** Above this many keys, a section only names its inner sections. */
const mostKeys = 30;

/** A value as YAML on one line. */
export function inlineYaml(value: unknown): string {
  // In the style of flow, a text is quoted if it needs quotes anywhere, also between braces.
  const options = { collectionStyle: "flow", flowCollectionPadding: false, blockQuote: false, lineWidth: 0 } as const;
  return stringify(value, { ...options, doubleQuotedMinMultiLineLength: Number.POSITIVE_INFINITY }).trim();
}

/** The default of a key as one phrase; `undefined` if it has none. `literal` marks a value. */
export function defaultText(key: Key, literal: (value: string) => string = String): string | undefined {
  if (key.default?.kind !== "value") return key.default?.text;
  const { value } = key.default;
  return literal(typeof value === "string" ? value : inlineYaml(value));
}

/**
 * A key at its place in the file, beside the keys that it cannot do without. A single key has its example. A section has all its
 * keys with their meanings: required ones have an example, those with a default have that, and the others are commented out, so that
 * pasting the section turns on as little as possible.
 */
export function yamlOf({ key, entry, above }: FoundKey): readonly YamlLine[] {
  const [step, ...rest] = above;
  if (!step) return key.section ? sectionLines({ key, entry }, key.section) : [setting(key.name, key.example)];
  const inner = rest[0]?.key ?? key;
  const beside = neededKeys(step.key.section, inner).filter((one) => one !== inner && !one.section);
  const lines = yamlOf({ key, entry, above: rest });
  return nested(step, [...beside.map((one) => setting(one.name, exampleIn(step, one))), ...lines]);
}

function sectionLines(step: Step, section: Section): readonly YamlLine[] {
  const isBrief = allKeys(section).length > mostKeys;
  const neighbors = step.entry === undefined ? Object.entries(exampleNeighbors[step.key.path] ?? {}) : [];
  const before = neighbors.map(([name, value]) => setting(name, value));
  return [comment(step.key), ...nested(step, keyLines(step, section, isBrief), before)];
}

function keyLines(step: Step, section: Section, isBrief: boolean): readonly YamlLine[] {
  const needed = neededKeys(section);
  const chosen = section.keys.filter((key) => needed.includes(key) || key.default?.kind === "value");
  // A map without any key would be null, which is not valid.
  const set = chosen.length > 0 ? chosen : section.keys.filter(({ example }) => example !== undefined).slice(0, 1);
  return section.keys.flatMap((key): readonly YamlLine[] => {
    const isSet = set.includes(key);
    if (key.section && isBrief && !isSet) {
      const text = `${key.name}: ${key.meaning} See: \`belt explain ${key.path}\``;
      return [{ kind: "comment", indent: "", text }];
    }
    const value = isSet && key.default?.kind === "value" ? key.default.value : exampleIn(step, key);
    const inner = { key, entry: undefined };
    const lines = key.section ? nested(inner, keyLines(inner, key.section, isBrief)) : [setting(key.name, value)];
    return [comment(key), ...(isSet ? lines : lines.map(commentedOut))];
  });
}

/** The keys without which a map is not valid, if it has the key `wanted`. */
function neededKeys(section: Section | undefined, wanted?: Key): readonly Key[] {
  if (!section) return [];
  const oneOf = alternatives[section.path] ?? [];
  const chosen = oneOf.find((name) => name === wanted?.name) ?? oneOf[0];
  const companion = companions[wanted?.path ?? ""];
  return section.keys.filter(({ name, isRequired }) => isRequired || name === chosen || name === companion);
}

/** The example of a key in an entry. The name of the entry may suggest a choice: the group `managers` gets the role `manager`. */
function exampleIn({ entry }: Step, key: Key): unknown {
  return choicesOf(key.schema).find((choice) => entry?.startsWith(String(choice))) ?? key.example;
}

/** The lines of a map's keys below the key of its section. `before` are other entries of a map of names. */
function nested(
  { key, entry }: Step,
  lines: readonly YamlLine[],
  before: readonly YamlLine[] = [],
): readonly YamlLine[] {
  const under = (name: string, inner: readonly YamlLine[]) => [setting(name, undefined), ...inner.map(indented)];
  if (key.section?.kind === "named")
    return under(key.name, [...before, ...under(entry ?? exampleNames[key.path] ?? "NAME", lines)]);
  if (key.section?.kind !== "list") return under(key.name, lines);
  const first = lines.findIndex(({ kind }) => kind === "set");
  const item = lines.map((line, index) => {
    if (index === first) return { ...line, text: `- ${line.text}` };
    return index < first ? line : indented(line);
  });
  return under(key.name, item);
}

function setting(name: string, value: unknown): YamlLine {
  return { kind: "set", indent: "", text: `${inlineYaml(name)}:${value === undefined ? "" : ` ${inlineYaml(value)}`}` };
}

function comment(key: Key): YamlLine {
  const choices = choicesOf(key.schema);
  const byDefault = defaultText(key);
  const sentences = [
    key.meaning,
    choices.length > 1 ? `One of: ${choices.join(", ")}.` : "",
    key.isRequired ? "Required." : "",
    byDefault === undefined ? "" : `Default: ${byDefault}.`,
  ];
  return { kind: "comment", indent: "", text: sentences.filter((one) => one !== "").join(" ") };
}

function indented(line: YamlLine): YamlLine {
  return { ...line, indent: `  ${line.indent}` };
}

function commentedOut(line: YamlLine): YamlLine {
  return line.kind === "set" ? { ...line, kind: "unset" } : line;
}
