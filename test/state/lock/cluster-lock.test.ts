import path from "node:path";
import { describe, expect, it, vi } from "vitest";
import { swarmHolder } from "../../../src/core/run/lock-state.ts";
import { folderStore } from "../../../src/state/folder-store.ts";
import { type ClusterLock, takeClusterLock } from "../../../src/state/lock/cluster-lock.ts";
import { askToPause, readSwarmLock } from "../../../src/swarm/swarm-lock.ts";
import { FakeClock } from "../../support/clock.ts";
import { testDependencies } from "../../support/dependencies.ts";
import { SimulatedEngine, SimulatedSwarm } from "../../support/swarm/direct.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const signal = new AbortController().signal;

/** Two managers of one swarm, a clock, and a folder for each of two operators. */
async function setting() {
  const space = await temporaryFolder();
  const clock = new FakeClock();
  const swarm = new SimulatedSwarm("s1", clock);
  const [mg1, mg2] = [new SimulatedEngine("mg1"), new SimulatedEngine("mg2")];
  for (const engine of [mg1, mg2]) engine.enter(swarm, "manager");
  const take = (operator: string, command = "belt up", isStrict = false, aheadMs = 0): Promise<ClusterLock> => {
    const own = { now: () => clock.now() + aheadMs, elapsed: () => clock.elapsed(), sleep: clock.sleep.bind(clock) };
    const deps = testDependencies(space.path, { clock: own, username: operator, hostname: `${operator}-host` });
    return takeClusterLock(
      folderStore.lock(path.join(space.path, operator, "lock"), deps),
      { command, after: 0 },
      deps,
      isStrict,
    );
  };
  return { clock, swarm, mg1, mg2, take, [Symbol.asyncDispose]: () => space[Symbol.asyncDispose]() };
}

const label = (swarm: SimulatedSwarm): { user: string; fence: number } | undefined =>
  swarm.state.labels["belt.lock"] === undefined ? undefined : JSON.parse(swarm.state.labels["belt.lock"]);

