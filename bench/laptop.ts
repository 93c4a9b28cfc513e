import { asLaptop, baseImage } from "../test/support/laptop.ts";
import { outside } from "../test/support/outside.ts";
import { localFile, openBench } from "./support/cluster.ts";
import { median } from "./support/measure.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report } from "./support/report.ts";

const rounds = 5;

/**
 * `belt up` of 1+2 on Docker and on local machines, in turns, from the same cluster file. The template `laptop` is timed too: it also
 * publishes ports. The Docker is that of a local machine, so this host needs none.
 */
export async function* benchLaptop(): AsyncIterable<Report> {
  await using host = await openBench();
  await host.write(
    "cluster.yml",
    "version: 1\nname: bench-laptop\nprovider: local\ngroups:\n  all: { role: none, machines: laptop }\n",
  );
  await host.belt("up", "--yes");
  const { run, write } = await asLaptop(
    outside(JSON.parse((await host.belt("ls", "--json")).stdout).machines[0]),
    "bare",
  );
  const file = localFile({ managers: 1, workers: 2 });
  await write("same.yml", file.replace("provider: local", "provider: docker"));
  const upAndDown = async (what: string): Promise<{ readonly ms: number; readonly nodeMiB: number }> => {
    const from = performance.now();
    await run(`belt up ${what} --yes --set docker.baseImage=${baseImage}`);
    const ms = performance.now() - from;
    const used = await run("docker stats --no-stream --format '{{.MemUsage}}'");
    const sizes = Array.from(
      used.matchAll(/^([\d.]+)([MG])iB/gm),
      ([, size, unit]) => Number(size) * (unit === "G" ? 1024 : 1),
    );
    await run('belt down "$(belt use)" --yes');
    return { ms, nodeMiB: Math.max(...sizes) };
  };
  await upAndDown("laptop"); // builds the image
  const runs: { dockerMs: number; templateMs: number; localMs: number; nodeMiB: number }[] = [];
  let busyBeforePercent = 0;
  for (let round = 0; round < rounds; round += 1) {
    busyBeforePercent = Math.max(busyBeforePercent, await untilQuiet());
    const { ms: dockerMs, nodeMiB } = await upAndDown("same.yml");
    busyBeforePercent = Math.max(busyBeforePercent, await untilQuiet());
    const { ms: templateMs } = await upAndDown("laptop");

    await using local = await openBench();
    await local.write("cluster.yml", file);
    busyBeforePercent = Math.max(busyBeforePercent, await untilQuiet());
    runs.push({ dockerMs, templateMs, nodeMiB, localMs: (await local.belt("up", "--yes")).wallMs });
  }
  const of = (key: keyof (typeof runs)[number]): number => median(runs.map((one) => one[key]));
  yield {
    version: 1,
    benchmark: "laptop",
    busyBeforePercent,
    columns: [
      { key: "dockerMs", heading: "UP ON DOCKER", unit: "s" },
      { key: "localMs", heading: "ON LOCAL", unit: "s" },
      { key: "ratio", heading: "RATIO", unit: "ratio" },
      { key: "templateMs", heading: "TEMPLATE LAPTOP", unit: "s" },
      { key: "templateRatio", heading: "RATIO", unit: "ratio" },
      { key: "nodeMiB", heading: "LARGEST NODE", unit: "MiB" },
    ],
    rows: [
      {
        dockerMs: of("dockerMs"),
        localMs: of("localMs"),
        ratio: of("dockerMs") / of("localMs"),
        templateMs: of("templateMs"),
        templateRatio: of("templateMs") / of("localMs"),
        nodeMiB: of("nodeMiB"),
      },
    ],
  };
}
