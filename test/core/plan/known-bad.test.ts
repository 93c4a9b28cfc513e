import { describe, expect, it } from "vitest";
import { isAtLeast } from "../../../src/core/plan/engine-versions.ts";
import {
  badEngineFindings,
  engineFaults,
  faultOf,
  faultsOf,
  isSound,
  refuseBadEngines,
  refuseBadPin,
  soundEnginesText,
  warningsFor,
  wayOut,
} from "../../../src/core/plan/known-bad.ts";
import type { Change } from "../../../src/core/plan/planned.ts";
import { reportOf } from "../../../src/util/finding.ts";
import { aNode, aSpec } from "../../support/world.ts";

const { engine } = aSpec([]);
const change = (action: Change["action"]): Change => ({
  action,
  machine: "node1",
  group: "workers",
  role: "worker",
  reason: "",
  risk: "none",
});

describe("an engine that is known to break swarms", () => {
  it.each(["28.2", "28.2.2", "5:28.2.2-1~debian.13~trixie", "29.8.0", "23.0.1"])("is refused: %s", (version) => {
    expect(() => refuseBadEngines(["28.5.2", version], {})).toThrow(
      expect.objectContaining({
        code: "guard.bad-engine",
        message: expect.stringContaining("breaks swarms"),
        hint: expect.stringMatching(/^Choose [\d.]+, or allow it with --allow-bad-engine\. Source: https:\/\//),
      }),
    );
    expect(() => refuseBadEngines([version], { allowBadEngine: true })).not.toThrow();
  });

  it.each([
    "28",
    "28.3.0",
    "28.20.1",
    "29.0",
    "29.0.0~rc.1",
    "29.1.3",
    "29.7.2",
    "29.8",
    "29.8.1",
    "30.0.0",
    "26.1.5",
    "26.1.5+dfsg1-9+b11",
  ])("is none of these: %s", (version) => {
    expect(() => refuseBadEngines([version], {})).not.toThrow();
  });

  it("may stay in the file while nothing is installed", () => {
    const spec = { engine: { ...engine, version: "28.2.2" } };
    expect(() => refuseBadPin(spec, [change("label"), change("promote")], {})).not.toThrow();
    expect(() => refuseBadPin(spec, [change("create")], {})).toThrow("Docker Engine 28.2.2 breaks swarms");
    expect(() => refuseBadPin({ engine }, [change("create")], {})).not.toThrow();
  });

  it("is told in the plan, from the file, else from the nodes", () => {
    const node = { ...aNode("node1"), engineVersion: "28.2.2+dfsg1" };
    const view = {
      name: "node1",
      group: "workers",
      role: "worker",
      provider: "local",
      machine: undefined,
      node,
    } as const;
    const observed = { machines: [view], nodes: [node], swarmError: undefined };
    expect(badEngineFindings({ engine }, observed).map(reportOf)).toMatchObject([
      { name: "node1", fix: "belt upgrade engine" },
    ]);
    expect(badEngineFindings({ engine: { ...engine, version: "28.2" } }, observed).map(reportOf)).toMatchObject([
      { kind: "advice", name: "docker", fix: "set engine.version to 28.3.0" },
    ]);
  });
});

describe("the table of faults", () => {
  it.each([
    ["28.5.2", []],
    ["25.0.14", ["overlays"]],
    ["29.0.4", ["overlays", "warning"]],
    ["29.1.3-0ubuntu3~24.04.1", ["snapshots", "overlays", "warning"]],
    ["29.1.5", ["snapshots", "overlays"]],
    ["29.1", ["snapshots", "overlays"]],
    ["29.2.1", ["snapshots"]],
    ["5:29.4.3-1~ubuntu.24.04~noble", ["snapshots"]],
    ["29.5.0", []],
    ["29.8.0", ["refused", "warning"]],
    ["29.8.2", ["warning", "warning"]],
    ["29.9.3", ["warning"]],
    ["29.10.0", []],
    ["29", []],
  ])("has for %s: %j", (version, kinds) => {
    expect(faultsOf(version).flatMap(({ kind }) => (kind === "inherited" ? [] : kind))).toEqual(kinds);
  });

  it("keeps a version sound despite inherited faults, and warns of those where its major version has the fix", () => {
    expect(["26.1.5", "29.7.2"].map(isSound)).toEqual([true, true]);
    expect(["26.1.5", "29.7.2", "29.10.1"].map((version) => warningsFor(version).length)).toEqual([0, 2, 0]);
    const on = (engineVersion: string) => soundEnginesText({ machines: [{ node: { engineVersion } }] });
    expect(on("26.1.5+dfsg1")).toMatch(/before 29\.8\.2, .*forge frames.*before 29\.8\.0, service names/);
    expect(on("29.10.1")).toBe("all running, with no known fault");
  });

  it("suggests only sound versions that follow the faulty ones, since engines cannot go back", () => {
    expect(engineFaults.filter(({ better, before }) => !isSound(better) || !isAtLeast(better, before))).toEqual([]);
  });

  it.each([
    ["29.1.3", {}, "belt upgrade engine"],
    ["29.1.3", { version: "29.1" }, "belt cluster update engine.version=29.10.1"],
    ["29.1.3", { install: "distro" }, "belt cluster update engine.install=auto && belt upgrade engine"],
    ["29.8.0", { version: "29.8.0" }, "belt cluster update engine.version=29.10.1"],
  ])("leads from %s with %j forwards", (version, file, command) => {
    const fault = faultOf(version, "refused") ?? faultOf(version, "snapshots");
    expect(String(wayOut({ ...engine, install: "auto", ...file }, fault))).toBe(command);
  });
});
