import { randomBytes } from "node:crypto";
import { describe, expect, it } from "vitest";
import type { RawObject } from "../../../src/swarm/engine.ts";
import {
  excludingSpec,
  keepingPrevious,
  ownersPrevious,
  ownSpec,
  specToRestore,
} from "../../../src/swarm/tasks/temporary-spec.ts";

const update = { Parallelism: 1, Delay: 10_000_000_000, Order: "stop-first", Monitor: 5_000_000_000 };
const plain: RawObject = {
  Name: "web",
  Labels: {},
  TaskTemplate: { ContainerSpec: { Image: "web:1" }, ForceUpdate: 0 },
};
const full: RawObject = {
  Name: "web",
  Labels: { team: "shop" },
  UpdateConfig: update,
  Unknown: { Key: null },
  TaskTemplate: { Placement: { Constraints: ["node.role==worker", "node.id!=n1"], MaxReplicas: 3, Platforms: [{}] } },
};

/** A part of a spec, by the path of its keys. */
const at = (spec: RawObject, ...keys: readonly string[]): unknown =>
  keys.reduce<unknown>((value, key) => Object(value)[key], spec);
const constraints = (spec: RawObject): unknown => at(spec, "TaskTemplate", "Placement", "Constraints");

describe("a spec that sends tasks away", () => {
  it("excludes the nodes, starts new tasks first, and keeps the pace", () => {
    const away = excludingSpec(full, { nodeIds: ["n1", "n2"], tasks: 0 });
    expect(constraints(away)).toEqual(["node.role==worker", "node.id!=n1", "node.id!=n2"]);
    expect(at(away, "TaskTemplate", "Placement", "MaxReplicas")).toBe(3);
    expect(at(away, "UpdateConfig")).toEqual({ ...update, Order: "start-first" });
    expect(at(away, "RollbackConfig")).toMatchObject({ Order: "start-first", Parallelism: 1 });
    expect(at(away, "Labels", "team")).toBe("shop");
  });

  it.each([
    ["one with nothing to restore", plain],
    ["one with all of it", full],
    ["one with empty parts", { ...plain, UpdateConfig: null, TaskTemplate: { Placement: {} } }],
  ])("gives back the own spec exactly: %s", (_, spec) => {
    expect(JSON.stringify(ownSpec(excludingSpec(spec, { nodeIds: ["n1", "n2"], tasks: 0 })))).toBe(
      JSON.stringify(spec),
    );
    const twice = excludingSpec(excludingSpec(spec, { nodeIds: ["n1"], tasks: 2 }), { nodeIds: ["n3"], tasks: 0 });
    expect(twice).toEqual(excludingSpec(spec, { nodeIds: ["n3"], tasks: 0 }));
    expect(ownSpec(spec)).toBe(spec);
  });

  it("keeps what its owner has changed in the meantime, wherever that is", () => {
    const away = excludingSpec(full, { nodeIds: ["n2"], tasks: 0 });
    const changed = {
      ...away,
      Mode: { Replicated: { Replicas: 9 } },
      UpdateConfig: { ...Object(away["UpdateConfig"]), Parallelism: 2 },
      TaskTemplate: { Placement: { Constraints: ["node.labels.a==b", "node.id!=n1", "node.id!=n2"], MaxReplicas: 3 } },
    };
    expect(ownSpec(changed)).toEqual({
      ...full,
      Mode: { Replicated: { Replicas: 9 } },
      UpdateConfig: { ...update, Parallelism: 2 },
      TaskTemplate: { Placement: { Constraints: ["node.labels.a==b", "node.id!=n1"], MaxReplicas: 3 } },
    });
  });

  it.each([
    [0, {}],
    [2, { Delay: 86_400_000_000_000 }],
  ])("is restored if 0.1.0 left it, moving %i tasks", (tasks, rest) => {
    const own = { ...plain, UpdateConfig: { ...update, FailureAction: "rollback" }, RollbackConfig: update };
    const left = {
      ...own,
      Labels: { "belt.away": JSON.stringify({ nodeIds: ["n2"], tasks, before: { UpdateConfig: own.UpdateConfig } }) },
      TaskTemplate: { ...Object(plain["TaskTemplate"]), Placement: { Constraints: ["node.id!=n2"] } },
      UpdateConfig: { Parallelism: tasks, FailureAction: "pause", MaxFailureRatio: 0, Order: "start-first", ...rest },
    };
    expect(specToRestore({ id: "s1", spec: left, previous: own })).toEqual(own);
  });

  it("takes only the note away if someone has damaged it", () => {
    const spec = { ...full, Labels: { "belt.away": "{" } };
    expect(ownSpec(spec)).toEqual({ ...full, Labels: {} });
  });

  it("is also replaced as the one that a rollback would restore", () => {
    const away = excludingSpec(full, { nodeIds: ["n2"], tasks: 0 });
    expect(specToRestore({ id: "s1", spec: away, previous: full })).toEqual(full);
    expect(specToRestore({ id: "s1", spec: full, previous: away })).toBe(full);
    expect(specToRestore({ id: "s1", spec: full, previous: full })).toBeUndefined();
    expect(specToRestore({ id: "s1", spec: full, previous: undefined })).toBeUndefined();
  });
});

describe("the owner's previous spec", () => {
  const withEnv = (...Env: string[]): RawObject => ({ ...plain, TaskTemplate: { ContainerSpec: { Env } } });
  const previous = { ...withEnv("PASSWORD=old"), Limit: JSON.rawJSON("9007199254740993"), UpdateConfig: update };
  const spec = keepingPrevious({ id: "s1", spec: withEnv("PASSWORD=new"), previous });

  it("comes back exactly, also during a move, and from an engine that adds unset fields", () => {
    expect(JSON.stringify(ownersPrevious({ id: "s1", spec, previous: spec }))).toBe(JSON.stringify(previous));
    const away = excludingSpec(spec, { nodeIds: ["n1"], tasks: 0 });
    expect(ownersPrevious({ id: "s1", spec: away, previous: spec })).toEqual(previous);
    expect(ownersPrevious({ id: "s1", spec: { Added: { Key: 0 }, ...spec }, previous: spec })).toMatchObject(previous);
  });

  it("is the engine's once the owner has updated the service, and the label no longer opens", () => {
    const newer = { ...withEnv("PASSWORD=newer"), Labels: spec["Labels"] };
    expect(ownersPrevious({ id: "s1", spec: newer, previous: spec })).toEqual(withEnv("PASSWORD=new"));
    expect(ownersPrevious({ id: "s1", spec: newer, previous: undefined })).toBeUndefined();
    expect(keepingPrevious({ id: "s1", spec: newer, previous: undefined })["Labels"]).toEqual({});
    expect(ownersPrevious({ id: "another", spec, previous: undefined })).toBeUndefined();
  });

  it("takes room only for what differs, and is not kept if that is too much", () => {
    const large = withEnv(randomBytes(50_000).toString("hex"));
    const label = (specs) => at(keepingPrevious({ id: "s1", ...specs }), "Labels", "belt.previous");
    expect(label({ spec: large, previous: { ...large, UpdateConfig: update } }).length).toBeLessThan(300);
    expect(label({ spec: plain, previous: large })).toBeUndefined();
  });
});
