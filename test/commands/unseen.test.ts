import { expect, it } from "vitest";
import { whollyUnseen } from "../../src/core/plan/missing-machines.ts";
import { groupsOf, openInWorld } from "../support/in-world.ts";

const signal = new AbortController().signal;

it("makes no second set of machines, and forgets none, while the provider shows another account", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node1"));
  await all.up();
  const { machines } = all.world();
  all.change(() => ({ machines: {} }));
  all.news();

  const unseen = { code: "guard.unseen", message: expect.stringContaining("had mg1,node1") };
  await expect(all.up()).rejects.toMatchObject(unseen);
  await expect(all.with((cluster) => cluster.down({}, signal))).rejects.toMatchObject(unseen);
  const { findings } = await all.with((cluster) => cluster.plan({}, signal));
  expect(findings).toContainEqual(expect.objectContaining({ what: expect.stringContaining("had mg1,node1") }));
  expect(all.news()).toEqual([]);

  all.change(() => ({ machines }));
  expect(await all.up()).toMatchObject({ kind: "unchanged" });
});

it("forgets a cluster whose machines were deleted without belt if asked to", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node1"));
  await all.up();
  all.change(() => ({ machines: {} }));
  expect(await all.with((cluster) => cluster.down({ forget: true }, signal))).toMatchObject({ kind: "done" });
  expect(await all.up()).toMatchObject({ kind: "done" });
});

it("says that it forgot a cluster even if nothing of it was left", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node1"));
  await all.up();
  all.change(() => ({ machines: {}, shared: [] }));
  const forgotten = await all.with((cluster) => cluster.down({ forget: true }, signal));
  expect(forgotten).toMatchObject({ kind: "done" });
});

it("speaks of accounts and regions only where the provider has any", () => {
  const memory = { made: ["mg1"], met: new Set(["mg1"]), open: [] };
  const hint = (plugin: { readonly policy?: string }) =>
    whollyUnseen({ name: "shop", provider: "one" }, memory, { listed: 0, plugin })?.problem.hint;
  expect(hint({ policy: "{}" })).toMatch(/^Check the account and region that belt uses\. If the machines are gone: /);
  expect(hint({})).toMatch(/^If the machines are gone: .* belt down shop --forget$/);
});
