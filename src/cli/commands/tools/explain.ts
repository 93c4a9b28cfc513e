import { type FoundKey, findKey, sectionAbove, similarKeys } from "../../../config/explain/find-key.ts";
import { allKeys, choicesOf, fileSection, type Key, type Section, typeOf } from "../../../config/explain/keys.ts";
import { defaultText, type YamlLine, yamlOf } from "../../../config/explain/yaml.ts";
import { type CodeExplanation, errorCodes } from "../../../util/error-codes.ts";
import { BeltError } from "../../../util/errors.ts";
import { editDistance, nearest } from "../../../util/text/nearest.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodeOf } from "../../exit-code.ts";
import { printJson, printText } from "../../output.ts";
import { type Paint, painter } from "../../render/paint.ts";
import { explainedTerm, helpWidth, wrapText } from "../../render/wrap.ts";

/** Explains a key or a section of the cluster file, or an error code. */
export const explain: CliCommand = {
  usage: "[key]",
  details:
    "For a key of the cluster file, prints its meaning, type, default and an example. For a section, prints commented YAML to paste into the file. For an error code, prints its meaning, its exit code and what to do. Without an argument, lists the sections. In a path, write a group's name or NAME, and an index or [] for an item of a list.",
  examples: [
    ["belt explain", "List the sections of the cluster file"],
    ["belt explain watch.restartAfter", "One key"],
    ["belt explain groups.workers.size", "A key of a group"],
    ["belt explain hetzner", "A provider's options, as commented YAML"],
    ["belt explain guard.quorum", "An error code"],
  ],
  json: "document",
  completes: "topics",
  run: async (call, context) => {
    const file = fileSection(await context.library.schema());
    const [topic] = call.args;
    // Messages print a colon after a key, which is easily copied with it.
    if (topic) printTopic(context, file, topic.replace(/[.:]$/, ""));
    else printIndex(context, file);
  },
};

/** Everything that `belt explain` takes, for completion. */
export function topicsOf(schema: unknown): readonly string[] {
  const paths = allKeys(fileSection(schema)).map(({ path }) => path.replaceAll("[]", ""));
  return [...new Set([...paths, ...errorCodes.map(({ code }) => code)])];
}

interface Page {
  readonly width: number;
  readonly paint: Paint;
}

function pageOf({ io, paint }: CliContext): Page {
  return { width: helpWidth(io.columns), paint: paint.stdout };
}

function printIndex(context: CliContext, file: Section): void {
  if (context.globals.json) {
    printJson(context, { keys: file.keys.map(keyJson), errorCodes: errorCodes.map(codeJson) });
    return;
  }
  const page = pageOf(context);
  const list = (heading: string, keys: readonly Key[]): string => {
    const rows = keys.map(({ name, meaning }) => [name, meaning.split(/(?<=\.) (?=[A-Z])/)[0] ?? ""] as const);
    return `${page.paint("bold", heading)}\n${terms(rows, page)}`;
  };
  const sections = file.keys.filter(({ section }) => section);
  const single = file.keys.filter(({ section }) => !section);
  const more = terms(
    [
      ["belt explain watch", "A section, as commented YAML"],
      ["belt explain watch.restartAfter", "One key"],
      ["belt explain guard.quorum", "An error code"],
    ],
    page,
  );
  const parts = [list("Sections of the cluster file", sections), list("Other top-level keys", single)];
  printText(context, [...parts, `${page.paint("bold", "For details")}\n${more}`].join("\n\n"));
}

function printTopic(context: CliContext, file: Section, topic: string): void {
  // `engine.install` is both a key and an error code.
  const found = findKey(file, topic);
  const code = errorCodes.find((one) => one.code === topic);
  if (!found && !code) throw unknownTopic(file, topic);
  if (context.globals.json) {
    printJson(context, { key: found ? foundJson(found) : null, errorCode: code ? codeJson(code) : null });
    return;
  }
  const page = pageOf(context);
  const parts = [...(found ? [keyText(found, page)] : []), ...(code ? [codeText(code, page)] : [])];
  printText(context, parts.join("\n\n"));
}

