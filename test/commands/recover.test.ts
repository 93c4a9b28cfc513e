import path from "node:path";
import { describe, expect, it } from "vitest";
import type { Machine } from "../../src/providers/provider.ts";
import type { BeltEvent } from "../../src/state/events.ts";
import { clusterFolder } from "../../src/state/home/home.ts";
import { openJournal } from "../../src/state/journal/journal.ts";
import type { Outcome } from "../../src/state/result.ts";
import type { Store } from "../../src/state/store.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { memoryStore } from "../support/memory-store.ts";
import { withSwarm } from "../support/swarm/state.ts";
import { mustHave } from "../support/world/host.ts";
import { powerIn } from "../support/world/power.ts";
import type { World } from "../support/world/state.ts";

const signal = new AbortController().signal;
const watching = { verifyMs: 60_000, steadyMs: 60_000 };

/** Machines whose power is cut, or that are gone altogether. */
async function lose(world: InWorld, kind: "stopped" | "gone", ...names: readonly string[]): Promise<void> {
  const { machines } = world.world();
  const kept = Object.fromEntries(Object.entries(machines).filter(([name]) => !names.includes(name)));
  if (kind === "gone") world.change(() => ({ machines: kept }));
  else for (const name of names) await powerIn(world.folder).stop(machineOf(world, name), signal);
  await world.wait(60_000);
  world.news();
}

function machineOf(world: InWorld, name: string): Machine {
  const own = world.world().machines[name];
  if (!own) throw new Error(`there is no ${name}`);
  return own.machine;
}

const recover = (world: InWorld, ...givenUp: readonly string[]): Promise<Outcome> =>
  world.with((cluster) => cluster.recover({ givenUp, ...watching }, signal));

/** The managers with a vote, of each swarm. */
const votes = (world: InWorld): readonly (readonly string[])[] =>
  Object.values(world.world().swarms).map(({ nodes }) =>
    nodes.flatMap(({ on, manager }) => (manager ? [on] : [])).toSorted(),
  );

it("lets tasks onto the nodes again that were drained when the swarm was stopped", async () => {
  await using world = await opened();
  const drained = (node) => ({
    ...node,
    availability: "drain",
    labels: { ...node.labels, "belt.aside": "active stopping" },
  });
  world.change(({ swarms }) => ({
    swarms: Object.fromEntries(
      Object.entries(swarms).map(([id, swarm]) => [
        id,
        { ...swarm, nodes: swarm.nodes.map((node) => (node.on === "node1" ? drained(node) : node)) },
      ]),
    ),
  }));
  await lose(world, "stopped", "mg2", "mg3");
  expect((await recover(world)).kind).toBe("done");
  expect(world.news()).toContain("activate node1");
});

async function opened(store?: Store): Promise<InWorld> {
  const world = await openInWorld(groupsOf("mg[1:3]", "node[1:2]"), { hasPower: true }, store);
  expect((await world.up()).kind).toBe("done");
  await world.wait(60_000);
  world.news();
  return world;
}

it("says within seconds that nothing is lost, and changes nothing", async () => {
  await using world = await opened();
  const outcome = await recover(world);
  expect(outcome.kind).toBe("unchanged");
  expect(outcome.durationMs).toBeLessThan(3000);
  expect(world.news()).toEqual([]);
});

it("is what a new worker's verification advises beside a dead voter, and mends that", async () => {
  await using world = await opened();
  await lose(world, "stopped", "mg3");
  const grow = () =>
    world.with(async (cluster) =>
      cluster.scale(await cluster.planScale([{ group: "workers", to: { count: 3 } }], signal), {}, signal),
    );
  expect(JSON.stringify((await grow()).failures)).toMatch(/"mg3".*bring it back or replace it: belt recover/);
  expect((await recover(world)).kind).toBe("done");
  expect(votes(world)).toEqual([["mg1", "mg2", "mg3"]]);
  expect((await grow()).failures).toEqual([]);
});

it("only starts what is off", async () => {
  await using world = await opened();
  await lose(world, "stopped", "mg1", "mg2", "node1");
  expect((await recover(world)).kind).toBe("done");
  expect(world.news()).toEqual(["start mg1", "start mg2"]);
  expect(votes(world)).toEqual([["mg1", "mg2", "mg3"]]);
});

