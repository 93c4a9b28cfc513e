import { earlier, titleOf } from "./support/builds.ts";
import { localFile, openBench, type Size, sizes } from "./support/cluster.ts";
import { type Cost, measure, median } from "./support/measure.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report } from "./support/report.ts";

const rounds = 10;
const commands = [["ls"], ["status"], ["plan"], ["up", "--yes"]] as const;
const peer = ["ssh", "mg1", "docker", "node", "ls"];

/** Everyday commands on clusters that match their files, in turns with the question that most of them ask, by OpenSSH. */
export async function* benchCommands(): AsyncIterable<Report> {
  for (const size of sizes) yield await timeOn(size);
}

async function timeOn(size: Size): Promise<Report> {
  await using bench = await openBench();
  await bench.write("cluster.yml", localFile(size));
  await bench.belt("up", "--yes");
  await using other = earlier && (await openBench(earlier));
  await other?.write("cluster.yml", localFile(size, "bench-before"));
  await other?.belt("up", "--yes");
  await bench.write("ssh_config", (await bench.belt("ssh-config")).stdout);
  const runs = [
    ...commands.flatMap((words) =>
      (other ? [bench, other] : [bench]).map((one) => ({
        command: titleOf(one.build, `belt ${words[0]}`),
        run: () => one.belt(...words),
      })),
    ),
    { command: peer.join(" "), run: () => measure(["ssh", "-F", "ssh_config", ...peer.slice(1)], bench.folder) },
  ];
  const busyBeforePercent = await untilQuiet();
  const costs: Cost[][] = runs.map(() => []);
  for (let round = 0; round <= rounds; round += 1)
    for (const [index, { run }] of runs.entries()) {
      const cost = await run();
      if (round > 0) costs[index]?.push(cost); // the first round fills caches
    }
  return {
    version: 1,
    benchmark: "commands",
    busyBeforePercent,
    columns: [
      { key: "size", heading: "MACHINES", unit: "text" },
      { key: "command", heading: "COMMAND", unit: "text" },
      { key: "wallMs", heading: "WALL", unit: "ms" },
      { key: "cpuMs", heading: "CPU", unit: "ms" },
      { key: "leastCpuMs", heading: "LEAST CPU", unit: "ms" },
    ],
    rows: runs.map(({ command }, index) => {
      const walls = costs[index]?.map(({ wallMs }) => wallMs) ?? [];
      const cpus = costs[index]?.map(({ cpuMs }) => cpuMs) ?? [];
      return {
        size: `${size.managers}+${size.workers}`,
        command,
        wallMs: median(walls),
        cpuMs: median(cpus),
        leastCpuMs: Math.min(...cpus),
      };
    }),
  };
}
