import { mkdir, readdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, test } from "vitest";
import { BeltError } from "../../../src/util/errors.ts";
import { diskFault, onDisk } from "../../../src/util/fs/disk-faults.ts";
import {
  appendLines,
  createFileOnce,
  holdNewFile,
  makeFolder,
  readTextIfThere,
  writeFileAtomic,
} from "../../../src/util/fs/files.ts";
import { makePrivateFolder } from "../../../src/util/fs/private-folder.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const errno = (code: string): Error => Object.assign(new Error(`${code}: said by the system`), { code });

describe("what the disk refuses is a sentence with the path and a way out", () => {
  test.each([
    ["ENOSPC", "disk.full", "cannot write /a/b: no space left on the disk", "df -h /a"],
    ["EDQUOT", "disk.full", "cannot write /a/b: the disk quota is used up", "quota"],
    ["EROFS", "disk.refused", "cannot write /a/b: its file system is read-only", "findmnt -T /a"],
    ["EACCES", "disk.refused", "no permission to write /a/b", "ls -ld /a /a/b"],
    ["EPERM", "disk.refused", "no permission to write /a/b", "ls -ld /a /a/b"],
    ["EISDIR", "disk.refused", "/a/b is a folder, not a file", "Use the path of a file"],
    ["ENOTDIR", "disk.refused", "one of its parent folders is a file", "another path"],
    ["ENAMETOOLONG", "disk.refused", "the path is too long for the file system: /a/b", "shorter"],
    ["EIO", "disk.refused", "cannot write /a/b: the disk reported an I/O error", "dmesg"],
  ])("%s", async (code, beltCode, says, hint) => {
    const failing = onDisk("write", "/a/b", async () => {
      throw errno(code);
    });
    await expect(failing).rejects.toMatchObject({
      code: beltCode,
      message: expect.stringContaining(says),
      hint: expect.stringContaining(hint),
      cause: { code },
    });
  });

  test("but for what callers tell apart, and what was told already", () => {
    const told = new BeltError("disk.full", "told");
    for (const error of [errno("ENOENT"), errno("EEXIST"), told, "x"])
      expect(diskFault("write", "/a/b", error)).toBe(error);
  });
});

describe("a path in the way", () => {
  const refused = (says: RegExp) => ({ code: "disk.refused", message: expect.stringMatching(says) });

  test("is told by all that write, under the name of the file that was meant", async () => {
    await using folder = await temporaryFolder();
    const taken = path.join(folder.path, "taken");
    const below = path.join(folder.path, "file", "below");
    const long = path.join(folder.path, "n".repeat(250));
    await mkdir(path.join(taken, "full"), { recursive: true });
    await writeFile(path.join(folder.path, "file"), "");
    await expect(writeFileAtomic(taken, "x")).rejects.toMatchObject(refused(/taken is a folder/));
    await expect(appendLines(taken, "x")).rejects.toMatchObject(refused(/taken is a folder/));
    await expect(readTextIfThere(taken)).rejects.toMatchObject(refused(/taken is a folder/));
    await expect(makeFolder(below)).rejects.toMatchObject(refused(/cannot write .*below: one of its parent folders/));
    await expect(createFileOnce(long, "x")).rejects.toMatchObject(refused(/too long for the file system: .*n$/));
    await expect(holdNewFile(long, "x", 0)).rejects.toMatchObject(refused(/too long for the file system: .*n$/));
    expect(await readdir(folder.path)).toEqual(["file", "taken"]);
  });

  test("is one that is too long for the sockets in it, and one that is not there", async () => {
    await using folder = await temporaryFolder();
    const deep = path.join(folder.path, "deep".repeat(20));
    await mkdir(deep);
    const none = path.join(folder.path, "none");
    await expect(makePrivateFolder([deep, none])).rejects.toMatchObject({
      ...refused(/cannot create a temporary folder: .*deep and .*none do not exist, or their paths are too long/),
      hint: "Set TMPDIR to an existing folder with a short path, such as /tmp.",
    });
    await using made = await makePrivateFolder([deep, none, folder.path]);
    expect(path.dirname(made.path)).toBe(folder.path);
    expect(await readdir(deep)).toEqual([]);
  });
});
