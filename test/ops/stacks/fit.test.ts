import { describe, expect, it, vi } from "vitest";
import { refuseFindings } from "../../../src/ops/stacks/compare/finding.ts";
import { misfitsOf } from "../../../src/ops/stacks/fit.ts";
import { readyNode } from "../../support/swarm/api.ts";

const node = (name: string, change = {}) => ({
  ...readyNode(name, name, name.startsWith("mg") ? "manager" : "worker"),
  ...change,
});
const drained = { availability: "drain" };
const onManager = ["node.role == manager"];
const service = (Constraints: readonly string[], rest = {}) => ({
  Name: "web",
  TaskTemplate: { Placement: { Constraints }, Networks: [{ Target: "net" }] },
  ...rest,
});
const global = { Mode: { Global: {} } };

function check(
  spec,
  {
    nodes = [node("mg1", drained), node("node1")],
    cluster = {},
    changed = [],
    creates = [],
    on = [],
    subnetSize = 24,
  } = {},
) {
  const plan = {
    live: { services: new Map(), otherServices: [], objects: [] },
    desired: { services: [spec] },
    writes: [{ spec, changed }],
    creates,
    nodesOf: () => on,
  };
  const engine = { swarm: { inspect: async () => ({ settings: { subnetSize } }) } };
  const managers = { observed: { nodes }, ...engine };
  return misfitsOf(
    { machines: [], swarm: { addressPools: [] }, ...cluster },
    { plan, managers },
    new AbortController().signal,
  );
}

describe("a service without a node", () => {
  const extra = { name: "gpu1", role: "worker", availability: "active", labels: { gpu: "yes" } };
  const gpu = service(["node.labels.gpu == yes"]);

  it.each([
    ["its nodes are drained", service(onManager), {}, "mg1 is drained"],
    ["no node matches", gpu, {}, "there is none"],
    [
      "no extra matches either",
      service(["node.labels.gpu == many"]),
      { cluster: { extras: [extra] } },
      "there is none",
    ],
    [
      "new constraints evict it",
      gpu,
      { changed: [{ path: "TaskTemplate.Placement.Constraints" }], on: [node("node1")] },
      "there is none",
    ],
  ])("is certain to fail if %s", async (_, spec, setting, cause) => {
    expect(await check(spec, setting)).toMatchObject([
      { severity: "problem", message: expect.stringContaining(cause) },
    ]);
  });

  it.each([
    ["a watcher may add its node", gpu, { cluster: { extras: [extra] } }],
    ["its machine has not joined yet", service(["node.labels.belt.zone == a"]), { cluster: { machines: [extra] } }],
    ["its node is paused", service(onManager), { nodes: [node("mg1", { availability: "pause" })] }],
    ["its node is down", service([]), { nodes: [node("node1", { status: "down" })] }],
    ["its update starts no task", service(onManager), { changed: [{ path: "Labels.team" }] }],
  ])("is only a warning if %s", async (_, spec, setting) => {
    expect(await check(spec, setting)).toMatchObject([{ severity: "warning" }]);
  });

  it.each([
    service(onManager, { Mode: { Replicated: { Replicas: 0 } } }),
    service(["engine.labels.disk == ssd"]),
    service(["node.role == worker"], global),
  ])("is not claimed of one that needs none, or may have one: %#", async (spec) => {
    expect(await check(spec)).toEqual([]);
  });

  it("is offered a manager without a watcher", async () => {
    const setting = { nodes: [node("mg1", drained), node("mg2", drained)], cluster: { watch: { machines: ["mg1"] } } };
    expect((await check(service(onManager), setting))[0].fix).toContain("belt swarm activate mg2");
  });

  it("is reported like a failure", async () => {
    const [misfits, onFailure] = [await check(gpu), vi.fn()];
    expect(() => refuseFindings("shop", misfits, { onFailure })).toThrow(
      expect.objectContaining({ code: "stack.failed" }),
    );
    expect(onFailure.mock.calls).toMatchObject([
      [{ service: "web", cause: expect.stringMatching(/^it needs a node/) }],
    ]);
  });
});

it.each([
  ["host", "tcp", 1],
  ["ingress", "tcp", 0],
  ["ingress", "udp", 1],
])(
  "a port that only another group opens for TCP, in mode %s over %s, has %i warnings",
  async (PublishMode, Protocol, count) => {
    const spec = service(["node.role == worker"], {
      EndpointSpec: { Ports: [{ PublishedPort: 53, PublishMode, Protocol }] },
    });
    const firewall = { publish: [{ protocol: "tcp", from: 50, to: 60, groups: ["managers"] }] };
    expect(await check(spec, { cluster: { firewall, machines: [{ name: "node1", group: "workers" }] } })).toHaveLength(
      count,
    );
  },
);

it.each([
  ["that the balancer forwards to", { PublishedPort: 8080 }, "workers", 0],
  ["that the balancer checks", { PublishedPort: 8081 }, "workers", 0],
  ["that only the balancer itself listens on", { PublishedPort: 80 }, "workers", 1],
  ["of UDP with the same number", { PublishedPort: 8080, Protocol: "udp" }, "workers", 1],
  ["on nodes that are no targets", { PublishedPort: 8080 }, "managers", 1],
])("whether the firewall lacks a port %s", async (_, port, group, count) => {
  const spec = service(["node.role == worker"], { EndpointSpec: { Ports: [{ ...port, PublishMode: "host" }] } });
  const balancer = { groups: [group], ports: [{ port: 80, to: 8080, check: { port: 8081 } }] };
  const cluster = { firewall: { publish: [] }, balancer, machines: [{ name: "node1", group: "workers" }] };
  expect(await check(spec, { cluster })).toHaveLength(count);
});

it("a network for a task on each of 2,300 nodes needs more than a /20, or a subnet of its own", async () => {
  const nodes = Array.from({ length: 2300 }, (_, index) => node(`node${index}`));
  const within = (subnetSize: number, spec = {}) =>
    check(service([], global), {
      nodes,
      subnetSize,
      creates: [{ kind: "network", name: "net", spec: { Name: "net", ...spec } }],
    });
  expect(await within(20)).toMatchObject([
    { subject: "net", severity: "warning", fix: expect.stringContaining("ADDRESS/19") },
  ]);
  expect(await within(19)).toEqual([]);
  expect(await within(20, { IPAM: { Config: [{ Subnet: "10.64.0.0/19" }] } })).toEqual([]);
});
