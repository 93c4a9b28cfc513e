import { writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, test } from "vitest";
import { noVariables, readVariables } from "../../src/core/variables.ts";
import { testDependencies } from "../support/dependencies.ts";
import { temporaryFolder } from "../support/temporary.ts";

test("a key that was set to a credential is not dropped without a word", async () => {
  const notes: string[] = [];
  const deps = testDependencies("/nowhere", { emit: (event) => event.event === "note" && notes.push(event.message) });
  const source = { kind: "template", name: "quickstart" } as const;
  const sets = ["engine.proxy.http=http://bob:hunter2@10.9.9.9:1"];
  const { given } = await readVariables(source, { sets }, noVariables, deps);
  await readVariables(source, { sets }, given, deps);
  expect(notes).toEqual([]);
  await readVariables(source, { sets: [] }, given, deps);
  expect(notes).toEqual([expect.stringContaining("--set engine.proxy.http held a credential")]);
});

test("a registry's password is not stored, whatever its variable is called, and may change", async () => {
  await using folder = await temporaryFolder();
  const source = { kind: "file", path: path.join(folder.path, "cluster.yml") } as const;
  const engine = `engine: { registries: [{ server: registry.example, username: "\${WHO}", password: "\${REG}" }] }`;
  await writeFile(
    source.path,
    `version: 1\nname: shop\nprovider: local\n${engine}\ngroups: { all: { role: manager, machines: mg1 } }\n`,
  );
  const withPassword = (REG: string) => testDependencies(folder.path, { env: { WHO: "bob", REG } });
  const { given } = await readVariables(source, { sets: [] }, noVariables, withPassword("hunter2"));
  expect(given).toEqual({ sets: [], env: { WHO: "bob" }, hidden: ["REG"] });
  const { spec } = await readVariables(source, { sets: [] }, given, withPassword("hunter3"));
  expect(spec.engine.registries?.[0]?.password.reveal()).toBe("hunter3");
  const typed = await readVariables(source, { sets: ["REG=hunter4"] }, given, withPassword(""));
  expect(typed.given).toEqual(given);
});
