import type { SpecProblem } from "../types.ts";
import { entriesOf, type MapTree, type Path, problemAt, type ScalarTree, type Tree, textOf } from "./tree.ts";

/** Reads a text file beside the cluster file; `undefined` if there is none. */
type ReadBeside = (path: string) => Promise<string | undefined>;

/** Gives each of the `files` of `host` that is a copy of one here its content, in place of `from`. */
export async function fillFiles(
  tree: MapTree,
  read: ReadBeside,
): Promise<{ readonly tree: MapTree; readonly problems: readonly SpecProblem[] }> {
  const problems: SpecProblem[] = [];
  const groups = entriesOf(tree.entries.get("groups")?.node).map(([name]): Path => ["groups", name]);
  let filled: Tree = tree;
  for (const place of [[], ...groups])
    filled = await changedAt(filled, [...place, "host", "files"], async (files) => {
      if (files.kind !== "list") return files;
      const items = files.items.map((item, index) =>
        fill(item, [...place, "host", "files", index], { read, problems }),
      );
      return { ...files, items: await Promise.all(items) };
    });
  return { tree: filled.kind === "map" ? filled : tree, problems };
}

async function fill(
  item: Tree,
  place: Path,
  { read, problems }: { readonly read: ReadBeside; readonly problems: SpecProblem[] },
): Promise<Tree> {
  const entry = item.kind === "map" && !item.entries.has("content") ? item.entries.get("from") : undefined;
  const from = textOf(entry?.node);
  if (item.kind !== "map" || !entry || entry.node.kind !== "scalar" || !from) return item;
  const text = await read(from).catch(() => undefined);
  if (text === undefined || text.includes("\uFFFD")) {
    problems.push(
      problemAt(entry.node.place, [...place, "from"], `there is no text file ${from} beside the cluster file`),
    );
    return item;
  }
  const content: ScalarTree = { ...entry.node, value: text, text, plain: false, soft: false, textPlace: undefined };
  const others = [...item.entries].filter(([key]) => key !== "from");
  return { ...item, entries: new Map([...others, ["content", { ...entry, node: content }]]) };
}

/** The tree with another value at a path; as it is if there is nothing. */
async function changedAt(tree: Tree, [step, ...rest]: Path, change: (value: Tree) => Promise<Tree>): Promise<Tree> {
  if (step === undefined) return await change(tree);
  const entry = tree.kind === "map" ? tree.entries.get(String(step)) : undefined;
  if (tree.kind !== "map" || !entry) return tree;
  const node = await changedAt(entry.node, rest, change);
  return { ...tree, entries: new Map(tree.entries).set(String(step), { ...entry, node }) };
}
