import { execFileSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createReadStream } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { connect, createServer, type Server, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { json } from "node:stream/consumers";
import { appImages } from "../../support/app-images.ts";
import { startBind } from "../../support/bind.ts";
import { startS3 } from "../../support/s3-server.ts";
import type { History } from "../checker/history.ts";

/** What surrounds a cluster: a bucket, a name server, a webhook, the image, and a service that the application depends on. */
export async function startServers(stack: AsyncDisposableStack, { migrations, alerts }: History, now: () => number) {
  // An address on loopback from the range for benchmarks. Machines reach it through their gateway.
  const host = `198.19.${randomInt(256)}.${randomInt(1, 255)}`;
  execFileSync("ip", ["address", "add", `${host}/32`, "dev", "lo"]);
  stack.defer(() => void execFileSync("ip", ["address", "delete", `${host}/32`, "dev", "lo"]));

  async function listen(server: Server): Promise<number> {
    const sockets = new Set<Socket>();
    server.on("connection", (socket) => sockets.add(socket.on("close", () => sockets.delete(socket))));
    await once(server.listen(0, host), "listening");
    stack.defer(() => {
      server.close();
      for (const socket of sockets) socket.destroy();
    });
    return server.address().port;
  }

  const dependency = { isUp: true };
  const web = createHttpServer(async (request, response) => {
    const [, route, value] = request.url.split("/");
    if (route === "begin") response.write(`${migrations.push({ release: value, at: now() }) - 1}`);
    if (route === "end") migrations[value].end = now();
    if (route === "alert") alerts.push({ ...(await json(request).catch(() => {})), at: now() });
    if (route === "dependency" && !dependency.isUp) response.statusCode = 503;
    response.end();
  });
  const image = (await appImages()).postgres;
  const s3 = stack.use(await startS3());
  return {
    host,
    image,
    dependency,
    s3,
    s3Url: await s3.relayAt(host),
    bind: stack.use(await startBind("example.test", [], ["child"])),
    url: `http://${host}:${await listen(web)}`,
    imagePort: await listen(createServer((socket) => pipeline(createReadStream(image), socket, () => {}))),
    /** Opens a port that leads to another, 60 ms away. */
    farPort: (to: { host: string; port: number }) =>
      listen(
        createServer({ noDelay: true }, (near) => {
          const far = connect({ ...to, noDelay: true });
          passLate(near, far);
          passLate(far, near);
        }),
      ),
  };
}

function passLate(from: Socket, to: Socket): void {
  from.on("data", (chunk) => setTimeout(() => to.write(chunk), 30));
  from.on("error", () => {}).on("close", () => setTimeout(() => to.destroySoon(), 30));
}
