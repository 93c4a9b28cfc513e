import { spawn } from "node:child_process";
import { randomInt, randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { glob, rm, writeFile } from "node:fs/promises";
import { connect, createServer } from "node:net";
import path from "node:path";
import { pipeline } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";
import { S3 } from "@aws-sdk/client-s3";
import { thisHost } from "./needs.ts";
import { temporaryFolder } from "./temporary.ts";

// Tests search the arguments of all processes for the secret, so no other run may have it.
const [accessKeyId, secretAccessKey] = ["backups", `secret-${randomUUID()}`];

/** SeaweedFS on loopback, with the bucket `backups`. */
export async function startS3() {
  if (!thisHost().hasProgram("weed"))
    throw new Error("This test needs SeaweedFS in the PATH: micromamba create -p FOLDER -c conda-forge seaweedfs");
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(await temporaryFolder()).path;
  // Its own ports, so that several can run at a time. It also takes those 10,000 higher, and names sockets in /tmp after them.
  let tens = randomInt(1800, 2000);
  while (existsSync(`/tmp/seaweedfs-s3-${tens}0.sock`)) tens++;
  const port = 10 * tens;
  stack.defer(async () => {
    for await (const socket of glob(`/tmp/seaweedfs-*-{${tens},${tens + 1000}}[0-3].sock`)) await rm(socket);
  });
  const user = {
    name: "backups",
    credentials: [{ accessKey: accessKeyId, secretKey: secretAccessKey }],
    actions: ["Admin", "Read", "Write", "List"],
  };
  await writeFile(path.join(folder, "s3.json"), JSON.stringify({ identities: [user] }));
  const [master, volume, filer] = [port + 1, port + 2, port + 3];
  // In one process with the master, the filer knows it by another name and is redirected. That reconnection races with the end of
  // the first connection, after which SeaweedFS 4.18 spins on a whole core. So the filer runs apart, and gets the master's full name.
  const weeds = [
    [
      "server",
      "-dir=.",
      `-master.port=${master}`,
      "-master.peers=none",
      "-master.telemetry=false",
      "-master.volumeSizeLimitMB=200",
      `-volume.port=${volume}`,
      "-volume.max=30",
    ],
    [
      "filer",
      `-port=${filer}`,
      `-master=127.0.0.1:${master}.${master + 10_000}`,
      "-s3",
      `-s3.port=${port}`,
      "-s3.config=s3.json",
      "-s3.port.iceberg=0",
    ],
  ].map((args) => {
    const weed = spawn("weed", ["-logtostderr", ...args, "-ip=127.0.0.1", "-ip.bind=127.0.0.1"], {
      cwd: folder,
      stdio: "ignore",
    });
    const ended = once(weed, "exit");
    stack.defer(async () => void (weed.kill("SIGKILL") && (await ended)));
    return weed;
  });
  const endpoint = `http://127.0.0.1:${port}`;
  const s3 = new S3({
    endpoint,
    region: "us-east-1",
    forcePathStyle: true,
    credentials: { accessKeyId, secretAccessKey },
  });
  const create = (tries: number) =>
    s3.createBucket({ Bucket: "backups" }).catch((error) => {
      if (tries === 0 || weeds.some((weed) => weed.exitCode !== null || weed.signalCode)) throw error;
      return delay(1000).then(() => create(tries - 1));
    });
  await create(120);
  const kept = stack.move();
  return {
    env: { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey, AWS_ENDPOINT_URL_S3: endpoint },
    signal: (name: NodeJS.Signals) => {
      for (const weed of weeds) weed.kill(name);
    },
    /** Lets machines reach it at their gateway, and gives that URL. */
    relayAt: async (address: string, tls?: TlsOptions): Promise<string> => {
      const pass = (socket) => pipeline(socket, connect(port, "127.0.0.1"), socket, () => {});
      const relay = tls ? createTlsServer(tls, pass) : createServer(pass);
      await once(relay.listen(0, address), "listening");
      kept.defer(() => void relay.close());
      return `${tls ? "https" : "http"}://${address}:${relay.address().port}`;
    },
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}