it("does nothing while somebody else recovers the same swarm", async () => {
  await using world = await opened();
  await lose(world, "stopped", "mg1", "mg2");
  const mg3 = mustHave(world.world().machines, "mg3");
  world.change(({ machines }) => ({ machines: { ...machines, mg3: { ...mg3, claimedBy: "anna on laptop" } } }));
  await expect(recover(world)).rejects.toMatchObject({
    code: "guard.lock",
    message: expect.stringContaining("anna on laptop is already recovering or restoring this swarm"),
  });
  expect(world.news()).toEqual([]);
});

it("rebuilds the swarm from the last manager, and creates those that are gone", async () => {
  await using world = await opened();
  await lose(world, "gone", "mg1", "mg2");
  expect((await recover(world)).kind).toBe("done");
  const news = world.news();
  expect(news[0]).toBe("alone mg3");
  expect(votes(world)).toEqual([["mg1", "mg2", "mg3"]]);
  expect(Object.values(world.world().swarms).flatMap(({ nodes }) => nodes)).toHaveLength(5);
  expect((await recover(world)).kind).toBe("unchanged");
});

it.each(["gone", "none"] as const)(
  "refuses to give up what is no manager, and names the managers: %s lost",
  async (how) => {
    await using world = await opened();
    if (how === "gone") await lose(world, how, "mg1", "mg2");
    const plan = (...lost: readonly string[]) => world.with((cluster) => cluster.planRecovery(lost, signal));
    await expect(plan("mg1", "node1", "mg9")).rejects.toMatchObject({
      code: "usage.invalid",
      message: "not managers of this swarm: mg9,node1",
      hint: "--lost takes only managers. The managers are: mg[1:3]",
    });
    await expect(plan("mg1", "192.0.2.7")).resolves.toMatchObject({
      situation: how === "gone" ? "rebuild" : "healthy",
    });
    expect(world.news()).toEqual([]);
  },
);

it("goes on without lost managers, which stay in the list, and return once they run", async () => {
  await using world = await opened();
  await lose(world, "stopped", "mg1", "mg2");
  expect((await recover(world, "mg1", "mg2")).kind).toBe("done");
  expect(world.news()).toEqual(["alone mg3"]);
  expect(votes(world)).toEqual([["mg3"]]);
  expect((await recover(world)).kind).toBe("done");
  expect(votes(world)).toEqual([["mg1", "mg2", "mg3"]]);
});

it("says what an interrupted recovery had done already, ends it, and has nothing to do after that", async () => {
  const store = memoryStore();
  await using world = await opened(store);
  await lose(world, "stopped", "mg1", "mg2");
  await recover(world, "mg1", "mg2");
  const { journal } = clusterFolder({ path: path.join(world.folder, ".belt") }, "sweep");
  await (await openJournal(store.journal(journal), systemClock)).intend("init", "belt recover --lost 'mg[1:2]'");
  const plan = () => world.with((cluster) => cluster.planRecovery(["mg1", "mg2"], signal));
  const others = [expect.stringContaining("mg[1:2]: to bring them back: belt recover;")];
  expect(await plan()).toMatchObject({ situation: "rebuilt", steps: [], others });
  expect((await recover(world, "mg1", "mg2")).kind).toBe("done");
  expect(await plan()).toMatchObject({ situation: "healthy", steps: [], others });
  expect((await recover(world, "mg1", "mg2")).kind).toBe("unchanged");
});

it("switches lost managers off that somebody switches on again before the swarm is rebuilt", async () => {
  await using world = await opened();
  await lose(world, "stopped", "mg1", "mg2");
  let asked = 0;
  world.watch((call) => {
    if (!call.startsWith("exec mg3")) return;
    asked += 1;
    // Once belt has found it off, and before it acts.
    if (asked === 1) void powerIn(world.folder).start(machineOf(world, "mg1"), signal);
  });
  await recover(world, "mg1", "mg2");
  const news = world.news();
  expect(news.indexOf("stop mg1")).toBeGreaterThanOrEqual(0);
  expect(news.indexOf("stop mg1")).toBeLessThan(news.indexOf("alone mg3"));
});

/** Changes what a machine is like. */
function make(world: InWorld, name: string, change: Partial<World["machines"][string]>): void {
  world.change(({ machines }) => ({ machines: { ...machines, [name]: { ...mustHave(machines, name), ...change } } }));
}

