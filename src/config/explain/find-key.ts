import { nearest } from "../../util/text/nearest.ts";
import { allKeys, hasEntries, type Key, type Section } from "./keys.ts";

/** One key on the way to the key that was asked for. */
export interface Step {
  readonly key: Key;
  /** The name that the user gave to the entry below it, such as a group's; `undefined` for a placeholder. */
  readonly entry: string | undefined;
}

/** A key, with the keys that it is below, from the top of the file. */
export interface FoundKey extends Step {
  readonly above: readonly Step[];
}

type Match = (word: string, keys: readonly Key[]) => Key | undefined;

const exactly: Match = (word, keys) => keys.find(({ name }) => name === word);

const roughly: Match = (word, keys) => {
  const names = keys.map(({ name }) => name);
  return exactly(nearest(word, names) ?? "", keys);
};

/**
 * The key at a path as people write it. The name of a group or host may be a real one, a placeholder (`NAME`, `*`, `<group>`) or
 * left out, and so may the index of a list (`.0`, `[0]`, `[]`). A path into a free map, such as `engine.daemon.debug`, gives the map.
 */
export function findKey(file: Section, path: string): FoundKey | undefined {
  return descend(file, wordsOf(path), exactly);
}

/** The paths of the keys that a path may have meant, if it is mistyped or lacks its sections; the closest kind of match only. */
export function similarKeys(file: Section, path: string): readonly string[] {
  const words = wordsOf(path);
  const keys = allKeys(file);
  const endingIn = (end: string): readonly string[] =>
    keys.filter((key) => `.${plainPath(key)}`.endsWith(`.${end.toLowerCase()}`)).map((key) => key.path);
  const corrected = descend(file, words, roughly);
  const last = words.at(-1) ?? "";
  const names = keys.map(({ name }) => name);
  const guesses = [
    endingIn(words.join(".")),
    corrected ? [corrected.key.path] : [],
    endingIn(last),
    endingIn(nearest(last, names) ?? ""),
  ];
  return guesses.find((paths) => paths.length > 0) ?? [];
}

/** The innermost section that a path begins with, if any. */
export function sectionAbove(file: Section, path: string): Key | undefined {
  const words = wordsOf(path);
  const keys = words.map((_, index) => descend(file, words.slice(0, index + 1), exactly)?.key);
  return keys.findLast((key) => key?.section !== undefined);
}

function plainPath({ path }: Key): string {
  return path.replace(/\.NAME|\[\]/g, "").toLowerCase();
}

/** Messages quote unusual names, as in `overrides."node[1:2]"`. The dots of a range such as `node1..3` separate no keys. */
function wordsOf(path: string): readonly string[] {
  return path
    .replaceAll('"', "")
    .replace(/\[\d*\](?=\.|$)/g, ".0")
    .split(/(?<![.\\])\.(?!\.)/);
}

function descend(section: Section, [word = "", ...rest]: readonly string[], match: Match): FoundKey | undefined {
  const key = match(word, section.keys);
  if (!key) return undefined;
  const below = key.section;
  if (!below) return rest.length === 0 || hasEntries(key.schema) ? { key, entry: undefined, above: [] } : undefined;
  for (const { entry, words } of readings(below, rest)) {
    if (words.length === 0) return { key, entry, above: [] };
    const found = descend(below, words, match);
    if (found) return { ...found, above: [{ key, entry }, ...found.above] };
  }
  return undefined;
}

interface Reading {
  readonly entry: string | undefined;
  readonly words: readonly string[];
}

/** What the words after a section's key may be: its keys at once, or first an index or a name. */
function readings({ kind, keys }: Section, words: readonly string[]): readonly Reading[] {
  const [first, ...rest] = words;
  const direct = { entry: undefined, words };
  if (first === undefined || kind === "map") return [direct];
  if (kind === "list") return [/^(?:\d+|\*)$/.test(first) ? { entry: undefined, words: rest } : direct];
  const named = { entry: /^[a-z0-9]/.test(first) ? first : undefined, words: rest };
  // A group may be called like one of its keys, but `groups.size` asks for the key.
  return exactly(first, keys) ? [direct, named] : [named];
}
