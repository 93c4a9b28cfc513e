import { rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { FakeClock } from "../support/clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";

const text = "version: 1\nname: dev\nprovider: world\ngroups:\n  hosts: { role: bare, machines: dev1 }\n";
let folder: Awaited<ReturnType<typeof temporaryFolder>>;
beforeEach(async () => {
  folder = await temporaryFolder();
});
afterEach(async () => {
  await folder[Symbol.asyncDispose]();
});
const belt = (line: string) => runInProcess(folder.path, line.split(" "), { clock: new FakeClock() });

it.each([
  ["empty", "dev.yml"],
  ["missing", "dev.yml"],
  ["empty", "cluster.yml"],
])("with a journal that is %s, every command leads to belt refresh (brought up from %s)", async (state, file) => {
  await writeFile(path.join(folder.path, file), text);
  expect(await belt(`up ${file} --yes`)).toMatchObject({ code: 0 });
  const journal = path.join(folder.path, ".belt", "dev", "journal");
  await rm(journal);
  if (state === "empty") await writeFile(journal, "");
  for (const line of ["status", "ls", "down --yes", `up ${file} --yes`, "rm dev1 --yes"]) {
    const { code, output } = await belt(line);
    expect([line, code, output]).toEqual([
      line,
      1,
      expect.stringMatching(/the journal of dev .*\nnext: .*belt refresh/),
    ]);
  }
});
