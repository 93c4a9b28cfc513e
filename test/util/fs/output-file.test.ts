import { execFileSync } from "node:child_process";
import { lstat, readFile } from "node:fs/promises";
import path from "node:path";
import { expect, test } from "vitest";
import { writeOutputFile } from "../../../src/util/fs/files.ts";
import { temporaryFolder } from "../../support/temporary.ts";

test("output replaces a regular file, and no special one", async () => {
  await using folder = await temporaryFolder();
  const [file, pipe] = [path.join(folder.path, "file"), path.join(folder.path, "pipe")];
  for (const text of ["old", "new"]) await writeOutputFile(file, text);
  expect(await readFile(file, "utf8")).toBe("new");
  execFileSync("mkfifo", [pipe]);
  await expect(writeOutputFile(pipe, "new")).rejects.toMatchObject({ code: "disk.refused" });
  expect((await lstat(pipe)).isFIFO()).toBe(true);
});
