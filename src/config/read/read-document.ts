import {
  type Alias,
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  parseDocument,
  type YAMLError,
  type YAMLParseError,
} from "yaml";
import { messageOf } from "../../util/errors.ts";
import type { SpecProblem } from "../types.ts";
import {
  type Entry,
  type MapTree,
  type Path,
  type Place,
  problemAt,
  type Scalar,
  type ScalarTree,
  type Tree,
} from "./tree.ts";

/** A text parsed as YAML. If it is not a map of keys, `tree` is absent and a problem says why. */
export interface ReadDocument {
  readonly tree: MapTree | undefined;
  readonly problems: readonly SpecProblem[];
}

/** Limits far above any real cluster file, against files that exhaust memory (aliases of aliases, endless nesting). */
const MAX_CHARACTERS = 1_000_000;
const MAX_NODES = 50_000;
const MAX_DEPTH = 50;
const tooDeep = "is nested too deeply for a cluster file";

/** Ends the reading of a document that is beyond a limit. */
class LimitError extends Error {
  readonly place: Place;

  constructor(place: Place, message: string) {
    super(message);
    this.place = place;
  }
}

let last: { readonly file: string; readonly text: string; readonly read: ReadDocument } | undefined;

/**
 * Reads YAML 1.2 into a tree with places. All syntax errors and repeated keys are reported at once; never throws. The last text is
 * read only once: a command first looks whose file it is.
 */
export function readDocument(file: string, text: string): ReadDocument {
  if (last?.file !== file || last.text !== text) last = { file, text, read: readNew(file, text) };
  return last.read;
}

function readNew(file: string, text: string): ReadDocument {
  const top: Place = { file, line: 1, column: 1, lineText: text.split("\n", 1)[0]?.trimEnd() ?? "" };
  if (text.length > MAX_CHARACTERS) return refusal(top, "is too large for a cluster file");
  try {
    const lines = new LineCounter();
    const guarded = guardVariables(text);
    // Repeated keys are found below: the parser compares each key with all others of its map.
    const document = parseDocument(guarded.text, { lineCounter: lines, prettyErrors: false, uniqueKeys: false });
    const places = placesOf(file, text, lines);
    const exhausted = document.errors.filter(({ code }) => code === "RESOURCE_EXHAUSTION").map(({ pos }) => pos[0]);
    if (exhausted.length > 0) return refusal(places(Math.min(...exhausted)), tooDeep);
    const faults = [...worthReporting(document.errors), ...document.warnings];
    const ofLines = Map.groupBy(faults, ({ pos }) => lines.linePos(pos[0]).line);
    const problems = [...ofLines.values()].flatMap((some) => {
      const each = some.map((fault) => problemAt(places(fault.pos[0]), [], guarded.restore(describeSyntax(fault))));
      return (each[0] && unquotedName(each[0])) ?? each;
    });
    if (faults.length > 0) return { tree: undefined, problems };
    const walked = walkDocument({ document, text, places, restore: guarded.restore, problems: [], nodes: 0 }, top);
    return { tree: walked.tree, problems: [...problems, ...walked.problems] };
  } catch (error) {
    if (error instanceof LimitError) return refusal(error.place, error.message);
    return refusal(top, `cannot be read as YAML: ${messageOf(error)}`);
  }
}

/** Errors after which YAML's later ones mean nothing. */
const misleading: ReadonlySet<string> = new Set(["UNEXPECTED_TOKEN", "TAB_AS_INDENT"]);

/** Drops follow-up errors. */
function worthReporting(errors: readonly YAMLParseError[]): readonly YAMLParseError[] {
  const lostAt = Math.min(...errors.filter(({ code }) => misleading.has(code)).map(({ pos }) => pos[0]));
  const reported = errors.filter((error) => error.pos[0] <= lostAt);
  return reported.filter((error, index) => reported.findIndex(({ pos }) => pos[0] === error.pos[0]) === index);
}

function refusal(place: Place, message: string): ReadDocument {
  return { tree: undefined, problems: [problemAt(place, [], message)] };
}

