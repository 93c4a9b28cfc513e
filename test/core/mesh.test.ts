import { expect, it } from "vitest";
import { meshFindings } from "../../src/core/health/mesh.ts";
import { BeltError } from "../../src/util/errors.ts";
import { problem } from "../../src/util/finding.ts";
import { FakeClock } from "../support/clock.ts";

const member = { Containers: { "ingress-sbox": {} } };
const unknownNetwork = () => Promise.reject(new BeltError("engine.missing", "network i not found"));

/** Checks nodes that answer the question for the ingress network with `inspect`, which gets the time since the start. */
async function check(inspect, { count = 2, mode = "ingress", state = "active", faults = [] } = {}) {
  const clock = new FakeClock();
  const startMs = clock.elapsed();
  const lists = {
    networks: [{ id: "i", settings: { Ingress: true } }],
    services: [{ spec: { EndpointSpec: { Ports: [{ PublishMode: mode }] } } }],
  };
  const session = {
    calls: { list: async (path) => lists[/\w+/.exec(path)[0]], get: async () => inspect(clock.elapsed() - startMs) },
    engine: { info: async () => ({ swarm: { state } }) },
  };
  const context = { deps: { clock, emit() {} }, sessions: { open: async () => session, patienceMs: () => 0 } };
  const names = Array.from({ length: count }, (_, index) => `node${index + 1}`);
  const machines = names.map((name) => ({ name, machine: { name }, node: { status: "ready" } }));
  const { signal } = new AbortController();
  const found = await clock.runUntil(meshFindings(context, { by: "node1", machines }, faults, signal));
  return { found: found.map(({ code, subject }) => `${code} ${subject}`), tookMs: clock.elapsed() - startMs };
}

it("waits for an engine that is still joining the ingress network", async () => {
  expect(await check((ms) => (ms < 5000 ? unknownNetwork() : member))).toEqual({ found: [], tookMs: 5000 });
});

it("waits once for any number of nodes", async () => {
  expect(await check(unknownNetwork, { count: 200 })).toEqual({ found: ["host.no-mesh node[1:200]"], tookMs: 15_000 });
});

it("asks no node while all ports are in host mode", async () => {
  expect(await check(unknownNetwork, { mode: "host" })).toEqual({ found: [], tookMs: 0 });
});

it.each([
  ["hangs", () => new Promise(() => {}), {}],
  ["has left the swarm since", unknownNetwork, { state: "inactive" }],
])("does not judge an engine that %s", async (_, inspect, options) => {
  expect((await check(inspect, options)).found).toEqual(["host.mesh.unknown node[1:2]"]);
});

it("leaves out a node that has another fault", async () => {
  const faults = [problem("membership.port-taken", ["node2"], "a port is taken")];
  expect((await check(() => ({ Containers: null }), { faults })).found).toEqual(["host.no-mesh node1"]);
});
