import { rm, rmdir, stat } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { lockFile } from "../../../src/util/fs/file-lock.ts";
import { holdElsewhere } from "../../support/hold-lock.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const { signal } = new AbortController();

describe("a lock of this host", () => {
  it("is held by one at a time, and goes to the next when it is given back", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const order: string[] = [];
    const first = await lockFile(file, signal);
    const second = lockFile(file, signal).then((lock) => {
      order.push("second");
      return lock;
    });
    const third = await lockFile(path.join(folder.path, "other"), signal); // another file is another lock
    order.push("first ends");
    await first[Symbol.asyncDispose]();
    await (await second)[Symbol.asyncDispose]();
    await third[Symbol.asyncDispose]();
    expect(order).toEqual(["first ends", "second"]);
  });

  it("never lets two of a crowd in at once, even when each removes the file at its end", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    let inside = 0;
    let most = 0;
    const enter = async (): Promise<void> => {
      await using _lock = await lockFile(file, signal);
      inside += 1;
      most = Math.max(most, inside);
      await new Promise((resolve) => setImmediate(resolve));
      inside -= 1;
      await rm(file);
    };
    await Promise.all(Array.from({ length: 12 }, enter));
    expect(most).toBe(1);
  });

  it("is free again when its holder is killed", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    const holder = await holdElsewhere(file);
    const waiting = lockFile(file, signal);
    await holder[Symbol.asyncDispose]();
    await (await waiting)[Symbol.asyncDispose]();
  });

  it("is not waited for after the signal aborts", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "lock");
    await using _held = await lockFile(file, signal);
    const stop = new AbortController();
    const waiting = lockFile(file, stop.signal);
    stop.abort(new Error("interrupted"));
    await expect(waiting).rejects.toThrow("interrupted");
  });

  it("has a folder that only its owner may enter, and goes on where the last holder took that away", async () => {
    await using folder = await temporaryFolder();
    const inner = path.join(folder.path, "locks");
    const enter = async (): Promise<number> => {
      await using _lock = await lockFile(path.join(inner, "lock"), signal);
      const { mode } = await stat(inner);
      await rm(path.join(inner, "lock"));
      await rmdir(inner).catch(() => {});
      return mode & 0o777;
    };
    expect(new Set(await Promise.all(Array.from({ length: 12 }, enter)))).toEqual(new Set([0o700]));
  });

  it("tells who waits longer than two seconds for whom, unless that is the process itself", async () => {
    await using folder = await temporaryFolder();
    const files = { own: path.join(folder.path, "own"), other: path.join(folder.path, "other") };
    const told: string[] = [];
    const own = await lockFile(files.own, signal);
    await using other = await holdElsewhere(files.other);
    const waiting = Object.values(files).map((file) => lockFile(file, signal, (holder) => told.push(holder)));
    await expect.poll(() => told).toEqual([`process ${other.pid}`]);
    await own[Symbol.asyncDispose]();
    await other[Symbol.asyncDispose]();
    for (const lock of waiting) await (await lock)[Symbol.asyncDispose]();
    expect(told).toHaveLength(1);
  });

  it("says so when the file cannot be made", async () => {
    await expect(lockFile("/proc/nowhere/lock", signal)).rejects.toMatchObject({ code: "internal" });
  });
});
