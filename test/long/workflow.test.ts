import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";

it("actionlint accepts the manual's workflow for GitHub", ({ skip }) => {
  const page = readFileSync(new URL("../../docs/pipelines.md", import.meta.url), "utf8");
  const [, input] = /^```yaml\n([^`]+)/m.exec(page);
  const { error, status, stdout } = spawnSync("actionlint", ["-"], { input, encoding: "utf8" });
  if (error) skip("needs actionlint in the PATH; conda-forge has it");
  expect([status, stdout]).toEqual([0, ""]);
});
