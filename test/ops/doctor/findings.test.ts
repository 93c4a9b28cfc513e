import { expect, it, vi } from "vitest";
import { judgeExpiries } from "../../../src/core/hosts/certificate-expiry.ts";
import { disksIn, judgeDisks } from "../../../src/core/hosts/disks.ts";
import { linkFaults } from "../../../src/ops/doctor/ladder/containers.ts";
import { judgeClocks } from "../../../src/ops/doctor/machine-findings.ts";
import { reportOf } from "../../../src/util/finding.ts";
import { thisHost } from "../../../src/util/process/this-host.ts";

const dayMs = 86_400_000;

it.each([
  ["authority", 31, 3650, undefined],
  ["authority", 29, 3650, "warning: belt rotate ca --revoke-now"],
  ["engine", -1, 365, "problem: belt up"],
  ["granted", 29, 30, undefined],
  ["granted", 6, 30, "warning: Ask whoever gave you access to send you a new file, made with: belt access add ann"],
  ["worker", 19, 90, undefined],
  ["worker", 10, 90, "warning: belt restart --engine n1"],
  ["worker", 0.02, 1 / 12, undefined],
  ["manager", -1, 90, "problem: belt recover"],
])("judges the certificate of %s with %d of %d days left", (of, left, life, expected) => {
  const expiry = { of, machine: "n1", operator: "ann", endMs: left * dayMs, lifeMs: life * dayMs };
  expect(
    judgeExpiries([expiry], 0)
      .map(reportOf)
      .map(({ kind, fix }) => `${kind}: ${fix}`)[0],
  ).toBe(expected);
});

it.each([
  ["19000000 1000000 100 90 /my disk", ["warning"]],
  ["20000000 0 100 90 /", ["problem"]],
  ["1900000000 100000000 0 0 /", []],
  ["1000 1000 - - /", []],
  ["1000 1000 65536 3 /", ["problem"]],
  ["", ["unknown"]],
])("judges the disk %j, once", (line, kinds) => {
  expect(
    judgeDisks("n1", disksIn(new Map([["disk", [line, line]]])))
      .map(reportOf)
      .map(({ kind }) => kind),
  ).toEqual(kinds);
});

it("blames the clock that differs from the others, and no slow connection", () => {
  const judged = (...spans: number[][]) =>
    judgeClocks(spans.map(([leastMs, mostMs = leastMs], index) => ({ name: `n${index}`, clock: { leastMs, mostMs } })))
      .map(reportOf)
      .map(({ kind, machines }) => `${kind} ${machines}`);
  expect(judged([60_000], [60_100], [0])).toEqual(["warning n2"]);
  expect(judged([-600_000], [0])).toEqual(["problem n0"]);
  expect(judged([60_000], [60_100])).toEqual([]);
  expect(judged([0], [0], [-1000, 19_000], [Number.NaN])).toEqual(["unknown n2", "unknown n3"]);
});

it("tells a dead overlay from a narrow one, and offers old engines no setting that they lack", () => {
  const link = { from: "a", to: "b", mtu: 1450, resolves: true };
  expect(linkFaults([{ ...link, largest: 0 }], true).map(reportOf)).toMatchObject([
    { what: expect.stringContaining("pass no traffic") },
  ]);
  expect(linkFaults([{ ...link, largest: 1350 }], false).map(reportOf)).toMatchObject([
    { fix: expect.stringMatching(/--opt .*mtu=1400$/) },
  ]);
});

it.runIf(process.platform === "linux")("finds the system's programs with the PATH of cron", async () => {
  vi.stubEnv("PATH", "/usr/bin:/bin");
  const host = thisHost();
  vi.unstubAllEnvs();
  expect(await host.findProgram("ldconfig", { system: true })).toMatch(/\/ldconfig$/);
});
