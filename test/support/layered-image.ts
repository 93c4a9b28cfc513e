import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";

/** The files of a tar, by their paths. */
export type Files = Readonly<Record<string, string | Buffer | { readonly link: string }>>;

/** An image of any layers. */
export interface Layered {
  readonly names: readonly string[];
  /** Tars, the lowest first. */
  readonly layers: readonly Buffer[];
  readonly settings?: object;
  readonly os?: string;
  readonly architecture?: string;
}

/** A tar by GNU tar; the same files give the same bytes. */
export function tarOf(files: Files, ...options: readonly string[]): Buffer {
  const folder = mkdtempSync(path.join(tmpdir(), "belt-tar-"));
  try {
    for (const [name, content] of Object.entries(files)) {
      const file = path.join(folder, name);
      mkdirSync(path.dirname(file), { recursive: true });
      if (typeof content === "object" && "link" in content) symlinkSync(content.link, file);
      else writeFileSync(file, content, { mode: 0o755 });
    }
    const argv = ["-c", "--sort=name", "--mtime=@0", "--numeric-owner", ...options, "--", ...Object.keys(files)];
    return execFileSync("tar", argv, { cwd: folder, maxBuffer: 2 ** 31 });
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export function sha256(bytes: string | Buffer): string {
  return createHash("sha256").update(bytes).digest("hex");
}

function configOf({
  layers,
  settings = {},
  os = "linux",
  architecture = process.arch.replace("x64", "amd64"),
}: Layered): string {
  const rootfs = { type: "layers", diff_ids: layers.map((layer) => `sha256:${sha256(layer)}`) };
  return JSON.stringify({ architecture, os, config: settings, rootfs });
}

/** The files that `docker save` writes before Engine 25. */
export function savedFiles(...images: readonly Layered[]): Files {
  const files: Record<string, string | Buffer> = {};
  const put = (name: string, content: string | Buffer): string => {
    files[name] = content;
    return name;
  };
  const manifest = images.map((image) => ({
    Config: put(`${sha256(configOf(image))}.json`, configOf(image)),
    RepoTags: image.names,
    Layers: image.layers.map((layer) => put(`${sha256(layer)}/layer.tar`, layer)),
  }));
  return { ...files, "manifest.json": JSON.stringify(manifest) };
}

/** The files of an OCI layout with one image, in these platforms, as builders write it. */
export function ociFiles(platforms: readonly Layered[], compress: (layer: Buffer) => Buffer): Files {
  const files: Record<string, string | Buffer> = { "oci-layout": '{"imageLayoutVersion":"1.0.0"}' };
  const put = (type: string, content: string | Buffer) => {
    files[`blobs/sha256/${sha256(content)}`] = content;
    const size = Buffer.byteLength(content);
    return { mediaType: `application/vnd.oci.image.${type}`, digest: `sha256:${sha256(content)}`, size };
  };
  const document = (type: string, content: object) =>
    put(type, JSON.stringify({ schemaVersion: 2, mediaType: `application/vnd.oci.image.${type}`, ...content }));
  const manifests = platforms.map((image) => ({
    ...document("manifest.v1+json", {
      config: put("config.v1+json", configOf(image)),
      layers: image.layers.map((layer) => put("layer.v1.tar+gzip", compress(layer))),
    }),
    platform: { os: "linux", architecture: JSON.parse(configOf(image)).architecture },
  }));
  const annotations = { "io.containerd.image.name": platforms[0]?.names[0] };
  const index = { schemaVersion: 2, manifests: [{ ...document("index.v1+json", { manifests }), annotations }] };
  return { ...files, "index.json": JSON.stringify(index) };
}
