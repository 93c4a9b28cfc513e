import path from "node:path";
import { expect, test } from "vitest";
import { accepting, groupsOf, openInWorld } from "../support/in-world.ts";
import { memoryStore } from "../support/memory-store.ts";

const signal = new AbortController().signal;

test("a command compacts a long journal, and the cluster is as before", async () => {
  const store = memoryStore();
  await using all = await openInWorld(groupsOf("mg1", "node[1:2]"), { hasPower: true }, store);
  await all.up();
  const lines = store.journal(path.join(await all.with(async ({ folder }) => folder), "journal"));
  const at = new Date(all.world().nowMs).toISOString();
  const old = Array.from({ length: 2000 }, (_, index) => [
    { kind: "command", at, command: "belt start", user: "ann", host: "desk", fence: 10 + index },
    { kind: "intent", at, seq: 1000 + index, operation: "power", on: "node1" },
    { kind: "outcome", at, seq: 1000 + index, ok: true, detail: "" },
  ]);
  await lines.append(old.flat().map((record) => JSON.stringify(record)));
  expect(await all.with(({ machines }) => machines.restart(["node2"], accepting, signal))).toMatchObject({
    kind: "done",
  });
  expect((await lines.read()).length).toBeLessThan(1200);
  expect(await all.up()).toMatchObject({ kind: "unchanged" });
});
