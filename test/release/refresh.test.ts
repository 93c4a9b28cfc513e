import { mkdirSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { refresh } from "../../release/refresh.ts";
import { temporaryFolder } from "../support/temporary.ts";

/** A project that is built once, by a build that copies `src`. */
async function project() {
  const folder = await temporaryFolder();
  const at = (...parts: string[]) => path.join(folder.path, ...parts);
  mkdirSync(at("src"));
  for (const name of ["a", "b"]) writeFileSync(at("src", name), name);
  const contents = (part: string) =>
    Object.fromEntries(
      readdirSync(at(part))
        .filter((name) => !name.startsWith("."))
        .map((name) => [name, readFileSync(at(part, name), "utf8")]),
    );
  const builds = async (meanwhile = () => {}) => {
    let hasBuilt = false;
    await refresh(folder.path, ["src/*"], async (stage) => {
      for (const [name, text] of Object.entries(contents("src"))) writeFileSync(path.join(stage, name), text);
      hasBuilt = true;
      meanwhile();
    });
    return hasBuilt;
  };
  await builds();
  return { ...folder, at, contents, builds };
}

it("builds nothing from the same sources, whatever their times", async () => {
  await using one = await project();
  utimesSync(one.at("src/a"), 2 ** 31, 2 ** 31);
  expect(await one.builds()).toBe(false);
  expect(one.contents("dist")).toEqual({ a: "a", b: "b" });
});

it.each([
  ["a source is changed", "src/a", "changed"],
  ["a source is added", "src/c", "c"],
  ["a source is deleted", "src/b", undefined],
  ["a built file is deleted", "dist/b", undefined],
  ["a file is put among the built ones", "dist/c", "c"],
])("builds once when %s", async (_, file, text) => {
  await using one = await project();
  if (text === undefined) rmSync(one.at(file));
  else writeFileSync(one.at(file), text);
  expect([await one.builds(), await one.builds()]).toEqual([true, false]);
  expect(one.contents("dist")).toEqual(one.contents("src"));
});

it("keeps the last build while the next one runs, and if that fails", async () => {
  await using one = await project();
  writeFileSync(one.at("src/a"), "changed");
  const fail = () => {
    expect(one.contents("dist")).toEqual({ a: "a", b: "b" });
    throw new Error("a syntax error");
  };
  await expect(one.builds(fail)).rejects.toThrow("a syntax error");
  expect(readdirSync(one.at("dist")).sort()).toEqual([".built", "a", "b"]);
  expect(await one.builds()).toBe(true);
});
