import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gzipSync, zstdCompressSync } from "node:zlib";
import * as fc from "fast-check";
import { afterAll, describe, expect, it, vi } from "vitest";
import { Staging } from "../../../src/ops/images/transfer.ts";
import { pack } from "../../../src/ops/images/write-archive.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { ociFiles, savedFiles, sha256, tarOf } from "../../support/layered-image.ts";

const layers = [tarOf({ a: "a".repeat(50_000) }), tarOf({ b: randomBytes(3001) }), Buffer.from("not aligned")];
const image = { names: ["web:1"], layers };
const files = savedFiles(image);
const whole = tarOf(files);
const [lowest, , top] = layers.map((layer) => `${sha256(layer)}/layer.tar`);
const config = Object.keys(files)[0];

const staging = new Staging(systemClock, new AbortController().signal);
afterAll(() => staging[Symbol.asyncDispose]());

/** In pieces that fit no block. */
async function read(bytes) {
  const pieces = Array.from({ length: Math.ceil(bytes.length / 777) }, (_, at) =>
    bytes.subarray(at * 777).subarray(0, 777),
  );
  const images = await staging.read({ title: "x.tar", chunks: Readable.from(pieces) });
  for (const layer of images.flatMap((one) => one.layers)) await layer.verify();
  return images;
}

describe("reading", () => {
  const long = `${"folder/".repeat(20)}layer.tar`;
  const moved = { ...files, [lowest]: { link: `../${long}` }, [long]: layers[0] };

  it.each([
    ["docker save", whole],
    ["gzip", gzipSync(whole)],
    ["zstd", zstdCompressSync(whole)],
    ["names that begin with ./", tarOf(files, "--transform=s,^,./,")],
    ["a link to a long name, by GNU", tarOf(moved, "--format=gnu")],
    ["a link to a long name, by pax", tarOf(moved, "--format=pax")],
    ["more after its end", Buffer.concat([whole, randomBytes(5000)])],
    ["an index that contradicts manifest.json", tarOf({ ...ociFiles([image], () => layers[0]), ...files })],
    ["OCI with gzip layers", tarOf(ociFiles([image], gzipSync))],
    ["OCI with zstd layers", tarOf(ociFiles([image], zstdCompressSync))],
  ])("takes %s", async (_, bytes) => {
    const [found, ...more] = await read(bytes);
    expect([found.names, more]).toEqual([["web:1"], []]);
    expect(found.config.toString()).toBe(files[config]);
    expect(await Promise.all(found.layers.map((layer) => buffer(layer.plain())))).toEqual(layers);
  });

  it("leaves out attestations, and platforms whose layers were not saved", async () => {
    const absent = { ...image, architecture: "s390x", layers: [Buffer.from("absent")] };
    const attestation = { ...image, os: "unknown", architecture: "unknown" };
    const all = ociFiles([absent, attestation, { ...image, architecture: "arm64" }], (layer) => layer);
    const { [`blobs/sha256/${sha256("absent")}`]: _, ...saved } = all;
    expect((await read(tarOf(saved))).map(({ architecture }) => architecture)).toEqual(["arm64"]);
  });

  const { [top]: _, ...withoutTop } = files;
  const manifest = (text) => tarOf({ ...files, "manifest.json": text });
  const index = JSON.stringify({ manifests: [{ digest: "sha256:self" }] });

  it.each([
    ["nothing", Buffer.alloc(0), "it is not a tar"],
    ["text", Buffer.from("FROM scratch\n".repeat(100)), "it is not a tar"],
    ["a file system", layers[0], "neither manifest.json nor index.json"],
    ["half a tar", whole.subarray(0, 30_000), "the archive is truncated"],
    ["half a gzip", gzipSync(whole).subarray(0, 2000), "the archive is truncated"],
    ["a damaged header", Buffer.concat([whole.subarray(0, 1024), Buffer.alloc(2000, "x")]), "damaged after 1 of"],
    ["a bomb", gzipSync(tarOf({ zeros: Buffer.alloc(2e7) })), "more than 1000 times its size"],
    ["no image", manifest("[]"), "the archive contains no image"],
    ["broken JSON", manifest("[{"), "manifest.json is not JSON"],
    ["another manifest", manifest('[{"Config":1}]'), "manifest.json, at .0.Config"],
    ["a huge manifest", manifest(Buffer.alloc(33 * 1024 ** 2)), "exceed the limit of 32 MiB"],
    [
      "too few layers",
      manifest(JSON.stringify([{ Config: config, Layers: [] }])),
      "lists 3 layers, but its manifest lists 0",
    ],
    ["a missing layer", tarOf(withoutTop), `${top} is missing from the archive`],
    ["a link to this host", tarOf({ ...files, [top]: { link: "/etc/passwd" } }), `${top} is missing from the archive`],
    ["a link to itself", tarOf({ ...files, [top]: { link: "layer.tar" } }), `${top} is missing from the archive`],
    ["an index in itself", tarOf({ "index.json": index, "blobs/sha256/self": index }), "more than 1000 manifests"],
    ["a changed layer", tarOf({ ...files, [top]: "other" }), `the layer ${top} is damaged`],
    ["half a layer", tarOf({ ...files, [lowest]: gzipSync(layers[0]).subarray(0, 40) }), `${lowest} is damaged`],
    ["a changed config", tarOf({ ...files, [config]: `${files[config]} ` }), `${config} is damaged`],
  ])("refuses %s", async (_, bytes, why) => {
    await expect(read(bytes)).rejects.toMatchObject({ code: "usage.invalid", message: expect.stringContaining(why) });
  });

  it("gives the same layers or a clear error, wherever a tar is cut or changed", async () => {
    const small = { ...image, layers: [Buffer.from("layer")] };
    const tars = [tarOf(savedFiles(small), "-b1"), gzipSync(tarOf(ociFiles([small], gzipSync), "-b1"))];
    const harms = fc.property(fc.constantFrom(...tars), fc.nat(), fc.boolean(), async (tar, anywhere, isCut) => {
      const at = anywhere % tar.length;
      const harmed = isCut ? tar.subarray(0, at) : Buffer.from(tar.map((byte, index) => (index === at ? ~byte : byte)));
      const found = await read(harmed).catch((error) => {
        expect(error).toMatchObject({ code: "usage.invalid" });
        return [];
      });
      for (const { layers } of found) expect(await buffer(layers[0].plain())).toEqual(small.layers[0]);
    });
    await fc.assert(harms, { numRuns: 200 });
  });
});

