import { mkdir } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { JumpingClock } from "../support/jumping-clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";

it("commands on a swarm that was never made name the command that makes it", async () => {
  await using folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  const clock = new JumpingClock(Date.now());
  const belt = async (line: string, code = 0) => {
    const run = await runInProcess(folder.path, line.split(" "), { clock });
    expect(run.code, run.output).toBe(code);
    return run.output;
  };
  await belt("cluster new shop --provider world");
  expect(await belt("swarm status", 1)).toContain("next: Create a machine for it first: belt create SIZE NAME\n");
  await belt("create 1gb node[1:2] --yes");
  for (const line of ["swarm status", "swarm tokens", "swarm promote node1", "evacuate node1 --yes", "recover"])
    expect(await belt(line, line === "recover" ? 2 : 1), line).toContain("next: Create it: belt swarm init node1\n");
});
