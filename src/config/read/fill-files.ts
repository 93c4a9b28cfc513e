import { isBeltError } from "../../util/errors.ts";
import type { SpecProblem } from "../types.ts";
import {
  changedAt,
  groupNames,
  itemsOf,
  lookUp,
  type MapTree,
  type Path,
  problemAt,
  type ScalarTree,
  type Tree,
  textOf,
} from "./tree.ts";

/** Reads a text file beside the cluster file; `undefined` if there is none. */
type ReadBeside = (path: string) => Promise<string | undefined>;

/** Gives each of the `files` of `host` that is a copy of one here its content, in place of `from`. */
export async function fillFiles(
  tree: MapTree,
  read: ReadBeside,
): Promise<{ readonly tree: MapTree; readonly problems: readonly SpecProblem[] }> {
  const problems: SpecProblem[] = [];
  let filled = tree;
  for (const owner of [[], ...groupNames(tree).map((name) => ["groups", name])]) {
    const path = [...owner, "host", "files"];
    const filling = itemsOf(lookUp(tree, path)).map((item, index) => fill(item, [...path, index], read, problems));
    const items = await Promise.all(filling);
    filled = changedAt(filled, path, (files) => (files.kind === "list" ? { ...files, items } : files));
  }
  return { tree: filled, problems };
}

async function fill(item: Tree, path: Path, read: ReadBeside, problems: SpecProblem[]): Promise<Tree> {
  const entry = item.kind === "map" && !item.entries.has("content") ? item.entries.get("from") : undefined;
  const from = textOf(entry?.node);
  if (item.kind !== "map" || !entry || entry.node.kind !== "scalar" || !from) return item;
  const text = await read(from).catch((error: unknown) => (isBeltError(error, "usage.invalid") ? error : undefined));
  if (typeof text !== "string" || text.includes("\uFFFD")) {
    const message = typeof text === "object" ? text.message : `there is no text file ${from} beside the cluster file`;
    problems.push(problemAt(entry.node.place, [...path, "from"], message));
    return item;
  }
  const content: ScalarTree = { ...entry.node, value: text, text, plain: false, soft: false, textPlace: undefined };
  const others = [...item.entries].filter(([key]) => key !== "from");
  return { ...item, entries: new Map([...others, ["content", { ...entry, node: content }]]) };
}
