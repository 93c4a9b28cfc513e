import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { gzipSync } from "node:zlib";
import { busyboxTar } from "./busybox-image.ts";
import { temporaryFolder } from "./temporary.ts";

/** A registry with one image under any name, which is also a proxy that leads to nothing but itself. */
export interface TestRegistry extends AsyncDisposable {
  readonly port: number;
  /** What it was asked, with the credentials that came along: `GET http://… proxy=me:pass login=me:pass`. */
  readonly asked: readonly string[];
}

/**
 * Starts a registry on an address of this host. It speaks HTTP, so engines must be told that it may.
 *
 * @param login the `user:password` that it wants; anybody may pull unless given.
 */
export async function startRegistry(address: string, login?: string, architecture = "amd64"): Promise<TestRegistry> {
  const asked: string[] = [];
  const contents = await imageContents(architecture);
  const server = createServer((request, response) => {
    asked.push(wordsOf(request));
    if (login !== undefined && basic(request.headers.authorization) !== login)
      response.writeHead(401, { "www-authenticate": 'Basic realm="test"' }).end();
    else answer(request, response, contents);
  });
  server.on("connect", (request, socket) => {
    asked.push(wordsOf(request));
    socket.end("HTTP/1.1 502 Bad Gateway\r\n\r\n"); // it has no TLS: engines then try without
  });
  server.listen(0, address);
  await once(server, "listening");
  const bound = server.address();
  return {
    port: typeof bound === "object" && bound ? bound.port : 0,
    asked,
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      server.close();
      await once(server, "close");
    },
  };
}

interface Content {
  readonly type: string;
  readonly body: Buffer;
}

function answer(request: IncomingMessage, response: ServerResponse, contents: ReadonlyMap<string, Content>): void {
  const { pathname } = new URL(request.url ?? "/", "http://registry"); // a proxy gets whole URLs
  if (pathname === "/v2/") {
    response.end("{}");
    return;
  }
  const reference = pathname.split("/").at(-1) ?? "";
  const content = contents.get(reference) ?? (pathname.includes("/manifests/") ? contents.get("latest") : undefined);
  if (!content) {
    response.writeHead(404).end();
    return;
  }
  const { type, body } = content;
  const headers = { "content-type": type, "content-length": body.length, "docker-content-digest": digestOf(body) };
  response.writeHead(200, headers).end(request.method === "HEAD" ? undefined : body);
}

/** An image's parts by digest, and its manifest also as `latest`: https://github.com/opencontainers/image-spec. */
async function imageContents(architecture: string): Promise<ReadonlyMap<string, Content>> {
  await using folder = await temporaryFolder();
  const tar = await readFile(await busyboxTar(folder.path));
  const prefix = "application/vnd.docker";
  const layer = { type: `${prefix}.image.rootfs.diff.tar.gzip`, body: gzipSync(tar) };
  const config = {
    type: `${prefix}.container.image.v1+json`,
    body: json({
      architecture,
      os: "linux",
      config: { Cmd: ["/bin/sh"] },
      rootfs: { type: "layers", diff_ids: [digestOf(tar)] },
    }),
  };
  const type = `${prefix}.distribution.manifest.v2+json`;
  const body = json({ schemaVersion: 2, mediaType: type, config: pointTo(config), layers: [pointTo(layer)] });
  const manifest = { type, body };
  const byDigest = [layer, config, manifest].map((content) => [digestOf(content.body), content] as const);
  return new Map<string, Content>([...byDigest, ["latest", manifest]]);
}

function pointTo({ type, body }: Content) {
  return { mediaType: type, size: body.length, digest: digestOf(body) };
}

function digestOf(body: Buffer): string {
  return `sha256:${createHash("sha256").update(body).digest("hex")}`;
}

function json(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

function wordsOf({ method, url, headers }: IncomingMessage): string {
  const [proxy, login] = [basic(headers["proxy-authorization"]), basic(headers.authorization)];
  return [method, url, ...(proxy ? [`proxy=${proxy}`] : []), ...(login ? [`login=${login}`] : [])].join(" ");
}

function basic(header = ""): string {
  return Buffer.from(header.replace(/^Basic /, ""), "base64").toString();
}
