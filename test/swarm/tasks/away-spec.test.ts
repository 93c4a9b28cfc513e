import { describe, expect, it } from "vitest";
import type { RawObject } from "../../../src/swarm/engine.ts";
import { awaySpec, ownSpec, specToRestore } from "../../../src/swarm/tasks/away-spec.ts";

const update = { Parallelism: 1, Delay: 10_000_000_000, Order: "stop-first", Monitor: 5_000_000_000 };
const plain: RawObject = {
  Name: "web",
  Labels: {},
  TaskTemplate: { ContainerSpec: { Image: "web:1" }, ForceUpdate: 0 },
};
const full: RawObject = {
  ...{ Name: "web", Labels: { team: "shop" }, UpdateConfig: update, Unknown: { Key: null } },
  TaskTemplate: { Placement: { Constraints: ["node.role==worker", "node.id!=n1"], MaxReplicas: 3, Platforms: [{}] } },
};

/** A part of a spec, by the path of its keys. */
const at = (spec: RawObject, ...keys: readonly string[]): unknown =>
  keys.reduce<unknown>((value, key) => Object(value)[key], spec);
const constraints = (spec: RawObject): unknown => at(spec, "TaskTemplate", "Placement", "Constraints");

describe("a spec that sends tasks away", () => {
  it("excludes the nodes, starts new tasks first, and keeps the old ones if those fail", () => {
    const away = awaySpec(full, { nodeIds: ["n1", "n2"], tasks: 0 });
    expect(constraints(away)).toEqual(["node.role==worker", "node.id!=n1", "node.id!=n2"]);
    expect(at(away, "TaskTemplate", "Placement", "MaxReplicas")).toBe(3);
    expect(at(away, "UpdateConfig")).toMatchObject({ Order: "start-first", FailureAction: "pause", Parallelism: 0 });
    expect(at(away, "Labels", "team")).toBe("shop");
  });

  it.each([
    ["one with nothing to restore", plain],
    ["one with all of it", full],
    ["one with empty parts", { ...plain, UpdateConfig: null, TaskTemplate: { Placement: {} } }],
  ])("gives back the own spec exactly: %s", (_, spec) => {
    expect(JSON.stringify(ownSpec(awaySpec(spec, { nodeIds: ["n1", "n2"], tasks: 0 })))).toBe(JSON.stringify(spec));
    const twice = awaySpec(awaySpec(spec, { nodeIds: ["n1"], tasks: 2 }), { nodeIds: ["n3"], tasks: 0 });
    expect(twice).toEqual(awaySpec(spec, { nodeIds: ["n3"], tasks: 0 }));
    expect(ownSpec(spec)).toBe(spec);
  });

  it("keeps what its owner has changed in the meantime, wherever that is", () => {
    const away = awaySpec(full, { nodeIds: ["n2"], tasks: 0 });
    const changed = {
      ...{ ...away, Mode: { Replicated: { Replicas: 9 } } },
      UpdateConfig: { ...Object(away["UpdateConfig"]), Parallelism: 2 },
      TaskTemplate: { Placement: { Constraints: ["node.labels.a==b", "node.id!=n1", "node.id!=n2"], MaxReplicas: 3 } },
    };
    expect(ownSpec(changed)).toEqual({
      ...{ ...full, Mode: { Replicated: { Replicas: 9 } }, UpdateConfig: { ...update, Parallelism: 2 } },
      TaskTemplate: { Placement: { Constraints: ["node.labels.a==b", "node.id!=n1"], MaxReplicas: 3 } },
    });
  });

  it("takes only the note away if someone has damaged it", () => {
    const spec = { ...full, Labels: { "belt.away": "{" } };
    expect(ownSpec(spec)).toEqual({ ...full, Labels: {} });
  });

  it("is also replaced as the one that a rollback would restore", () => {
    const away = awaySpec(full, { nodeIds: ["n2"], tasks: 0 });
    expect(specToRestore({ spec: away, previous: full })).toEqual(full);
    expect(specToRestore({ spec: full, previous: away })).toBe(full);
    expect(specToRestore({ spec: full, previous: full })).toBeUndefined();
    expect(specToRestore({ spec: full, previous: undefined })).toBeUndefined();
  });
});
