import { expect, test } from "vitest";
import { accepting, groupsOf, openInWorld } from "../support/in-world.ts";

const signal = new AbortController().signal;

test("new machines whose private interface comes late join all the same", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node1"), { lateInterfaces: { mg1: 20_000, node1: 90_000 } });
  expect(await all.up()).toMatchObject({ kind: "done", failures: [] });
  expect(await all.up()).toMatchObject({ kind: "unchanged" });
});

test("one whose interface does not come fails alone, with a hint that works", async () => {
  const traits = { hasPower: true, lateInterfaces: { node1: 86_400_000 } };
  await using all = await openInWorld(groupsOf("mg1", "node[1:2]"), traits);
  const { failures } = await all.up();
  expect(failures).toMatchObject([
    { machine: "node1", error: { hint: expect.stringContaining("belt restart node1, then belt up") } },
  ]);
  const restarted = await all.with(({ machines }) => machines.restart(["node1"], accepting, signal));
  expect(restarted).toMatchObject({ failures: [] });
  expect(await all.up()).toMatchObject({ kind: "done", failures: [] });
});
