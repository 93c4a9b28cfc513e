import { busyboxTar } from "../test/support/busybox-image.ts";
import { type Build, builds, titleOf } from "./support/builds.ts";
import { localFile, openBench } from "./support/cluster.ts";
import { type Cost, median } from "./support/measure.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report } from "./support/report.ts";

const rounds = Number(process.env["BELT_BENCH_ROUNDS"] ?? 3);
const image = "localhost:1/box:1";
const workers = "node[1:5]";

/** A global service's task starts only once its machine is back, so the restart itself cannot hide the time that it is watched. */
const workloads = { "10 replicas": "--replicas=10", "and a global service": "--mode=global" };

/** A rolling restart of five workers, in turns with the build in `BELT_BEFORE`. */
export async function* benchRestart(): AsyncIterable<Report> {
  const busyBeforePercent = await untilQuiet();
  const runs = builds.map((build) => ({ build, costs: [] as (readonly Cost[])[] }));
  for (let round = 0; round < rounds; round += 1)
    for (const { build, costs } of runs) costs.push(await restarts(build));
  yield {
    version: 1,
    benchmark: "restart",
    busyBeforePercent,
    columns: [
      { key: "workload", heading: "FIVE WORKERS WITH", unit: "text" },
      { key: "wallMs", heading: "WALL", unit: "s" },
      { key: "ratio", heading: "RATIO", unit: "ratio" },
    ],
    rows: Object.keys(workloads).flatMap((workload, index) => {
      const times = runs.map(({ build, costs }) => ({
        workload: titleOf(build, workload),
        wallMs: median(costs.map((round) => round[index]?.wallMs ?? Number.NaN)),
      }));
      return times.map((row) => ({ ...row, ratio: row.wallMs / (times.at(-1)?.wallMs ?? Number.NaN) }));
    }),
  };
}

/** One restart after each workload is added, on a new cluster. */
async function restarts(build: Build): Promise<readonly Cost[]> {
  await using bench = await openBench(build);
  await bench.write("cluster.yml", localFile({ managers: 1, workers: 5 }));
  await bench.belt("up", "--yes");
  await bench.belt("--host", workers, "docker", "import", await busyboxTar(bench.folder), image);
  const options = ["--quiet", "--no-resolve-image", "--init", "--constraint=node.role==worker"];
  const costs: Cost[] = [];
  for (const mode of Object.values(workloads)) {
    await bench.belt("docker", "service", "create", ...options, mode, image, "/bin/busybox", "sleep", "1d");
    costs.push(await bench.belt("restart", workers, "--yes"));
  }
  return costs;
}
