import { expect, test } from "vitest";
import type { MachineSpec } from "../../../src/config/types.ts";
import { availabilityToSet, labelsFor } from "../../../src/core/plan/owned-labels.ts";
import type { SwarmNode } from "../../../src/swarm/engine.ts";
import { aNode } from "../../support/world.ts";

const wanted: MachineSpec = {
  name: "mg1",
  group: "managers",
  role: "manager",
  provider: "aws",
  size: undefined,
  image: undefined,
  availability: "active",
  labels: { tier: "app" },
};

test("a node says its zone where its machine has one, and the file's labels beside", () => {
  expect(labelsFor(wanted, undefined, { zone: "us-east-1a" })).toEqual({
    tier: "app",
    "belt.availability": "active",
    "belt.labels": "tier",
    "belt.zone": "us-east-1a",
  });
  expect(Object.keys(labelsFor(wanted, undefined))).not.toContain("belt.zone");
});

test.each<[string, SwarmNode["availability"], Readonly<Record<string, string>>, string | undefined]>([
  ["as the file said last time", "active", {}, undefined],
  ["drained by hand", "drain", {}, undefined],
  ["paused by a command that was interrupted", "pause", { "belt.aside": "active" }, "active"],
  ["drained by one, and paused by hand before", "drain", { "belt.aside": "pause" }, "pause"],
  ["a manager that one demoted", "drain", { "belt.aside": "active manager" }, "active"],
  ["a manager that one demoted, and drained by hand before", "drain", { "belt.aside": "drain manager" }, "drain"],
  ["activated since", "active", { "belt.aside": "active" }, undefined],
])("the availability of a node is set to what it should be if it is %s", (_, availability, labels, expected) => {
  const node = aNode("mg1", { availability, labels: { "belt.availability": "active", ...labels } });
  expect(availabilityToSet(wanted, node)).toBe(expected);
});