describe("the lock in the swarm", () => {
  it("is written with the first change and not before, and is gone at the end", async () => {
    await using all = await setting();
    const lock = await all.take("ann");
    await lock.meet(all.mg1, signal);
    expect(label(all.swarm)).toBeUndefined();
    await lock.assertHeld();
    expect(label(all.swarm)).toMatchObject({ user: "ann" });
    await lock[Symbol.asyncDispose]();
    expect(label(all.swarm)).toBeUndefined();
  });

  it("is written by one request however many changes begin at once", async () => {
    await using all = await setting();
    await using lock = await all.take("ann");
    await lock.meet(all.mg1, signal);
    await Promise.all(Array.from({ length: 50 }, () => lock.assertHeld()));
    expect(all.mg1.calls.filter((call) => call === "swarm.setLabels")).toHaveLength(1);
  });

  it("is confirmed for machines that are created together, whichever answer comes last", async () => {
    await using all = await setting();
    await using lock = await all.take("ann", "belt watch", true);
    await lock.meet(all.mg1, signal);
    await lock.assertHeld();
    lock.fenceProviders();
    const { inspect } = all.mg1.swarm;
    let asked = 0;
    vi.spyOn(all.mg1.swarm, "inspect").mockImplementation(async (inner) => {
      const isLate = ++asked === 2;
      const answer = await inspect(inner);
      if (isLate) await new Promise(setImmediate);
      return answer;
    });
    await Promise.all([1, 2, 3].map(() => lock.confirm({ operation: "create" })));
    expect([lock.lost.aborted, asked]).toEqual([false, 1]);
  });

  it("tells its owner who wants a pause, still after it was renewed, and nobody after him", async () => {
    await using all = await setting();
    const ann = await all.take("ann");
    await ann.meet(all.mg1, signal);
    await ann.assertHeld();
    expect(await ann.pausedBy(signal)).toBeUndefined();
    const { holder } = await readSwarmLock(all.mg2, signal);
    await askToPause(all.mg2, { owner: holder?.owner ?? "", by: "bob on desk" }, signal);
    await all.clock.advance(5 * 60_000);
    expect(await ann.pausedBy(signal)).toBe("bob on desk");
    await ann[Symbol.asyncDispose]();
    await using next = await all.take("ann");
    await next.meet(all.mg1, signal);
    await next.assertHeld();
    expect(await next.pausedBy(signal)).toBeUndefined();
  });

  it("keeps an operator with another folder out, and tells him who is at work", async () => {
    await using all = await setting();
    await using ann = await all.take("ann");
    await ann.meet(all.mg1, signal);
    await ann.assertHeld();
    await using bob = await all.take("bob");
    await expect(bob.meet(all.mg2, signal)).rejects.toMatchObject({
      code: "guard.lock",
      message: expect.stringContaining("`belt up` run by ann on ann-host"),
    });
  });

  it("lets one of two in who found it free at the same moment", async () => {
    await using all = await setting();
    await using ann = await all.take("ann");
    await using bob = await all.take("bob");
    await ann.meet(all.mg1, signal);
    await bob.meet(all.mg2, signal);
    const tries = await Promise.allSettled([ann.assertHeld(), bob.assertHeld()]);
    expect(tries.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
    const [winner] = tries[0]?.status === "fulfilled" ? ["ann"] : ["bob"];
    expect(label(all.swarm)).toMatchObject({ user: winner });
    // The other one's whole command ends, not only the change that asked.
    expect([ann, bob].map(({ lost }) => lost.aborted)).toEqual(tries.map(({ status }) => status === "rejected"));
  });

  it("writes its own labels only: those of others stay", async () => {
    await using all = await setting();
    all.swarm.change({ labels: { theirs: "x" } });
    const lock = await all.take("ann");
    await lock.meet(all.mg1, signal);
    await lock.assertHeld();
    expect(all.swarm.state.labels).toMatchObject({ theirs: "x" });
    await lock[Symbol.asyncDispose]();
    expect(all.swarm.state.labels).toEqual({ theirs: "x" });
  });

  it("tries again when something else changed the cluster object in between", async () => {
    await using all = await setting();
    await using lock = await all.take("ann");
    await lock.meet(all.mg1, signal);
    all.mg1.next.set("swarm.setLabels", [
      () => {
        all.swarm.change({ version: all.swarm.state.version + 1 });
      },
    ]);
    await lock.assertHeld();
    expect(label(all.swarm)).toMatchObject({ user: "ann" });
  });

  it("is renewed while its owner works, and expires when he is gone without a word", async () => {
    await using all = await setting();
    await using ann = await all.take("ann");
    await ann.meet(all.mg1, signal);
    await ann.assertHeld();
    await all.clock.advance(10 * 60_000);
    await using bob = await all.take("bob");
    await expect(bob.meet(all.mg2, signal)).rejects.toMatchObject({ code: "guard.lock" });
    all.mg1.next.set(
      "swarm.inspect",
      Array.from({ length: 20 }, () => new Error("cut off")),
    );
    await all.clock.advance(61_000);
    await using carl = await all.take("carl");
    await carl.meet(all.mg2, signal);
    await carl.assertHeld();
    expect(label(all.swarm)).toMatchObject({ user: "carl", fence: 2 });
  });

  it("is kept, and released in the end, although the swarm did not answer for a moment", async () => {
    await using all = await setting();
    const ann = await all.take("ann");
    await ann.meet(all.mg1, signal);
    await ann.assertHeld();
    all.mg1.next.set("swarm.inspect", [new Error("cut off")]);
    await all.clock.advance(5 * 60_000);
    await using bob = await all.take("bob");
    await expect(bob.meet(all.mg2, signal)).rejects.toMatchObject({ code: "guard.lock" });
    await ann[Symbol.asyncDispose]();
    expect(label(all.swarm)).toBeUndefined();
  });

  it.for([false, true])(
    "outlasts answers from a past state, but only while it is valid (strict: %s)",
    async (isStrict) => {
      await using all = await setting();
      const past = await all.mg1.swarm.inspect(signal);
      await using ann = await all.take("ann", "belt up", isStrict);
      await ann.meet(all.mg1, signal);
      await ann.assertHeld();
      const inspect = vi.spyOn(all.mg1.swarm, "inspect").mockResolvedValueOnce(past);
      await all.clock.advance(5 * 60_000);
      await ann.assertHeld();
      await using bob = await all.take("bob");
      await expect(bob.meet(all.mg2, signal)).rejects.toMatchObject({ code: "guard.lock" });
      inspect.mockResolvedValue(past);
      await all.clock.advance(2 * 60_000);
      await expect(ann.assertHeld()).rejects.toMatchObject({ code: "guard.lock" });
    },
  );

  it.for([
    ["has it", false, /`belt up` run by bob on .* holds it now/],
    ["had it and is done", true, /it was removed/],
  ] as const)("lets an owner that slept change nothing more once another %s", async ([, isDone, why]) => {
    await using all = await setting();
    await using space = await temporaryFolder();
    const asleep = new FakeClock();
    const deps = testDependencies("/tmp", { clock: asleep, username: "ann" });
    await using ann = await takeClusterLock(
      folderStore.lock(path.join(space.path, "lock"), deps),
      { command: "belt up", after: 0 },
      deps,
    );
    await ann.meet(all.mg1, signal);
    await ann.assertHeld();
    await all.clock.advance(61_000);
    await using bob = await all.take("bob");
    await bob.meet(all.mg2, signal);
    await bob.assertHeld();
    if (isDone) await bob[Symbol.asyncDispose]();
    // She wakes up: her clock jumps, and nothing that was to happen meanwhile has happened.
    Object.defineProperty(asleep, "now", { value: () => Date.UTC(2026, 0, 1) + 62_000 });
    await expect(ann.assertHeld()).rejects.toMatchObject({ code: "guard.lock", message: expect.stringMatching(why) });
    expect(label(all.swarm)?.user).toBe(isDone ? undefined : "bob");
  });

  it("lets an owner that slept change nothing more if its manager no longer answers", async () => {
    await using all = await setting();
    await using ann = await all.take("ann");
    await ann.meet(all.mg1, signal);
    await ann.assertHeld();
    const awake = all.clock.now() + 62_000;
    Object.defineProperty(all.clock, "now", { value: () => awake });
    all.mg1.next.set("swarm.inspect", [new Error("cut off"), new Error("cut off")]);
    await expect(ann.assertHeld()).rejects.toThrow("expired while this command was suspended");
    await expect(ann.assertHeld()).rejects.toMatchObject({ code: "guard.lock" });
  });

  it("that was broken is not taken up again by its owner", async () => {
    await using all = await setting();
    await using ann = await all.take("ann");
    await ann.meet(all.mg1, signal);
    await ann.assertHeld();
    all.swarm.change({ labels: {} });
    all.swarm.change({ version: all.swarm.state.version + 1 });
    await all.clock.advance(31_000);
    expect(ann.lost).toMatchObject({ aborted: true, reason: { code: "guard.lock" } });
    await expect(ann.assertHeld()).rejects.toMatchObject({ code: "guard.lock" });
    expect(label(all.swarm)).toBeUndefined();
  });

  it("ends a strict command whose manager does not take it", async () => {
    await using all = await setting();
    await using lock = await all.take("ann", "belt stop", true);
    await lock.meet(all.mg1, signal);
    all.mg1.next.set("swarm.inspect", [new Error("cut off")]);
    await expect(lock.assertHeld()).rejects.toMatchObject({ code: "guard.lock" });
    expect(lock.lost.aborted).toBe(true);
  });

  it("ends a strict command if another one came and went since it looked", async () => {
    await using all = await setting();
    await using ann = await all.take("ann", "belt stop", true);
    await ann.meet(all.mg1, signal);
    const bob = await all.take("bob", "belt stop", true);
    await bob.meet(all.mg2, signal);
    await bob.assertHeld();
    await bob[Symbol.asyncDispose]();
    await expect(ann.assertHeld()).rejects.toThrow("the swarm has changed since this command read its state");
    expect(ann.lost.aborted).toBe(true);
    expect(label(all.swarm)).toBeUndefined();
  });

  it.each(["has ended", "is at work"])("is asked back by a strict command while another one %s", async (state) => {
    await using all = await setting();
    await using verify = await all.take("operator", "belt volume verify", true);
    await verify.meet(all.mg1, signal);
    await using watch = await all.take("watcher", "belt watch");
    await watch.meet(all.mg2, signal);
    await watch.assertHeld();
    if (state === "has ended") await watch[Symbol.asyncDispose]();
    const refusal = await verify.retake().catch((error) => error.holder?.command ?? error.message);
    const expected = state === "has ended" ? [undefined, "operator"] : ["belt watch", "watcher"];
    expect([refusal, label(all.swarm)?.user]).toEqual(expected);
  });

  it("that could not be released does not keep out the next command of the same program", async () => {
    await using all = await setting();
    const first = await all.take("ann");
    await first.meet(all.mg1, signal);
    await first.assertHeld();
    all.mg1.next.set("swarm.inspect", [new Error("cut off")]);
    await first[Symbol.asyncDispose]();
    expect(label(all.swarm)).toMatchObject({ fence: 1 });
    await using next = await all.take("ann");
    await next.meet(all.mg2, signal);
    await next.assertHeld();
    expect(label(all.swarm)).toMatchObject({ fence: 2 });
  });

  it("does not stand in the way of a swarm whose manager does not answer any more", async () => {
    await using all = await setting();
    await using lock = await all.take("ann");
    await lock.meet(all.mg1, signal);
    all.mg1.next.set(
      "swarm.inspect",
      Array.from({ length: 20 }, () => new Error("cut off")),
    );
    await expect(lock.assertHeld()).resolves.toBeUndefined();
  });
});

const cutOff = (engine) =>
  engine.next.set(
    "swarm.inspect",
    Array.from({ length: 1000 }, () => new Error("cut off")),
  );

/** A lock that was taken in the swarm through mg1. */
async function held(all, ...given) {
  const lock = await all.take(...given);
  await lock.meet(all.mg1, signal);
  await lock.assertHeld();
  return lock;
}

describe("a strict lock", () => {
  it("allows no change without a fresh lease, and ends its command when that expires", async () => {
    await using all = await setting();
    await using ann = await held(all, "ann", "belt rm", true);
    cutOff(all.mg1);
    await all.clock.advance(40_000);
    const change = ann.assertHeld().catch((error) => error);
    await all.clock.advance(19_000);
    expect(ann.lost.aborted).toBe(false);
    await all.clock.advance(1000);
    expect(ann.lost.aborted).toBe(true);
    expect(await change).toMatchObject({ code: "guard.lock", message: expect.stringContaining("cut off") });
  });

  it("ends its command in time although a renewal hangs", async () => {
    await using all = await setting();
    await using ann = await held(all, "ann", "belt rm", true);
    const { inspect } = all.mg1.swarm;
    all.mg1.swarm.inspect = (inner) => all.clock.sleep(3_600_000, inner);
    await all.clock.advance(60_000);
    all.mg1.swarm.inspect = inspect;
    expect(ann.lost).toMatchObject({ aborted: true, reason: { code: "guard.lock" } });
  });

  it("holds a change back during an election, and then allows it", async () => {
    await using all = await setting();
    await using ann = await held(all, "ann", "belt rm", true);
    cutOff(all.mg1);
    await all.clock.advance(35_000);
    let isAllowed = false;
    const change = ann.assertHeld().then(() => {
      isAllowed = true;
    });
    await all.clock.advance(15_000);
    expect(isAllowed).toBe(false);
    all.mg1.next.clear();
    await all.clock.advance(120_000);
    await change; // it also reads the lock in the folder, which virtual time does not wait for
    expect([isAllowed, ann.lost.aborted]).toEqual([true, false]);
  });

  it.each([
    ["mg2", true, false],
    ["node1", false, true],
  ])("outlasts an outage only if it has switched off a manager itself: %s", async (on, isManager, isLost) => {
    await using all = await setting();
    await using ann = await held(all, "ann", "belt restart", true);
    ann.intends({ operation: "power", on }, () => isManager);
    cutOff(all.mg1);
    await all.clock.advance(180_000);
    expect(ann.lost.aborted).toBe(isLost);
  });
});

describe.each([
  ["the holder's is ahead", 3_600_000, 0, 0],
  ["the holder's is behind", -3_600_000, 0, 0],
  ["the other's is ahead", 0, 3_600_000, 0],
  ["the other's is behind", 0, -3_600_000, 0],
  ["the swarm's is ahead", 0, 0, 3_600_000],
  ["the swarm's is behind", 0, 0, -3_600_000],
])("with clocks that differ, where %s, the lock", (_, annMs, bobMs, swarmMs) => {
  it("is not taken from a command that renews it", async () => {
    await using all = await setting();
    all.swarm.clock = { now: () => all.clock.now() + swarmMs };
    await using ann = await held(all, "ann", "belt up", false, annMs);
    await all.clock.advance(130_000);
    await using bob = await all.take("bob", "belt up", false, bobMs);
    const meeting = bob.meet(all.mg2, signal).catch((error) => error);
    await all.clock.advance(21_000);
    expect(await meeting).toMatchObject({ code: "guard.lock" });
    await ann.assertHeld();
  });

  it("is taken without a wait a minute after its last renewal", async () => {
    await using all = await setting();
    all.swarm.clock = { now: () => all.clock.now() + swarmMs };
    await using _ann = await held(all, "ann", "belt up", false, annMs);
    cutOff(all.mg1);
    await all.clock.advance(61_000);
    await using bob = await all.take("bob", "belt rm", true, bobMs);
    await bob.meet(all.mg2, signal);
    await bob.assertHeld();
    expect(label(all.swarm)).toMatchObject({ user: "bob", fence: 2 });
  });

  it.each([
    ["is watched for the rest of the minute once a renewal is overdue", false, 15_000],
    ["does not hold up the command that has rebuilt the swarm", true, 0],
  ])("%s", async (_name, hasRebuilt, waitMs) => {
    await using all = await setting();
    all.swarm.clock = { now: () => all.clock.now() + swarmMs };
    await using _ann = await held(all, "ann", "belt up", false, annMs);
    cutOff(all.mg1);
    await all.clock.advance(45_000);
    await using bob = await all.take("bob", "belt up", false, bobMs);
    if (hasRebuilt) bob.intends({ operation: "init", on: "mg2" }, () => true);
    const from = all.clock.elapsed();
    await all.clock.runUntil(bob.meet(all.mg2, signal));
    expect(all.clock.elapsed() - from).toBe(waitMs);
  });

  it("is shown as expired after a minute without a renewal, and not before", async () => {
    await using all = await setting();
    all.swarm.clock = { now: () => all.clock.now() + swarmMs };
    await using _ann = await held(all, "ann", "belt up", false, annMs);
    cutOff(all.mg1);
    const [leader] = (await all.mg2.nodes.list(signal)).filter(({ manager }) => manager?.leader);
    const machine = { id: "m", name: leader.hostname, state: { kind: "running" } };
    const engine = { info: async () => ({ nowMs: all.swarm.clock.now() }) };
    const context = {
      deps: { hostname: "bob-host", clock: { now: () => all.clock.now() + bobMs } },
      spec: { provider: "fake", machines: [] },
      fleet: { list: async () => [machine] },
      journal: { state: { emptyStops: new Set() } },
      sessions: { open: async () => ({ engine }) },
    };
    const { version } = all.swarm.state;
    await all.clock.advance(59_000);
    expect(await swarmHolder(context, all.mg2, signal)).toMatchObject({ user: "ann", expired: false });
    await all.clock.advance(2000);
    expect(await swarmHolder(context, all.mg2, signal)).toMatchObject({ user: "ann", expired: true });
    expect(all.swarm.state.version).toBe(version);
  });
});

it("a lease that is renewed is not taken after a manager whose clock is ahead has become the leader", async () => {
  await using all = await setting();
  await using ann = await held(all, "ann");
  await all.clock.advance(5000);
  all.swarm.clock = { now: () => all.clock.now() + 180_000 };
  const nodes = (await all.mg2.nodes.list(signal)).map((node) => ({ ...node, updatedMs: all.swarm.clock.now() }));
  all.mg2.nodes.list = async () => nodes;
  await using bob = await all.take("bob");
  await expect(bob.meet(all.mg2, signal)).rejects.toMatchObject({ code: "guard.lock" });
  await all.clock.advance(60_000);
  await ann.assertHeld();
});

describe("the lock of a command that was killed", () => {
  /** As the releases write it. */
  async function killed() {
    const all = await setting();
    const process = { host: "desk", pid: 1, startTime: "1", boot: "b", user: "ann", command: "belt up" };
    const lease = { owner: "x", fence: 4, ...process, since: "then", beatMs: all.clock.now() };
    await all.mg1.swarm.setLabels({ "belt.lock": JSON.stringify(lease) }, all.swarm.state.version, signal);
    return {
      ...all,
      lease,
      change: () => all.mg1.swarm.setLabels(all.swarm.state.labels, all.swarm.state.version, signal),
    };
  }

  it("expires no later for being asked for, and stays as the releases read it", async () => {
    await using all = await killed();
    for (const name of ["bob", "carl", "dora"]) {
      await all.clock.advance(9000);
      await using early = await all.take(name);
      await expect(early.meet(all.mg2, signal)).rejects.toMatchObject({ code: "guard.lock" });
      expect(label(all.swarm)).toMatchObject(all.lease);
    }
    await all.clock.advance(34_000);
    await using _next = await held(all, "eve");
    expect(label(all.swarm)).toMatchObject({ user: "eve", fence: 5 });
  });

  it("is respected if its age cannot be measured", async () => {
    await using all = await killed();
    await using bob = await all.take("bob");
    all.mg2.next.set("swarm.setLabels", [new Error("cut off")]);
    await expect(bob.meet(all.mg2, signal)).rejects.toThrow("`belt up` run by ann on desk");
  });

  it("is watched for the rest of a minute if another change of the swarm hides its age", async () => {
    await using all = await killed();
    await all.clock.advance(600_000);
    await all.change();
    await all.clock.advance(45_000);
    await using bob = await all.take("bob");
    const from = all.clock.elapsed();
    await all.clock.runUntil(bob.meet(all.mg2, signal));
    await bob.assertHeld();
    expect([all.clock.elapsed() - from, label(all.swarm)?.user]).toEqual([15_000, "bob"]);
  });

  it("does not hold up the command that has rebuilt the swarm", async () => {
    await using all = await killed();
    await all.clock.advance(600_000);
    await using bob = await all.take("bob", "belt restore");
    bob.intends({ operation: "init", on: "mg1" }, () => true);
    await all.change();
    await bob.meet(all.mg1, signal);
    await bob.assertHeld();
    expect(label(all.swarm)?.user).toBe("bob");
  });
});
