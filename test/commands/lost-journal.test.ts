import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { z } from "zod";
import { findLostId } from "../../src/api/lost-journal.ts";
import { openDescribed, openNamed } from "../../src/api/open-cluster.ts";
import type { Cluster } from "../../src/api/types.ts";
import { loadSpec } from "../../src/core/load-spec.ts";
import { testDependencies } from "../support/dependencies.ts";
import { emptyMemory, memoryProvider } from "../support/memory-provider.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { aMachine } from "../support/world.ts";

const signal = new AbortController().signal;
const theirs = "c0ffee".repeat(5);

/** A folder whose cluster file has the name of a cluster that the provider has and this folder knows nothing of. */
async function folderBeside() {
  const folder = await temporaryFolder();
  const machines = [{ ...aMachine("mg1"), clusterId: theirs, clusterName: "shop", provider: "memory" }];
  const memory = { ...emptyMemory(), machines };
  const deps = testDependencies(folder.path, { providers: { memory: async () => memoryProvider(memory) } });
  const source = { kind: "file", path: path.join(folder.path, "cluster.yml") } as const;
  const group = "groups: { managers: { role: manager, machines: mg1 } }";
  await writeFile(source.path, `version: 1\nname: shop\nprovider: memory\n${group}\n`);
  const spec = await loadSpec(source, [], deps);
  const home = { path: path.join(folder.path, ".belt") };
  return {
    find: (id?: string) => findLostId(home, { spec, source, id }, deps, signal),
    open: (): Promise<Cluster> => openDescribed(home, { spec, source }, deps),
    keepKey: async () => {
      await mkdir(path.join(home.path, "shop/keys"), { recursive: true, mode: 0o700 });
      await writeFile(path.join(home.path, "shop/keys/ssh"), "a key", { mode: 0o600 });
    },
    [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose](),
  };
}

it("takes no cluster for its own that only has the same name, unless it is named by its id", async () => {
  await using folder = await folderBeside();
  await expect(folder.find()).rejects.toMatchObject({
    code: "state.foreign",
    hint: expect.stringContaining(`belt refresh --id ${theirs}`),
  });
  await using before = await folder.open();
  expect(before.id).not.toBe(theirs);
  await folder.find(theirs);
  await using after = await folder.open();
  expect(after.id).toBe(theirs);
});

it("finds the cluster whose keys are still here by its name", async () => {
  await using folder = await folderBeside();
  await folder.keepKey();
  await folder.find();
  await using cluster = await folder.open();
  expect(cluster.id).toBe(theirs);
});

it("the plan of a new cluster tells of one with the same name, which would go on beside it", async () => {
  await using folder = await folderBeside();
  await using cluster = await folder.open();
  const alike = (await cluster.plan({}, signal)).findings.filter(({ kind }) => kind === "namesake");
  expect(alike).toEqual([
    {
      kind: "namesake",
      code: "cluster.namesake",
      severity: "problem",
      subject: "memory",
      name: "memory",
      what: "already has a cluster named shop, which this folder does not manage: mg1",
      fix: `if it is yours and its .belt folder was lost: belt refresh --id ${theirs}`,
    },
  ]);
});

it("finds the cluster of a template, which later commands then know, too", async () => {
  await using folder = await temporaryFolder();
  const machines = [{ ...aMachine("mg1"), clusterId: theirs, clusterName: "quickstart", provider: "local" }];
  const memory = { ...emptyMemory(), machines };
  const local = { ...memoryProvider(memory), options: z.object({ image: z.string() }) };
  const deps = testDependencies(folder.path, { providers: { local: async () => local } });
  const home = { path: path.join(folder.path, ".belt") };
  const source = { kind: "template", name: "quickstart" } as const;
  const spec = await loadSpec(source, [], deps);
  await findLostId(home, { spec, source, id: theirs }, deps, signal);
  await using cluster = await openNamed(home, "quickstart", deps);
  expect([cluster.id, cluster.source]).toEqual([theirs, source]);
});
