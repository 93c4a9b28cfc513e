import { readdir, stat, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { logsIn, openLog } from "../../../src/util/fs/log-folder.ts";
import { temporaryFolder } from "../../support/temporary.ts";

let above: Awaited<ReturnType<typeof temporaryFolder>>;
let folder: string;
beforeEach(async () => {
  above = await temporaryFolder();
  folder = path.join(above.path, "log");
});
afterEach(() => above[Symbol.asyncDispose]());

const roomy = { files: 10, bytes: 1000 };

async function write(name: string, text: string, bounds = roomy): Promise<void> {
  const log = await openLog(folder, name, bounds);
  await log.append(text);
  await log.close();
}

const modeOf = async (file: string): Promise<number> => (await stat(file)).mode & 0o777;

it("only this user can read a log, whatever the umask is", async () => {
  const umask = process.umask(0);
  try {
    await write("1.log", "a\n");
  } finally {
    process.umask(umask);
  }
  expect([await modeOf(folder), await modeOf(path.join(folder, "1.log"))]).toEqual([0o700, 0o600]);
});

it("the oldest logs go once there are too many", async () => {
  for (const name of ["1.log", "2.log", "3.log", "4.log"]) await write(name, "a\n", { files: 2, bytes: 1000 });
  expect(await logsIn(folder)).toEqual(["4.log", "3.log", "2.log"]);
});

it("the oldest logs go once they are too big, and other files stay", async () => {
  await write("1.log", "a".repeat(600));
  await writeFile(path.join(folder, "0.txt"), "mine");
  await write("2.log", "a".repeat(600));
  await write("3.log", "a");
  expect((await readdir(folder)).sort()).toEqual(["0.txt", "2.log", "3.log"]);
});

it("no folder is made for a cluster that is gone", async () => {
  folder = path.join(above.path, "shop", "log");
  await expect(openLog(folder, "1.log", roomy)).rejects.toMatchObject({ code: "ENOENT" });
  expect(await readdir(above.path)).toEqual([]);
  expect(await logsIn(folder)).toEqual([]);
});
