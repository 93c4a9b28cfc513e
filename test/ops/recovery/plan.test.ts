import { describe, expect, it } from "vitest";
import { type ManagerProbe, type Recovery, recoverQuorum } from "../../../src/ops/recovery/plan.ts";
import type { LocalSwarm } from "../../../src/swarm/engine.ts";
import { aMachine } from "../../support/world.ts";

const outside = { nodeId: "", nodeAddress: "", error: "", swarmId: undefined, managers: [] };
const leaderless: LocalSwarm = { ...outside, state: "active", isManager: true };

function sight(name: string, change: Partial<ManagerProbe> = {}): ManagerProbe {
  const seen = { isUnmanaged: false, hasPower: true, answers: false, swarm: undefined };
  return { name, machine: aMachine(name), ...seen, ...change };
}

const alive = (name: string, change: Partial<ManagerProbe> = {}): ManagerProbe =>
  sight(name, { answers: true, swarm: leaderless, ...change });
/** A manager of a swarm with autolock after a restart. */
const locked = (name: string): ManagerProbe =>
  sight(name, { answers: true, swarm: { ...outside, state: "locked", isManager: false } });
const off = (name: string, change: Partial<ManagerProbe> = {}): ManagerProbe =>
  sight(name, { machine: aMachine(name, { kind: "stopped" }), ...change });
const gone = (name: string): ManagerProbe => sight(name, { machine: undefined, hasPower: false });
/** A host of the user's own: its power is none of beltkit's business. */
const host = (name: string, change: Partial<ManagerProbe> = {}): ManagerProbe =>
  sight(name, { hasPower: false, ...change });

function recoveryOf(managers: readonly ManagerProbe[], ...givenUp: readonly string[]): Recovery {
  return recoverQuorum({ managers, givenUp: new Set(givenUp), desired: managers.map(({ name }) => name) });
}

const stepsOf = ({ situation, steps }: Recovery): readonly string[] => [
  situation,
  ...steps.map(({ action, name }) => `${action} ${name}`),
];

