import { spawn } from "node:child_process";
import { once } from "node:events";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { systemClock } from "../src/util/async/clock.ts";
import { waitFor } from "../src/util/async/wait.ts";
import { servePort } from "../src/util/net/serve-port.ts";
import { askServer, portServerTar, serverCommand, serverPorts } from "../test/support/port-server.ts";
import { type Bench, localFile, openBench } from "./support/cluster.ts";
import { measure, median } from "./support/measure.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report } from "./support/report.ts";

const rounds = Number(process.env["BELT_BENCH_ROUNDS"] ?? 5);
const sizeMiB = 256;
const image = "localhost:1/server";

/** One connection's throughput in each direction, in turns with `ssh -L`. The task uses the host's network, so both reach one server. */
export async function* benchForward(): AsyncIterable<Report> {
  await using bench = await openBench();
  await bench.write("cluster.yml", localFile({ managers: 1, workers: 0 }));
  await bench.belt("up", "--yes");
  await bench.write("ssh_config", (await bench.belt("ssh-config")).stdout);
  const tar = await portServerTar(bench.folder);
  await measure(["sh", "-c", `ssh -F ssh_config mg1 docker import - ${image} < ${tar}`], bench.folder);
  const options = ["--quiet", "--no-resolve-image", "--network=host", "--name=server"];
  await bench.belt("docker", "service", "create", ...options, image, ...serverCommand);

  const { loopback } = serverPorts;
  const ssh = ["ssh", "-F", "ssh_config", "-S", "none", "-N"];
  await using own = await openTunnel(bench, (port) => [
    ...bench.build.argv,
    "forward",
    "server",
    `${port}:${loopback}`,
  ]);
  await using peer = await openTunnel(bench, (port) => [...ssh, "-L", `${port}:127.0.0.1:${loopback}`, "mg1"]);
  const busyBeforePercent = await untilQuiet(5000);
  const rows = [];
  for (const [direction, transfer] of Object.entries({ download, upload })) {
    const speeds: number[][] = [[], []];
    for (let round = 0; round <= rounds; round += 1)
      for (const [index, { port }] of [own, peer].entries()) {
        const from = performance.now();
        const bytes = await transfer(port);
        if (bytes !== sizeMiB * 1024 ** 2) throw new Error(`the ${direction} carried ${bytes} bytes`);
        if (round > 0) speeds[index]?.push((1000 * sizeMiB) / (performance.now() - from)); // the first round warms up
      }
    const [beltMiB = Number.NaN, sshMiB = Number.NaN] = speeds.map(median);
    rows.push({ direction, beltMiB, sshMiB, ratio: beltMiB / sshMiB });
  }
  const columns = [
    { key: "direction", heading: "DIRECTION", unit: "text" },
    { key: "beltMiB", heading: "BELT FORWARD, A SECOND", unit: "MiB" },
    { key: "sshMiB", heading: "SSH -L, A SECOND", unit: "MiB" },
    { key: "ratio", heading: "TO PEER", unit: "ratio" },
  ] as const;
  yield { version: 1, benchmark: "forward", busyBeforePercent, columns, rows };
}

/** Starts a program that forwards a free port, and waits until the server answers there. */
async function openTunnel(
  bench: Bench,
  argvFor: (port: number) => readonly string[],
): Promise<{ readonly port: number } & AsyncDisposable> {
  const free = await servePort(0, () => {});
  free[Symbol.dispose]();
  const [command = "", ...words] = argvFor(free.port);
  const child = spawn(command, words, { cwd: bench.folder, stdio: "ignore" });
  const closed = once(child, "close");
  const stop = async (): Promise<void> => {
    child.kill("SIGINT");
    await closed;
  };
  const wait = { ms: 30_000, what: `${command} did not forward its port`, retryIf: () => true };
  try {
    const answers = async (): Promise<boolean> => (await text(await askServer(free.port, "name"))) !== "";
    await waitFor({ clock: systemClock }, wait, new AbortController().signal, answers);
  } catch (error) {
    await stop();
    throw error;
  }
  return { port: free.port, [Symbol.asyncDispose]: stop };
}

async function download(port: number): Promise<number> {
  const socket = await askServer(port, `send ${sizeMiB}`);
  await once(socket.end().resume(), "end");
  return socket.bytesRead;
}

async function upload(port: number): Promise<number> {
  const socket = await askServer(port, "count");
  const block = Buffer.alloc(1024 ** 2);
  Readable.from(Array.from({ length: sizeMiB }, () => block)).pipe(socket);
  return Number(await text(socket));
}
