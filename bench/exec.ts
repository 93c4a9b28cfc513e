import { busyboxTar } from "../test/support/busybox-image.ts";
import { type Bench, localFile, openBench } from "./support/cluster.ts";
import { type Cost, measure, median } from "./support/measure.ts";
import { peakMemory } from "./support/memory.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report } from "./support/report.ts";

const rounds = 15;
const image = "localhost:1/busybox";
const ssh = "ssh -F ssh_config";

/** The fewest calls that do it with OpenSSH: one finds the task and its node, and the container's name follows from them. */
const peer = `set -- $(${ssh} mg1 "docker service ps web --no-trunc -f desired-state=running --format '{{.Node}} {{.Name}}.{{.ID}}'")
${ssh} "$1" docker exec "$2" /bin/busybox true`;

/** A command in a task on a worker, in turns with OpenSSH and docker; then the memory for logs of two lengths. */
export async function* benchExec(): AsyncIterable<Report> {
  await using bench = await openBench();
  await bench.write("cluster.yml", localFile({ managers: 1, workers: 2 }));
  await bench.belt("up", "--yes");
  await bench.write("ssh_config", (await bench.belt("ssh-config")).stdout);
  await measure(
    ["sh", "-c", `${ssh} node2 docker import - ${image} < ${await busyboxTar(bench.folder)}`],
    bench.folder,
  );
  await create(bench, "web", "exec /bin/busybox sleep 1d");
  yield await timeExec(bench);
  yield await weighLogs(bench);
}

/** Starts a service on node2, and waits until it runs. */
async function create(bench: Bench, name: string, script: string): Promise<void> {
  const options = [
    "--quiet",
    "--no-resolve-image",
    "--constraint=node.hostname==node2",
    "--log-driver=json-file",
    "--log-opt=max-size=2g",
  ];
  await bench.belt("docker", "service", "create", `--name=${name}`, ...options, image, "/bin/sh", "-c", script);
}

async function timeExec(bench: Bench): Promise<Report> {
  const runs = [
    { command: "belt exec", run: () => bench.belt("exec", "web", "/bin/busybox", "true") },
    { command: "ssh docker service ps, ssh docker exec", run: () => measure(["sh", "-ec", peer], bench.folder) },
  ];
  const busyBeforePercent = await untilQuiet();
  const costs: Cost[][] = runs.map(() => []);
  for (let round = 0; round <= rounds; round += 1)
    for (const [index, { run }] of runs.entries()) {
      const cost = await run();
      if (round > 0) costs[index]?.push(cost); // the first round fills caches
    }
  const walls = costs.map((some) => median(some.map(({ wallMs }) => wallMs)));
  return {
    version: 1,
    benchmark: "exec",
    busyBeforePercent,
    columns: [
      { key: "command", heading: "COMMAND", unit: "text" },
      { key: "wallMs", heading: "WALL", unit: "ms" },
      { key: "wallRatio", heading: "TO PEER", unit: "ratio" },
      { key: "cpuMs", heading: "CPU", unit: "ms" },
    ],
    rows: runs.map(({ command }, index) => ({
      command,
      wallMs: walls[index] ?? Number.NaN,
      wallRatio: (walls[index] ?? Number.NaN) / (walls[1] ?? Number.NaN),
      cpuMs: median(costs[index]?.map(({ cpuMs }) => cpuMs) ?? []),
    })),
  };
}

async function weighLogs(bench: Bench): Promise<Report> {
  const flood = "/bin/busybox yes $(printf %0999d 1) | /bin/busybox head -n 1000000";
  await create(bench, "flood", `${flood}; : > /done; exec /bin/busybox sleep 1d`);
  await bench.belt("exec", "flood", "--", "/bin/sh", "-c", "until [ -e /done ]; do /bin/busybox sleep 1; done");
  const rows = [];
  for (const megabytes of [1, 100, 1000]) {
    const argv = [...bench.build.argv, "logs", "flood", "--tail", String(megabytes * 1000)];
    rows.push({ log: `${megabytes} MB`, peakMiB: await peakMemory(argv, bench.folder) });
  }
  const columns = [
    { key: "log", heading: "BELT LOGS", unit: "text" },
    { key: "peakMiB", heading: "PEAK MEMORY", unit: "MiB" },
  ] as const;
  return { version: 1, benchmark: "logs", busyBeforePercent: await untilQuiet(), columns, rows };
}
