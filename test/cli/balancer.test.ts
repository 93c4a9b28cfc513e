import { describe, expect, it } from "vitest";
import { approvalOf } from "../../src/api/approvals.ts";
import { readPlan, writePlan } from "../../src/api/plan-document.ts";
import { planText } from "../../src/cli/render/plan.ts";
import type { BalancerStatus } from "../../src/core/health/balancer.ts";
import type { Change, Plan } from "../../src/core/plan/planned.ts";
import { aMachineSpec, aSpec } from "../support/world.ts";
import { anOutcome, aView, belt, type ClusterChange, fakeCluster, libraryOf, noChanges, observed } from "./fakes.ts";

const spec = aSpec([aMachineSpec("node1")], { balancer: { groups: ["workers"], ports: [] } });
const run = (line: string, change: ClusterChange, answers?: readonly string[]) =>
  belt(line.split(" "), { library: libraryOf(fakeCluster({ spec, ...change })), ...(answers && { answers }) });

const addresses = ["203.0.113.10", "2001:db8::10"];

describe("belt ip balancer", () => {
  it.each([
    [{ addresses }, "203.0.113.10\n"],
    [{ addresses: ["2001:db8::10"] }, "2001:db8::10\n"],
    [{ addresses: [], hostname: "shop.elb.example" }, "shop.elb.example\n"],
  ])("prints what to connect to for %j", async (address, stdout) => {
    expect(await run("ip balancer", { balancerAddress: async () => address })).toMatchObject({ code: 0, stdout });
  });

  it("has all addresses in JSON, in the order of the arguments", async () => {
    const { stdout } = await run("ip balancer node1 --json", { balancerAddress: async () => ({ addresses }) });
    expect(JSON.parse(stdout).addresses).toEqual([
      ...addresses.map((address) => ({ name: "balancer", address })),
      { name: "node1", address: expect.any(String) },
    ]);
  });

  it("means the machine, if one has that name", async () => {
    const view = aView("balancer");
    const change = { observe: async () => observed([view]), balancerAddress: async () => ({ addresses }) };
    const { publicAddress, privateAddress } = view.machine ?? {};
    expect((await run("ip balancer", change)).stdout).toBe(`${publicAddress ?? privateAddress}\n`);
  });

  it.each([
    ["ip balancer", {}, "has no balancer yet"],
    ["ip balancer", { spec: aSpec([]) }, "has no machine balancer"],
    ["ip balancer", { balancerAddress: async () => ({ addresses: [] }) }, "has no address yet"],
    ["ip balancer --private", { balancerAddress: async () => ({ addresses }) }, "only the public address"],
  ])("prints nothing and fails: %s, case %#", async (line, change, message) => {
    const { code, stdout, stderr } = await run(line, change);
    expect([code > 0, stdout, stderr]).toEqual([true, "", expect.stringContaining(message)]);
  });
});

it("belt status shows targets that are alike in one row", async () => {
  const healthy = [80, 443].map((port) => ({ port, status: "healthy" }) as const);
  const balancer: BalancerStatus = {
    kind: "found",
    name: "shop",
    addresses,
    ports: [
      { port: 80, to: 80 },
      { port: 443, to: 8443 },
    ],
    targets: [
      { name: "node1", state: "in", health: healthy },
      { name: "node2", state: "in", health: healthy },
      { name: "node3", state: "in", health: healthy.with(1, { port: 443, status: "unhealthy", detail: "refused" }) },
      { name: "node4", state: "out", health: [] },
    ],
  };
  const change = { balancer: async () => balancer };
  expect((await run("status", change)).stdout.replace(/ +/g, " ")).toContain(`
balancer: 203.0.113.10 (80/tcp, 443/tcp to 8443)
TRAFFIC TARGETS HEALTH
in node[1:2] healthy
in node3 healthy on 80; unhealthy on 443 (refused)
out node4 -
`);
  expect(JSON.parse((await run("status --json", change)).stdout).balancer).toEqual(balancer);
});

const change = (reason: string, resource: Partial<Change["resource"]>, risk: Change["risk"] = "none"): Change => ({
  action: "configure",
  subject: "resource",
  resource: { kind: "balancer", stage: "after", verb: "update", ...resource },
  machine: "balancer",
  group: "",
  role: undefined,
  reason,
  risk,
});
const creating: Plan = { ...noChanges, changes: [change("create a balancer", { verb: "create" })] };
const deleting: Plan = {
  ...noChanges,
  changes: [change("remove the balancer shop", { verb: "remove", id: "7" }, "address-loss")],
  disturbs: { ...noChanges.disturbs, actions: [{ action: "configure", name: "balancer", id: "7" }] },
};

describe("belt up", () => {
  it.each([
    [creating, "Create a balancer?"],
    [deleting, "Remove or replace the balancer?"],
  ])("changes nothing without a yes to question %#", async (plan, question) => {
    let ups = 0;
    const own = { plan: async () => plan, up: async () => anOutcome({ changed: ++ups > 0 }) };
    expect((await run("up --allow-remove", own, ["n"])).stderr).toContain(question);
    expect((await run("up --allow-remove", own)).code).toBe(2);
    expect(ups).toBe(0);
    expect((await run("up --allow-remove", own, ["y"])).code).toBe(0);
    expect(ups).toBe(1);
  });

  it("succeeds even if the balancer's address cannot be asked at its end", async () => {
    const own = { up: async () => anOutcome(), balancerAddress: () => Promise.reject(new Error("no answer")) };
    const { code, stdout, stderr } = await run("up", own);
    expect([code, stdout + stderr]).toEqual([0, expect.stringContaining("belt ip balancer")]);
  });
});

describe("a plan", () => {
  const cluster = fakeCluster();
  const saved = { file: "plan.json", text: writePlan(cluster, deleting) };

  it("in a file approves the deletion of the very balancer that it names", () => {
    const approval = approvalOf({ agreed: readPlan(saved, cluster, deleting) });
    expect(approval).toMatchObject({ allowRemove: true, actions: deleting.disturbs.actions });
  });

  it("in a file stays valid if only targets have changed since", () => {
    const plus = (more: Change) => () => readPlan(saved, cluster, { ...deleting, changes: [more] });
    expect(plus(change("send traffic to node2", { follows: true }))).not.toThrow();
    expect(plus(change("stop forwarding 80/tcp", {}))).toThrow("the plan has changed");
  });

  it("shows what happens to a resource, and at what risk", () => {
    expect(planText(deleting)).toMatch(
      /^remove +balancer +1 .* address-loss +remove the balancer shop\n1 change to resources\./m,
    );
  });

  it.each([
    [0.01, "The balancer: 0.01 EUR an hour, about 7 EUR a month.\nTogether with all machines in the file: 0.05 EUR"],
    [undefined, "a month.\nThe balancer is billed too, at a price that belt cannot find out.\n"],
  ])("shows a balancer's price of %s", (hourly, text) => {
    const resources = [{ name: "balancer", ...(hourly && { hourly }) }];
    expect(planText({ ...creating, prices: [{ currency: "EUR", hourly: 0.05, unknown: [], resources }] })).toContain(
      text,
    );
  });
});

it("belt down asks before it removes a balancer that has no machines left", async () => {
  const own = { observe: async () => observed([]), state: { resources: async () => ["the balancer at hetzner"] } };
  const { code, stderr } = await run("down", own);
  expect([code, stderr]).toEqual([2, expect.stringContaining("removed too:\n  the balancer at hetzner")]);
});
