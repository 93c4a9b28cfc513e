import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { temporaryFolder } from "../../support/temporary.ts";
import { typeBreaks } from "./compare-types.ts";
import { commandFacts, lostFacts, newRefusals, outputFacts, refusedCombinations, schemaFacts } from "./facts.ts";
import { openProject, type TypeSurface, typeSurface } from "./types.ts";

describe("the comparison of types", () => {
  const result = (type: string) => `export declare function f(): Promise<${type}>;`;
  const takes = (parameters: string) => `export declare function f(${parameters}): void;`;
  const cases: readonly (readonly [release: string, today: string, breaks: readonly string[]])[] = [
    [result("{ a: 1 }"), result("{ a: 1; b: 2 }"), []],
    [result("'a' | 'b'"), result("'a' | 'b' | 'c'"), []],
    [result("void"), result("string"), []],
    [takes("a: { x: 1 }"), takes("a: { x: number; y?: 2 }, b?: 3"), []],
    [takes("a: string"), takes("a: number, b: 1") + takes("a: string"), []],
    ["export type A = { next?: A };", "type B = { next?: B }; export type A = B;", []],
    ["export type A = 1; export const b = 1;", "export const b = 1;", ["type beltkit A is gone"]],
    [result("{ a?: 1; b: 2 }"), result("{ b: 2 }"), ["f() result.a is gone"]],
    [result("{ a: 1 }[]"), result("{ a?: 1 }[]"), ["f() result.a may now be undefined"]],
    [result("'a' | 'b'"), result("'a'"), ["f() result lost 'b'"]],
    [result("string"), result("number"), ["f() result lost string", "f() result may now be number"]],
    [result("{ k: 'a'; x: 1 } | { k: 'b' }"), result("{ k: 'a' } | { k: 'b'; x: 1 }"), ["f() result[k='a'].x is gone"]],
    [takes("a: 1"), takes("a: 1, b: 2"), ["f() parameter 2 is now required"]],
    [takes("a: 1, b: 2"), takes("a: 1"), ["f() parameter 2 is gone"]],
    [takes("a: string"), takes("a: 'x'"), ["f() parameter 1 lost string"]],
    [takes("a: { x: 1 }"), takes("a: { x: 1; y: 2 }"), ["f() parameter 1.y is now required"]],
    [takes("a: () => void"), takes("a: () => string"), ["f() parameter 1() result lost void"]],
    [takes("a: (x: { y: 1 }) => void"), takes("a: (x: { z: 1 }) => void"), ["f() parameter 1() parameter 1.y is gone"]],
    ["export class A { a = 1; static b = 1 }", "export class A {}", ["A.a is gone", "typeof A.b is gone"]],
    ["export interface A { a: 1 }", "export interface A { a: 1; b: 2 }", ["A.b is now required"]],
    ["export interface HandedOut { a: 1 }", "export interface HandedOut { a: 1; b: 2 }", []],
    [`interface HandedOut { a: 1 } ${takes("a: HandedOut")}`, takes("a: { b: 2 }"), ["HandedOut.a is gone"]],
    ["export interface HandedOut { a: 1 }", "export interface HandedOut { b: 2 }", ["HandedOut.a is gone"]],
  ];

  const surfaces = new Map<string, TypeSurface>();
  beforeAll(async () => {
    await using folder = await temporaryFolder();
    const sources = [...new Set(cases.flatMap((one) => [one[0], one[1]]))];
    const checkout = (source: string) => path.join(folder.path, String(sources.indexOf(source)));
    for (const source of sources) {
      await mkdir(path.join(checkout(source), "src/conformance"), { recursive: true });
      await writeFile(path.join(checkout(source), "src/index.ts"), source);
      await writeFile(path.join(checkout(source), "src/conformance/index.ts"), "export {};");
    }
    const tsconfig = path.join(folder.path, "tsconfig.json");
    await writeFile(tsconfig, JSON.stringify({ compilerOptions: { strict: true, types: [], lib: ["es2020"] } }));
    using compiler = openProject(tsconfig);
    for (const source of sources) surfaces.set(source, typeSurface(compiler.project, checkout(source)));
  });

  test.each(cases)("%s, then %s: %j", (release, today, breaks) => {
    const [before, after] = [surfaces.get(release), surfaces.get(today)];
    expect(before && after && typeBreaks(before, after, ["HandedOut"])).toEqual(breaks);
  });
});

describe("the comparison of facts finds", () => {
  const command = (usage: string, ...options: Parameters<typeof commandFacts>[0]["options"]) =>
    ({ name: "x", usage, options, json: "none" }) as const;
  const option = (flags: string, more = {}) => ({ flags, summary: "", ...more });

  test("a lost spelling, value or number of arguments", () => {
    const release = command("[a]", option("-f, --follow"), option("--to <x>"), option("--as <x>", { choices: ["a"] }));
    const today = command("<a> [b]", option("--follow"), option("--to <x>", { choices: ["a"] }), option("--as <x>"));
    expect(lostFacts(commandFacts(release), commandFacts(today))).toEqual([
      "belt x takes 0 arguments",
      "belt x -f",
      "belt x --to = *",
    ]);
  });

  test("a refused combination of the release's own options", () => {
    const commands = commandFacts(command("", option("--a"), option("--b <x>")));
    const today = command("", option("--a", { excludes: ["--b", "--c"] }), option("--b <x>", { needs: "--c" }));
    expect(newRefusals({ commands, refused: [] }, refusedCombinations(today))).toEqual([
      "belt x --a with --b",
      "belt x --b without --c",
    ]);
  });

  test("a key of a schema that is gone, required or narrower", () => {
    const properties = { a: { type: "string" }, b: { type: "string", enum: ["x", "y"] }, c: { type: "integer" } };
    const today = { properties: { b: { type: "string", enum: ["x"] }, c: { type: "number" } }, required: ["c"] };
    expect(lostFacts(schemaFacts({ properties }), schemaFacts(today))).toEqual([
      ".a is optional",
      ".a: string = *",
      ".b: string = y",
      ".c is optional",
    ]);
  });

  test("another exit code, and a JSON key that is gone or of another type", () => {
    const facts = (code: number, event: object) => outputFacts({ words: ["--json"] }, code, JSON.stringify(event));
    const release = facts(0, { event: "end", a: null, b: [], c: 1, d: [{ e: "" }], f: null });
    expect(lostFacts(release, facts(6, { event: "end", a: { x: 1 }, b: [1], c: "1", d: [{}] }))).toEqual([
      "exits 0",
      "end.c: number",
      "end.d[].e: string",
      "end.f",
    ]);
  });
});
