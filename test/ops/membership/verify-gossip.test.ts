import { expect, it } from "vitest";
import { gossipErrors } from "../../../src/ops/membership/verify-gossip.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { FakeClock } from "../../support/clock.ts";

const alone = { Containers: { "ingress-sbox": {} } };
const gossiping = { ...alone, Peers: [{ IP: "10.0.0.2" }] };
const refuse = (code, message) => () => Promise.reject(new BeltError(code, message));
const missing = refuse("engine.missing", "network i not found");
const publishing = (PublishMode) => async (path) =>
  path === "/networks"
    ? [{ id: "i", settings: { Ingress: true } }]
    : [{ spec: { EndpointSpec: { Ports: [{ PublishMode }] } } }];

/** `inspect` answers for each node, and gets the time since the start. */
async function check(inspect, { count = 2, list = publishing("host") } = {}) {
  const clock = new FakeClock();
  const startMs = clock.elapsed();
  const notes = [];
  const emit = ({ message }) => message.startsWith("still waiting") || notes.push(message);
  const calls = { list, get: async () => inspect(clock.elapsed() - startMs) };
  const context = { deps: { clock, emit }, sessions: { open: async () => ({ calls }), patienceMs: () => 0 } };
  const machines = Array.from({ length: count }, (_, index) => ({ name: `node${index + 1}` }));
  const { signal } = new AbortController();
  const errors = await clock.runUntil(gossipErrors(context, { machines, managers: { calls } }, signal));
  return { failed: errors.size, notes, tookMs: clock.elapsed() - startMs };
}

it("waits for an engine that is still setting up gossip", async () => {
  expect(await check((ms) => (ms < 5000 ? alone : gossiping))).toEqual({ failed: 0, notes: [], tookMs: 5000 });
});

it("fails engines without peers, after one wait for all", async () => {
  expect(await check(() => alone, { count: 200 })).toEqual({ failed: 200, notes: [], tookMs: 15_000 });
});

it("fails engines without the ingress network while a service uses it", async () => {
  expect(await check(missing, { list: publishing("ingress") })).toMatchObject({ failed: 2, notes: [] });
});

it.each([
  ["no answer", () => new Promise(() => {}), {}],
  ["the ingress network is missing there", missing, {}],
  ["the swarm has no ingress network", () => alone, { list: async () => [] }],
  ["no leader", () => alone, { list: refuse("swarm.no-leader", "no leader") }],
])("says that it cannot tell: %s", async (why, inspect, options) => {
  expect(await check(inspect, options)).toMatchObject({
    failed: 0,
    notes: [expect.stringContaining(`cannot tell whether overlay networks work on node[1:2]: ${why}`)],
  });
});
