import { expect, test } from "vitest";
import { expiredOf } from "../../../src/ops/volumes/backup/history.ts";
import { meantAmong } from "../../../src/ops/volumes/backup/restore-choice.ts";
import { haltedSpec, pinnedSpec } from "../../../src/swarm/tasks/data-spec.ts";

/** `a2` is from the machine a on day 2. With `-`, it was not in use; with `!`, it has collapsed. */
const backupsOf = (ids: string) =>
  ids.split(" ").map(([node, day, mark]) => ({
    id: node + day,
    volume: "db",
    node,
    machineId: node,
    at: `2026-01-0${day}T00:00:00.000Z`,
    method: mark === "-" ? "idle" : "stop",
    bytes: 2048,
    shrunkFrom: mark === "!" ? 2 ** 30 : undefined,
  }));
const waitsOn = (machine: string, node = machine) =>
  haltedSpec({}, { command: "", node, lacks: [{ name: "db", machine }] });

function meant(ids: string, spec: object, wish: object): string {
  const backups = backupsOf(ids);
  const services = [{ name: "db", spec, tasks: [], mounts: [{ kind: "volume", source: "db" }] }];
  const hosts = [{ name: "b", node: { hostname: "b", labels: {} } }];
  const run = backups.filter(({ at }) => at === backups[0].at);
  try {
    return meantAmong({ seen: { services, hosts }, backups }, run, wish)
      .map(({ id }) => id)
      .join();
  } catch (error) {
    return error.hint;
  }
}

test.each([
  ["the volume that a waiting service used", "b1- a1", waitsOn("a"), {}, "a1"],
  ["a volume that was moved, and has rested since", "b2- a1", pinnedSpec({}, "b"), {}, "b2"],
  ["a twin that is named by its id", "b2- b1- a1", {}, { backup: "b2" }, "b2"],
  ["a twin that is restored beside itself", "b1- a1", {}, { node: "b", as: "old" }, "b1"],
  ["the lost node's own data, although others have newer backups", "b2 b1 a1", waitsOn("a", ""), {}, "a1"],
])("a restore takes %s", (_, ids, spec, wish, id) => expect(meant(ids, spec, wish)).toBe(id));

test.each([
  ["only the twin was backed up since", "b2- b1- a1", pinnedSpec({}, "b"), {}],
  ["the twin's older backups have expired", "b2- a1", {}, {}],
  ["the service would follow to the twin's node", "b1- a1", {}, { node: "b" }],
  ["the restored swarm remembers the twin's node", "b1- a1", waitsOn("b"), {}],
  ["the service had started on an empty twin", "b1- a1!", waitsOn("a"), {}],
])("a restore is refused with size and time of each if %s", (_, ids, spec, wish) =>
  expect(meant(ids, spec, wish)).toMatch(
    /^From b \(2.* KiB, .*Z, not in use\).*\nFrom a \(2.* KiB, 2026-01-01.*--backup a1/,
  ),
);

test("the backups of a twin push out only each other", () => {
  expect(expiredOf(backupsOf("b3- b2- b1- a1"), "1d", "2026-02-01")).toEqual(["b2", "b1"]);
});
