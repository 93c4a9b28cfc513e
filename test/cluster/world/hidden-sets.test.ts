import { expect, test } from "vitest";
import { nothingGiven, readGiven } from "../../../src/cluster/world/given.ts";
import { testDependencies } from "../../support/dependencies.ts";

test("a key that was set to a credential is not dropped without a word", async () => {
  const notes: string[] = [];
  const deps = testDependencies("/nowhere", { emit: (event) => event.event === "note" && notes.push(event.message) });
  const source = { kind: "template", name: "quickstart" } as const;
  const sets = ["engine.proxy.http=http://bob:hunter2@10.9.9.9:1"];
  const { given } = await readGiven(source, { sets }, nothingGiven, deps);
  await readGiven(source, { sets }, given, deps);
  expect(notes).toEqual([]);
  await readGiven(source, { sets: [] }, given, deps);
  expect(notes).toEqual([expect.stringContaining("--set engine.proxy.http had a credential")]);
});
