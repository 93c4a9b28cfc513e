import { expect, it } from "vitest";
import { waitingSpec } from "../../../src/ops/stacks/waiting.ts";
import { goalOf } from "../../../src/swarm/api/goal.ts";
import { fitsOn } from "../../../src/swarm/stacks/spec.ts";
import { haltedSpec, haltOf, resumedSpec } from "../../../src/swarm/tasks/data-spec.ts";

const why = { command: "belt volume restore pg --replace", node: "n1", lacks: [{ name: "pg", machine: "n1" }] };
const specOf = (Name: string, Mode: object = { Replicated: { Replicas: 2 } }) => ({
  Name,
  Mode,
  Labels: {},
  TaskTemplate: { Placement: { Constraints: ["node.hostname==n1"] } },
});

it.each(["Global", "GlobalJob", "ReplicatedJob"])(
  "a halted %s service fits no node, and gets its spec back",
  (mode) => {
    const own = specOf("db", { [mode]: {} });
    const spec = haltedSpec(haltedSpec(own, why), why);
    expect([own, spec].map((one) => fitsOn(one, { hostname: "n1", labels: {} }))).toEqual([true, false]);
    expect(goalOf({ spec, update: "", jobIteration: 0 }).awaits).toEqual(["pg"]);
    expect(resumedSpec(spec)).toEqual(own);
  },
);

it("a deploy keeps waiting services stopped and adds new ones to them, but stops none that runs", () => {
  const specs = [haltedSpec(specOf("db"), why), specOf("files")];
  const live = { services: new Map(specs.map((spec) => [spec.Name, { spec }])) };
  expect(haltOf(waitingSpec(live, specOf("db", { Replicated: { Replicas: 3 } })))).toEqual({ ...why, replicas: 3 });
  expect(haltOf(waitingSpec(live, specOf("new")))).toMatchObject({ lacks: [] });
  expect(waitingSpec(live, specOf("files"))).toBeUndefined();
});

it("a service that waits on some nodes keeps its replicas, holds up no other, and gets its placement back", () => {
  const own = { ...specOf("db"), TaskTemplate: { Placement: { Constraints: ["node.hostname!=n3"], MaxReplicas: 2 } } };
  const once = haltedSpec(own, { ...why, node: "", avoids: ["n1", "n3"] });
  const spec = haltedSpec(once, haltOf(once));
  expect(spec).toMatchObject({ Mode: own.Mode, TaskTemplate: { Placement: { MaxReplicas: 1 } } });
  expect(["n1", "n2"].map((hostname) => fitsOn(spec, { hostname, labels: {} }))).toEqual([false, true]);
  expect(waitingSpec({ services: new Map([["db", { spec }]]) }, specOf("new"))).toBeUndefined();
  expect(resumedSpec(spec)).toEqual(own);
});
