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

it.each(["18.20.8", "25.9.0"])("on Node.js %s it says which one its package names, with code 1", async (version) => {
  const least = manifest.engines.node.replace(">=", "");
  await using folder = await temporaryFolder();
  const [older, main] = [path.join(folder.path, "older.cjs"), path.join(folder.path, "bin.js")];
  await writeFile(older, `Object.defineProperty(process.versions, "node", { value: "${version}" });`);
  await writeFile(path.join(folder.path, "package.json"), '{ "type": "module" }');
  await writeFile(main, program);
  const { status, stderr } = spawnSync(process.execPath, ["--require", older, main, "version"], { encoding: "utf8" });
  expect(stderr).toMatch(new RegExp(`^belt needs Node\\.js ${least} or newer; this is v\\S+ \\(/.*\\)\n$`));
  expect(status).toBe(1);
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
