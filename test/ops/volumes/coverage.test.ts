import { expect, it } from "vitest";
import { mountsOf } from "../../../src/core/data/mounts.ts";
import { idleBackupLabels } from "../../../src/ops/stacks/compare/backup-labels.ts";
import { coverageFindings } from "../../../src/ops/volumes/backup/coverage.ts";
import { collapseOf, expiredOf, lackedBy } from "../../../src/ops/volumes/backup/history.ts";
import { verificationFindings } from "../../../src/ops/volumes/backup/verified.ts";

const volume = { Type: "volume", Source: "pg", Target: "/data" };
const bind = (Source: string) => ({ Type: "bind", Source, Target: "/data" });
const nfs = { ...volume, VolumeOptions: { DriverConfig: { Options: { type: "nfs", device: ":/x" } } } };
const dump = { "belt.backup.dump": "a", "belt.backup.load": "b" };
const stop = { "belt.backup": "stop" };
const cluster = { backup: { volumes: {} }, hasDisks: true, machines: [{ name: "n1", disks: [{ mount: "/disk" }] }] };
const specOf = (Labels, Mounts, Mode = {}) => ({
  Name: "db",
  Labels,
  Mode,
  TaskTemplate: { ContainerSpec: { Mounts } },
});
const findings = (spec, backups = [], machines = ["n1"]) =>
  coverageFindings(cluster, [{ name: "db", spec, machines }], { backups });

it.each([
  ["pending pg", {}, [volume]],
  ["pending db:/data", {}, [bind("/disk/pg")]],
  ["uncovered db:/data", {}, [bind("/diskette")]],
  ["pending db:/data", stop, [bind("/srv/pg")]],
  ["uncovered pg", stop, [nfs]],
  ["pending db:dump", dump, [nfs]],
  ["pending db:dump", dump, []],
  ["", {}, [bind("/var/run/docker.sock")]],
  ["", { "belt.backup": "off" }, [volume]],
])("finds %j for the labels %j", (expected, labels, mounts) => {
  const found = findings(specOf(labels, mounts)).map(({ code, subject }) => `${code.split("-")[1]} ${subject}`);
  expect(found.join()).toBe(expected);
});

it("names the node whose twin of a volume has no backup", () => {
  expect(findings(specOf({}, [volume]), [{ volume: "pg", node: "n1" }], ["n1", "n2"])).toMatchObject([
    { message: "the volume pg of db on n2 has no backup yet" },
  ]);
});

it("names the data of a service without tasks, until a run of all backups has looked for it", () => {
  const idle = { name: "db", spec: specOf({}, [volume]), machines: [], updatedMs: Date.parse("2027-01-02") };
  const after = (backedUpAt, backups = []) => coverageFindings(cluster, [idle], { backups, backedUpAt });
  expect(after("2027-01-01")).toMatchObject([{ message: "the volume pg of db has no backup yet" }]);
  expect(after("2027-01-01", [{ volume: "pg", node: "n1" }])).toEqual([]);
  expect(after("2027-01-03")).toEqual([]);
});

const warnings = (spec, of = cluster) =>
  idleBackupLabels(of, { name: "db", spec, mounts: mountsOf(spec), mayRunOn: [{}, {}] }).map(({ message }) => message);

it.each([
  ["is unknown", specOf({ "belt.bakup": "stop" }, [volume])],
  ['is "stpo"', specOf({ "belt.backup": "stpo" }, [volume])],
  ["writes to no local", specOf(stop, [nfs])],
  ["without a dump", specOf({ "belt.backup.load": "b" }, [volume])],
  ["cannot restore", specOf({ "belt.backup.dump": "a" }, [volume])],
  ["mounts no data", specOf({ ...dump, "belt.backup.path": "/date" }, [volume])],
  ["several mounts", specOf(dump, [volume, { ...bind("/disk/pg"), Target: "/b" }])],
  ["global service", specOf(stop, [volume], { Global: {} })],
  ["several nodes", specOf(stop, [volume], { Replicated: { Replicas: 2 } })],
  ["on the volume pg", specOf({}, [{ ...volume, VolumeOptions: { Labels: stop } }])],
])("a deploy warns of a label: %s", (words, spec) => {
  expect(warnings(spec)).toEqual([expect.stringContaining(words)]);
});

it("a deploy warns of good labels only if the cluster has no backups of volumes", () => {
  for (const spec of [specOf(dump, []), specOf(dump, [volume]), specOf(stop, [bind("/srv/pg")])])
    expect([warnings(spec).length, warnings(spec, {}).length]).toEqual([0, 1]);
});

it("a collapse lasts until the size is back, and a dump is not compared with files", () => {
  const sized = (storedBytes, more = {}) => ({ method: "dump", bytes: 1e8, storedBytes, ...more });
  expect(collapseOf(sized(20), sized(1000))).toBe(1000);
  expect(collapseOf(sized(600), sized(20, { shrunkFrom: 1000 }))).toBe(1000);
  for (const previous of [
    sized(1000),
    sized(20, { shrunkFrom: 1000 }),
    sized(undefined),
    sized(1e8, { method: "stop" }),
  ])
    expect(collapseOf(sized(950), previous)).toBeUndefined();
});

it("retention keeps recent backups, and a whole one beside a collapsed one", () => {
  const all = ["09T12", "09T11", "07T12", "07T11", "07T10"].map((id) => ({
    id,
    at: `2026-11-${id}:00:00Z`,
    shrunkFrom: id === "07T12" ? 9 : undefined,
  }));
  expect(expiredOf(all, "2d", all[0].at)).toEqual(["07T10"]);
  expect(expiredOf(all.slice(2), "1d", all[0].at)).toEqual([]);
});

it("warns of a failed verification without a schedule too, but calls none overdue", () => {
  const codes = (verified) =>
    verificationFindings({ spec: cluster }, { backups: [{ volume: "pg" }], verified }).map(({ code }) => code);
  expect(codes({})).toEqual([]);
  expect(codes({ failure: { at: "2027-01-02T03:04:05Z", why: "no such role" } })).toEqual(["backup.verify-failed"]);
});

it.each([
  ["has the last run", {}, ["1", "2"], undefined],
  ["is empty", {}, [], "2"],
  ["has only older runs", {}, ["1"], "2"],
  ["is another one", { name: "/old" }, [], undefined],
  ["has only what came after the loss", { lacks: "1" }, ["2"], "1"],
  ["is mounted again", { lacks: "1" }, ["1"], undefined],
])("tells what a store lacks that %s", (_, store, times, lacks) => {
  const record = { store: { name: "/mnt", ...store }, backups: [{ at: "2" }] };
  const stored = times.map((at) => ({ at }));
  expect(lackedBy("/mnt", stored, record)).toBe(lacks);
});

it("advises no dump of a service that does not run", () => {
  const fixWith = (running) =>
    coverageFindings(cluster, [{ name: "db", spec: specOf(dump, [volume]), machines: ["n1"], running }], {
      backups: [],
    })[0].fix;
  expect([0, 1].map((running) => String(fixWith(running)))).toEqual([
    expect.stringMatching(/belt ps db$/),
    "belt volume backup",
  ]);
});
