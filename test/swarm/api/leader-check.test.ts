import { expect, it } from "vitest";
import { z } from "zod";
import { openCalls } from "../../../src/swarm/api/client.ts";
import { FakeClock } from "../../support/clock.ts";
import { FakeDaemon } from "../../support/fake-daemon.ts";

const { signal } = new AbortController();
const stale = { code: "swarm.no-leader", retryable: true };

const managers = (count, leader) =>
  Array.from({ length: count }, (_, index) => ({
    ID: `n${index}`,
    Version: { Index: 1 },
    Spec: { Role: "manager", Availability: "active" },
    Status: { State: "ready" },
    ManagerStatus: { Reachability: "reachable", ...(index === leader && { Leader: true }) },
  }));

/** A follower whose nodes were listed, as at the start of a command. */
async function follower(count = 3) {
  const [daemon, clock] = [new FakeDaemon(), new FakeClock()];
  const replies = { nodes: () => ({ body: managers(count, 0) }), others: () => ({ body: [] }) };
  daemon.handler = ({ path }) => (path.endsWith("/nodes") ? replies.nodes() : replies.others());
  const { engine, calls } = openCalls({ name: "mg2", dial: daemon.dial, clock });
  await engine.nodes.list(signal);
  return {
    clock,
    replies,
    read: (path, own = signal) => calls.list(path, z.unknown(), own),
    replay: () => Object.assign(replies, { nodes: () => ({ body: managers(count) }) }),
    checks: () => daemon.requests.filter(({ query }) => query.get("filters") === '{"role":["manager"]}').length,
    [Symbol.asyncDispose]: () => engine[Symbol.asyncDispose](),
  };
}

it.for(["/services?status=true", "/services/s1", "/tasks", "/configs", "/secrets", "/networks", "/nodes/n1", "/swarm"])(
  "takes neither an answer to %s nor its absence from a leader that replays its log",
  async (path) => {
    await using mg2 = await follower();
    expect(await mg2.read(path)).toEqual([]);
    await mg2.clock.advance(200);
    mg2.replay();
    await expect(mg2.read(path)).rejects.toMatchObject(stale);
    mg2.replies.others = () => ({ status: 404, body: { message: "not found" } });
    await expect(mg2.read(path)).rejects.toMatchObject(stale);
    mg2.replies.nodes = () => ({ body: managers(3, 1) });
    await expect(mg2.read(path)).rejects.toMatchObject({ code: "engine.missing" });
  },
);

it("checks again after a read that took long enough for the leader to restart", async () => {
  await using mg2 = await follower();
  const reply = Promise.withResolvers();
  mg2.replies.others = () => reply.promise;
  const slow = mg2.read("/tasks");
  await expect.poll(mg2.checks).toBe(1);
  await mg2.clock.advance(2000);
  mg2.replay();
  reply.resolve({ body: [] });
  await expect(slow).rejects.toMatchObject(stale);
});

it("checks once for reads that begin together", async () => {
  await using mg2 = await follower();
  await Promise.all(Array.from({ length: 20 }, () => mg2.read("/tasks")));
  expect(mg2.checks()).toBe(1);
});

it("checks again for the others if the read that began the check is given up", async () => {
  await using mg2 = await follower();
  const first = new AbortController();
  mg2.replies.nodes = () => new Promise(() => {});
  const [givenUp, other] = [mg2.read("/tasks", first.signal), mg2.read("/services")];
  await expect.poll(mg2.checks).toBe(1);
  mg2.replies.nodes = () => ({ body: managers(3, 0) });
  first.abort(new Error("enough"));
  await expect(givenUp).rejects.toThrow("enough");
  expect(await other).toEqual([]);
  expect(mg2.checks()).toBe(2);
});

it.for([
  ["the only manager", 1, "/tasks"],
  ["an engine's own containers", 3, "/containers/json"],
  ["an engine's own view of a network", 3, "/networks/net1"],
])("asks nothing more for %s", async ([_, count, path]) => {
  await using mg2 = await follower(count);
  await mg2.read(path);
  expect(mg2.checks()).toBe(0);
});

it("lists the networks of an engine that was demoted meanwhile", async () => {
  await using mg2 = await follower();
  mg2.replies.nodes = () => ({ status: 503, body: { message: "This node is not a swarm manager." } });
  expect(await mg2.read("/networks")).toEqual([]);
});
