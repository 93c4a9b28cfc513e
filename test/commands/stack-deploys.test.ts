import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import * as converting from "../../src/ops/stacks/compose/convert.ts";
import * as sampling from "../../src/ops/stacks/sample.ts";
import { withValue } from "../../src/swarm/stacks/spec.ts";
import { groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { withSpec } from "../support/swarm/orchestrator.ts";
import { hostnameOf } from "../support/unlike.ts";
import { convertInRealTime } from "../support/world/convert.ts";
import { stacksIn } from "../support/world/stacks.ts";

convertInRealTime();

/** Called before each look that a command takes at the stack while it waits. */
const waiting = { looks: [] as (() => void)[] };
beforeAll(() => {
  const { sampler } = sampling;
  const spy = vi.spyOn(sampling, "sampler").mockImplementation((...all) => {
    const sample = sampler(...all);
    return (...given) => {
      if (given[2]) waiting.looks.shift()?.();
      return sample(...given);
    };
  });
  return () => spy.mockRestore();
});

const signal = new AbortController().signal;
let world: InWorld;
let stacks: ReturnType<typeof stacksIn>;
let fresh: ReturnType<InWorld["world"]>;
beforeAll(async () => {
  world = await openInWorld(groupsOf("mg1", "node1"));
  await world.up();
  stacks = stacksIn(world);
  fresh = world.world();
});
beforeEach(() => {
  waiting.looks = [];
  world.change(() => ({ swarms: fresh.swarms, machines: fresh.machines }));
  changeSwarm(() => ({ behaviors: [{ image: "localhost:1/app:bad", error: "No such image: localhost:1/app:bad" }] }));
});
afterAll(() => world[Symbol.asyncDispose]());

function changeSwarm(change: (swarm) => object): void {
  world.change(({ swarms }) => ({
    swarms: Object.fromEntries(Object.entries(swarms).map(([id, swarm]) => [id, { ...swarm, ...change(swarm) }])),
  }));
}

const byHand = (keys: string[], value: unknown, id = "id-shop_web") =>
  changeSwarm(({ services }) => ({
    services: { ...services, [id]: withSpec(services[id], withValue(services[id].spec, keys, value)) },
  }));
const replicas = ["Mode", "Replicated", "Replicas"];
const app = (tag: number | string, rest = {}) => ({ image: `localhost:1/app:${tag}`, ...rest });
const files = async (services: object, options = {}, rest = {}) => ({
  ...(await stacks.write("shop", JSON.stringify({ services, ...rest }))),
  ...options,
});
const tagOf = (service: string) => stacks.spec(`shop_${service}`).TaskTemplate.ContainerSpec.Image.split(":").at(-1);
const listed = async () => (await world.with((cluster) => cluster.stacks.list(signal)))[0];

async function notesOf(work: () => Promise<unknown>): Promise<string> {
  const from = world.events.length;
  await work();
  return world.events
    .slice(from)
    .flatMap((one) => (one.event === "note" ? one.message : []))
    .join("\n");
}
const deploy = (...all: Parameters<typeof files>) => notesOf(async () => stacks.deploy(await files(...all)));
const rollBack = () => notesOf(() => world.with((cluster) => cluster.stacks.rollback("shop", {}, signal)));
const failure = (...all: Parameters<typeof files>) => deploy(...all).then(expect.unreachable, (error) => error);

describe("a service that someone else changes meanwhile", () => {
  it.each([0, 2])("may be scaled before look %i, until the next deploy", async (look) => {
    waiting.looks[look] = () => byHand(replicas, 3);
    const notes = await deploy({ web: app(1) });
    expect(notes).toContain("someone else has scaled shop_web from 1 to 3");
    expect(notes).not.toContain("did not keep");
    expect(await listed()).toMatchObject({ services: [{ ready: 3, desired: 3 }], revisions: [{ state: "good" }] });
    await deploy({ web: app(1) });
    expect(await listed()).toMatchObject({ services: [{ ready: 1, desired: 1 }], revisions: [{ state: "good" }] });
  });

  it("may lose its task on a node that is drained, if it is global", async () => {
    waiting.looks[2] = () =>
      changeSwarm(({ nodes, tasks }) => {
        const { id } = nodes.at(-1);
        return {
          nodes: nodes.map((node) => (node.id === id ? { ...node, availability: "drain" } : node)),
          tasks: tasks.map((task) => (task.nodeId === id ? { ...task, desired: "shutdown", state: "shutdown" } : task)),
        };
      });
    await deploy({ web: app(1, { deploy: { mode: "global" } }) });
    expect(await listed()).toMatchObject({ revisions: [{ state: "good" }] });
  });

  it("may be restarted during a rollback, and then matches its files", async () => {
    await deploy({ web: app(1) });
    await deploy({ web: app(2) });
    waiting.looks[2] = () => byHand(["TaskTemplate", "ForceUpdate"], 7);
    expect(await rollBack()).toContain("someone else has restarted shop_web");
    expect(await stacks.deploy(await files({ web: app(1) }))).toMatchObject({ kind: "unchanged" });
  });

  it("may be run again and again by a scheduler", async () => {
    changeSwarm(() => ({ behaviors: [{ serviceId: "id-shop_web", ends: true, runMs: 1000 }] }));
    waiting.looks[1] = () => byHand(replicas, 1);
    for (let look = 9; look < 200; look += 8) waiting.looks[look] = () => byHand(["TaskTemplate", "ForceUpdate"], look);
    const web = app(1, { deploy: { replicas: 0, restart_policy: { condition: "none" } } });
    expect(await deploy({ web }, { timeoutMs: 30_000 })).toContain("scaled shop_web from 0 to 1");
  });

  it("fails the deploy with the names of other fields", async () => {
    waiting.looks[2] = () => byHand(["TaskTemplate", "ContainerSpec", "Env"], ["MODE=hush"]);
    expect((await failure({ web: app(1) })).message).toMatch(
      /someone else changed the service during the deploy: environment\.MODE$/m,
    );
  });
});

describe("a deploy of some services", () => {
  const only = { services: ["web"] };

  it("leaves the others with all that they use, and is rolled back alone", async () => {
    const rest = { secrets: { key: { file: "key" } }, networks: { back: {}, later: {} } };
    const db = (tag: number) => app(tag, { secrets: ["key"], networks: ["back"] });
    await writeFile(path.join(world.folder, "key"), "first");
    await deploy({ web: app(1), db: db(1) }, {}, rest);
    byHand(replicas, 2, "id-shop_db");
    const [spec, stored] = [stacks.spec("shop_db"), stacks.stored()];
    await writeFile(path.join(world.folder, "key"), "second");
    const next = { web: app(2), db: db(2), extra: app("bad", { networks: ["later"] }) };
    const stack = await files(next, only, rest);
    expect(await world.with((cluster) => cluster.stacks.diff(stack, signal))).toMatchObject({
      services: [{ service: "shop_web", action: "update" }],
      creates: [],
      warnings: [],
    });
    expect(await deploy(next, only, rest)).not.toMatch(/prune|network/);
    expect([tagOf("web"), stacks.spec("shop_db")]).toEqual(["2", spec]);
    expect(stacks.stored()).toEqual(expect.arrayContaining(stored));
    await rollBack();
    expect([tagOf("web"), stacks.spec("shop_db")]).toEqual(["1", spec]);
  });

  it("is not failed by another one, whose failed revision stays failed", async () => {
    await failure({ web: app(1), db: app("bad") });
    await deploy({ web: app(1), db: app("bad") }, only);
    expect((await listed()).revisions).toMatchObject([{ state: "failed" }]);
  });

  it("may join a volume that the files share, with a warning", async () => {
    const [shared, rest] = [app(1, { volumes: ["data:/data"] }), { volumes: { data: {} } }];
    await deploy({ db: shared }, {}, rest);
    expect(await deploy({ db: shared, web: shared }, only, rest)).toContain("at the same time as shop_db");
  });

  it("may pass over a service without an image, which an older client accepts and a whole deploy refuses", async () => {
    const spy = vi.mocked(converting.convertStack);
    const convert = spy.getMockImplementation();
    const asOlderClient = async (...given) => {
      const converted = await convert(...given);
      const objects = converted.objects.map((one) =>
        one.spec["Name"] === "shop_db"
          ? { ...one, spec: withValue(one.spec, ["TaskTemplate", "ContainerSpec", "Image"], "") }
          : one,
      );
      return { ...converted, objects };
    };
    spy.mockImplementationOnce(asOlderClient).mockImplementationOnce(asOlderClient);
    expect(await failure({ web: app(1), db: app(1) })).toMatchObject({
      code: "usage.invalid",
      message: "stack.yml: no image specified for shop_db",
      hint: expect.stringContaining("does not build images"),
    });
    expect(stacks.stored()).toEqual([]);
    await deploy({ web: app(1), db: app(1) }, only);
    expect(stacks.running()).toEqual({ shop_web: [expect.any(String)] });
  });

  it.each([
    [{ services: ["wbe"] }, { message: 'the Compose files have no service "wbe"', hint: 'Did you mean "web"?' }],
    [{ services: [] }, { message: "the list of services to deploy is empty" }],
    [{ ...only, prune: true }, { message: "--prune cannot be combined with --service" }],
  ])("refuses %j", async (options, error) => {
    expect(await failure({ web: app(1) }, options)).toMatchObject({ code: "usage.invalid", ...error });
    expect(stacks.stored()).toEqual([]);
  });
});

it("keeps what each revision has changed when the one before it is gone, and blames nobody for a change by hand", async () => {
  for (const tag of [1, 2, 3, 4]) await deploy({ web: app(tag) });
  byHand(["TaskTemplate", "ContainerSpec", "Image"], "localhost:1/app:5");
  await world.wait(60_000);
  await deploy({ web: app(5, { hostname: "other" }) });
  const { revisions } = await listed();
  const change = (from: number, to: number) => [{ service: "shop_web", from: app(from).image, to: app(to).image }];
  expect(revisions.slice(0, 2)).toMatchObject([
    { number: 6, changes: [] },
    { number: 5, by: "", changes: change(4, 5) },
  ]);
  // One of the six has made room.
  expect(revisions.map(({ changes }) => changes !== undefined)).toEqual([true, true, true, true, true]);
});

it.each([
  [
    "an update",
    ["TaskTemplate", "ContainerSpec", "Env"],
    ["MODE=hush"],
    "2",
    "to undo that deploy too: belt stack rollback shop --to-revision 1",
  ],
  ["scaling", replicas, 3, "1", "to undo only that: belt stack rollback shop --to-revision 2"],
  ["a restart", ["TaskTemplate", "ForceUpdate"], 1, "1", "rolling back to revision 1"],
])("a rollback after %s by hand goes to the right release", async (_, keys, value, tag, note) => {
  for (const release of [1, 2]) await deploy({ web: app(release) });
  byHand(keys, value);
  expect(await rollBack()).toContain(note);
  expect(await stacks.deploy(await files({ web: app(tag) }))).toMatchObject({ kind: "unchanged" });
});

it("deploys a one-shot with a port, unless it is labelled as a server", async () => {
  changeSwarm(() => ({ behaviors: [{ ends: true, runMs: 1000 }] }));
  const web = (labels = {}) =>
    app(1, { ports: ["8080:80"], deploy: { restart_policy: { condition: "none" }, labels } });
  expect(await deploy({ web: web() })).toContain("shop_web has exited with 0, so nothing answers on its port");
  expect((await failure({ web: web({ "belt.kind": "server" }) })).message).toContain("expected to keep running");
});

describe("a release whose tasks crash after 20 s, while its update goes on", () => {
  const rest = { deploy: { replicas: 2, update_config: { delay: "18s", failure_action: "continue" } } };
  beforeEach(async () => {
    await deploy({ web: app(1, rest) });
    await world.wait(600_000);
    changeSwarm(() => ({
      behaviors: [{ image: "localhost:1/app:2", crash: "task: non-zero exit (1)", runMs: 20_000 }],
    }));
  });

  it("fails, although all of them run for 5 s between the crashes", async () => {
    expect((await failure({ web: app(2, rest) })).message).toContain("its tasks keep failing");
  });

  it("succeeds if the next task outlives the one that crashed", async () => {
    waiting.looks[50] = () => changeSwarm(() => ({ behaviors: [] }));
    expect(await deploy({ web: app(2, rest) })).toMatch(/shop_web\.1 on \w+: it ended with exit code 1/);
  });

  it("succeeds with a warning if only that takes longer than the timeout", async () => {
    waiting.looks[50] = () => changeSwarm(() => ({ behaviors: [] }));
    const warnings = [];
    await deploy({ web: app(2, rest) }, { timeoutMs: 62_000, onWarning: (text) => warnings.push(text) });
    expect(warnings).toEqual([
      expect.stringMatching(/shop_web .* has crashed after 2\d s, and it is too early to tell/),
    ]);
  });

  it("fails if the timeout ends while a task is missing", async () => {
    expect((await failure({ web: app(2, rest) }, { timeoutMs: 25_000 })).message).toContain("within 25 s");
  });
});

it("names the old tasks that outlast a deploy", async () => {
  const rest = { stop_grace_period: "1h", deploy: { update_config: { order: "start-first" } } };
  changeSwarm(() => ({ behaviors: [{ image: "localhost:1/app:1", stopMs: 3_600_000 }] }));
  expect(await deploy({ web: app(1, rest) })).not.toContain("still shutting down");
  expect(await deploy({ web: app(2, rest) })).toMatch(
    /old tasks are still shutting down.*: shop_web\.1 on (mg|node)1$/,
  );
  expect(stacks.running()["shop_web"]).toHaveLength(2);
});

it("names the failure that made Docker roll back, and not one of the rollback's tasks", async () => {
  const rest = { deploy: { update_config: { failure_action: "rollback" } } };
  await deploy({ web: app(1, rest) });
  changeSwarm(({ behaviors }) => ({
    behaviors: [...behaviors, { image: "localhost:1/app:1", error: "unknown network" }],
  }));
  expect((await failure({ web: app("bad", rest) })).message).toMatch(/no such image.*; Docker/);
});

it("offers a rollback after Docker's own only for what that has left changed", async () => {
  const rest = { deploy: { update_config: { failure_action: "rollback" } } };
  await deploy({ web: app(1, rest), db: app(1) });
  const alone = await failure({ web: app("bad", rest), db: app(1) });
  expect(alone.message).toContain("Docker has rolled it back");
  expect(alone.hint).not.toContain("stack rollback");
  expect(alone.hint).toMatch(/--push.*belt push.*login/);
  for (const _ of ["changes db", "finds it changed"])
    expect((await failure({ web: app("bad", rest), db: app(2) })).hint).toContain(
      "Docker's automatic rollback does not undo the changes to shop_db; to undo those changes: belt stack rollback shop",
    );
  await rollBack();
  expect([tagOf("web"), tagOf("db")]).toEqual(["1", "1"]);
});

it("logs tell ended tasks from running ones, and can leave them out", async () => {
  await deploy({ web: app(1) });
  await deploy({ web: app(2) });
  const ended = (running: boolean) =>
    world.with(async ({ tasks }) => {
      const onStart = vi.fn();
      await Array.fromAsync(tasks.logs(["shop_web"], { running, onStart }, signal));
      return onStart.mock.calls[0][0].map(({ hasEnded }) => hasEnded).sort();
    });
  expect([await ended(false), await ended(true)]).toEqual([[false, true], [false]]);
});

describe("an update to an image without a digest", () => {
  const [typo, absent] = ["localhost:2/wbe:1", "manifest unknown: manifest unknown"];
  const lacking = { images: [], registry: absent };
  async function running(mg1: object, node1: object) {
    await deploy({ web: app(1) });
    world.change(({ machines }) => ({
      machines: { ...machines, mg1: { ...machines["mg1"], ...mg1 }, node1: { ...machines["node1"], ...node1 } },
    }));
  }

  it.each([typo, "localhost:1/wrong:2"])("is refused if no node can get %s, except with a grace", async (image) => {
    await running(lacking, lacking);
    const state = () => [stacks.spec("shop_web"), stacks.stored(), stacks.running()];
    const [before, stack] = [state(), await files({ web: { image } })];
    const { refusals, findings } = await world.with((cluster) => cluster.stacks.diff(stack, signal));
    expect(findings).toMatchObject([{ code: "placement.no-image", severity: "problem", subject: "shop_web" }]);
    expect(refusals).toEqual([expect.stringContaining(image)]);
    expect(await failure({ web: { image } })).toMatchObject({
      code: "stack.failed",
      message: expect.stringContaining(image),
      hint: expect.stringMatching(/^Nothing was changed.*--push.*--grace/),
    });
    expect(state()).toEqual(before);
    expect(await deploy({ web: { image } }, { graceMs: 30_000 })).toContain("no new task can start");
  });

  it.each([
    ["one node has it", { ...lacking, images: [typo] }, {}],
    ["one node can pull it", { ...lacking, registry: "found" }, {}],
    ["a node is denied", { ...lacking, registry: "denied: requested access to the resource is denied" }, {}],
    ["a node does not reach the registry", { images: [] }, {}],
    ["a node is silent", { ...lacking, isSilent: true }, {}],
    ["no registry is to be asked", lacking, { resolveImage: "never" }],
  ])("goes on with a warning if %s", async (_, node1, options) => {
    await running(lacking, node1);
    expect(await deploy({ web: { image: typo } }, options)).toContain(
      "the update may stop the old tasks and fail to start new ones",
    );
    expect(stacks.spec("shop_web").TaskTemplate.ContainerSpec.Image).toContain(typo);
  });

  it("is not judged for nodes that cannot run it, for a new service, or without replicas", async () => {
    await running(lacking, {});
    const placed = { image: typo, deploy: { placement: { constraints: [`node.hostname==${hostnameOf("node1")}`] } } };
    expect(await deploy({ web: placed, extra: app(3) })).not.toContain("changes to the image");
    expect(await deploy({ web: app(4, { deploy: { replicas: 0 } }) })).not.toContain("changes to the image");
  });
});

describe("a deploy that does not converge", () => {
  const slow = { image: "localhost:1/app:slow", startMs: 3_600_000 };

  it("blames no task of an earlier release, and counts those that run", async () => {
    const first = { deploy: { update_config: { order: "start-first" } } };
    await deploy({ web: app(1, first) });
    expect((await failure({ web: app("bad", first) })).message).toContain("now shop_web runs 1 of 1 tasks");
    await rollBack();
    changeSwarm(() => ({ behaviors: [slow] }));
    const web = app("slow", { ...first, healthcheck: { test: ["CMD", "false"] } });
    const { message } = await failure({ web }, { timeoutMs: 20_000 });
    expect(message).toMatch(/shop_web\.1 on \w+: it is waiting for its health check/);
    expect(message).not.toContain("no such image");
  });

  it("points to the doctor once if tasks stall, and says that none runs", async () => {
    changeSwarm(() => ({ behaviors: [slow] }));
    const notes = await notesOf(async () => {
      const { message } = await failure({ web: app("slow") }, { timeoutMs: 70_000 });
      expect(message).toContain("now shop_web runs 0 of 1 tasks");
    });
    expect(notes.match(/belt doctor/g)).toHaveLength(1);
  });
});

it("says that a relative bind source is not sent", async () => {
  const { hint } = await failure({ web: app(1, { volumes: ["./site:/site"] }) });
  expect(hint).toMatch(/belt does not send local files.*configs.*belt scp/);
});

it("a diff names the revisions and secrets that the deploy then deletes", async () => {
  const stored = () => {
    const [{ secrets, configs }] = Object.values(world.world().swarms);
    const names = Object.values({ ...secrets, ...configs }).map(({ spec }) => spec.Name);
    return names.map((name) => /^belt-shop-(\d+)-/.exec(name)?.[1] ?? name);
  };
  const forecast = [];
  for (let round = 1; round <= 7; round++) {
    await writeFile(path.join(world.folder, "key"), `key ${round}`);
    const stack = await files({ web: app(1, { secrets: ["key"] }) }, {}, { secrets: { key: { file: "key" } } });
    if (round === 7) {
      byHand(replicas, 2); // stored as a revision of its own
      await world.wait(60_000);
    }
    const { deletes = [] } = await world.with((cluster) => cluster.stacks.diff(stack, signal));
    const before = stored();
    await stacks.deploy(stack);
    const gone = before.filter((name) => !stored().includes(name));
    expect(deletes.map(({ name }) => name).sort()).toEqual(gone.sort());
    forecast.push(...deletes.map(({ kind }) => kind));
  }
  expect(forecast.slice(0, 5)).toEqual(["revision", "secret", "revision", "revision", "secret"]);
});
