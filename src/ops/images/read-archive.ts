import { createHash } from "node:crypto";
import path from "node:path";
import { pipeline, Readable, type Transform } from "node:stream";
import { buffer } from "node:stream/consumers";
import zlib from "node:zlib";
import { list, type ReadEntry } from "tar/raw";
import { z } from "zod";
import { configSchema, type ImageIdentity } from "../../swarm/image-reference.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { readTar } from "../../util/fs/read-tar.ts";
import type { Extent, Spool } from "../../util/fs/spool.ts";
import { visibleLine } from "../../util/text/visible.ts";

/** An image in an archive. */
export interface ArchivedImage extends ImageIdentity {
  readonly names: readonly string[];
  /** Its configuration file, byte for byte. */
  readonly config: Buffer;
  readonly layers: readonly Layer[];
}

/** A layer in an archive. */
export interface Layer {
  readonly diffId: string;
  readonly isGzip: boolean;
  /** Whether its bytes were not kept. */
  readonly isSkipped: boolean;
  readonly storedBytes: number;
  /** Its bytes as the archive has them. */
  stored(): AsyncIterable<Buffer>;
  /** Its uncompressed bytes. */
  plain(): AsyncIterable<Buffer>;
  /** How many those are. A compressed layer is read for that, once. */
  plainBytes(): Promise<number>;
  /** @throws BeltError `usage.invalid` unless it matches its diff id. */
  verify(): Promise<unknown>;
}

/** Where an archive comes from, and where its files are kept while it is used. */
export interface ArchiveSource {
  /** For messages. */
  readonly title: string;
  readonly chunks: AsyncIterable<Buffer>;
  readonly spool: Spool;
  /** Asked as each blob arrives. Of an uncompressed layer that nobody needs, only the size is kept. */
  readonly skips?: (digest: string) => boolean;
}

const mostFiles = 20_000;
const mostImages = 1000;
/** For all manifests and configurations together, which are kept in memory. */
const mostJsonBytes = 32 * 1024 ** 2;
const mostLinks = 8;

/**
 * Reads a tar of `docker save`, or of an OCI image layout; plain, gzip or zstd. No name in it becomes a path on this host.
 *
 * @throws BeltError `usage.invalid` if it is none, is damaged or exceeds a limit; `disk.full`.
 */
export async function readArchive(source: ArchiveSource, signal: AbortSignal): Promise<readonly ArchivedImage[]> {
  const archive = new Archive(source, signal);
  await archive.unpack();
  const listed = await listedIn(archive);
  if (listed.length === 0) throw archive.fault("the archive contains no image");
  const images: ArchivedImage[] = [];
  for (const { names, configFile, layerFiles } of listed) {
    const { bytes: config, value: identity } = await archive.json(configFile, configSchema);
    if (identity.os === "unknown") continue; // an attestation
    if (layerFiles.length !== identity.diffIds.length)
      throw archive.fault(
        `${configFile} lists ${identity.diffIds.length} layers, but its manifest lists ${layerFiles.length}`,
      );
    const layers = await Promise.all(identity.diffIds.map((id, index) => archive.layer(layerFiles[index] ?? "", id)));
    images.push({ ...identity, names, config, layers });
  }
  return images;
}

interface Listed {
  readonly names: readonly string[];
  readonly configFile: string;
  readonly layerFiles: readonly string[];
}

const files = z.array(z.string()).max(1000);
const savedSchema = z
  .array(z.object({ Config: z.string(), RepoTags: files.nullish(), Layers: files.nullish() }))
  .max(mostImages);
const descriptor = z.object({ digest: z.string(), annotations: z.record(z.string(), z.string()).nullish() });
const ociSchema = z.object({
  manifests: z.array(descriptor).nullish(),
  config: descriptor.nullish(),
  layers: z.array(descriptor).max(1000).nullish(),
});

