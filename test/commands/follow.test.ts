import { expect, it } from "vitest";
import type { ClusterContext } from "../../src/core/context.ts";
import { untilItFollows } from "../../src/ops/recovery/rebuild.ts";
import type { Connection } from "../../src/ssh/connection.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { ScriptedConnection } from "../support/scripted-connection.ts";
import { SimulatedEngine, SimulatedSwarm } from "../support/swarm/direct.ts";
import { aMachine } from "../support/world.ts";

const signal = new AbortController().signal;

it("leads a surviving manager that knows only lost ones to the new leader, and ends that", async () => {
  const swarm = new SimulatedSwarm("s1");
  const [leader, lost, survivor] = ["mg1", "mg2", "mg3"].map((name) => new SimulatedEngine(name));
  if (!leader || !lost || !survivor) throw new Error("there are three");
  leader.enter(swarm, "manager", "10.0.0.1:2377");
  lost.enter(swarm, "manager", "10.0.0.2:2377");
  for (const [id, address] of [
    ["mg1-id", "10.0.0.1"],
    ["mg2-id", "10.0.0.2"],
  ] as const)
    swarm.touch(id, { address });
  await leader.swarm.startAlone({}, signal);
  survivor.local = { ...survivor.local, state: "error", error: "rpc error: code = Unavailable" };

  const connection = new ScriptedConnection([{ command: "end the redirection", answer: {} }], { name: "mg3" });
  const redirected: string[] = [];
  const { exec } = connection;
  connection.exec = async (argv, options) => {
    if (!String(options.stdin).includes("redirect the engine to the new manager"))
      return await exec.call(connection, argv, options);
    redirected.push(...argv.slice(3));
    survivor.enter(swarm, "manager", "10.0.0.3:2377"); // its engine tries again by itself
    return { code: 0, stdout: "", stderr: "" };
  };
  const sessions = {
    patienceMs: () => 0,
    open: async ({
      name,
    }: {
      readonly name: string;
    }): Promise<{ connection: Connection; engine: SimulatedEngine }> => ({
      connection,
      engine: name === "mg1" ? leader : survivor,
    }),
  };
  const deps = { clock: new JumpingClock(0) };
  const context = { deps, sessions, unlockKeys: { read: async () => [] } } as unknown as ClusterContext;
  const machines = { machine: aMachine("mg3"), leader: aMachine("mg1") };
  expect(await untilItFollows(context, machines, signal)).toMatchObject({ effect: "changed" });
  expect(redirected).toEqual(["iptables", "10.0.0.1:2377", "", "", "10.0.0.2"]);
  expect(connection.unused).toEqual([]);
});
