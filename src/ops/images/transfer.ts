import { Readable } from "node:stream";
import { z } from "zod";
import { type ClusterContext, emit } from "../../core/context.ts";
import type { Session } from "../../core/sessions.ts";
import type { EngineCalls } from "../../swarm/api/calls.ts";
import { text } from "../../swarm/api/values.ts";
import {
  hasSameLayers,
  type ImageIdentity,
  isPushedReference,
  type Platform,
  platformsText,
  runningOn,
  type StoredImage,
  sharedLayers,
  storedSchema,
} from "../../swarm/image-reference.ts";
import type { Clock } from "../../util/async/clock.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { Spool } from "../../util/fs/spool.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import { linesIn } from "../../util/text/lines.ts";
import { type ArchivedImage, type ArchiveSource, readArchive } from "./read-archive.ts";
import { pack, type Shipment } from "./write-archive.ts";

/** An image on its way to nodes. */
export interface Outgoing extends ImageIdentity {
  /** As the user knows it. */
  readonly name: string;
  readonly reference: string;
  /** Its other names on the nodes. */
  readonly tags: readonly string[];
  /** Its files, but perhaps not so many of its lowest layers. They are fetched when the first node needs them. */
  content(presentLayers: number): Promise<ArchivedImage>;
}

/** An image in the platforms that there are of it, among them the wanted one if there is such. */
export type Offer = (wanted: Platform) => Promise<readonly Outgoing[]>;

/** What one node got of one image. */
export interface SentImage {
  readonly name: string;
  /** `localhost:1/NAME:HASH`, which follows the content. */
  readonly reference: string;
  /** `false` if the node had the image, under all its names. */
  readonly isChanged: boolean;
  readonly sentLayers: number;
  readonly sentBytes: number;
}

/** An engine's image; `undefined` if it has none of that name. */
export async function inspectImage(
  calls: EngineCalls,
  name: string,
  signal: AbortSignal,
): Promise<StoredImage | undefined> {
  return await calls.get(`/images/${encodeURI(name)}/json`, storedSchema, signal).catch((error: unknown) => {
    if (!isBeltError(error, "engine.missing")) throw error;
    return undefined;
  });
}

type Skips = (digest: string) => boolean;

function titleOf({ name }: EngineCalls, { tags, id }: StoredImage): string {
  return `${tags[0] ?? id} from ${name}`;
}

interface Export {
  readonly needed: Set<string>;
  first?: Promise<ArchivedImage>;
  whole?: Promise<ArchivedImage>;
}

/** The images that one command has fetched, in temporary files. Disposal ends what is under way, and frees the space. */
export class Staging implements AsyncDisposable {
  readonly #clock: Clock;
  readonly #ended = new AbortController();
  readonly #signal: AbortSignal;
  readonly #spools: Promise<Spool>[] = [];
  readonly #exports = new Map<string, Export>();

  constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock;
    this.#signal = AbortSignal.any([signal, this.#ended.signal]);
  }

  /** See {@link readArchive}. */
  async read(source: Omit<ArchiveSource, "spool">): Promise<readonly ArchivedImage[]> {
    this.#signal.throwIfAborted();
    const spool = Spool.open();
    this.#spools.push(spool);
    return await readArchive({ ...source, spool: await spool }, this.#signal);
  }

  /**
   * An engine's image, by its id, because a build may move the name meanwhile. The engine gives all layers; those that every node so far
   * has are dropped. No node waits for the others to say what they have: if a late one lacks more, the image is fetched once more, whole.
   *
   * @param query selects one platform of the image.
   */
  async export(calls: EngineCalls, image: StoredImage, presentLayers: number, query = ""): Promise<ArchivedImage> {
    const key = `${calls.name} ${image.id}${query}`;
    const own = this.#exports.getOrInsertComputed(key, () => ({ needed: new Set() }));
    for (const diffId of image.diffIds.slice(presentLayers)) own.needed.add(diffId);
    own.first ??= this.#export(
      calls,
      image,
      query,
      (digest) => image.diffIds.includes(digest) && !own.needed.has(digest),
    );
    const first = await own.first;
    if (!first.layers.slice(presentLayers).some(({ isSkipped }) => isSkipped)) return first;
    own.whole ??= this.#export(calls, image, query, () => false);
    return await own.whole;
  }

  /** All platforms that an engine has of an image, or the one that `query` selects. */
  async exportAll(
    calls: EngineCalls,
    image: StoredImage,
    query = "",
    skips: Skips = () => false,
  ): Promise<readonly ArchivedImage[]> {
    const watch = { what: `${calls.name} sent no image data`, sizeBytes: image.sizeBytes, clock: this.#clock };
    return await whileMoving(watch, this.#signal, async (inner, moved) => {
      const { body } = await calls.open({ method: "GET", path: `/images/${encodeURI(image.id)}/get${query}` }, inner);
      return await this.read({ title: titleOf(calls, image), chunks: counted(body, moved), skips }).catch(
        orBrokenOff(calls, inner),
      );
    });
  }

  async #export(calls: EngineCalls, image: StoredImage, query: string, skips: Skips): Promise<ArchivedImage> {
    const images = await this.exportAll(calls, image, query, skips);
    const same = images.find((one) => hasSameLayers(one, image) && one.architecture === image.architecture);
    if (same) return same;
    throw new BeltError("engine.refused", `the export of ${titleOf(calls, image)} is missing some layers`, {
      hint: "Pull or rebuild the image on that engine.",
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort();
    for (const spool of await Promise.allSettled(this.#spools))
      if (spool.status === "fulfilled") await spool.value[Symbol.asyncDispose]();
  }
}

/**
 * Gives an image to a node. It gets its names only after the engine has checked every layer, so a broken transfer changes none.
 *
 * @throws BeltError `engine.unfit` if none runs there; `engine.refused`, `engine.unreachable`, `disk.full`, `timeout`.
 */
export async function deliver(
  context: Pick<ClusterContext, "deps">,
  { session, offer }: { readonly session: Session; readonly offer: Offer },
  signal: AbortSignal,
): Promise<SentImage> {
  const { calls } = session;
  const image = await fitting(session, offer, signal);
  const { name, reference } = image;
  const found = await inspectImage(calls, reference, signal);
  const { stored, sentLayers, sentBytes } =
    found && hasSameLayers(found, image)
      ? { stored: found, sentLayers: 0, sentBytes: 0 }
      : await send(context, session, image, signal);
  const missing = [...new Set([reference, ...image.tags])].filter((tag) => !stored.tags.includes(tag));
  for (const tag of missing) {
    const colon = tag.lastIndexOf(":");
    const query = new URLSearchParams({ repo: tag.slice(0, colon), tag: tag.slice(colon + 1) });
    await calls.post(`/images/${stored.id}/tag?${query}`, undefined, signal);
  }
  return { name, reference, isChanged: missing.length > 0, sentLayers, sentBytes };
}

async function fitting({ engine }: Session, offer: Offer, signal: AbortSignal): Promise<Outgoing> {
  const { os, architecture } = await engine.version(signal);
  const platforms = await offer({ os, architecture });
  const image = runningOn({ os, architecture }, platforms);
  if (image) return image;
  const message = `${engine.name}: ${platforms[0]?.name} is for ${platformsText(platforms)}, and this machine is ${os}/${architecture}`;
  throw new BeltError("engine.unfit", message, {
    hint: `Build it with docker build --platform ${os}/${architecture}, or fetch it with docker pull --platform ${os}/${architecture}.`,
  });
}

const reportEveryMs = 1000;

async function send(context: Pick<ClusterContext, "deps">, session: Session, image: Outgoing, signal: AbortSignal) {
  const { calls, engine, machine } = session;
  const { clock } = context.deps;
  const hasContainerdStore = (await engine.info(signal)).hasSnapshotter ?? false;
  const presentLayers = await layersPresent(calls, image, hasContainerdStore, signal);
  const shipment = await pack(await image.content(presentLayers), { hasContainerdStore, presentLayers });
  const totalBytes = shipment.layerBytes;
  let [sentBytes, reportedMs] = [0, clock.elapsed()];
  const watch = { what: `sending ${image.name} to ${machine.name} made no progress`, sizeBytes: totalBytes, clock };
  await whileMoving(watch, signal, (inner, moved) => {
    const onSent = (bytes: number): void => {
      moved();
      const isLast = sentBytes < totalBytes && sentBytes + bytes >= totalBytes;
      sentBytes += bytes;
      if (!isLast && clock.elapsed() - reportedMs < reportEveryMs) return;
      reportedMs = clock.elapsed();
      const progress = { image: image.name, sentBytes: Math.min(sentBytes, totalBytes), totalBytes };
      emit(context, { event: "sending", machine: machine.name, ...progress });
    };
    return load(calls, { name: image.name, shipment, onSent, onReply: moved }, inner);
  });
  const stored = await inspectImage(calls, shipment.imageId, signal);
  if (stored && hasSameLayers(stored, image)) return { stored, sentLayers: shipment.layers, sentBytes };
  throw notLoaded(machine.name, image.name, "the expected image is missing after the load");
}

/** How many of an engine's images are searched for layers. */
const mostSearched = 100;

const listedSchema = z.object({ Id: z.string(), RepoTags: z.array(z.string()).nullish() });

/**
 * How many of an image's lowest layers an engine has. In the containerd store only pushed images count: others have their layers as
 * compressed files, whose digests the API does not tell, and an image without its own files could not be relayed.
 */
async function layersPresent(
  calls: EngineCalls,
  { reference, diffIds }: Outgoing,
  hasContainerdStore: boolean,
  signal: AbortSignal,
): Promise<number> {
  const repository = reference.slice(0, reference.lastIndexOf(":") + 1);
  const isOwn = ({ RepoTags }: z.infer<typeof listedSchema>) => RepoTags?.some((tag) => tag.startsWith(repository));
  const listed = await calls.list("/images/json", listedSchema, signal); // the newest first
  const usable = listed.filter(({ RepoTags }) => !hasContainerdStore || RepoTags?.some(isPushedReference));
  const likely = [...usable.filter(isOwn).slice(0, mostSearched / 4), ...usable.filter((one) => !isOwn(one))];
  const shared = likely.slice(0, mostSearched).map(async ({ Id }) => {
    const other = await inspectImage(calls, Id, signal).catch(() => signal.throwIfAborted());
    return sharedLayers(diffIds, other?.diffIds ?? []);
  });
  return Math.max(0, ...(await Promise.all(shared)));
}

interface Loading {
  readonly name: string;
  readonly shipment: Shipment;
  readonly onSent: (bytes: number) => void;
  readonly onReply: () => void;
}

const lineSchema = z.object({ stream: text, errorDetail: z.object({ message: text }).nullish() });

async function load(calls: EngineCalls, { name, shipment, onSent, onReply }: Loading, signal: AbortSignal) {
  const body = Readable.from(counted(shipment.chunks(), onSent), { objectMode: false });
  const headers = { "content-type": "application/x-tar" };
  try {
    const reply = await calls.open({ method: "POST", path: "/images/load?quiet=0", headers, body }, signal);
    for await (const line of linesIn(reply.body)) {
      onReply();
      const { stream = "", errorDetail } = lineSchema.safeParse(jsonIn(line)).data ?? {};
      // The containerd store reports a damaged layer as a remark.
      const fault = errorDetail?.message ?? (stream.startsWith("Error unpacking") ? stream : undefined);
      if (fault !== undefined) throw notLoaded(calls.name, name, fault.trim().slice(0, 1000), shipment);
    }
  } catch (error) {
    orBrokenOff(calls, signal)(error);
  } finally {
    body.destroy();
  }
}

function jsonIn(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}

function notLoaded(machine: string, image: string, why: string, shipment?: Shipment): BeltError {
  if (shipment && /no space left on device|disk quota exceeded/.test(why))
    return new BeltError("disk.full", `${machine}: not enough disk space to load ${image}`, {
      hint: `Loading needs about twice the size of the missing layers (${bytesText(shipment.layerBytes)}). See what uses the space: belt ssh ${machine} --sudo -- docker system df`,
    });
  return new BeltError("engine.refused", `${machine}: the engine did not load ${image}: ${why}`, {
    hint: `Run the same command again. The engine's log may say more: belt ssh ${machine} --sudo -- journalctl -u docker -n 50`,
  });
}

/** A reply that breaks off fails with an error of Node.js. */
function orBrokenOff({ name }: EngineCalls, signal: AbortSignal): (cause: unknown) => never {
  return (cause) => {
    signal.throwIfAborted();
    if (isBeltError(cause)) throw cause;
    throw new BeltError("engine.unreachable", `${name}: the image transfer was interrupted`, {
      hint: "Run the same command again.",
      retryable: true,
      cause,
    });
  };
}

async function* counted(chunks: AsyncIterable<Buffer>, onChunk: (bytes: number) => void): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    onChunk(chunk.length);
    yield chunk;
  }
}

