/** Serves a folder of this host to restic on a node, in restic's REST protocol. The node reaches nothing else here. */
import { createServer, type Http2ServerRequest } from "node:http2";
import path from "node:path";
import type { Duplex } from "node:stream";
import { Semaphore } from "../../../util/async/concurrency.ts";
import { sha256Of } from "../../../util/fs/file-contents.ts";
import { makeFolder, removePath, replaceDurably, sizeOf } from "../../../util/fs/files.ts";
import { namesIn, readBytes } from "../../../util/fs/host-files.ts";

const kinds = ["data", "index", "keys", "locks", "snapshots"];
/** More than any file of a repository has. */
const mostBytes = 160 * 2 ** 20;
const isId = (name: string): boolean => /^[0-9a-f]{64}$/.test(name);

/** A folder that hangs, as on a lost file server, must not take all four threads that Node.js has for files. */
const disks = new Map<string, Semaphore>();

type Reply = readonly [status: number, body?: string | Uint8Array, headers?: Readonly<Record<string, string | number>>];

/** Answers the requests of one HTTP/2 connection, until the signal aborts. Rejects with the first failure of this host's disk. */
export function serveFolder(
  folder: string,
  stream: Duplex,
  signal: AbortSignal,
  onProgress: () => void = () => {},
): Promise<void> {
  const turns = disks.getOrInsertComputed(folder, () => new Semaphore(2));
  return new Promise((resolve, reject) => {
    const server = createServer({
      settings: { initialWindowSize: 2 ** 22, maxConcurrentStreams: 8 },
      maxSessionMemory: 256,
    });
    server.on("request", (request, response) => {
      bodyOf(request, onProgress)
        .then((body) => turns.run(signal, () => answer(folder, request, body)))
        .finally(onProgress)
        .then(([status, body = "", headers]) =>
          response.writeHead(status, { "content-length": Buffer.byteLength(body), ...headers }).end(body),
        )
        .catch((error: unknown) => request.aborted || reject(error));
    });
    server.on("session", (session) => {
      session.setLocalWindowSize(2 ** 24);
      signal.addEventListener("abort", () => session.destroy(), { once: true });
      session.once("close", resolve);
    });
    server.emit("connection", stream);
  });
}

/** `undefined` if it has no length, or is too long. */
async function bodyOf(request: Http2ServerRequest, onProgress: () => void): Promise<Buffer | undefined> {
  if (!(Number(request.headers["content-length"]) <= mostBytes)) return undefined;
  const chunks: Buffer[] = [];
  for await (const chunk of request) {
    chunks.push(chunk);
    onProgress();
  }
  return Buffer.concat(chunks);
}

async function answer(folder: string, request: Http2ServerRequest, body: Buffer | undefined): Promise<Reply> {
  const { method, url, headers } = request;
  if (method === "POST" && url === "/?create=true") {
    for (const kind of kinds) await makeFolder(path.join(folder, kind), 0o700);
    return [200];
  }
  const [, kind = "", id = ""] = /^\/(\w+)\/?(\w*)$/.exec(url) ?? [];
  if (kinds.includes(kind) && id === "" && method === "GET")
    return [
      200,
      JSON.stringify(await filesIn(path.join(folder, kind))),
      { "content-type": "application/vnd.x.restic.rest.v2" },
    ];
  if (url !== "/config" && !(kinds.includes(kind) && isId(id))) return [404];
  const file = path.join(folder, kind, kind === "data" ? id.slice(0, 2) : "", id);
  const size = await sizeOf(file);
  if (method === "POST") return id === "" && size !== undefined ? [403] : await store(file, id, request, body);
  if (size === undefined) return [404];
  if (method === "HEAD") return [200, "", { "content-length": size }];
  if (method === "DELETE") return await removePath(file).then((): Reply => [200]);
  const [range, first = "0", last] = /^bytes=(\d+)-(\d+)?$/.exec(headers.range ?? "") ?? [];
  const { bytes, end } = await readBytes(file, Number(first), Number(last ?? size) + 1 - Number(first));
  return range ? [206, bytes, { "content-range": `bytes ${first}-${end - 1}/${size}` }] : [200, bytes];
}

/** A file's name is the digest of its content, so one that was cut off is never stored. */
async function store(
  file: string,
  id: string,
  request: Http2ServerRequest,
  content: Buffer | undefined,
): Promise<Reply> {
  const length = Number(request.headers["content-length"]);
  if (!content) return [413];
  if (content.length !== length || (id !== "" && sha256Of(content) !== id)) return [400];
  await makeFolder(path.dirname(file), 0o700);
  await replaceDurably(file, content);
  return [200];
}

async function filesIn(
  folder: string,
): Promise<readonly { readonly name: string; readonly size: number | undefined }[]> {
  const each = (await namesIn(folder)).map(async (name) => {
    if (isId(name)) return [{ name, size: await sizeOf(path.join(folder, name)) }];
    return /^[0-9a-f]{2}$/.test(name) ? await filesIn(path.join(folder, name)) : [];
  });
  return (await Promise.all(each)).flat();
}
