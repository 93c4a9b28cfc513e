// A registry on loopback. Every tag is box.tar with the BUILD in the file `build`, for the user:password in the file `login`.
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { gzipSync } from "node:zlib";

const read = (file) => readFileSync(file, "utf8").trim();
const stored = new Map();
function store(kind, body) {
  const pointer = { mediaType: `application/vnd.docker.${kind}`, size: body.length, digest: `sha256:${hash("sha256", body)}` };
  stored.set(pointer.digest, { ...pointer, body });
  return pointer;
}

const tar = readFileSync("box.tar");
const layers = [store("image.rootfs.diff.tar.gzip", gzipSync(tar))];
function latest() {
  const image = {
    architecture: process.arch.replace("x64", "amd64"),
    os: "linux",
    config: { Cmd: ["sleep", "1d"], Env: [`BUILD=${read("build")}`] },
    rootfs: { type: "layers", diff_ids: [`sha256:${hash("sha256", tar)}`] },
  };
  const config = store("container.image.v1+json", JSON.stringify(image));
  const kind = "distribution.manifest.v2+json";
  const manifest = { schemaVersion: 2, mediaType: `application/vnd.docker.${kind}`, config, layers };
  return stored.get(store(kind, JSON.stringify(manifest)).digest);
}

const server = createServer(({ url, headers }, response) => {
  if (headers.authorization !== `Basic ${btoa(read("login"))}`)
    return response.writeHead(401, { "www-authenticate": 'Basic realm="test"' }).end();
  const { mediaType, size, digest, body } = stored.get(url.split("/").at(-1)) ?? latest();
  response.writeHead(200, { "content-type": mediaType, "content-length": size, "docker-content-digest": digest }).end(body);
}).listen(0, "127.0.0.1", () => console.log(String(server.address().port)));