/** Names of DNS that YAML takes for its own syntax. They explain all errors of their line. */
function unquotedName(place: Place): SpecProblem | undefined {
  const found = /(?<=^\s*|[{[,:-]\s+|[{[])(?:@|\*(?:\.[\w.-]+)?)(?=[:,\]}\s]|$)/.exec(place.lineText.slice(0, 1000));
  if (!found) return undefined;
  return problemAt({ ...place, column: found.index + 1 }, [], `YAML needs quotes around this name: "${found[0]}"`);
}

function describeSyntax(fault: YAMLError): string {
  if (/^Unexpected flow-seq-start at/.test(fault.message)) {
    return 'a bracket follows a word: put a range in quotes, such as "node[1:4]"';
  }
  if (fault.code === "TAB_AS_INDENT") return "a tab indents this line: use spaces, the only indentation in YAML";
  return fault.message.charAt(0).toLowerCase() + fault.message.slice(1);
}

type Places = (offset: number) => Place;

function placesOf(file: string, text: string, lines: LineCounter): Places {
  return (offset) => {
    const { line, col } = lines.linePos(Math.min(offset, text.length));
    const start = lines.lineStarts[line - 1] ?? 0;
    // Not searched for: a line may hold all labels of a cluster.
    const end = lines.lineStarts[line] ?? text.length;
    return { file, line, column: col, lineText: text.slice(start, end).trimEnd() };
  };
}

interface Walk {
  readonly document: Document;
  /** The file as it is written. */
  readonly text: string;
  readonly places: Places;
  readonly restore: (text: string) => string;
  readonly problems: SpecProblem[];
  nodes: number;
}

function walkDocument(walk: Walk, top: Place): ReadDocument {
  const contents = walk.document.contents;
  if (contents === null) return refusal(top, "is empty: a cluster file begins with version, name and provider");
  const tree = readNode(walk, contents, []);
  if (tree.kind === "map") return { tree, problems: walk.problems };
  const problem = problemAt(tree.place, [], "must be a map of keys, such as version: 1");
  return { tree: undefined, problems: [...walk.problems, problem] };
}

function readNode(walk: Walk, node: unknown, path: Path): Tree {
  walk.nodes += 1;
  if (path.length > MAX_DEPTH) throw new LimitError(walk.places(startOf(node)), tooDeep);
  if (walk.nodes > MAX_NODES)
    throw new LimitError(
      walk.places(startOf(node)),
      `has too many values for a cluster file: the limit of ${MAX_NODES} is reached here`,
    );
  if (isAlias(node)) return readAlias(walk, node, path);
  const place = walk.places(startOf(node));
  if (isSeq(node)) {
    return { kind: "list", place, items: node.items.map((item, index) => readNode(walk, item, [...path, index])) };
  }
  if (isMap(node)) {
    return { kind: "map", place, entries: readEntries(walk, node.items, path) };
  }
  return isScalar(node) ? readScalar(walk, node) : emptyScalar(place);
}

/**
 * The first of repeated keys counts; the others are reported. Entries from merge keys (`<<`) come after the map's own
 * keys, which have priority, and keep their original places.
 */
function readEntries(walk: Walk, pairs: readonly KeyAndValue[], path: Path): ReadonlyMap<string, Entry> {
  const entries = new Map<string, Entry>();
  for (const pair of pairs.filter((one) => !isMergeKey(one.key))) {
    const [key, entry] = readEntry(walk, pair, path) ?? [];
    if (key === undefined || entry === undefined) continue;
    if (entries.has(key)) walk.problems.push(problemAt(entry.keyPlace, [], `the key ${key} appears twice in this map`));
    else entries.set(key, entry);
  }
  for (const { value } of pairs.filter((one) => isMergeKey(one.key)))
    for (const [key, entry] of mergedEntries(walk, value, path)) if (!entries.has(key)) entries.set(key, entry);
  return entries;
}

/** YAML 1.1's merge key, which many files still use: <https://yaml.org/type/merge.html>. In quotes, it is an ordinary key. */
function isMergeKey(key: unknown): boolean {
  return isScalar(key) && key.value === "<<" && key.type === "PLAIN";
}

/** The entries of a map, or of several, of which earlier ones have priority. */
function mergedEntries(walk: Walk, value: unknown, path: Path): readonly (readonly [string, Entry])[] {
  const tree = readNode(walk, value, [...path, "<<"]);
  const maps = tree.kind === "list" ? tree.items : [tree];
  return maps.flatMap((map) => {
    if (map.kind === "map") return [...map.entries];
    walk.problems.push(
      problemAt(map.place, path, "<< merges maps only: write <<: *NAME, where &NAME is the anchor of a map"),
    );
    return [];
  });
}

interface KeyAndValue {
  readonly key: unknown;
  readonly value: unknown;
}

function readAlias(walk: Walk, alias: Alias, path: Path): Tree {
  const target = alias.resolve(walk.document);
  if (target !== undefined) return readNode(walk, target, path);
  const place = walk.places(startOf(alias));
  const unquoted = unquotedName(place);
  if (unquoted) walk.problems.push(unquoted);
  return emptyScalar(place);
}

function readEntry(walk: Walk, pair: KeyAndValue, path: Path): readonly [string, Entry] | undefined {
  const keyPlace = walk.places(startOf(pair.key));
  if (!isScalar(pair.key) || pair.key.value === null || pair.key.value === "") {
    walk.problems.push(problemAt(keyPlace, path, "a key must be a name; it cannot be empty, a list or a map"));
    return undefined;
  }
  const scalar = readScalar(walk, pair.key);
  const key = scalar.text;
  const node = pair.value === null ? emptyScalar(keyPlace) : readNode(walk, pair.value, [...path, key]);
  return [key, { keyPlace, keyTextPlace: scalar.textPlace ?? keyPlace, node }];
}

function readScalar(
  walk: Walk,
  node: Node & { readonly value: unknown; readonly source?: string; readonly type?: string },
): ScalarTree {
  const start = startOf(node);
  const place = walk.places(start);
  const raw = scalarOf(node.value);
  const value = typeof raw === "string" ? walk.restore(raw) : raw;
  const text = typeof value === "string" ? value : (node.source ?? String(value));
  const quoted = node.type === "QUOTE_DOUBLE" || node.type === "QUOTE_SINGLE";
  const from = quoted ? start + 1 : start;
  const literal = text !== "" && walk.text.startsWith(text, from) && !text.includes("\n");
  return {
    kind: "scalar",
    value,
    text,
    plain: node.type === "PLAIN",
    soft: false,
    place,
    textPlace: literal ? walk.places(from) : undefined,
  };
}

function emptyScalar(place: Place): ScalarTree {
  return { kind: "scalar", value: null, text: "", plain: true, soft: false, place, textPlace: undefined };
}

function scalarOf(value: unknown): Scalar {
  if (typeof value === "string" || typeof value === "number" || typeof value === "boolean") return value;
  return value === null || value === undefined ? null : String(value);
}

function startOf(node: unknown): number {
  return isScalar(node) || isMap(node) || isSeq(node) || isAlias(node) ? (node.range?.[0] ?? 0) : 0;
}

/** A text in which no `${…}` can break YAML's grammar, and the function that restores values read from it. */
export interface GuardedText {
  readonly text: string;
  readonly restore: (text: string) => string;
}

/** Unicode's private-use area, to which ASCII characters are shifted. */
const OFFSET = 0xe000;

/**
 * Makes `{ password: ${VAR} }` valid YAML, where a brace would otherwise start a map: the characters of each `${…}` are replaced
 * one for one with private-use characters, so that offsets stay the same. References with quotes or backslashes are left to
 * YAML's own quoting.
 */
export function guardVariables(text: string): GuardedText {
  if (/[\uE000-\uE07F]/.test(text)) return { text, restore: (same) => same };
  const guarded = text.replace(/\$\{[^}"'\\\r\n]*\}/g, (reference) => shift(reference, OFFSET));
  return { text: guarded, restore: (read) => read.replace(/[\uE000-\uE07F]+/g, (letters) => shift(letters, -OFFSET)) };
}

function shift(text: string, by: number): string {
  return [...text].map((char) => (isShiftable(char) ? String.fromCharCode(char.charCodeAt(0) + by) : char)).join("");
}

function isShiftable(char: string): boolean {
  const code = char.charCodeAt(0);
  return code < 0x80 || (code >= OFFSET && code < OFFSET + 0x80);
}