it("starts the engine of a manager that has just stopped, which the others still call reachable", async () => {
  await using world = await opened();
  expect((await recover(world)).kind).toBe("unchanged");
  make(world, "mg2", { isEngineOff: true });
  const listed = Object.values(world.world().swarms).flatMap(({ nodes }) => nodes);
  expect(listed.find(({ on }) => on === "mg2")?.manager?.reachability).toBe("reachable");
  expect((await recover(world)).kind).toBe("done");
  expect(world.world().machines["mg2"]?.isEngineOff).toBe(false);
  expect(votes(world)).toEqual([["mg1", "mg2", "mg3"]]);
});

it("touches nothing where the managers run and let nobody in from here: their swarm may be whole", async () => {
  await using world = await opened();
  for (const name of ["mg1", "mg2", "mg3"])
    make(world, name, { machine: { ...machineOf(world, name), hostKey: "ssh-ed25519 another" } });
  await expect(recover(world)).rejects.toMatchObject({
    code: "ssh.auth-refused",
    message: expect.stringContaining("cannot log in to mg[1:3]"),
  });
  expect(world.news()).toEqual([]);
});

it("restarts one silent manager first, and leaves the others alone if it reaches them", async () => {
  await using world = await opened();
  for (const name of ["mg1", "mg2", "mg3"]) make(world, name, { isSilent: true });
  expect((await recover(world)).kind).toBe("partial"); // two still cannot be asked
  expect(world.news()).toEqual(["restart mg1"]);
});

it("waits at length only once for a manager that the leader does not reach either, and changes nothing", async () => {
  await using world = await opened();
  make(world, "mg3", { isSilent: true, isEngineOff: true });
  await world.with((cluster) => cluster.observe({ swarm: true }, signal));
  await world.wait(60_000);
  const from = world.now();
  const { steps } = await world.with((cluster) => cluster.planRecovery([], signal));
  expect(steps).toMatchObject([{ action: "join", name: "mg3" }]);
  expect((await recover(world)).failures).toMatchObject([{ machine: "mg3", error: { code: "ssh.unreachable" } }]);
  expect(world.now() - from).toBeLessThan(300_000);
  expect(world.news()).toEqual([]);
});

/** Two of three managers are gone, and recover brings them back; `watched` is called once the swarm is complete. */
async function rebuilt(world: InWorld, watched: () => AbortSignal): Promise<Outcome> {
  await lose(world, "gone", "mg1", "mg2");
  const onComplete = () => ({ signal: watched(), [Symbol.dispose]: () => {} });
  return await world.with((cluster) => cluster.recover({ givenUp: [], ...watching, onComplete }, signal));
}

it("watches the complete swarm for a minute, until the user has seen enough", async () => {
  await using patient = await opened();
  expect(await rebuilt(patient, () => signal)).toMatchObject({ kind: "done" });
  await using hasty = await opened();
  expect(await rebuilt(hasty, () => AbortSignal.abort())).toMatchObject({ kind: "done" });
  const [whole = 0, cut = 0] = [patient, hasty].map(verifyMsIn);
  expect(whole - cut).toBeGreaterThanOrEqual(60_000);
});

/** How long the last look at the swarm took. */
function verifyMsIn({ events }: InWorld): number {
  const end = events.findLastIndex((event) => "detail" in event && event.detail === "all nodes are ready");
  const at = (kind: BeltEvent["event"]): number =>
    events.slice(0, end + 1).findLast((event) => event.event === kind && "phase" in event && event.phase === "verify")
      ?.at ?? 0;
  return at("phase-finished") - at("phase-started");
}

it("does not count as done while a node comes and goes", async () => {
  await using world = await opened();
  let looks = 0;
  const flap = (): void => {
    looks += 1;
    const kind = looks % 20 < 10 ? "stopped" : "running";
    make(world, "node1", { machine: { ...machineOf(world, "node1"), state: { kind } } });
  };
  const outcome = await rebuilt(world, () => {
    world.watch((call) => call.startsWith("GET /nodes on") && flap());
    return signal;
  });
  expect(outcome).toMatchObject({ kind: "partial", failures: [{ phase: "verify" }] });
});

