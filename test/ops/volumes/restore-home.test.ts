import { expect, test } from "vitest";
import { homeOf } from "../../../src/ops/volumes/backup/restore-home.ts";

/** The machine that gets a backup from `a`, while `b` does not answer. */
function home({ runsOn, holders = [], status = "ready", as }): string {
  const nodeOf = (name) => ({ id: name, hostname: name, labels: {}, status: name === "b" ? status : "ready" });
  const hosts = ["a", "c"].map((name) => ({ name, node: nodeOf(name), get: () => holders.includes(name) }));
  const tasks = runsOn.map((nodeId) => ({ nodeId }));
  const seen = {
    hosts,
    silent: [{ name: "b", why: "no SSH" }],
    services: [{ name: "db", service: { goal: {} }, spec: {}, tasks, mounts: [{ kind: "volume", source: "data" }] }],
    managers: { observed: { machines: ["a", "b", "c"].map((name) => ({ name, node: nodeOf(name) })) } },
  };
  try {
    return homeOf(seen, { id: "1", volume: "data", node: "a" }, as).name;
  } catch (error) {
    return `${error.code}: ${error.message}`;
  }
}

test.each([
  ["no other machine has the volume", { runsOn: ["b"] }],
  ["the backup's machine has a stale twin", { runsOn: ["b"], holders: ["a"] }],
  ["another of its tasks has data of its own", { runsOn: ["b", "c"], holders: ["c"] }],
])("a restore is refused while the service runs on a silent machine, and %s", (_, found) =>
  expect(home(found)).toBe("guard.data: db uses data on b, which cannot be asked: no SSH"),
);

test.each([
  ["the service runs elsewhere", { runsOn: ["c"], holders: ["c"] }, "c"],
  ["the backup's machine still uses the volume", { runsOn: ["a", "b"], holders: ["a"] }, "a"],
  ["the swarm has given that machine up", { runsOn: ["b"], status: "down" }, "a"],
  ["the backup goes into a new volume", { runsOn: ["b"], as: "copy" }, "a"],
])("a silent machine holds up no restore if %s", (_, found, name) => expect(home(found)).toBe(name));
