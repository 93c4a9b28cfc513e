import { expect, it } from "vitest";
import { interruptedIn } from "../../../src/core/run/interrupted.ts";
import type { JournalRecord, Operation } from "../../../src/state/journal/records.ts";
import { JournalFold } from "../../../src/state/journal/state.ts";

const at = "2026-01-01T00:00:00.000Z";
const by = (command: string, fence = 3): JournalRecord => ({
  kind: "command",
  at,
  command,
  user: "anna",
  host: "laptop",
  fence,
});
const begins = (seq: number, operation: Operation, on: string): JournalRecord => ({
  kind: "intent",
  at,
  seq,
  operation,
  on,
});
const ends = (seq: number): JournalRecord => ({ kind: "outcome", at, seq, ok: true, detail: "" });
const rolls = (...flags: string[]): JournalRecord => ({ kind: "rollout", at, machines: ["node1", "mg1"], flags });

const lock = (command: string, owner: "alive" | "gone") => ({
  number: 3,
  pid: 1,
  startTime: "1",
  boot: "",
  host: "laptop",
  user: "anna",
  command,
  since: at,
  owner,
});

function found(records: readonly JournalRecord[], held?: ReturnType<typeof lock>) {
  const fold = new JournalFold();
  for (const record of records) fold.add(record);
  const interrupted = interruptedIn({ records, state: fold.state }, held, { name: "shop", up: "belt up shop.yml" });
  return interrupted && [interrupted.command, interrupted.next];
}

it.each([
  ["up", [by("belt up"), begins(1, "create", "node1")], "belt up", "belt up shop.yml"],
  [
    "up that replaces machines",
    [by("belt up"), rolls("--allow-remove"), begins(1, "upgrade", "node1")],
    "belt up",
    "belt up shop.yml --allow-remove",
  ],
  ["down", [by("belt down"), begins(1, "remove", "node1")], "belt down", "belt down shop"],
  [
    "a rollout",
    [by("belt upgrade engine"), rolls(), begins(1, "upgrade", "node1")],
    "belt upgrade engine",
    "belt rollout resume",
  ],
  [
    "a restore",
    [by("belt restore"), begins(1, "init", "belt restore shop.age")],
    "belt restore",
    "belt restore shop.age",
  ],
  ["another command", [by("belt evacuate"), begins(1, "update", "service s1")], "belt evacuate", undefined],
  [
    "another command whose arguments are known",
    [{ ...by("belt scale"), typed: "belt scale workers=5" }, begins(1, "create", "node5")],
    "belt scale",
    "belt scale workers=5",
  ],
])("knows how %s goes on that was killed", (_, records, command, next) => {
  expect(found(records, lock(command, "gone"))).toEqual([command, next]);
  expect(found([...records, by("belt swarm label", 4), begins(9, "update", "node7"), ends(9)])).toEqual([
    command,
    next,
  ]);
  expect(found(records, lock(command, "alive"))).toBeUndefined();
});

it("knows a command that was killed between two steps by its lock, and none once all is done", () => {
  const done = [by("belt up"), begins(1, "create", "node1"), ends(1)];
  expect(found(done, lock("belt up", "gone"))).toEqual(["belt up", "belt up shop.yml"]);
  expect(found(done)).toBeUndefined();
});

it("knows the arguments of a command that was killed between two steps", () => {
  const typed = "belt scale workers=5";
  const held = { ...lock("belt scale", "gone"), typed };
  for (const fence of [2, 3])
    expect(found([by("belt scale", fence), begins(1, "create", "node1"), ends(1)], held)).toEqual([
      "belt scale",
      typed,
    ]);
});

it("knows a down that failed to remove a machine, until something else is done with the cluster", () => {
  const failed = [by("belt down"), begins(1, "remove", "node1"), ends(1)];
  expect(found(failed)).toEqual(["belt down", "belt down shop"]);
  expect(found([...failed, by("belt up", 4), begins(2, "create", "node1"), ends(2)])).toBeUndefined();
  expect(found([by("belt down")])).toBeUndefined();
});
