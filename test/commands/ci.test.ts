import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { parse } from "yaml";
import { allParts } from "../support/source-parts.ts";
import { temporaryFolder } from "../support/temporary.ts";

const root = path.resolve(import.meta.dirname, "../..");

/** Runs `.ci/run` after a script, in a clone whose steps only print their settings. summary.test.ts tests what those do. */
async function gateAfter(script: string) {
  await using folder = await temporaryFolder();
  const clone = `mkdir -p shared clone/.ci; cd clone; cp "$0" .ci/
    printf '#!/bin/sh\\necho "$1 strict=$BELT_TEST_STRICT specs=$BELT_API_SPECS"; [ "$1" != "\${FAILS-none}" ]' >npm
    chmod +x npm; cp npm install; cp npm renice
    ${script}
    PATH=$PWD:$PATH .ci/run`;
  const env = { PATH: process.env["PATH"] };
  return spawnSync("sh", ["-ec", clone, path.join(root, ".ci/run")], { cwd: folder.path, env, encoding: "utf8" });
}

it("the gate is strict in a clone without API descriptions, and ends with what it skipped", async () => {
  const { status, stdout } = await gateAfter("");
  expect([status, stdout]).toEqual([
    0,
    expect.stringMatching(/test strict=1 specs=\n.*\nSkipped: .*API descriptions.*\n$/),
  ]);
  expect((await gateAfter("export FAILS=test")).status).toBe(1);
});

it.each([
  ["beside the clone", "", /^test strict=1 specs=.*\/shared\/specs$/m],
  ["that BELT_API_SPECS names", "mkdir own; export BELT_API_SPECS=own", /^test strict=1 specs=own$/m],
])("the gate uses the API descriptions %s", async (_, script, line) => {
  const { status, stdout } = await gateAfter(`mkdir ../shared/specs; ${script}`);
  expect([status, stdout]).toEqual([0, expect.stringMatching(line)]);
  expect(stdout).not.toContain("Skipped");
});

it.each(["export BELT_API_SPECS=gone", "ln -s gone ../shared/specs"])(
  "the gate fails at once after %s",
  async (script) => {
    expect(await gateAfter(script)).toMatchObject({
      status: 2,
      stdout: "",
      stderr: expect.stringContaining("is not a folder"),
    });
  },
);

it("the scheduled workflow has a job for every part of the long tests", async () => {
  await using folder = await temporaryFolder();
  const { jobs } = parse(readFileSync(path.join(root, ".github/workflows/scheduled.yml"), "utf8"));
  const output = path.join(folder.path, "output");
  const { run } = jobs.parts.steps.find(({ id }) => id === "list");
  execFileSync("bash", ["-eo", "pipefail", "-c", run], { cwd: root, env: { ...process.env, GITHUB_OUTPUT: output } });
  expect(readFileSync(output, "utf8")).toBe(`parts=${JSON.stringify(allParts)}\n`);
  expect(jobs.long.strategy.matrix).toEqual({ part: expect.stringContaining("needs.parts.outputs.parts") });
});
