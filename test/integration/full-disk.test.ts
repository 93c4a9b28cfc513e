import { execFileSync } from "node:child_process";
import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { inspectDisk, risksOf } from "../../src/core/hosts/disk-risks.ts";
import { folderStore } from "../../src/state/folder-store.ts";
import { journalFile } from "../../src/state/journal/file.ts";
import { openJournal } from "../../src/state/journal/journal.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { makeFolder, writeFileAtomic } from "../../src/util/fs/files.ts";
import { runProcess } from "../../src/util/process/processes.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { ScriptedConnection } from "../support/scripted-connection.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";

const signal = new AbortController().signal;

/** A file system of its own over the folder of all state, made before anything is in it. */
async function mountState(
  all: InWorld,
  ...words: readonly string[]
): Promise<{ readonly path: string } & AsyncDisposable> {
  const home = path.dirname(await all.with(async ({ folder }) => folder));
  await mkdir(home, { recursive: true });
  execFileSync("mount", [...words, home]);
  return { path: home, [Symbol.asyncDispose]: async () => void execFileSync("umount", [home]) };
}

/** Writes until not a byte is free. */
async function fill(folder: string): Promise<void> {
  for (const bytes of [65_536, 4096, 1]) while (await appended(path.join(folder, `fill-${bytes}`), bytes));
}

function appended(file: string, bytes: number): Promise<boolean> {
  return writeFile(file, Buffer.alloc(bytes), { flag: "a" }).then(
    () => true,
    () => false,
  );
}

describe("a disk that is full", () => {
  it("cuts a line of the journal short, and the same journal carries on once there is room", async () => {
    await using folder = await temporaryFolder();
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=128k", "tmpfs", folder.path]);
    using _ = { [Symbol.dispose]: () => void execFileSync("umount", [folder.path]) };
    const file = path.join(folder.path, "journal");
    const journal = await openJournal(journalFile(file), systemClock);
    await journal.intend("create", "node1");
    await fill(folder.path);
    await expect(journal.intend("create", "ü".repeat(40_000))).rejects.toMatchObject({ code: "disk.full" });
    expect(await readFile(file, "utf8")).not.toMatch(/\n$/);
    await rm(path.join(folder.path, "fill-65536"));
    await journal.intend("create", "node2");
    const { records } = await openJournal(journalFile(file), systemClock);
    expect(records).toMatchObject([{ on: "node1" }, { on: "node2" }]);
    expect(journal.records).toEqual(records);
  });

  it("stops what would change anything before it changes something, and lets the cluster go all the same", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"), {}, folderStore);
    await using state = await mountState(all, "-t", "tmpfs", "-o", "size=512k", "tmpfs");
    await all.up();
    await fill(state.path);
    all.news();
    const full = { code: "disk.full", message: expect.stringContaining(path.join(state.path, "sweep")) };
    await expect(all.with((cluster) => cluster.machines.remove(["node2"], accepting, signal))).rejects.toMatchObject(
      full,
    );
    expect(all.news()).toEqual([]);
    expect((await all.with((cluster) => cluster.plan({}, signal))).changes).toEqual([]);
    expect(await all.with((cluster) => cluster.down({}, signal))).toMatchObject({ kind: "done" });
    expect(all.world().machines).toEqual({});
    expect(await readdir(state.path)).not.toContain("sweep");
  });

  it("stops work halfway at its next line, and the same command goes on once there is space", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"), {}, folderStore);
    await using state = await mountState(all, "-t", "tmpfs", "-o", "size=512k", "tmpfs");
    await all.up();
    await all.describe(groupsOf("mg1", "node[1:40]"));
    const journal = path.join(state.path, "sweep", "journal");
    const before = (await readFile(journal, "utf8")).length;
    const halfway = all.with(async (cluster) => {
      const going = cluster.up({ ...accepting, allowRemove: false }, signal);
      while ((await readFile(journal, "utf8")).length === before) await new Promise(setImmediate);
      await fill(state.path);
      return await going;
    });
    const outcome = await halfway.catch((error: unknown) => error);
    expect(JSON.stringify(outcome) + String(outcome)).toContain("disk.full");
    execFileSync("sh", ["-c", `rm ${state.path}/fill-*`]);
    expect(await all.up()).toMatchObject({ kind: "done" });
    expect(Object.keys(all.world().machines)).toHaveLength(41);
  });
});