/** manifest.json is what every engine writes correctly, but it has only one platform of each image. */
async function listedIn(archive: Archive): Promise<readonly Listed[]> {
  if (!archive.has("index.json") && !archive.has("manifest.json"))
    throw archive.fault("it has neither manifest.json nor index.json, so it is not an image archive, or is truncated");
  const indexed = archive.has("index.json") ? await indexedIn(archive) : [];
  // An index may list platforms whose layers were never pulled.
  const whole = indexed.filter(({ configFile, layerFiles }) => [configFile, ...layerFiles].every(archive.has));
  if (!archive.has("manifest.json")) return whole.length > 0 ? whole : indexed;
  const { value: saved } = await archive.json("manifest.json", savedSchema);
  if (new Set(whole.map(({ configFile }) => configFile)).size > saved.length) return whole;
  return saved.map(({ Config, RepoTags, Layers }) => ({
    names: RepoTags ?? [],
    configFile: Config,
    layerFiles: Layers ?? [],
  }));
}

async function indexedIn(archive: Archive): Promise<readonly Listed[]> {
  const fileOf = ({ digest }: { readonly digest: string }): string => `blobs/${digest.replace(":", "/")}`;
  const listed: Listed[] = [];
  const queue = [{ file: "index.json", names: [] as readonly string[] }];
  for (const { file, names } of queue) {
    if (queue.length > mostImages) throw archive.fault(`it has more than ${mostImages} manifests`);
    const { manifests, config, layers } = (await archive.json(file, ociSchema)).value;
    if (config) listed.push({ names, configFile: fileOf(config), layerFiles: (layers ?? []).map(fileOf) });
    // An index also names the platforms that were not saved.
    for (const inner of (manifests ?? []).filter((one) => archive.has(fileOf(one)))) {
      const { "io.containerd.image.name": full, "org.opencontainers.image.ref.name": ref } = inner.annotations ?? {};
      const name = full ?? (ref && /[:/]/.test(ref) ? ref : undefined); // otherwise it is only a tag
      queue.push({ file: fileOf(inner), names: name === undefined ? names : [name] });
    }
  }
  return listed;
}

/** The files of a tar, by their names. */
class Archive {
  readonly #source: ArchiveSource;
  readonly #signal: AbortSignal;
  readonly #files = new Map<string, Extent | { readonly link: string }>();
  readonly #layers = new Map<string, Promise<Layer>>();
  readonly #skipped = new Set<string>();
  #jsonBytes = 0;

  constructor(source: ArchiveSource, signal: AbortSignal) {
    this.#source = source;
    this.#signal = signal;
  }

  fault(why: string, cause?: unknown): BeltError {
    return new BeltError("usage.invalid", visibleLine(`cannot read ${this.#source.title}: ${why}`), {
      reason: "bad-file",
      hint: "Recreate the archive with: docker save -o FILE IMAGE. If the file came from docker export, run docker import on it first.",
      cause,
    });
  }

