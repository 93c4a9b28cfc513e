import type { SpecProblem } from "../types.ts";

/** A place in the cluster file, or in the words of a `--set`. Lines and columns count from 1. */
export interface Place {
  readonly file: string;
  readonly line: number;
  readonly column: number;
  readonly lineText: string;
}

/** A single YAML value. */
export type Scalar = string | number | boolean | null;

/** A cluster file as a tree whose nodes have their places. */
export type Tree = ScalarTree | MapTree | ListTree;

export interface ScalarTree {
  readonly kind: "scalar";
  /** The value by YAML's rules. */
  readonly value: Scalar;
  /** The value as text, used if a string is wanted and {@link soft} is set. */
  readonly text: string;
  /** Whether it was written without quotes, on one line. */
  readonly plain: boolean;
  /** Whether the text came from a variable or a `--set` without quotes, so that the schema decides its type. */
  readonly soft: boolean;
  readonly place: Place;
  /** The place of the text's first character, if the text is literally in the file. */
  readonly textPlace: Place | undefined;
}

export interface MapTree {
  readonly kind: "map";
  readonly entries: ReadonlyMap<string, Entry>;
  readonly place: Place;
}

export interface ListTree {
  readonly kind: "list";
  readonly items: readonly Tree[];
  readonly place: Place;
}

/** One key of a map with its value. */
export interface Entry {
  readonly keyPlace: Place;
  /** The place of the key's first character, after a quote if there is one. */
  readonly keyTextPlace: Place;
  readonly node: Tree;
}

/** Keys and indexes from the top of the file. */
export type Path = readonly (string | number)[];

/** The part of the tree at a path, if there is one. */
export function lookUp(tree: Tree | undefined, path: Path): Tree | undefined {
  return path.reduce<Tree | undefined>((node, step) => childOf(node, step), tree);
}

/** The key at a path with its value, if the file has it. */
export function entryAt(tree: Tree | undefined, path: Path): Entry | undefined {
  const parent = lookUp(tree, path.slice(0, -1));
  return parent?.kind === "map" ? parent.entries.get(String(path.at(-1))) : undefined;
}

/** The entries of a map; empty for anything else. */
export function entriesOf(tree: Tree | undefined): readonly (readonly [string, Entry])[] {
  return tree?.kind === "map" ? [...tree.entries] : [];
}

/** The text of a string, or of a value that may be read as one. */
export function textOf(tree: Tree | undefined): string | undefined {
  if (tree?.kind !== "scalar") return undefined;
  return tree.soft || typeof tree.value === "string" ? tree.text : undefined;
}

/** The place of a path: its value, else its key, else its nearest parent in the file. */
export function placeOf(tree: Tree, path: Path): Place {
  const node = lookUp(tree, path);
  if (node?.kind === "scalar") return node.place;
  const entry = entryAt(tree, path);
  if (entry !== undefined) return entry.keyPlace;
  if (node !== undefined || path.length === 0) return node?.place ?? tree.place;
  return placeOf(tree, path.slice(0, -1));
}

/** The place of the character at `offset` of a scalar's text; the scalar's start if the text is not literally in the file. */
export function placeInText(scalar: ScalarTree, offset: number): Place {
  const { textPlace, place } = scalar;
  return textPlace === undefined ? place : { ...textPlace, column: textPlace.column + offset };
}

/** A problem at a place. */
export function problemAt(place: Place, path: Path, message: string): SpecProblem {
  const { file, line, column, lineText } = place;
  return { file, line, column, key: formatPath(path), message, lineText };
}

/** `swarm.addressPools[0].base`; keys with other characters are quoted. */
export function formatPath(path: Path): string {
  return path.reduce<string>((text, step) => {
    if (typeof step === "number") return `${text}[${step}]`;
    const key = /^[\w-]+$/.test(step) ? step : JSON.stringify(step);
    return text === "" ? key : `${text}.${key}`;
  }, "");
}

function childOf(node: Tree | undefined, step: string | number): Tree | undefined {
  if (node?.kind === "map") return node.entries.get(String(step))?.node;
  if (node?.kind === "list") return node.items[Number(step)];
  return undefined;
}

/** A problem with the value at a path. */
export function problemIn(tree: Tree, path: Path, message: string): SpecProblem {
  return problemAt(placeOf(tree, path), path, message);
}

/** A problem with the key at a path. */
export function keyProblemIn(tree: Tree, path: Path, message: string): SpecProblem {
  return problemAt(entryAt(tree, path)?.keyPlace ?? placeOf(tree, path), path, message);
}

/** The items of a list; empty for anything else. */
export function itemsOf(tree: Tree | undefined): readonly Tree[] {
  return tree?.kind === "list" ? tree.items : [];
}

/** The names of the file's groups. */
export function groupNames(tree: Tree): readonly string[] {
  return entriesOf(lookUp(tree, ["groups"])).map(([name]) => name);
}

/** The provider of a group: its own, or else the cluster's. */
export function providerOf(tree: Tree, group: string): string | undefined {
  return textOf(lookUp(tree, ["groups", group, "provider"])) ?? textOf(lookUp(tree, ["provider"]));
}

/** A map with another value at a path of keys; as it is if there is nothing. */
export function changedAt<T extends Tree>(
  tree: T,
  [key, ...rest]: readonly string[],
  change: (value: Tree) => Tree,
): T {
  const entry = key === undefined ? undefined : entryAt(tree, [key]);
  if (tree.kind !== "map" || key === undefined || !entry) return tree;
  const node = rest.length === 0 ? change(entry.node) : changedAt(entry.node, rest, change);
  return { ...tree, entries: new Map(tree.entries).set(key, { ...entry, node }) };
}

/** The value of an unquoted word in YAML 1.2's core schema: null, a boolean, a number, or else the word itself. */
export function typedScalar(text: string): Scalar {
  if (/^(?:|~|null|Null|NULL)$/.test(text)) return null;
  if (/^(?:true|True|TRUE)$/.test(text)) return true;
  if (/^(?:false|False|FALSE)$/.test(text)) return false;
  if (/^[-+]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][-+]?[0-9]+)?$/.test(text)) return Number(text);
  if (/^0o[0-7]+$|^0x[0-9a-fA-F]+$/.test(text)) return Number(text);
  return text;
}
