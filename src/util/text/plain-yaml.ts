import { isAlias, isMap, isScalar, isSeq, LineCounter, parseAllDocuments, type YAMLMap } from "yaml";

/** The documents in a text of YAML or JSON, or its first syntax error. */
export type PlainYaml =
  | {
      readonly kind: "documents";
      readonly documents: readonly unknown[];
      /** The keys that a later one of the same map replaces, each with its line. */
      readonly replaced: readonly string[];
    }
  | { readonly kind: "error"; readonly line: number; readonly message: string };

/** Merge keys copy, so a short text could stand for very many entries. */
const mostMerged = 1_000_000;

interface Walk {
  readonly anchors: Map<string, unknown>;
  readonly replaced: string[];
  readonly lineOf: (node: unknown) => number;
  merged: number;
}

class Fault extends Error {
  readonly line: number;

  constructor(line: number, message: string) {
    super(message);
    this.line = line;
  }
}

/**
 * Reads YAML by others into plain values, with merge keys, and with none of its tags obeyed. Aliases share their anchor's value.
 *
 * @param schema with `failsafe` every scalar is text, so that a password such as `0123` keeps its spelling.
 */
export function parsePlainYaml(text: string, schema: "core" | "failsafe" = "core"): PlainYaml {
  const lines = new LineCounter();
  const lineAt = (offset: number): number => Math.max(1, lines.linePos(offset).line);
  const lineOf = (node: unknown): number => lineAt(isScalar(node) || isAlias(node) ? (node.range?.[0] ?? 0) : 0);
  try {
    const all = parseAllDocuments(text, { schema, uniqueKeys: false, lineCounter: lines, prettyErrors: false });
    const [error] = all.flatMap(({ errors }) => errors);
    if (error?.code === "RESOURCE_EXHAUSTION") throw new RangeError(error.message);
    if (error)
      throw new Fault(lineAt(error.pos[0]), error.code === "TAB_AS_INDENT" ? "a tab indents this line" : error.message);
    const walk: Walk = { anchors: new Map(), replaced: [], lineOf, merged: 0 };
    return { kind: "documents", documents: all.map(({ contents }) => plain(contents, walk)), replaced: walk.replaced };
  } catch (error) {
    if (error instanceof Fault) return { kind: "error", line: error.line, message: error.message };
    if (error instanceof RangeError) return { kind: "error", line: 1, message: "it is nested too deeply" };
    throw error;
  }
}

/** The library's own conversion searches the document for each alias, and stops at a hundred of them. */
function plain(node: unknown, walk: Walk): unknown {
  if (isAlias(node)) {
    if (walk.anchors.has(node.source)) return walk.anchors.get(node.source);
    throw new Fault(walk.lineOf(node), `no anchor &${node.source} comes before this alias`);
  }
  if (!isScalar(node) && !isSeq(node) && !isMap(node)) return null;
  let value: unknown;
  if (isScalar(node)) value = node.value;
  else value = isSeq(node) ? node.items.map((item) => plain(item, walk)) : plainMap(node, walk);
  if (node.anchor) walk.anchors.set(node.anchor, value);
  return value;
}

function plainMap({ items }: YAMLMap, walk: Walk): object {
  const own = new Map<string, { readonly value: unknown; readonly key: unknown }>();
  const merged: unknown[] = [];
  for (const pair of items) {
    const [name, value] = [String(plain(pair.key, walk)), plain(pair.value, walk)];
    const earlier = own.get(name);
    if (earlier) walk.replaced.push(`${name} (line ${walk.lineOf(earlier.key)}: a later key replaces it)`);
    if (name === "<<") merged.push(value);
    else own.set(name, { value, key: pair.key });
  }
  const entries = new Map([...own].map(([name, { value }]) => [name, value]));
  for (const [name, value] of merged.flat().flatMap((map) => Object.entries(map ?? {}))) {
    if (++walk.merged > mostMerged) throw new Fault(walk.lineOf(items[0]?.key), "its merge keys copy too many values");
    if (!entries.has(name)) entries.set(name, value);
  }
  return Object.fromEntries(entries);
}
