import { spawnSync } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { stripTypeScriptTypes } from "node:module";
import path from "node:path";
import { Script } from "node:vm";
import { expect, it } from "vitest";
import manifest from "../package.json" with { type: "json" };
import { temporaryFolder } from "./support/temporary.ts";

const source = path.resolve(import.meta.dirname, "../src/bin.ts");
const program = stripTypeScriptTypes(await readFile(source, "utf8"));

it("the program starts as a plain script, which an old Node.js reads to its end", () => {
  const code = program.replace(/^#!.*/, "").replace(/^\s*\/\/.*$/gm, "");
  expect(() => new Script(code)).not.toThrow();
  expect(code).not.toMatch(/\?\.[^\d]|\?\?/); // Node.js 12, which Debian 11 has, reads neither
});

it.each([
  { what: "the sources", file: "bin.ts", version: "22.23.3", least: "24" },
  { what: "the built program", file: "bin.js", version: "22.12.0", least: "22.13" },
  { what: "the built program", file: "bin.js", version: "21.7.3", least: "22.13" },
  { what: "the built program", file: "bin.js", version: "20.18.3", least: "20.19" },
])("$what on Node.js $version say which one they need, with code 1", async ({ file, version, least }) => {
  await using folder = await temporaryFolder();
  const [older, main] = [path.join(folder.path, "older.cjs"), path.join(folder.path, file)];
  await writeFile(older, `Object.defineProperty(process.versions, "node", { value: "${version}" });`);
  await writeFile(path.join(folder.path, "package.json"), '{ "type": "module" }');
  await writeFile(main, program);
  const { status, stderr } = spawnSync(process.execPath, ["--require", older, main, "version"], { encoding: "utf8" });
  expect(stderr).toMatch(new RegExp(`^belt needs Node\\.js ${least} or newer; this is v\\S+ \\(/.*\\)\n$`));
  expect(status).toBe(1);
});

it("the built program needs what its package says", () => {
  expect(program).toContain(manifest.engines.node.replace(/^\^(\S+) \|\| >=(\S+)$/, '? "$1" : "$2"'));
});

it("schemas check what they are given without being compiled first", async () => {
  await using folder = await temporaryFolder();
  const watch = path.join(folder.path, "watch.cjs");
  const compiled = 'construct: (...words) => { console.error("compiled"); return Reflect.construct(...words); }';
  await writeFile(watch, `globalThis.Function = new Proxy(Function, { ${compiled} });`);
  const words = ["--require", watch, source, "cluster", "new", "--provider", "local", "shop"];
  const { status, stderr } = spawnSync(process.execPath, words, { cwd: folder.path, encoding: "utf8" });
  expect([status, stderr]).toEqual([0, expect.not.stringContaining("compiled")]);
});
