import { spawnSync } from "node:child_process";
import { symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { temporaryFolder } from "./support/temporary.ts";

const repository = path.resolve(import.meta.dirname, "..");

/** Runs vitest itself on two files, of which one has this test. */
async function runWith(test, { leftOut = [], isStrict = true, specs = "" } = {}) {
  await using folder = await temporaryFolder();
  const summary = JSON.stringify(path.join(repository, "test/support/summary.ts"));
  const files = {
    "vitest.config.mjs": `import { Summary } from ${summary};
      const reporters = [new Summary(${JSON.stringify(leftOut)}, ${isStrict})];
      export default { cacheDir: "cache", test: { name: "own", globals: true, isolate: false, maxWorkers: 1, reporters } };`,
    "a.test.js": 'it("runs", () => expect(1).toBe(1));',
    "b.test.js": test,
  };
  for (const [name, text] of Object.entries(files)) await writeFile(path.join(folder.path, name), text);
  await symlink(path.join(repository, "node_modules"), path.join(folder.path, "node_modules"));
  const vitest = [path.join(repository, "node_modules/vitest/vitest.mjs"), "run", "--configLoader", "native"];
  const env = { ...process.env, BELT_API_SPECS: specs };
  return spawnSync(process.execPath, vitest, { cwd: folder.path, env, encoding: "utf8" });
}

it("a strict run names the slowest files, and passes with a test that the kernel cannot run", async () => {
  const { status, stdout } = await runWith('it("routes", ({ skip }) => skip("the kernel has no ip_vs"));');
  expect(stdout).toMatch(/^slowest files:\n( +[\d.]+ s {2}[ab]\.test\.js\n){2}/);
  expect(stdout).toContain("skipped: b.test.js > routes: the kernel has no ip_vs");
  expect(status).toBe(0);
});

it.each([
  [true, 1],
  [false, 0],
])("any other skipped test is named, and if the run is strict (%s) it ends with %i", async (isStrict, code) => {
  const { status, stdout } = await runWith('it.skipIf(true)("idles", () => {});', { isStrict });
  expect([status, stdout]).toEqual([code, expect.stringContaining("skipped: b.test.js > idles: no reason given")]);
});

it("a strict run fails if the host leaves a project out", async () => {
  const leftOut = [{ project: "own", files: 2, reason: "that need root" }];
  const { status, stdout } = await runWith('it("runs", () => expect(1).toBe(1));', { leftOut });
  expect([status, stdout]).toEqual([1, expect.stringContaining("left out: 2 files that need root")]);
});

const needsSpec = `import { findSpec } from ${JSON.stringify(path.join(repository, "test/support/clouds/specs.ts"))};
  it("conforms", ({ skip }) => skip(findSpec("cloud.json").why));`;

it.each([
  ["passes without API descriptions", "", "", 0, "conforms: needs the clouds' API descriptions"],
  ["fails if their folder is incomplete", ".", "", 1, "conforms: cloud.json is missing from ."],
  ["without them still fails for another skip", "", 'it.skip("idles");', 1, "idles: no reason given"],
])("a strict run %s", async (_, specs, more, code, line) => {
  const { status, stdout } = await runWith(needsSpec + more, { specs });
  expect([status, stdout]).toEqual([code, expect.stringContaining(`skipped: b.test.js > ${line}`)]);
});
