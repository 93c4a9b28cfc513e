import { expect, it } from "vitest";
import { type ManagerProbe, recoverQuorum, withOutdated } from "../../../src/ops/recovery/plan.ts";
import type { LocalSwarm } from "../../../src/swarm/engine.ts";
import { aMachine } from "../../support/world.ts";

const swarm: LocalSwarm = {
  state: "active",
  isManager: true,
  nodeId: "",
  nodeAddress: "",
  error: "",
  swarmId: undefined,
  managers: [],
};
const common = { isStranger: false, hasPower: true };
const on = (name: string): ManagerProbe => ({ ...common, name, machine: aMachine(name), answers: true, swarm });
const off = (name: string): ManagerProbe => ({
  ...common,
  name,
  answers: false,
  swarm: undefined,
  machine: aMachine(name, { kind: "stopped" }),
});

const rebuilt = { machine: "mg3", mark: "2026-01-02T00:00:00.000Z", outdated: new Set(["mg1", "mg2"]) };

/** What to do with the managers of a swarm that was rebuilt on mg3 while mg1 and mg2 were lost. */
function stepsFor(managers: readonly ManagerProbe[], ...lost: readonly string[]): readonly string[] {
  const givenUp = new Set(lost);
  const marked = withOutdated(managers, { rebuilt }, givenUp);
  const desired = managers.map(({ name }) => name);
  const { situation, steps } = recoverQuorum({ managers: marked, givenUp, desired, goesBack: givenUp.has("mg3") });
  return [situation, ...steps.map(({ action, name }) => `${action} ${name}`)];
}

it("starts the manager with the current swarm, whatever majority the former one has", () => {
  expect(stepsFor([on("mg1"), on("mg2"), off("mg3")])).toEqual(["off", "start mg3", "join mg1", "join mg2"]);
  expect(stepsFor([off("mg1"), off("mg2"), off("mg3")])).toEqual(["off", "start mg3"]);
});

it("rebuilds the former swarm only if the current one is given up, and names that way if nothing else is left", () => {
  expect(stepsFor([on("mg1"), on("mg2"), off("mg3")], "mg3")).toEqual(["rebuild", "fence mg3", "lead mg1", "join mg2"]);
  const host = { ...off("mg3"), hasPower: false };
  expect(() => stepsFor([on("mg1"), on("mg2"), host])).toThrow(
    expect.objectContaining({ code: "swarm.no-leader", hint: expect.stringContaining("belt recover --lost mg3") }),
  );
});
