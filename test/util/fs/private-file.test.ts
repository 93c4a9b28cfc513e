import { chmod, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { readPrivateFile } from "../../../src/util/fs/files.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const uid = process.getuid?.() ?? 0;

it.each([
  [0o600, uid, undefined],
  [0o400, uid, undefined],
  [0o644, uid, /others can read .*ssh \(mode 0644\)/],
  [0o640, uid, /others can read/],
  [0o602, uid, /others can read/],
  [0o600, uid + 1, /belongs to another user/],
])("a private key with mode %o, read by %i", async (mode, reader, refused) => {
  await using folder = await temporaryFolder();
  const file = path.join(folder.path, "ssh");
  await writeFile(file, "key");
  await chmod(file, mode);
  const reading = readPrivateFile(file, reader);
  if (refused === undefined) expect(await reading).toBe("key");
  else
    await expect(reading).rejects.toMatchObject({
      code: "state.exposed",
      message: expect.stringMatching(refused),
      hint: expect.stringMatching(new RegExp(`(chmod 600|chown ${reader}) ${file}$`)),
    });
});

it("is nothing where it is not there", async () => {
  await using folder = await temporaryFolder();
  expect(await readPrivateFile(path.join(folder.path, "ssh"))).toBeUndefined();
});
