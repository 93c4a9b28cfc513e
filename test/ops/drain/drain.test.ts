import { describe, expect, it } from "vitest";
import { untilIdle } from "../../../src/ops/drain/drain.ts";
import { FakeClock } from "../../support/clock.ts";
import { testDependencies } from "../../support/dependencies.ts";
import { SimulatedEngine, SimulatedSwarm } from "../../support/swarm/direct.ts";
import type { Task } from "../../support/swarm/state.ts";
import { aNode } from "../../support/world.ts";

const signal = new AbortController().signal;

/** One task of web on node1, which stays as it is. */
function scene(change: Partial<Task> = {}) {
  const swarm = new SimulatedSwarm("s1");
  const manager = new SimulatedEngine("mg1");
  manager.enter(swarm, "manager");
  swarm.add(aNode("node1"));
  swarm.run("web", ["node1"]);
  swarm.change({ tasks: swarm.state.tasks.map((task) => ({ ...task, ...change })) });
  const clock = new FakeClock();
  return { clock, context: { deps: testDependencies("/nowhere", { clock }) }, manager, swarm };
}

describe("waiting for a drained node", () => {
  it.each(["ready", "unknown"] as const)("that is %s ends when its last task has gone", async (status) => {
    const { clock, context, manager, swarm } = scene();
    let gone = false;
    const waiting = untilIdle(context, { manager, node: aNode("node1", { status }) }, signal).then(() => {
      gone = true;
    });
    await clock.advance(30_000);
    expect(gone).toBe(false);
    swarm.change({ tasks: [] });
    await clock.runUntil(waiting);
    expect(gone).toBe(true);
    expect(clock.elapsed()).toBeLessThan(31_000);
  });

  it.each([
    ["goes down meanwhile", (swarm: SimulatedSwarm) => swarm.touch("n-node1", { status: "down" })],
    ["is taken off the list meanwhile", (swarm: SimulatedSwarm) => swarm.remove("n-node1")],
  ])("waits no longer for a node that %s", async (_, happens) => {
    const { clock, context, manager, swarm } = scene();
    const waiting = untilIdle(context, { manager, node: aNode("node1") }, signal);
    await clock.advance(5_000);
    happens(swarm);
    await clock.runUntil(waiting);
    expect(clock.elapsed()).toBeLessThan(6_000);
  });

  it("does not wait for a node that is down: nothing runs there", async () => {
    const { context, manager } = scene();
    await untilIdle(context, { manager, node: aNode("node1", { status: "down" }) }, signal);
    expect(manager.calls).toEqual([]);
  });

  it.for<[string, Partial<Task>, string]>([
    ["was told to stop", { desired: "shutdown" }, "web is running (shutdown requested)"],
    ["was not told to stop", {}, "web is running (shutdown not requested yet)"],
    [
      "failed in some way",
      { state: "starting", error: "no such image" },
      "web is starting (shutdown not requested yet, no such image)",
    ],
  ])("gives up after two minutes, and tells of a task that %s", async ([, change, words]) => {
    const { clock, context, manager } = scene(change);
    const waiting = clock.runUntil(untilIdle(context, { manager, node: aNode("node1") }, signal));
    await expect(waiting).rejects.toMatchObject({
      code: "timeout",
      message: expect.stringMatching(/^node1 was drained, but its tasks did not stop within 120 s: /),
      hint: expect.stringContaining("belt docker node ps node1"),
    });
    await expect(waiting).rejects.toThrow(words);
    expect(clock.elapsed()).toBe(120_000);
  });

  it.for<[string, Partial<Task>, number, string]>([
    [
      "a long grace period",
      { desired: "shutdown", template: { ContainerSpec: { StopGracePeriod: 600e9 } } },
      630_000,
      "its stop grace period is 600 s",
    ],
    ["a job", { desired: "complete" }, 3_600_000, "a drain does not stop jobs"],
  ])("waits longer for %s, but not for ever", async ([, change, ms, text]) => {
    const { manager, clock, context } = scene(change);
    const waiting = untilIdle(context, { manager, node: aNode("node1") }, signal);
    await expect(clock.runUntil(waiting)).rejects.toThrow(text);
    expect(clock.elapsed()).toBe(ms);
  });

  it("stops when the command is stopped, with its word", async () => {
    const { clock, context, manager } = scene();
    const stop = new AbortController();
    const waiting = untilIdle(context, { manager, node: aNode("node1") }, stop.signal);
    waiting.catch(() => {});
    await clock.advance(1000);
    stop.abort(new Error("stopped"));
    await expect(waiting).rejects.toThrow("stopped");
  });
});
