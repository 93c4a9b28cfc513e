import { isAlias, isMap, isNode, isScalar, isSeq, LineCounter, parseAllDocuments } from "yaml";

/** A scalar as its author wrote it. Its type is left open, since YAML 1.1 and 1.2 disagree about `yes` and `0440`. */
export interface PlacedText {
  readonly kind: "text";
  readonly text: string;
  readonly isPlain: boolean;
  /** The nearest key above it. */
  readonly key: string;
  /** The scalar with its quotes, and the line where that begins. */
  readonly source: string;
  readonly line: number;
}

/** A key of a map, or an item of a list, whose `key` is empty. */
export interface PlacedEntry {
  readonly key: string;
  readonly line: number;
  readonly value: Placed;
  /** The offsets in the text at which its key begins and its value ends. */
  readonly range: readonly number[];
}

/** A map or a list. */
export interface PlacedCollection {
  readonly kind: "map" | "list";
  readonly entries: readonly PlacedEntry[];
  /** The offsets in the text at which it begins and ends, without its anchor. */
  readonly range: readonly number[];
}

/** A value in a YAML file. Aliases and merge keys share the entries of their anchor. */
export type Placed = PlacedText | PlacedCollection;

/** A YAML document with the line of everything in it. */
export interface PlacedYaml {
  readonly root: Placed;
  /** Each scalar that is not a key, once. */
  readonly texts: readonly PlacedText[];
}

/** Merge keys copy, so a short text could stand for very many entries. */
const mostMerged = 1_000_000;

/** Reads the first document of a file that another program judges: faults of syntax are passed over. `undefined` if it is too large. */
export function parsePlacedYaml(content: string): PlacedYaml | undefined {
  const lineCounter = new LineCounter();
  const anchors = new Map<string, Placed>();
  const texts: PlacedText[] = [];
  let merged = 0;
  const rangeOf = (node: unknown): readonly number[] => (isNode(node) && node.range) || [0, 0];
  const lineOf = (node: unknown): number => lineCounter.linePos(rangeOf(node)[0] ?? 0).line;
  const entry = (key: string, at: unknown, node: unknown, under = key): PlacedEntry => ({
    key,
    line: lineOf(at),
    value: place(node, under),
    range: [rangeOf(at)[0] ?? 0, rangeOf(node)[1] ?? 0],
  });
  const build = (node: unknown, key: string): Placed => {
    const range = rangeOf(node).slice(0, 2);
    if (isSeq(node)) return { kind: "list", range, entries: node.items.map((item) => entry("", item, item, key)) };
    if (isMap(node)) {
      const all = node.items.map((pair) => entry(String(pair.key), pair.key, pair.value));
      const inherited = all.flatMap(({ key, value }) => (key === "<<" ? mergedFrom(value) : []));
      merged += inherited.length;
      if (merged > mostMerged) throw new RangeError("too many merged keys");
      const byKey = new Map([...inherited, ...all].map((one) => [one.key, one]));
      byKey.delete("<<");
      return { kind: "map", range, entries: [...byKey.values()] };
    }
    const [text, isPlain] = isScalar(node)
      ? [String(node.value ?? ""), node.type === "PLAIN" && !node.tag]
      : ["", true];
    const [start, end] = range;
    const placed = { kind: "text", text, isPlain, key, source: content.slice(start, end), line: lineOf(node) } as const;
    texts.push(placed);
    return placed;
  };
  const place = (node: unknown, key: string): Placed => {
    const placed = (isAlias(node) && anchors.get(node.source)) || build(node, key);
    if (isNode(node) && !isAlias(node) && node.anchor) anchors.set(node.anchor, placed);
    return placed;
  };
  try {
    const [first] = parseAllDocuments(content, {
      schema: "failsafe",
      uniqueKeys: false,
      prettyErrors: false,
      lineCounter,
    });
    return {
      root: place(first?.contents, ""),
      texts,
    };
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** What a merge key brings, with the entries that win at the end. */
function mergedFrom(value: Placed): readonly PlacedEntry[] {
  const maps = value.kind === "list" ? value.entries.map((item) => item.value).toReversed() : [value];
  return maps.flatMap((map) => (map.kind === "map" ? map.entries : []));
}