/** An engine is silent while it packs or unpacks an image; this is the pace of a slow disk. */
const slowestBytesPerMs = 5000;

/** Runs a transfer, which may take any time as long as it calls `moved` now and then. @throws BeltError `timeout` */
async function whileMoving<T>(
  { what, sizeBytes, clock }: { readonly what: string; readonly sizeBytes: number; readonly clock: Clock },
  outer: AbortSignal,
  work: (signal: AbortSignal, moved: () => void) => Promise<T>,
): Promise<T> {
  const ended = new AbortController();
  const signal = AbortSignal.any([outer, ended.signal]);
  const limitMs = 60_000 + sizeBytes / slowestBytesPerMs;
  let untilMs = clock.elapsed() + limitMs;
  const watch = async (): Promise<never> => {
    while (clock.elapsed() < untilMs) await clock.sleep(untilMs - clock.elapsed(), signal);
    throw new BeltError("timeout", `${what} for ${Math.round(limitMs / 1000)} s`, {
      hint: "Check that machine's disk and the network, then run the same command again.",
      retryable: true,
    });
  };
  const moved = (): void => {
    untilMs = clock.elapsed() + limitMs;
  };
  try {
    return await Promise.race([work(signal, moved), watch()]);
  } finally {
    ended.abort();
  }
}
