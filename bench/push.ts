import { randomBytes } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { savedFiles, tarOf } from "../test/support/layered-image.ts";
import { type Outside, outside } from "../test/support/outside.ts";
import { current } from "./support/builds.ts";
import { type Bench, localFile, names, openBench } from "./support/cluster.ts";
import { measure, median } from "./support/measure.ts";
import { peakMemory } from "./support/memory.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report, Row } from "./support/report.ts";

const rounds = Number(process.env["BELT_BENCH_ROUNDS"] ?? 3);
const image = "localhost:1/bench:1";
const targets = names("node", 5);
const megabyte = 1e6;

interface Host extends Outside {
  /** Also the name of its network link on this host. */
  readonly id: string;
}

/** One way to bring the image from mg1's engine, which stands for the operator's, to the workers. */
interface Tool {
  readonly name: string;
  readonly argv: readonly string[];
}

/** 300 MB to five nodes, and then a new top layer: belt beside `docker save | ssh docker load` for all nodes at once. */
export async function* benchPush(): AsyncIterable<Report> {
  await using bench = await openBench();
  await bench.write("cluster.yml", localFile({ managers: 1, workers: targets.length }, "bench-push"));
  await bench.belt("up", "--yes");
  const listed: readonly { id: string; name: string }[] = JSON.parse(
    (await bench.belt("ls", "--json")).stdout,
  ).machines;
  const [source, ...nodes] = listed.map((machine): Host => ({ ...outside(machine), id: machine.id }));
  if (!source) throw new Error("there are no machines");
  const tools = await toolsOn(bench, source);
  const lower = [120, 100, 75].map(noise);
  const build = async (below: readonly Buffer[]): Promise<void> => {
    const saved = tarOf(savedFiles({ names: [image], layers: [...below, noise(5)] }));
    await writeFile(await source.pathOf("/root/image.tar"), saved);
    await source.script("docker load -i /root/image.tar; rm /root/image.tar");
  };
  const empty = () => Promise.all(nodes.map((node) => node.run("docker", "image", "prune", "--all", "--force")));

  const runs: (Row & { readonly wallMs: number; readonly sentMiB: number })[] = [];
  let busyBeforePercent = 0;
  const run = async (change: string, { name: tool, argv }: Tool): Promise<void> => {
    await measure(["sync"], bench.folder);
    busyBeforePercent = Math.max(busyBeforePercent, await untilQuiet(30_000));
    const before = await receivedMiB(nodes);
    const { wallMs } = await measure(argv, bench.folder);
    runs.push({ change, tool, wallMs, sentMiB: (await receivedMiB(nodes)) - before });
    const layers = (host: Host) => host.run("docker", "image", "inspect", "--format={{.RootFS.Layers}}", image);
    if (new Set(await Promise.all([source, ...nodes].map(layers))).size > 1) throw new Error(`${tool} has failed`);
  };
  await build(lower);
  for (let round = 0; round < rounds; round += 1)
    for (const tool of round % 2 === 0 ? tools : tools.toReversed()) {
      await empty();
      await run("300 MB", tool);
      await build(lower);
      await run("top layer, 5 MB", tool);
    }
  const rows = [...Map.groupBy(runs, ({ change }) => change).values()].flatMap((same) => {
    const of = (tool: string | undefined, key: "wallMs" | "sentMiB"): number =>
      median(same.filter((one) => one["tool"] === tool).map((one) => one[key]));
    return tools.map(({ name: tool }) => ({
      change: same[0]?.["change"] ?? "",
      tool,
      wallMs: of(tool, "wallMs"),
      wallRatio: of(tool, "wallMs") / of(tools[1]?.name, "wallMs"),
      sentMiB: of(tool, "sentMiB"),
    }));
  });
  const report = { version: 1, benchmark: "push", busyBeforePercent } as const;
  yield {
    ...report,
    columns: [
      { key: "change", heading: "TO 5 NODES", unit: "text" },
      { key: "tool", heading: "TOOL", unit: "text" },
      { key: "wallMs", heading: "WALL", unit: "s" },
      { key: "wallRatio", heading: "TO THE PEER", unit: "ratio" },
      { key: "sentMiB", heading: "SENT", unit: "MiB" },
    ],
    rows,
  };

  const memory: Row[] = [];
  for (const below of [lower, [...lower, noise(300), noise(300)]]) {
    await Promise.all([empty(), build(below)]);
    const size = `${Math.round(below.reduce((sum, layer) => sum + layer.length, 0) / megabyte) + 5} MB`;
    const before = await receivedMiB(nodes);
    const peakMiB = await peakMemory(tools[0]?.argv ?? [], bench.folder);
    memory.push({ size, peakMiB, sentMiB: (await receivedMiB(nodes)) - before });
  }
  yield {
    ...report,
    columns: [
      { key: "size", heading: "IMAGE", unit: "text" },
      { key: "peakMiB", heading: "BELT'S PEAK MEMORY", unit: "MiB" },
      { key: "sentMiB", heading: "SENT", unit: "MiB" },
    ],
    rows: memory,
  };
}

/** Both get the same engine, key and cipher. */
async function toolsOn(bench: Bench, source: Host): Promise<readonly Tool[]> {
  const { stdout: hosts } = await bench.belt("ssh-config");
  const options = "KexAlgorithms curve25519-sha256\n  Ciphers aes128-gcm@openssh.com\n  BatchMode yes";
  await bench.write("ssh_config", `${hosts}\nHost *\n  ${options}\n`);
  const env = ["env", `DOCKER_HOST=unix://${await source.pathOf("/run/docker.sock")}`];
  const pipe = `docker save ${image} | ssh -F ${path.join(bench.folder, "ssh_config")} $node docker load`;
  return [
    { name: "belt push", argv: [...env, ...current.argv, "push", image, "--nodes", `node[1:${targets.length}]`] },
    {
      name: "docker save | ssh docker load",
      argv: [...env, "sh", "-c", `for node in ${targets.join(" ")}; do ${pipe} & done; wait`],
    },
  ];
}

/** A layer of so many megabytes in files of 100 kB, which no compression shrinks. */
function noise(megabytes: number): Buffer {
  const folder = randomBytes(4).toString("hex");
  return tarOf(Object.fromEntries(names(`${folder}/`, megabytes * 10).map((name) => [name, randomBytes(1e5)])));
}

/** What the kernel has passed to these machines so far. */
async function receivedMiB(hosts: readonly Host[]): Promise<number> {
  const counts = hosts.map(({ id }) => readFile(`/sys/class/net/${id}/statistics/tx_bytes`, "utf8"));
  return (await Promise.all(counts)).reduce((sum, count) => sum + Number(count), 0) / 1024 ** 2;
}
