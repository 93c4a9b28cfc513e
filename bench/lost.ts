import { readFile } from "node:fs/promises";
import path from "node:path";
import { local } from "../src/providers/local/index.ts";
import type { Machine, Provider } from "../src/providers/provider.ts";
import { localContext } from "../test/support/local.ts";
import { outside } from "../test/support/outside.ts";
import { type Build, builds } from "./support/builds.ts";
import { type Bench, localFile, openBench } from "./support/cluster.ts";
import { measure } from "./support/measure.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report, Row } from "./support/report.ts";

const workers = Number(process.env["BELT_BENCH_WORKERS"] ?? 2);
const env = { BELT_PASSPHRASE: "a passphrase for a benchmark" };
const unwatched = ["--yes", "--steady", "0"];
const { signal } = new AbortController();

/** Commands that start at the moment at which managers are lost, the leader among them. One round, since it takes minutes. */
export async function* benchLost(): AsyncIterable<Report> {
  const busyBeforePercent = await untilQuiet();
  const times: ReadonlyMap<string, number>[] = [];
  for (const build of builds) times.push(await timeOn(build));
  const [now = new Map<string, number>(), before] = times;
  const rows = [...now].map(([command, wallMs]): Row => {
    const beforeMs = before?.get(command);
    return { command, wallMs, ...(beforeMs !== undefined && { beforeMs, ratio: wallMs / beforeMs }) };
  });
  yield {
    version: 1,
    benchmark: "lost",
    busyBeforePercent,
    columns: [
      { key: "command", heading: `3+${workers} MACHINES`, unit: "text" },
      { key: "wallMs", heading: "NOW", unit: "s" },
      { key: "beforeMs", heading: "BEFORE", unit: "s" },
      { key: "ratio", heading: "RATIO", unit: "ratio" },
    ],
    rows,
  };
}

async function timeOn(build: Build): Promise<ReadonlyMap<string, number>> {
  await using provider = await local.open(localContext());
  const times = new Map<string, number>();
  {
    await using bench = await openCluster(build);
    await bench.belt("backup", "--to", "backup.age", "--yes");
    await provider.remove((await managersOf(bench, provider)).slice(0, 2), signal);
    times.set("recover, 2 managers gone", (await bench.belt("recover", ...unwatched)).wallMs);
    await provider.remove(await managersOf(bench, provider), signal);
    times.set("restore, 3 managers gone", (await bench.belt("restore", "backup.age", ...unwatched)).wallMs);
  }
  // On its own cluster: a manager cannot be started alone while a question waits for its dead leader.
  await using bench = await openCluster(build);
  for (const machine of (await managersOf(bench, provider)).slice(0, 2)) await outside(machine).kill();
  const unhealthy = ["sh", "-c", '"$@"; [ $? -eq 6 ]', "sh", ...build.argv, "status"];
  times.set("status, 2 managers off", (await measure(unhealthy, bench.folder)).wallMs);
  return times;
}

async function openCluster(build: Build): Promise<Bench> {
  const bench = await openBench(build, env);
  try {
    await bench.write("cluster.yml", localFile({ managers: 3, workers }));
    await bench.belt("up", "--yes");
    return bench;
  } catch (error) {
    await bench[Symbol.asyncDispose]();
    throw error;
  }
}

/** The managers' machines, the leader first. */
async function managersOf({ folder }: Bench, provider: Provider): Promise<readonly Machine[]> {
  const [first = ""] = (await readFile(path.join(folder, ".belt/bench/journal"), "utf8")).split("\n");
  const managers = (await provider.list(JSON.parse(first).id, signal)).filter(({ group }) => group === "managers");
  const isLeader = ["docker", "node", "inspect", "self", "--format", "{{.ManagerStatus.Leader}}"];
  const answers = await Promise.all(managers.map((machine) => outside(machine).run(...isLeader)));
  const leader = managers[answers.indexOf("true\n")];
  return managers.toSorted((left, right) => Number(right === leader) - Number(left === leader));
}