function keyText(found: FoundKey, page: Page): string {
  const { key } = found;
  if (key.section) return yamlText(yamlOf(found), page);
  const facts = [
    [choicesOf(key.schema).length > 1 ? "One of:" : "Type:", typeOf(key.schema)],
    ["Default:", defaultText(key) ?? (key.isRequired ? "none; the key is required" : "not set")],
  ] as const;
  const example = yamlOf(found).map((line) => ({ ...line, indent: `  ${line.indent}` }));
  return [
    `${page.paint("bold", key.path)}\n${wrapText(key.meaning, page.width)}`,
    terms(facts, page, ""),
    ...(key.example === undefined ? [] : [`Example:\n${yamlText(example, page)}`]),
  ].join("\n\n");
}

function codeText(entry: CodeExplanation, page: Page): string {
  const { code, meaning, exitCode, fix } = codeJson(entry);
  const heading = `${page.paint("bold", code)} (error code; belt exits with ${exitCode})`;
  return `${heading}\n${wrapText(meaning, page.width)}\n\n${wrapText(`What to do: ${fix}`, page.width)}`;
}

/** Only comments are wrapped. A setting that is commented out has no space after the `#`, to tell it from them. */
function yamlText(lines: readonly YamlLine[], { width, paint }: Page): string {
  const shown = lines.flatMap(({ kind, indent, text }) => {
    if (kind !== "comment") return [`${indent}${kind === "unset" ? "#" : ""}${text}`];
    const wrapped = text === "" ? [] : wrapText(text, width - indent.length - 2).split("\n");
    return wrapped.map((line) => `${indent}${paint("dim", `# ${line}`)}`);
  });
  return shown.join("\n");
}

function terms(rows: readonly (readonly [term: string, meaning: string])[], { width }: Page, margin = "  "): string {
  const indent = margin.length + Math.max(...rows.map(([term]) => term.length)) + 2;
  return rows.map(([term, text]) => explainedTerm(`${margin}${term}`.padEnd(indent), text, indent, width)).join("\n");
}

function keyJson(key: Key) {
  return {
    path: key.path,
    meaning: key.meaning,
    type: typeOf(key.schema),
    required: key.isRequired,
    default: key.default?.kind === "value" ? key.default.value : null,
    defaultText: defaultText(key) ?? null,
    example: key.example ?? null,
  };
}

function foundJson(found: FoundKey) {
  const yaml = yamlText(yamlOf(found), { width: helpWidth(undefined), paint: painter(false) });
  return { ...keyJson(found.key), keys: (found.key.section?.keys ?? []).map(keyJson), yaml: `${yaml}\n` };
}

function codeJson({ code, meaning, fix }: CodeExplanation) {
  return { code, meaning, exitCode: exitCodeOf(new BeltError(code, meaning)), fix };
}

function unknownTopic(file: Section, topic: string): BeltError {
  const message = `"${topic}" is neither a key of the cluster file nor an error code`;
  const [only, ...others] = similarTopics(file, topic);
  const section = sectionAbove(file, topic);
  const listing = section
    ? `\`belt explain ${section.path.replaceAll("[]", "")}\` prints the keys of that section.`
    : "`belt explain` lists the sections of the cluster file.";
  const guess =
    others.length > 0 ? `Did you mean one of these? ${[only, ...others].join(", ")}` : `Did you mean ${only}?`;
  return new BeltError("usage.invalid", message, { reason: "not-found", hint: only === undefined ? listing : guess });
}

function similarTopics(file: Section, topic: string): readonly string[] {
  const codes = errorCodes.map(({ code }) => code);
  const typed = topic.toLowerCase();
  const keys = similarKeys(file, topic);
  const byPart = codes.filter((code) => code.split(".").includes(typed));
  if (byPart.length > 0) return [...keys.filter((path) => path.toLowerCase().endsWith(`.${typed}`)), ...byPart];
  const code = nearest(topic, codes);
  if (code === undefined) return keys;
  const isCloser = (path: string): boolean => editDistance(typed, path.toLowerCase()) <= editDistance(typed, code);
  return keys.some(isCloser) ? keys : [code];
}
