import { describe, expect, it } from "vitest";
import { type BalancerStatus, balancerFindings, type TargetStatus } from "../../../src/core/health/balancer.ts";
import { reportOf } from "../../../src/util/finding.ts";
import { aView, observed } from "../../cli/fakes.ts";
import { aMachineSpec, aSpec } from "../../support/world.ts";

const names = ["node1", "node2"];
const spec = aSpec(
  names.map((name) => aMachineSpec(name, { role: "none" })),
  { balancer: { groups: ["workers"], ports: [] } },
);
const ports = [80, 443].map((port) => ({ port, to: port }));

/** A balancer whose targets are each `out`, or have this result for both ports. */
function withTargets(...results: readonly ("out" | "healthy" | "unhealthy" | "unknown")[]): BalancerStatus {
  const targets = results.map((status, index): TargetStatus => {
    const name = names[index] ?? "";
    if (status === "out") return { name, state: "out", health: [] };
    return { name, state: "in", health: ports.map(({ port }) => ({ port, status })) };
  });
  return { kind: "found", name: "shop", addresses: [], ports, targets };
}

describe("the conditions of a balancer", () => {
  it.each<readonly [BalancerStatus, ...string[]]>([
    [withTargets("healthy", "unknown")],
    [withTargets("healthy", "unhealthy"), "warning: the balancer's check for ports 80, 443 fails on node2"],
    [withTargets("unhealthy", "unhealthy"), "problem: the balancer's check for ports 80, 443 fails on every target"],
    [withTargets("healthy", "out"), "warning: the balancer sends no traffic to node2"],
    [withTargets("out", "out"), "problem: the balancer sends no traffic to any machine"],
    [{ kind: "missing" }, "problem: the balancer of the cluster file does not exist"],
    [{ kind: "unknown", why: "no answer" }, "unknown: the state of the balancer is unknown: no answer"],
  ])("in case %#", (status, ...expected) => {
    const conditions = balancerFindings({ spec }, status, observed(names.map((name) => aView(name)))).map(reportOf);
    expect(conditions.map(({ kind, what }) => `${kind}: ${what}`)).toEqual(expected);
  });
});
