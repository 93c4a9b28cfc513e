import { expect, it } from "vitest";
import { disksIn, judgeDisks } from "../../../src/core/hosts/disks.ts";
import { lastLog } from "../../../src/core/hosts/engine/engine-log.ts";
import { engineFault } from "../../../src/ops/doctor/ladder/engine.ts";
import { byRestart, fault } from "../../../src/ops/doctor/ladder/fault.ts";
import { beyondTried } from "../../../src/ops/doctor/ladder/tried.ts";

function fixFor(log: string, history = {}, isManager = false): string {
  const last = lastLog(log);
  const unit = { masked: [], isInstalled: true, lastLog: last, damaged: last.damaged };
  const reading = { name: "n1", engine: "stopped", root: "/d", disks: [], cutFiles: [], expiries: [], unit };
  return `${engineFault(reading, { isManager }, { failures: new Map(), rollouts: {}, ...history })?.fix}`;
}

it("advises no start that has just failed, and undoes the rollout that broke an engine", () => {
  const log = "ended: docker.service was killed by SIGKILL";
  expect(fixFor(log)).toBe("belt up");
  expect(fixFor(log, { failures: new Map([["n1", { code: "engine.unreachable" }]]) })).toMatch(/^By hand/);
  expect(fixFor(log, { rollouts: { series: { changed: ["n1"], unfinished: [{ machine: "n1" }] } } })).toBe(
    "belt rollout undo",
  );
});

it.each([
  ["missingDisk", "is missing", /^belt up$/],
  ["unmountedDisk", "is attached, but not mounted", /^belt up$/],
  ["staleDisk", "vanished", /umount --lazy .srv && belt up$/],
])("reports a %s, whether the engine has stopped or not", (key, phrase, fix) => {
  const disks = disksIn(new Map([[key, ["0 0 0 0 /srv"]]]));
  const reading = { name: "n1", engine: "stopped", disks, unit: { masked: [], isInstalled: true } };
  for (const found of [engineFault(reading, {}, {}), judgeDisks("n1", disks)[0]]) {
    expect(found.message).toContain(`the data disk for /srv ${phrase}`);
    expect(`${found.fix}`).toMatch(fix);
  }
});

it("sets aside neither a manager's state nor a file of the volumes", () => {
  expect(fixFor('time=1 level=fatal msg="Error starting cluster component: EOF"', {}, true)).toBe("belt recover");
  expect(fixFor("failed to start daemon: volume store: invalid database")).toMatch(/^By hand/);
});

it.each([
  [true, 60_000, /^belt restart n1$/],
  [false, 60_000, /^By hand: replace n1/],
  [true, 3_600_000, /^belt restart --engine n1$/],
])("goes beyond a restart (of the engine only: %s) that was made %d ms ago", (engineOnly, nowMs, fix) => {
  const power = {
    change: { kind: "restart", engineOnly },
    storedAt: new Date(0).toISOString(),
    done: ["n1"],
    failures: [],
  };
  const context = { journal: { state: { rollouts: { power } } }, deps: { clock: { now: () => nowMs } } };
  const found = fault("membership.failed", ["n1"], "n1 is down", byRestart(["n1"]));
  expect(`${beyondTried(context, { machines: [{ name: "n1", role: "worker" }] }, found).fix}`).toMatch(fix);
});