  async unpack(): Promise<void> {
    const { chunks, spool, skips } = this.#source;
    let count = 0;
    const take = async (entry: ReadEntry): Promise<void> => {
      count += 1;
      if (count > mostFiles || entry.path.length + (entry.linkpath?.length ?? 0) > 2000)
        throw this.fault(`it has more than ${mostFiles} files or very long file names, so it is not an image archive`);
      const name = cleaned(entry.path);
      const from = entry.type === "SymbolicLink" ? path.posix.dirname(name) : ".";
      if (entry.linkpath) this.#files.set(name, { link: cleaned(path.posix.join(from, entry.linkpath)) });
      else if (entry.type !== "Directory") this.#files.set(name, { start: spool.size, size: entry.size });
      if (skips?.(name.replace("blobs/sha256/", "sha256:"))) this.#skipped.add(name);
      if (this.#skipped.has(name)) return;
      for await (const chunk of entry.body) {
        spool.add(chunk);
        await spool.flush(1024 ** 2);
      }
    };
    await readTar(
      untilAborted(chunks, this.#signal),
      (input) => list({ input, strict: true, onEntry: take }),
      (cause) => (isBeltError(cause) ? cause : this.fault(whyNoTar(messageOf(cause), count), cause)),
    );
    await spool.flush();
  }

  readonly has = (name: string): boolean => this.#find(name) !== undefined;

  async json<T>(name: string, schema: z.ZodType<T>): Promise<{ readonly bytes: Buffer; readonly value: T }> {
    const extent = this.#extentOf(name);
    this.#jsonBytes += extent.size;
    if (this.#jsonBytes > mostJsonBytes)
      throw this.fault(`its manifests exceed the limit of 32 MiB in total (reached at ${name})`);
    const bytes = await buffer(this.#source.spool.read(extent));
    const named = /(?:^|\/)([0-9a-f]{64})(?:\.json)?$/.exec(name)?.[1];
    if (named !== undefined && named !== createHash("sha256").update(bytes).digest("hex"))
      throw this.fault(`${name} is damaged: it does not match its digest`);
    try {
      return { bytes, value: schema.parse(JSON.parse(bytes.toString())) };
    } catch (cause) {
      const [issue] = cause instanceof z.ZodError ? cause.issues : [];
      throw this.fault(issue ? `${name}, at .${issue.path.join(".")}: ${issue.message}` : `${name} is not JSON`, cause);
    }
  }

  layer(name: string, diffId: string): Promise<Layer> {
    const key = `${diffId} ${name}`;
    return this.#layers.getOrInsertComputed(key, () => this.#openLayer(name, diffId));
  }

  async #openLayer(name: string, diffId: string): Promise<Layer> {
    const { spool } = this.#source;
    const { start, size } = this.#extentOf(name);
    const isSkipped = this.#skipped.has(cleaned(name));
    const extent = { start, size: isSkipped ? 0 : size };
    const magic = (await buffer(spool.read({ ...extent, size: Math.min(4, extent.size) }))).toString("hex");
    const isGzip = magic.startsWith("1f8b");
    const decoder: (() => Transform) | undefined = isGzip
      ? () => zlib.createGunzip({ chunkSize: 256 * 1024 })
      : magic === "28b52ffd"
        ? () => zlib.createZstdDecompress()
        : undefined;
    const stored = () => spool.read(extent);
    const plain = (): AsyncIterable<Buffer> =>
      decoder ? pipeline(Readable.from(stored(), { objectMode: false }), decoder(), () => {}) : stored();
    let measured: Promise<number> | undefined;
    const verify = () => (measured ??= this.#measure(name, diffId, plain));
    const plainBytes = async () => (decoder ? await verify() : size);
    return { diffId, isGzip, isSkipped, storedBytes: size, stored, plain, plainBytes, verify };
  }

  async #measure(name: string, diffId: string, plain: Layer["plain"]): Promise<number> {
    const hash = createHash("sha256");
    let size = 0;
    try {
      for await (const chunk of plain()) {
        this.#signal.throwIfAborted();
        hash.update(chunk);
        size += chunk.length;
      }
    } catch (cause) {
      if (this.#signal.aborted || isBeltError(cause)) throw cause;
      throw this.fault(`the layer ${name} is damaged: ${messageOf(cause)}`, cause);
    }
    if (`sha256:${hash.digest("hex")}` === diffId) return size;
    throw this.fault(`the layer ${name} is damaged: it does not match its digest`);
  }

  #extentOf(name: string): Extent {
    const extent = this.#find(name);
    if (!extent) throw this.fault(`${name} is missing from the archive`);
    return extent;
  }

  /** Engines before 25 save a repeated layer as a link. */
  #find(name: string, links = 0): Extent | undefined {
    const file = this.#files.get(cleaned(name));
    if (!file || !("link" in file)) return file;
    return links < mostLinks ? this.#find(file.link, links + 1) : undefined;
  }
}

async function* untilAborted(chunks: AsyncIterable<Buffer>, signal: AbortSignal): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    yield chunk;
  }
}

function cleaned(name: string): string {
  return path.posix.normalize(name).replace(/^\//, "");
}

function whyNoTar(said: string, filesBefore: number): string {
  if (/Truncated input|unexpected end of file/.test(said)) return "the archive is truncated";
  if (/decompression ratio/.test(said)) return "it unpacks to more than 1000 times its size; unpack it first";
  if (filesBefore > 0) return `it is damaged after ${filesBefore} of its files: ${said}`;
  return "it is not a tar archive (plain, gzip or zstd)";
}