it("tells of secrets that are gone, and of managers that differ from the file", async () => {
  await using world = await opened();
  world.change(() => ({ secrets: ["key", "password"] }));
  await rebuilt(world, () => {
    world.change(() => ({ secrets: ["password"] }));
    return AbortSignal.abort();
  });
  const notes = () => world.events.flatMap((event) => (event.event === "note" ? [event.message] : []));
  expect(notes()).toContain("the secret key (id-of-key) is missing from the recovered swarm");
  expect(notes().join()).not.toContain("password");
  await world.describe(groupsOf("mg[1:2]", "node[1:2]"));
  await recover(world);
  expect(notes().at(-1)).toMatch(/^mg3 is a manager, but not in the cluster file/);
  await world.describe(groupsOf("{mg1,mg2,mg3,node1}", "node2"));
  await recover(world);
  expect(notes().at(-1)).toBe("node1: is a worker now; belt up makes it a manager again");
});

it("shows that it waits for tasks, until they run", async () => {
  await using world = await opened();
  const task = { on: "node1", service: "web" };
  world.change(() => ({ tasks: [task, { ...task, isBroken: true }] }));
  let looks = 0;
  world.watch((call) => {
    if (call.startsWith("GET /services")) looks += 1;
    if (looks === 12) world.change(() => ({ tasks: [task] }));
  });
  const shown = () => world.events.flatMap((event) => ("work" in event ? [`${event.event} ${event.work}`] : []));
  const before = shown().length;
  await rebuilt(world, () => {
    expect(shown().slice(before)).toEqual([
      "work-started wait for the tasks of web",
      "work-finished wait for the tasks of web",
    ]);
    return AbortSignal.abort();
  });
  expect(looks).toBeGreaterThan(12);
});

it.each([
  { ranOn: "node1", kind: "partial", failures: [/^the swarm is back; web ran before, but runs no task now: ./] },
  { ranOn: "mg2", kind: "done", failures: [] },
])("ends as $kind if a service from $ranOn runs no task afterwards", async ({ ranOn, kind, failures }) => {
  await using world = await opened();
  world.change(() => ({ tasks: [{ on: ranOn, service: "web" }] }));
  await lose(world, "stopped", "mg1", "mg2");
  let isBroken = false;
  world.watch((call) => {
    if (isBroken || !call.startsWith("GET /services")) return;
    isBroken = true;
    world.change(() => ({ tasks: [{ on: "node1", service: "web", isBroken }] }));
  });
  const outcome = await recover(world);
  expect(outcome.failures.map(({ error }) => error.message)).toEqual(failures.map((one) => expect.stringMatching(one)));
  expect([outcome.kind, outcome.next]).toEqual([kind, kind === "done" ? undefined : "belt status"]);
  expect(votes(world)).toEqual([["mg1", "mg2", "mg3"]]);
});

it("fails if a service that ran under a silent engine runs no task after that engine's restart", async () => {
  // With no other manager, nobody moves the task.
  await using world = await openInWorld(groupsOf("mg1", "node1"), { hasPower: true });
  await world.up();
  const task = { on: "mg1", service: "web" };
  world.change(() => ({ tasks: [task] }));
  make(world, "mg1", { isEngineOff: true });
  await world.wait(60_000);
  let isBroken = false;
  world.watch(() => {
    if (isBroken || world.world().machines["mg1"].isEngineOff) return;
    isBroken = true;
    world.change(() => ({ tasks: [{ ...task, isBroken }] }));
  });
  const { failures } = await recover(world);
  expect(failures.map(({ error }) => error.message)).toEqual([
    expect.stringContaining("web ran before, but runs no task"),
  ]);
});

it.each([5, 29])("fails if a service loses its task at look %i of the last minute", async (looks) => {
  await using world = await opened();
  const task = { on: "node1", service: "web" };
  world.change(() => ({ tasks: [task] }));
  await lose(world, "stopped", "mg1", "mg2");
  let left = Number.POSITIVE_INFINITY;
  world.watch((call) => {
    if (call.startsWith("GET /services") && --left === 0)
      world.change(() => ({ tasks: [{ ...task, isBroken: true }] }));
  });
  const onComplete = () => {
    left = looks;
    return { signal, [Symbol.dispose]: () => {} };
  };
  const outcome = await world.with((cluster) => cluster.recover({ givenUp: [], ...watching, onComplete }, signal));
  expect(outcome.kind).toBe("partial");
  expect(JSON.stringify(world.events)).toContain("service web: 0 of 1 tasks run");
});