it("keeps of an export only the layers that nodes lack, and fetches it again for a late node that lacks more", async () => {
  const diffIds = layers.map((layer) => `sha256:${sha256(layer)}`);
  const stored = { id: "sha256:1", tags: [], sizeBytes: 0, architecture: "arm64", diffIds };
  const saved = tarOf(ociFiles([{ ...image, architecture: "arm64" }], (layer) => layer));
  const calls = { name: "builder", open: vi.fn(async () => ({ body: Readable.from([saved]) })) };
  const kept = async (present) =>
    await Promise.all((await staging.export(calls, stored, present)).layers.map((layer) => buffer(layer.plain())));
  const [first] = await Promise.all([kept(2), kept(1)]);
  expect(first).toEqual([Buffer.alloc(0), layers[1], layers[2]]);
  expect(await (await staging.export(calls, stored, 2)).layers[0].plainBytes()).toBe(layers[0].length);
  expect(calls.open).toHaveBeenCalledTimes(1);
  expect([await kept(0), await kept(0)]).toEqual([layers, layers]);
  expect(calls.open).toHaveBeenCalledTimes(2);
});

describe("packing", () => {
  const blob = (bytes) => `blobs/sha256/${sha256(bytes)}`;
  const mixed = (layer) =>
    layer === layers[0] ? gzipSync(layer) : layer === layers[1] ? zstdCompressSync(layer) : layer;

  async function packed(bytes, receiver) {
    const shipment = await pack((await read(bytes))[0], receiver);
    const input = await buffer(shipment.chunks());
    const gnu = (...words) => execFileSync("tar", [...words, ...(input[0] === 0x1f ? ["-z"] : [])], { input });
    return { shipment, input, names: gnu("-t").toString().trim().split("\n"), file: (name) => gnu("-xO", name) };
  }

  it("leaves out the layers that the engine has, and has a repeated one once", async () => {
    const repeated = { ...image, layers: [...layers, layers[1]] };
    const { names, shipment } = await packed(tarOf(savedFiles(repeated)), { presentLayers: 1 });
    expect(names.slice(2)).toEqual([blob(layers[1]), blob(layers[2])]);
    expect(shipment).toMatchObject({ layers: 2, layerBytes: layers[1].length + layers[2].length });
  });

  it("sends a gzip layer as it is, and yet the engine finds all layers uncompressed", async () => {
    const { input, file } = await packed(tarOf(ociFiles([image], mixed)), { presentLayers: 0 });
    expect(input.includes(gzipSync(layers[0]))).toBe(true);
    expect(layers.map((layer) => file(blob(layer)))).toEqual(layers);
  });

  it("gives the containerd store the same image, however the source has compressed it", async () => {
    const receiver = { hasContainerdStore: true, presentLayers: 2 };
    const [plain, other] = [await packed(whole, receiver), await packed(tarOf(ociFiles([image], mixed)), receiver)];
    expect(other.input).toEqual(plain.input);
    const manifest = JSON.parse(plain.file(`blobs/${plain.shipment.imageId.replace(":", "/")}`));
    expect(manifest.layers.map(({ size }) => size)).toEqual(layers.map(({ length }) => length));
  });
});
