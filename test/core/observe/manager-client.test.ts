import { expect, it } from "vitest";
import type { SwarmChanger } from "../../../src/core/context.ts";
import { managerAmong } from "../../../src/core/observe/manager-client.ts";
import { election } from "../../../src/swarm/managers.ts";
import { retry } from "../../../src/util/async/retry.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { JumpingClock } from "../../support/jumping-clock.ts";
import { SimulatedEngine, SimulatedSwarm } from "../../support/swarm/direct.ts";
import { aMachine, aMachineSpec, aSpec } from "../../support/world.ts";

const signal = new AbortController().signal;

/** Three managers of one swarm, and a way to cut the power of some. */
function scene() {
  const swarm = new SimulatedSwarm("s1");
  const engines = new Map(["mg1", "mg2", "mg3"].map((name) => [name, new SimulatedEngine(name)]));
  for (const engine of engines.values()) engine.enter(swarm, "manager");
  const off = new Set<string>();
  const met: string[] = [];
  const engineOf = (name: string): SimulatedEngine => {
    const engine = engines.get(name);
    if (engine && !off.has(name)) return engine;
    throw new BeltError("ssh.closed", `${name}: the connection was lost`, { retryable: true });
  };
  const deps = { clock: new JumpingClock(0), random: () => 0.5 };
  const context = {
    deps,
    journal: { state: {} },
    lock: { meet: async ({ name }: SimulatedEngine) => void met.push(name) },
    spec: aSpec([...engines.keys()].map((name) => aMachineSpec(name, { role: "manager" }))),
    keyring: {},
    sessions: {
      unlockKeys: async () => {},
      patienceMs: () => 0,
      open: async (machine: { readonly name: string }) => ({ machine, engine: engineOf(machine.name) }),
    },
  } as unknown as SwarmChanger;
  const machines = new Map([...engines.keys()].map((name) => [name, aMachine(name)]));
  const cut = (name: string): void => {
    off.add(name);
    const lost = new BeltError("engine.unreachable", `${name}: no answer`, { retryable: true });
    engines.get(name)?.next.set("services.list", [lost]);
  };
  return { context, cut, deps, machines, met };
}

it("asks another manager once the one that answered has lost its power", async () => {
  const { context, cut, deps, machines, met } = scene();
  const manager = await managerAmong(context, machines, "mg1", signal);
  expect(manager.name).toBe("mg2");
  cut("mg2");
  const listed = retry(election, deps, signal, () => manager.services.list(signal));
  await expect(listed).resolves.toEqual([]);
  expect([manager.name, met]).toEqual(["mg3", ["mg2", "mg3"]]); // the lock is held through it, too
});

it("gives up in a few minutes if no manager answers any more", async () => {
  const { context, cut, deps, machines } = scene();
  const manager = await managerAmong(context, machines, "", signal);
  for (const name of machines.keys()) cut(name);
  const from = deps.clock.elapsed();
  const listed = retry(election, deps, signal, () => manager.services.list(signal));
  await expect(listed).rejects.toMatchObject({ code: "swarm.no-leader" });
  expect(deps.clock.elapsed() - from).toBeLessThan(180_000);
});
