import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { removeAtProvider } from "../test/support/remove-at-provider.ts";
import { type Bench, localFile, openBench } from "./support/cluster.ts";
import { median } from "./support/measure.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report } from "./support/report.ts";

const rounds = 3;
const idle = { workers: Number(process.env["BELT_BENCH_WORKERS"] ?? 47), warmMs: 60_000, ms: 300_000 };

/**
 * A worker is deleted, and brought back in turn by `belt up` and by a watcher. Both begin once the swarm sees its node down, and are timed
 * until the new node has joined: the watcher reports its result only in its next round.
 */
export async function* benchRepair(): AsyncIterable<Report> {
  const busyBeforePercent = await untilQuiet();
  await using bench = await openBench();
  await bench.write("cluster.yml", `${localFile({ managers: 1, workers: 2 })}watch: {}\n`);
  await bench.belt("up", "--yes");
  const joinedMs = async (): Promise<number> => {
    const { stdout } = await bench.belt("docker", "node", "inspect", "--format", "{{json .CreatedAt}}", "node1");
    return Date.parse(JSON.parse(stdout));
  };
  const times = { up: [] as number[], repair: [] as number[], whole: [] as number[], report: [] as number[] };
  for (let round = 0; round < rounds; round += 1) {
    await removeAtProvider(bench.folder, "bench", "node1");
    while (!(await bench.belt("docker", "node", "ls")).stdout.includes("Down")) await delay(1000);
    const startMs = Date.now();
    await bench.belt("up", "--yes");
    times.up.push((await joinedMs()) - startMs);

    await using watcher = startWatcher(bench);
    await delay(5000); // it notes that the node holds no data
    await removeAtProvider(bench.folder, "bench", "node1");
    const goneMs = Date.now();
    const seenMs = await watcher.until(/(alert|waits) +node1 is gone/);
    const reportedMs = await watcher.until(/repaired/);
    const backMs = await joinedMs();
    times.repair.push(backMs - seenMs);
    times.whole.push(backMs - goneMs);
    times.report.push(reportedMs - backMs);
  }
  const [upMs, repairMs] = [median(times.up), median(times.repair)];
  yield {
    version: 1,
    benchmark: "repair",
    busyBeforePercent,
    columns: [
      { key: "upMs", heading: "BELT UP", unit: "s" },
      { key: "repairMs", heading: "WATCHER, FROM THE LIST", unit: "s" },
      { key: "ratio", heading: "RATIO", unit: "ratio" },
      { key: "wholeMs", heading: "FROM THE DELETION", unit: "s" },
      { key: "reportMs", heading: "THEN, UNTIL ITS REPORT", unit: "s" },
    ],
    rows: [{ upMs, repairMs, ratio: repairMs / upMs, wholeMs: median(times.whole), reportMs: median(times.report) }],
  };
}

/** What a watcher costs while nothing happens: with its first minute, in which it starts and asks every node, and after it. */
export async function* benchIdle(): AsyncIterable<Report> {
  const busyBeforePercent = await untilQuiet();
  await using bench = await openBench();
  await bench.write("cluster.yml", `${localFile({ managers: 3, workers: idle.workers })}watch: {}\n`);
  await bench.belt("up", "--yes");
  await using watcher = startWatcher(bench);
  await delay(idle.warmMs);
  const firstMs = await cpuMsOf(watcher.pid);
  await delay(idle.ms);
  const percent = (100 * ((await cpuMsOf(watcher.pid)) - firstMs)) / idle.ms;
  const peakKiB = /^VmHWM:\s+(\d+)/m.exec(await readFile(`/proc/${watcher.pid}/status`, "utf8"))?.[1];
  yield {
    version: 1,
    benchmark: "idle",
    busyBeforePercent,
    columns: [
      { key: "nodes", heading: "NODES", unit: "text" },
      { key: "firstMs", heading: "CPU, FIRST MINUTE", unit: "s" },
      { key: "percent", heading: "THEN, % OF A CORE", unit: "ratio" },
      { key: "peakMiB", heading: "PEAK MEMORY", unit: "MiB" },
    ],
    rows: [{ nodes: 3 + idle.workers, firstMs, percent, peakMiB: Number(peakKiB) / 1024 }],
  };
}

function startWatcher({ build, folder }: Bench) {
  const [program = "", ...words] = build.argv;
  const child = spawn(program, [...words, "watch"], { cwd: folder, stdio: ["ignore", "pipe", "ignore"] });
  const ended = once(child, "close");
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return {
    pid: child.pid ?? 0,
    /** Resolves with the time at which it prints such a line. */
    until: async (wanted: RegExp): Promise<number> => {
      for (;;) {
        const { value, done } = await lines.next();
        if (done || value.includes(" error ")) throw new Error(`the watcher has failed: ${value}`);
        if (wanted.test(value)) return Date.now();
      }
    },
    [Symbol.asyncDispose]: async () => {
      child.kill("SIGINT");
      await ended;
    },
  };
}

/** With the children that it has waited for. Source: proc_pid_stat(5); Linux counts in hundredths of a second. */
async function cpuMsOf(pid: number): Promise<number> {
  const fields = (await readFile(`/proc/${pid}/stat`, "utf8")).replace(/^.*\) /s, "").split(" ");
  return 10 * fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0);
}
