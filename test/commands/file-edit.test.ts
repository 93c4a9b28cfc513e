import { expect, it } from "vitest";
import type { FileEdit } from "../../src/core/run/file-edit.ts";
import { groupsOf, openInWorld } from "../support/in-world.ts";

it.each<[string, FileEdit, RegExp]>([
  [
    "a value",
    { kind: "set", settings: [{ key: "limits.maxMachines", value: "lots" }] },
    /^limits\.maxMachines: .*"lots"$/,
  ],
  ["a word of several", { kind: "set", settings: [{ key: "drain.how", value: "slowly" }] }, /"slowly" is not one of/],
  ["a name", { kind: "groups", groups: new Map([["workers", ["mg1"]]]) }, /mg1/],
])("calls a wrong argument that, not a problem of the file: %s", async (_, edit, message) => {
  await using all = await openInWorld(groupsOf("mg1", "node1"));
  await all.up();
  const before = await all.file();
  const error = await all.with((cluster) => cluster.file.edit(edit)).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: "usage.invalid", message: expect.stringMatching(message) });
  expect(String(error)).not.toMatch(/cluster\.yml|\^|\n/);
  expect(await all.file()).toBe(before);
});
