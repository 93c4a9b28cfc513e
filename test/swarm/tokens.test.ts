import { beforeEach, describe, expect, it } from "vitest";
import { readJoinToken } from "../../src/swarm/join/join.ts";
import { SimulatedEngine, SimulatedSwarm } from "../support/swarm/direct.ts";
import { tokensOf } from "../support/swarm/state.ts";

const signal = new AbortController().signal;

let swarm: SimulatedSwarm;
let manager: SimulatedEngine;

beforeEach(() => {
  swarm = new SimulatedSwarm("s1");
  manager = new SimulatedEngine("mg0");
  manager.enter(swarm, "manager");
});

describe("join tokens", () => {
  it.each(["worker", "manager"] as const)("for a %s are read from the swarm and print as a secret", async (role) => {
    const token = await readJoinToken([manager], role, signal);
    expect(token.reveal()).toBe(tokensOf(swarm.state)[role]);
    expect(`${token} ${JSON.stringify({ token })}`).toBe('[secret] {"token":"[secret]"}');
  });

  it("cannot be read when no manager answers, and each says why", async () => {
    const other = new SimulatedEngine("mg1");
    for (const engine of [manager, other])
      engine.next.set("swarm.inspect", [engine.refuses("GET /swarm", "The swarm does not have a leader.", 500)]);
    await expect(readJoinToken([manager, other], "worker", signal)).rejects.toMatchObject({
      code: "swarm.no-leader",
      message: expect.stringMatching(/mg0: .*; mg1: /),
    });
  });

  it("cannot be read when no manager is known", async () => {
    await expect(readJoinToken([], "worker", signal)).rejects.toMatchObject({ code: "swarm.no-leader" });
  });

  it("are not asked of a second manager when the first one says no", async () => {
    const worker = new SimulatedEngine("node1");
    worker.enter(swarm, "worker");
    await expect(readJoinToken([worker, manager], "worker", signal)).rejects.toMatchObject({ code: "engine.refused" });
    expect(manager.calls).toEqual([]);
  });
});
