import { pipeline, Readable } from "node:stream";
import { createGzip, gzipSync } from "node:zlib";
import { sha256Of } from "../../util/fs/file-contents.ts";
import { blockBytes, header, padding } from "../../util/text/tar.ts";
import type { ArchivedImage, Layer } from "./read-archive.ts";

/** A tar for `POST /images/load`. */
export interface Shipment {
  /** The id that the engine must give to the image. */
  readonly imageId: string;
  readonly layers: number;
  /** Without headers and manifests. */
  readonly layerBytes: number;
  chunks(): AsyncGenerator<Buffer>;
}

/** The engine that a tar is for. */
export interface Receiver {
  readonly hasContainerdStore: boolean;
  /** How many of the image's lowest layers it has. */
  readonly presentLayers: number;
}

/**
 * Packs an image without a name, and without the layers that the engine has: both stores look for a layer in the tar only if they
 * lack it. The containerd store knows a layer by the digest of its file, so every file is the uncompressed layer, whatever the source
 * had. Layers in gzip still travel that way: they become members of a gzip stream around the whole tar (RFC 1952, 2.2).
 */
export async function pack(image: ArchivedImage, { hasContainerdStore, presentLayers }: Receiver): Promise<Shipment> {
  const layers = [...new Map(image.layers.slice(presentLayers).map((layer) => [layer.diffId, layer])).values()];
  const { imageId, files } = hasContainerdStore ? await ociFiles(image) : classicFiles(image);
  const sizes = await Promise.all(layers.map((layer) => layer.plainBytes()));
  const isGzip = layers.some((layer) => layer.isGzip);
  const member = (...parts: Buffer[]): Buffer => (isGzip ? gzipSync(Buffer.concat(parts)) : Buffer.concat(parts));
  return {
    imageId,
    layers: layers.length,
    layerBytes: layers.reduce((sum, layer, index) => sum + (layer.isGzip ? layer.storedBytes : (sizes[index] ?? 0)), 0),
    async *chunks() {
      let before: Buffer[] = files.flatMap(([name, bytes]) => [
        header(name, bytes.length),
        bytes,
        padding(bytes.length),
      ]);
      for (const layer of layers) {
        const size = await layer.plainBytes();
        yield member(...before, header(blobFile(layer.diffId), size));
        yield* isGzip ? asGzip(layer) : layer.plain();
        before = [padding(size)];
      }
      yield member(...before, Buffer.alloc(2 * blockBytes));
    },
  };
}

interface Description {
  readonly imageId: string;
  readonly files: readonly (readonly [name: string, bytes: Buffer])[];
}

function classicFiles({ config, diffIds }: ArchivedImage): Description {
  const imageId = digestOf(config);
  const manifest = json([{ Config: blobFile(imageId), Layers: diffIds.map(blobFile) }]);
  return {
    imageId,
    files: [
      ["manifest.json", manifest],
      [blobFile(imageId), config],
    ],
  };
}

/** Source: OCI Image Format, "Image Layout". */
async function ociFiles({ config, layers }: ArchivedImage): Promise<Description> {
  const type = (name: string): string => `application/vnd.oci.image.${name}`;
  const described = (name: string, bytes: Buffer) => ({
    mediaType: type(name),
    digest: digestOf(bytes),
    size: bytes.length,
  });
  const sized = layers.map(async (layer) => ({
    mediaType: type("layer.v1.tar"),
    digest: layer.diffId,
    size: await layer.plainBytes(),
  }));
  const manifest = json({
    schemaVersion: 2,
    mediaType: type("manifest.v1+json"),
    config: described("config.v1+json", config),
    layers: await Promise.all(sized),
  });
  return {
    imageId: digestOf(manifest),
    files: [
      ["oci-layout", json({ imageLayoutVersion: "1.0.0" })],
      ["index.json", json({ schemaVersion: 2, manifests: [described("manifest.v1+json", manifest)] })],
      [blobFile(digestOf(manifest)), manifest],
      [blobFile(digestOf(config)), config],
    ],
  };
}

/** A plain layer is only framed: compressing it for each node would cost more time than most networks save. */
function asGzip(layer: Layer): AsyncIterable<Buffer> {
  if (layer.isGzip) return layer.stored();
  return pipeline(Readable.from(layer.plain(), { objectMode: false }), createGzip({ level: 0 }), () => {});
}

const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
const digestOf = (bytes: Buffer): string => `sha256:${sha256Of(bytes)}`;
const blobFile = (digest: string): string => `blobs/${digest.replace(":", "/")}`;