describe("a manager's disk", () => {
  /** Looks at a folder here as at that of an engine; each write to the disk takes so much longer. */
  async function look(delayMs: number) {
    await using folder = await temporaryFolder();
    await mkdir(path.join(folder.path, "swarm"));
    const late = ["-f", "-P", path.join(folder.path, "swarm/beltkit-probe"), "-o", "/dev/null"];
    const connection = new ScriptedConnection([]);
    connection.exec = async (argv, { stdin, signal }) => {
      const words = ["strace", ...late, "-e", `inject=write:delay_exit=${delayMs * 1000}`, ...argv];
      const { code, stdout, stderr } = await runProcess(words, { stdin: String(stdin), signal });
      return { code: code ?? 1, stdout, stderr };
    };
    const sight = await inspectDisk(connection, { rootFolder: folder.path, measures: true }, signal);
    expect(await readdir(path.join(folder.path, "swarm"))).toEqual([]);
    return sight;
  }

  it("is warned of if each write takes long, and measured for seconds at most", async () => {
    const slow = await look(150);
    expect(slow.writeMs).toBeGreaterThanOrEqual(150);
    expect(risksOf("mg1", { ...slow, freeMiB: 5000 })).toEqual([
      `mg1 takes ${slow.writeMs} ms for each write to its disk, which can delay every change to the swarm: use a faster disk`,
    ]);
    expect(await look(1000)).toMatchObject({ writeMs: 250 }); // it was given up
    expect(risksOf("mg1", { freeMiB: 80, writeMs: 4 })).toEqual([
      "the manager mg1 has only 80 MiB of disk space left for Docker",
    ]);
  });
});

describe("a folder of state that is read-only", () => {
  it("can be looked at, and says why nothing can be changed", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"), {}, folderStore);
    await all.up();
    await using state = await mountState(all, "--bind", path.dirname(await all.with(async ({ folder }) => folder)));
    execFileSync("mount", ["-o", "remount,bind,ro", state.path]);
    await all.with(async (cluster) => {
      const { machines, nodes } = await cluster.observe({ swarm: true }, signal);
      expect([machines.length, nodes?.length]).toEqual([3, 3]);
      expect((await cluster.plan({}, signal)).changes).toEqual([]);
      expect(cluster.state.journal().length).toBeGreaterThan(0);
      expect(await cluster.nodes.active(signal)).toBe("mg1");
      expect((await cluster.state.lock(signal)).folder).toBeUndefined();
    });
    all.news();
    await expect(all.up()).rejects.toMatchObject({
      code: "disk.refused",
      message: expect.stringContaining("its file system is read-only"),
    });
    expect(all.news()).toEqual([]);
  });

  it("is named too if nothing was created in it yet", async () => {
    await using folder = await temporaryFolder();
    execFileSync("mount", ["-t", "tmpfs", "-o", "ro", "tmpfs", folder.path]);
    try {
      const refused = { code: "disk.refused", message: expect.stringContaining("its file system is read-only") };
      await expect(makeFolder(path.join(folder.path, ".belt"))).rejects.toMatchObject(refused);
      await expect(makeFolder(path.join(folder.path, ".belt", "shop"))).rejects.toMatchObject(refused);
      await expect(writeFileAtomic(path.join(folder.path, ".belt", "current"), "")).rejects.toMatchObject(refused);
    } finally {
      execFileSync("umount", [folder.path]);
    }
  });
});

describe("logs without room", () => {
  it.each([
    ["full", "size=4k", "no space left on the disk"],
    ["read-only", "ro", "its file system is read-only"],
  ])("fail no command if their folder is %s, and it says so", async (_what, options, why) => {
    await using folder = await temporaryFolder();
    const clock = new JumpingClock(Date.now());
    const logs = path.join(folder.path, ".belt/sweep/log");
    await mkdir(logs, { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", options, "tmpfs", logs]);
    try {
      const head = 'version: 1\nname: sweep\nprovider: world\nengine: { install: never, api: "off" }\n';
      await writeFile(path.join(folder.path, "cluster.yml"), `${head}${groupsOf("mg1", "node1")}`);
      const run = await runInProcess(folder.path, ["up", "--yes"], { clock });
      expect(run, run.output).toMatchObject({ code: 0 });
      expect(run.output.match(/The log of this command is incomplete: (.*)/g)).toEqual([expect.stringContaining(why)]);
    } finally {
      execFileSync("umount", [logs]);
    }
  });
});