describe("a service that crashes after the only manager's engine was restarted", () => {
  /** Its tasks exit after `runMs`. The engine falls silent `silentAtMs` after they have begun to, or else before. */
  async function recovered(runMs, silentAtMs) {
    await using world = await openInWorld(groupsOf("mg1"), { hasPower: true });
    await world.up();
    world.change(() => ({ tasks: [{ on: "mg1", service: "web" }] }));
    await world.wait(60_000);
    const pass = async (ms) => {
      await world.wait(ms);
      world.change(() => ({ nowMs: world.now() }));
    };
    const behaviors = [{ serviceId: "id-web", crash: "task: non-zero exit (1)", runMs }];
    const crash = () => world.change((now) => withSwarm(now, Object.keys(now.swarms)[0], { behaviors }));
    if (silentAtMs !== undefined) {
      crash();
      await pass(silentAtMs);
    }
    make(world, "mg1", { isEngineOff: true });
    world.watch(() => {
      if (world.world().machines["mg1"].isEngineOff) return;
      world.watch(() => {});
      crash();
    });
    const { failures } = await recover(world);
    return { errors: failures.map(({ error }) => error.message), events: JSON.stringify(world.events) };
  }

  it.each([1000, 2000, 3000, 4000])("fails the recovery if it had been up, and now lasts %i ms", async (runMs) => {
    const { errors } = await recovered(runMs);
    expect(errors).toEqual([expect.stringMatching(/web ran before, but .* now: task: non-zero exit \(1\)$/)]);
  });

  it("is named if its tasks last long enough to count as working", async () => {
    const { errors, events } = await recovered(12_000);
    expect(errors).toEqual([]);
    expect(events).toMatch(/service web( runs now, but is in a crash loop|: 0 of 1 tasks run)/);
  });

  it.each([
    [3000, 24_000],
    [3000, 27_000],
    [3000, 30_000],
    [20_000, 40_000],
    [20_000, 48_000],
  ])("does not fail it if it was crashing every %i ms already, since %i ms", async (runMs, silentAtMs) => {
    expect((await recovered(runMs, silentAtMs)).errors).toEqual([]);
  });
});

it("leads the workers to the survivor before it starts alone, so that none finds a lost manager, and ends that", async () => {
  await using world = await opened();
  await lose(world, "stopped", "mg1", "mg2");
  let ledBefore: number | undefined;
  world.watch((call) => {
    if (call === "POST /swarm/init on mg3") ledBefore = world.world().looks["redirect the engine to the new manager"];
  });
  await recover(world, "mg1", "mg2");
  expect([ledBefore, world.world().looks["end the redirection"]]).toEqual([2, 2]);
});

it("rebuilds the swarm from a manager that runs no container, and says so", async () => {
  await using world = await opened();
  await lose(world, "gone", "mg1", "mg2");
  const mg3 = mustHave(world.world().machines, "mg3");
  const files = { ...mg3.files, "/etc/docker/daemon.json": btoa('{"log-driver":"fluentd"}') };
  world.change(({ machines }) => ({ machines: { ...machines, mg3: { ...mg3, files } } }));
  const { failures } = await recover(world);
  expect(failures).toMatchObject([{ machine: "mg3", error: { code: "engine.unfit" } }]);
  expect(votes(world)).toEqual([["mg1", "mg2", "mg3"]]);
});

it("may do fewer steps than were approved, but none on another machine of the same name", async () => {
  await using world = await opened();
  await lose(world, "stopped", "mg1");
  const { steps } = await world.with((cluster) => cluster.planRecovery([], signal));
  const approving = (actions) =>
    world.with((cluster) => cluster.recover({ givenUp: [], actions, ...watching }, signal));
  await expect(approving([{ ...steps[0], id: "another" }])).rejects.toMatchObject({
    code: "guard.changed",
    message: expect.stringContaining("start mg1"),
  });
  expect((await approving([...steps, { action: "lead", name: "mg2", id: "mg2" }])).kind).toBe("done");
});

it("refuses to do more than was shown", async () => {
  await using world = await opened();
  await lose(world, "gone", "mg1", "mg2");
  const shown = [{ action: "start", name: "mg1", how: "" }] as const;
  const work = world.with((cluster) => cluster.recover({ givenUp: [], shown, ...watching }, signal));
  await expect(work).rejects.toMatchObject({ code: "guard.changed" });
  expect(world.news()).toEqual([]);
});
