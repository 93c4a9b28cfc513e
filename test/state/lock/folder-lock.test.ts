import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { breakLock, readLock, takeLock } from "../../../src/state/lock/folder-lock.ts";
import type { Clock } from "../../../src/util/async/clock.ts";
import { changedAt } from "../../../src/util/fs/files.ts";
import { FakeClock } from "../../support/clock.ts";
import { testDependencies } from "../../support/dependencies.ts";
import { quickClock } from "../../support/quick-clock.ts";
import { until } from "../../support/sshd.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const claim = (command: string) => ({ command, after: 0 });

describe("the cluster's lock", () => {
  it("refuses a second command and says who holds it, which command, and since when", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const deps = testDependencies(folder.path);
    await using _held = await takeLock(file, claim("belt up"), deps);
    await expect(takeLock(file, claim("belt down"), deps)).rejects.toMatchObject({
      code: "guard.lock",
      message: expect.stringMatching(/`belt up` run by tester on operator \(process \d+\).*since 2/),
    });
  });

  it("is free again after the command", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const deps = testDependencies(folder.path);
    await (await takeLock(file, claim("belt up"), deps))[Symbol.asyncDispose]();
    await using again = await takeLock(file, claim("belt down"), deps);
    expect(again).toBeDefined();
  });

  it("is taken over from a process that was killed", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const child = spawn("sleep", ["60"]);
    await using _former = await takeLock(
      file,
      claim("belt up"),
      testDependencies(folder.path, { pid: child.pid ?? 0 }),
    );
    const exited = once(child, "exit");
    child.kill("SIGKILL");
    await exited;
    await using _mine = await takeLock(file, claim("belt up again"), testDependencies(folder.path));
    expect(await readFile(file, "utf8")).toContain("belt up again");
  });

  it("is taken over from a process id that another process has now", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const deps = testDependencies(folder.path);
    await using _former = await takeLock(file, claim("belt up"), deps);
    const holder = JSON.parse(await readFile(file, "utf8"));
    await writeFile(file, JSON.stringify({ ...holder, startTime: "1" }));
    await using _mine = await takeLock(file, claim("belt up again"), deps);
    expect(await readFile(file, "utf8")).toContain("belt up again");
  });

  it("is not taken from another host, whose processes cannot be looked at", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const clock = { ...quickClock(50), now: Date.now };
    const there = testDependencies(folder.path, { clock, hostname: "elsewhere", pid: 999_999_999 });
    await using _former = await takeLock(file, claim("belt up"), there);
    await expect(takeLock(file, claim("belt up"), testDependencies(folder.path, { clock }))).rejects.toMatchObject({
      code: "guard.lock",
    });
  });

  it.each([-3_600_000, 3_600_000])(
    "lasts its 30 s and no longer if another host's clock is off by %i ms",
    async (offMs) => {
      await using folder = await temporaryFolder();
      const file = path.join(folder.path, "lock");
      const clock = new FakeClock();
      const off = { ...stopped(clock), now: () => clock.now() + offMs };
      await using _asleep = await takeLock(
        file,
        claim("belt up"),
        testDependencies(folder.path, { clock: off, hostname: "elsewhere" }),
      );
      let waitedMs = 0;
      const sleep = async (ms, signal) => {
        if (ms > 500) return await forever(ms, signal);
        waitedMs += ms;
      };
      const here = testDependencies(folder.path, { clock: { now: () => clock.now(), elapsed: () => waitedMs, sleep } });
      expect(await readLock(file, here)).toMatchObject({ owner: "alive" });
      await using _mine = await takeLock(file, claim("belt down"), here);
      expect(waitedMs).toBeGreaterThan(20_000);
      expect(waitedMs).toBeLessThanOrEqual(30_000);
    },
  );

  it("is not taken from another host whose clock is behind, unless it is really not renewed", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const clock = { ...quickClock(5), now: Date.now };
    const behind = { ...clock, now: () => clock.now() - 3_600_000 };
    const there = testDependencies(folder.path, { clock: behind, hostname: "elsewhere" });
    const take = () => takeLock(file, claim("belt down"), testDependencies(folder.path, { clock }));
    const alive = await takeLock(file, claim("belt up"), there);
    await expect(take()).rejects.toMatchObject({ code: "guard.lock" });
    await alive[Symbol.asyncDispose]();
    await using _asleep = await takeLock(file, claim("belt up"), { ...there, clock: stopped(new FakeClock()) });
    await using mine = await take();
    expect(mine.number).toBe(2);
  });

  it("lets one of many at once in", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    await writeFile(file, "damaged");
    const tries = await Promise.allSettled(
      Array.from({ length: 50 }, () => takeLock(file, claim("belt up"), testDependencies(folder.path))),
    );
    const taken = tries.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
    for (const lock of taken) await lock[Symbol.asyncDispose]();
    expect(taken).toHaveLength(1);
  });

  it("is taken over from an owner that sleeps, after the time that a lock lasts, and that is told", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const clock = new FakeClock();
    await using _former = await takeLock(
      file,
      claim("belt up"),
      testDependencies(folder.path, { clock: stopped(clock) }),
    );
    const next = testDependencies(folder.path, { clock });
    await clock.advance(29_000);
    await expect(takeLock(file, claim("belt down"), next)).rejects.toMatchObject({ code: "guard.lock" });
    await clock.advance(2000);
    await using mine = await takeLock(file, claim("belt down"), next);
    expect(mine.number).toBe(2);
    expect(next.events).toMatchObject([
      {
        event: "note",
        message: expect.stringMatching(
          /took over the lock of `belt up` run by tester on operator .*last active at 2026/,
        ),
      },
    ]);
  });

  it("is kept by an owner who is at work, however long", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const clock = new FakeClock();
    const deps = testDependencies(folder.path, { clock });
    await using _held = await takeLock(file, claim("belt up"), deps);
    for (let passed = 0; passed < 24; passed += 1) {
      const from = clock.now();
      await clock.advance(5000);
      await until(
        async () => ((await changedAt(file)) ?? 0) > from, // the disk takes its own time
        () => "the owner gave no sign of life",
      );
      const next = takeLock(file, claim("belt down"), testDependencies(folder.path, { clock }));
      await expect(next).rejects.toMatchObject({ code: "guard.lock" });
    }
  });

  it("tells an owner that slept and woke up that it is lost, and who has it", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const clock = new FakeClock();
    await using slept = await takeLock(
      file,
      claim("belt up"),
      testDependencies(folder.path, { clock: stopped(clock) }),
    );
    await slept.assertHeld();
    await clock.advance(31_000);
    const mine = await takeLock(file, claim("belt down"), testDependencies(folder.path, { clock }));
    await expect(slept.assertHeld()).rejects.toMatchObject({
      code: "guard.lock",
      message: expect.stringMatching(/`belt up` has lost the cluster's lock: `belt down` run by tester/),
    });
    await slept[Symbol.asyncDispose]();
    await mine.assertHeld(); // the former owner's end does not free what is another's
    await mine[Symbol.asyncDispose]();
  });

  it("ends the work of an owner that lost it, whatever he is waiting for", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const clock = new FakeClock();
    await using former = await takeLock(file, claim("belt up"), testDependencies(folder.path, { clock }));
    await breakLock(file);
    await using _mine = await takeLock(file, claim("belt down"), testDependencies(folder.path, { clock }));
    expect(former.lost.aborted).toBe(false);
    await clock.advance(5000);
    await until(
      async () => former.lost.aborted, // the disk takes its own time
      () => "the owner went on",
    );
    expect(former.lost.reason).toMatchObject({ code: "guard.lock", message: expect.stringContaining("`belt down`") });
  });

  it("gives every owner a higher number than all before", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const deps = testDependencies(folder.path);
    await using first = await takeLock(file, { command: "belt up", after: 41 }, deps);
    expect(first.number).toBe(42);
    await breakLock(file);
    await expect(first.assertHeld()).rejects.toMatchObject({ message: expect.stringContaining("was broken") });
  });
});

/** A clock on which nothing of its owner goes on: the time passes, and he sleeps. */
function stopped(clock: FakeClock): Clock {
  return { now: () => clock.now(), elapsed: () => clock.elapsed(), sleep: forever };
}

function forever(_ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((_resolve, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
}
