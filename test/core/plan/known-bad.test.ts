import { describe, expect, it } from "vitest";
import {
  badEngineFindings,
  engineFaults,
  faultOf,
  faultsOf,
  isSound,
  refuseBadEngines,
  refuseBadPin,
  wayOut,
} from "../../../src/core/plan/known-bad.ts";
import type { Change } from "../../../src/core/plan/planned.ts";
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

  it.each(["28", "28.3.0", "28.20.1", "29.0", "29.0.0~rc.1", "29.1.3", "26.1.5", "26.1.5+dfsg1-9+b11"])(
    "is none of these: %s",
    (version) => {
      expect(() => refuseBadEngines([version], {})).not.toThrow();
    },
  );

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
    expect(badEngineFindings({ engine }, observed)).toMatchObject([{ name: "node1", fix: "belt upgrade engine" }]);
    expect(badEngineFindings({ engine: { ...engine, version: "28.2" } }, observed)).toMatchObject([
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
    ["29.10.0", []],
    ["29", []],
  ])("has for %s: %j", (version, kinds) => {
    expect(faultsOf(version).map(({ kind }) => kind)).toEqual(kinds);
  });

  it("suggests only sound versions", () => {
    expect(engineFaults.filter(({ better }) => !isSound(better))).toEqual([]);
  });

  it.each([
    ["29.1.3", {}, "belt upgrade engine"],
    ["29.1.3", { version: "29.1" }, "belt cluster update engine.version=29.7.2"],
    ["29.1.3", { install: "distro" }, "belt cluster update engine.install=auto && belt upgrade engine"],
    ["29.8.0", { version: "29.8.0" }, "belt cluster update engine.version=29 && belt upgrade engine"],
  ])("leads from %s with %j forwards", (version, file, command) => {
    const fault = faultOf(version, "refused") ?? faultOf(version, "snapshots");
    expect(wayOut({ ...engine, install: "auto", ...file }, version, fault)).toBe(command);
  });
});