describe("a swarm without a leader", () => {
  it.each<[string, readonly ManagerProbe[], readonly string[], readonly string[]]>([
    [
      "only starts managers that are off",
      [alive("mg1"), off("mg2"), off("mg3")],
      [],
      ["off", "start mg2", "start mg3"],
    ],
    [
      "joins a manager again whose engine cannot use the swarm's state, once the others lead",
      [
        off("mg1"),
        alive("mg2"),
        sight("mg3", { answers: true, swarm: { ...outside, state: "error", isManager: false } }),
      ],
      [],
      ["off", "start mg1", "join mg3"],
    ],
    [
      "does not count a manager whose engine runs without its log",
      [off("mg1"), alive("mg2"), alive("mg3", { log: { term: 0, index: 0 } })],
      [],
      ["off", "start mg1", "join mg3"],
    ],
    [
      "starts again from no such manager",
      [gone("mg1"), alive("mg2", { log: { term: 1, index: 2 } }), alive("mg3", { log: { term: 0, index: 0 } })],
      [],
      ["rebuild", "fence mg1", "fence mg3", "lead mg2", "forget mg1", "join mg1", "join mg3"],
    ],
    [
      "unlocks managers that wait for the unlock key, beside the start of others",
      [locked("mg1"), locked("mg2"), off("mg3")],
      [],
      ["off", "start mg3", "unlock mg1", "unlock mg2"],
    ],
    [
      "starts again from a locked manager if nobody else is left",
      [locked("mg1"), gone("mg2"), gone("mg3")],
      ["mg2", "mg3"],
      ["rebuild", "fence mg2", "fence mg3", "lead mg1", "forget mg2", "forget mg3"],
    ],
    ["restarts one that hangs", [alive("mg1"), sight("mg2"), gone("mg3")], [], ["off", "restart mg2"]],
    [
      "starts the last one first if nobody else is left",
      [off("mg1"), gone("mg2"), gone("mg3")],
      [],
      ["off", "start mg1"],
    ],
    [
      "starts again from the only manager that is left",
      [alive("mg1"), gone("mg2"), gone("mg3")],
      [],
      ["rebuild", "fence mg2", "fence mg3", "lead mg1", "forget mg2", "forget mg3", "join mg2", "join mg3"],
    ],
    [
      "goes on without managers that were given up, and leaves their nodes in the list",
      [alive("mg1"), off("mg2"), sight("mg3")],
      ["mg2", "mg3"],
      ["rebuild", "fence mg2", "fence mg3", "lead mg1"],
    ],
    [
      "starts from the latest log: a later term counts more than a higher index",
      [
        ...[alive("mg1", { log: { term: 2, index: 90 } }), alive("mg2", { log: { term: 3, index: 7 } })],
        ...[gone("mg3"), gone("mg4"), gone("mg5")],
      ],
      ["mg3", "mg4", "mg5"],
      [
        ...["rebuild", "fence mg3", "fence mg4", "fence mg5", "lead mg2"],
        ...["forget mg3", "forget mg4", "forget mg5", "join mg1"],
      ],
    ],
    [
      "restarts an engine whose swarm part has failed, before anything is given up",
      [alive("mg1"), host("mg2", { answers: true, swarm: { ...outside, state: "error" } }), gone("mg3")],
      [],
      ["off", "restart mg2"],
    ],
    [
      "restarts the stopped engine of the only manager, also without a power switch",
      [host("mg1", { answers: true })],
      [],
      ["off", "restart mg1"],
    ],
    [
      "does not restart an engine a second time",
      [
        alive("mg1"),
        sight("mg2", { answers: true, wasRestarted: true, swarm: { ...outside, state: "error", isManager: false } }),
        gone("mg3"),
      ],
      [],
      ["rebuild", "fence mg2", "fence mg3", "lead mg1", "forget mg3", "join mg2", "join mg3"],
    ],
  ])("%s", (_, managers, givenUp, steps) => {
    expect(stepsOf(recoveryOf(managers, ...givenUp))).toEqual(steps);
  });

  it("refuses to go on while a manager may run where nobody can switch it off, until the user says that it is off", () => {
    const managers = [alive("mg1"), host("mg2"), host("mg3", { machine: undefined, isUnmanaged: true })];
    expect(() => recoveryOf(managers)).toThrow(
      expect.objectContaining({ code: "guard.quorum", hint: expect.stringContaining("belt recover --lost 'mg[2:3]'") }),
    );
    expect(() => recoveryOf(managers, "mg2")).toThrow(expect.objectContaining({ code: "guard.quorum" }));
    expect(stepsOf(recoveryOf(managers, "mg2", "mg3"))).toEqual(["rebuild", "fence mg2", "fence mg3", "lead mg1"]);
  });

  it("names managers that beltkit did not create by their addresses, as recover takes them", () => {
    const stranger = host("172.16.1.2", { machine: undefined, isUnmanaged: true });
    expect(() => recoveryOf([alive("mg1"), stranger, gone("mg3")], "mg3")).toThrow(
      expect.objectContaining({ hint: expect.stringContaining("belt recover --lost 172.16.1.2,mg3") }),
    );
  });

  it("starts again from no manager that the user gave up", () => {
    const managers = [
      alive("mg1", { log: { term: 9, index: 9 } }),
      alive("mg2"),
      gone("mg3"),
      gone("mg4"),
      gone("mg5"),
    ];
    expect(stepsOf(recoveryOf(managers, "mg1"))).toContain("lead mg2");
    expect(() => recoveryOf([alive("mg1"), gone("mg2"), gone("mg3")], "mg1")).toThrow(
      expect.objectContaining({ code: "usage.invalid", message: expect.stringContaining("mg1 is running and holds") }),
    );
  });

  it("says so if no manager's state is left", () => {
    expect(() => recoveryOf([gone("mg1"), alive("mg2", { log: { term: 0, index: 0 } })])).toThrow(
      expect.objectContaining({
        code: "swarm.no-leader",
        message: expect.stringContaining("mg1 no longer exists; mg2 has lost its Raft log"),
      }),
    );
  });
});
