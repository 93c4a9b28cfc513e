import { readdir, readFile } from "node:fs/promises";
import path from "node:path";
import * as fc from "fast-check";
import { expect } from "vitest";
import { isBeltError } from "../../src/util/errors.ts";

/** Texts as an attacker would choose them: paths, options, lines of scripts, names that every object has. */
const word = fc.constantFrom(
  ...["../../victim", "/etc/passwd", "..", "", "a/b", "a\0b", "-oProxyCommand=touch victim", "a;touch victim", "dev"],
  ...[
    "x\nlink delete lo",
    "$(touch victim)",
    "__proto__",
    "constructor",
    "x".repeat(100_000),
    "victim",
    "ssh",
    "node2",
  ],
);
const number = fc.constantFrom(-1, 0, 1, 1.5, 1e308, 2 ** 52, 2 ** 53);
/** Anything else: wrong types, sizes, nesting. */
const value = fc.oneof(word, number, fc.constantFrom("DEEP", "MANY", null, true, [], {}, [[]]), fc.jsonValue());

/** A document as text, with what is too deep or too long for anything else put in at last. */
export function written(document: unknown): string {
  const deep = `${"[".repeat(100_000)}${"]".repeat(100_000)}`;
  return JSON.stringify(document)
    .replaceAll('"DEEP"', deep)
    .replaceAll('"MANY"', `[${'"x/y",'.repeat(20_000)}1]`);
}

/** A place in a document, chosen by numbers, and what is put there: where it `fits`, only a text for a text, a number for a number. */
export const change = fc.record({
  steps: fc.array(fc.nat(30), { minLength: 1, maxLength: 6 }),
  fits: fc.boolean(),
  word,
  number,
  value,
});
type Change = typeof change extends fc.Arbitrary<infer T> ? T : never;

export function changed(document: unknown, one: Change): unknown {
  const [step = 0, ...steps] = one.steps;
  const keys = typeof document === "object" && document !== null ? Object.keys(document) : [];
  const key = keys[step % Math.max(1, keys.length)];
  if (typeof document !== "object" || document === null || key === undefined) return instead(document, one);
  const old: unknown = Reflect.get(document, key);
  const inner = steps.length === 0 && !one.fits ? one.value : changed(old, { ...one, steps });
  if (Array.isArray(document)) return document.with(Number(key), inner);
  return { ...document, [key]: inner };
}

function instead(old: unknown, { fits, word, number, value }: Change): unknown {
  if (!fits) return value;
  if (typeof old === "number") return number;
  return typeof old === "string" ? word : old;
}

/** What a call gives, or `undefined` where it refuses with a sentence and a way out. */
export async function unlessRefused<T>(work: () => Promise<T>): Promise<T | undefined> {
  try {
    return await work();
  } catch (error) {
    if (!isBeltError(error) || error.code === "internal") throw error;
    expect(error.message.length).toBeLessThan(100_000);
    expect(error.hint).toBeTruthy();
    return undefined;
  }
}

/** Every file below a folder with its content, but for what is in one of its folders. */
export async function filesBut(folder: string, own: string): Promise<Readonly<Record<string, string>>> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => !entry.isDirectory()).map((one) => path.join(one.parentPath, one.name));
  const others = files.filter((file) => !file.startsWith(`${own}${path.sep}`));
  return Object.fromEntries(await Promise.all(others.map(async (file) => [file, await readFile(file, "latin1")])));
}
