import * as fc from "fast-check";
import { expect, it } from "vitest";
import { isCollection, parse, parseDocument } from "yaml";
import { setInClusterFile } from "../../src/config/edit/edit.ts";

/** A map as text, in one of the styles that people write. */
interface Written {
  readonly style: "braces" | "lines";
  readonly entries: readonly (readonly [key: string, value: string | Written])[];
}

const keys = fc.constantFrom("a", "b", "c");
const words = fc.constantFrom("1", "x", '"y z"', "", "~", "&n 5", "[1,2]", "|\n", "two\n  lines");
const { map } = fc.letrec<{ map: Written }>((tie) => ({
  map: fc.record({
    style: fc.constantFrom("braces", "lines"),
    entries: fc.uniqueArray(fc.tuple(keys, fc.oneof({ maxDepth: 3 }, words, tie("map"))), { selector: ([key]) => key }),
  }),
}));

function inBraces({ entries }: Written): string {
  const written = entries.map(([key, value]) => {
    if (typeof value !== "string") return `${key}: ${inBraces(value)}`;
    return `${key}: ${value.includes("\n") ? "x" : value}`;
  });
  return `{${written.join(",  ")}}`;
}

function inLines({ entries }: Written, indent = ""): string {
  const written = entries.map(([key, value]) => {
    const start = `${indent}# on ${key}\n${indent}${key}:`;
    if (value === "|\n") return `${start} |\n${indent}   text\n`;
    if (typeof value === "string") return `${start} ${value.replace("\n", `\n${indent}`)} # after ${key}\n`;
    if (value.style === "braces" || value.entries.length === 0) return `${start} ${inBraces(value)}\n`;
    return `${start}\n${inLines(value, `${indent}   `)}`;
  });
  return written.join("\n");
}

it("sets a key in a map of any style, and changes neither another value nor a comment", async () => {
  const path = fc.array(keys, { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.property(map, path, fc.constantFrom("new", "a, b}", 9), fc.boolean(), (written, at, value, isCut) => {
      const text = isCut ? inLines(written).trimEnd() : inLines(written);
      const document = parseDocument(text);
      const parents = at.slice(1).map((_, length) => document.getIn(at.slice(0, length + 1)));
      fc.pre(parents.every((parent) => parent === undefined || parent === null || typeof parent === "object"));
      fc.pre(parents.every((parent) => !Array.isArray(JSON.parse(JSON.stringify(parent ?? null)))));
      const changed = setInClusterFile(text, [[at, value]]);
      const expected = parse(text) ?? {};
      at.reduce((parent, key, depth) => {
        parent[key] = depth === at.length - 1 ? value : (parent[key] ?? {});
        return parent[key];
      }, expected);
      expect(parse(changed)).toEqual(expected);
      if (isCollection(document.getIn(at))) return; // its comments go with it
      for (const comment of text.match(/# on \w/g) ?? []) expect(changed).toContain(comment);
    }),
    { numRuns: 500 },
  );
});
