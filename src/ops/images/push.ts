import path from "node:path";
import { addAbortSignal, type Readable } from "node:stream";
import { type ClusterContext, type EngineContext, emit, reach } from "../../core/context.ts";
import type { ObservedSwarm } from "../../core/observe/observe.ts";
import { isPresent, type PresentView, pickViews } from "../../core/plan/pick.ts";
import type { EngineCalls } from "../../swarm/api/calls.ts";
import { asLocalFault, openLocalEngine } from "../../swarm/api/local-engine.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { ManagerApi, SwarmNode } from "../../swarm/engine.ts";
import {
  type ImageIdentity,
  type ImageName,
  type Platform,
  parseImageName,
  pushedPath,
  referenceOf,
  runningOn,
} from "../../swarm/image-reference.ts";
import { nodePlatforms } from "../../swarm/tasks/platforms.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { diskFault } from "../../util/fs/disk-faults.ts";
import { isMissing } from "../../util/fs/files.ts";
import { streamFile } from "../../util/fs/spool.ts";
import { quoteArgument } from "../../util/process/shell.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { findLocalImage } from "./local-image.ts";
import { pushedLabel, withPushed } from "./pushed-label.ts";
import type { ArchivedImage } from "./read-archive.ts";
import { deliver, type Offer, type Outgoing, type SentImage, Staging } from "./transfer.ts";

/** Where images come from, and where they go. */
export interface PushOptions {
  /** The machines that get them; all nodes by default. */
  readonly to?: readonly string[] | undefined;
  /** A tar of `docker save` or of an OCI layout, as a path or a stream, in place of the local engine. */
  readonly input?: string | Readable | undefined;
}

/** What one machine got. */
export interface NodePush {
  readonly machine: string;
  /** The requested images that the machine has now. */
  readonly images: readonly SentImage[];
  /** The first error, if the machine did not get every image. */
  readonly error: BeltError | undefined;
}

/** How many machines receive images in parallel; each transfer needs about a megabyte of memory. */
const maxParallel = 32;

/** An image of the local engine, matched against the platforms of some machines. */
export interface Pushable {
  /** The reference that {@link pushImages} gives to the image on those machines; `undefined` if it runs on none. */
  readonly reference: string | undefined;
  /** The platforms that the local engine has the image for. */
  readonly offered: readonly Platform[];
  /** The digest by which its registry knows it, if it was pulled or pushed. */
  readonly digest: string | undefined;
}

/**
 * Looks up images for machines of these platforms, by the name that was asked for. Names that the local engine lacks are absent.
 * Nothing is sent.
 *
 * @throws BeltError `engine.unreachable` if the local engine cannot be asked.
 */
export async function findPushable(
  context: Pick<ClusterContext, "deps">,
  { images, platforms }: { readonly images: readonly string[]; readonly platforms: readonly Platform[] },
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Pushable>> {
  if (images.length === 0) return new Map();
  await using calls = await openLocalEngine(context.deps, signal);
  await using staging = new Staging(context.deps.clock, signal);
  const found = [...new Set(images)].map(async (name) => {
    const parsed = parseImageName(name);
    const image = parsed && (await findLocalImage({ calls, staging }, name, signal));
    if (!image) return [];
    const offered = await image.variantsFor(platforms);
    const chosen = platforms.length === 0 ? offered.slice(0, 1) : variantsOn(platforms, offered);
    const reference = chosen.length > 0 ? referenceOf(parsed, ...chosen) : undefined;
    const known = image.digests.find((one) => parseImageName(one)?.repository === parsed.repository);
    return [[name, { reference, offered, digest: known?.split("@")[1] }] as const];
  });
  return new Map((await Promise.all(found).catch(asLocalFault)).flat());
}

function variantsOn<T extends Platform>(platforms: readonly Platform[], offered: readonly T[]): readonly T[] {
  return platforms.flatMap((one) => runningOn(one, offered) ?? []);
}

/** The nodes whose platforms a reference covers. Drained ones count, so that maintenance does not rename an image. */
export function receivingNodes({ machines }: ObservedSwarm): readonly SwarmNode[] {
  return machines.flatMap(({ node }) => node ?? []);
}

/** An image in the platforms that there are of it, among them the wanted ones if there are such. */
type Source = (wanted: readonly Platform[]) => Promise<readonly Outgoing[]>;

/** A service names one image, so the variants for the swarm's platforms share a reference. Each keeps its own as a tag. */
function offerOf(source: Source, platforms: readonly Platform[]): Offer {
  return async (wanted) => {
    const offered = await source([wanted, ...platforms]);
    const used = variantsOn(platforms, offered);
    return offered.map((one) =>
      used.includes(one)
        ? { ...one, reference: referenceOf(nameOf(one.name), ...used), tags: [one.reference, ...one.tags] }
        : one,
    );
  };
}

interface Pushing extends PushOptions {
  readonly images: readonly string[];
  readonly observed: ObservedSwarm;
  /** Whether a node goes without the images of other platforms, instead of failing. */
  readonly skipsForeign?: boolean;
}

/**
 * Sends images to machines, tagged with their names and references. With `input` and no names, it sends every image in the tar. It takes
 * no lock. A machine's failure is in its result and in an event, and does not stop the others.
 *
 * @throws BeltError before anything is sent: `usage.invalid`, `usage.no-such-machine`, `engine.unreachable`, `disk.full`.
 */
export async function pushImages(
  context: EngineContext,
  { images, observed, to, input, skipsForeign = false }: Pushing,
  signal: AbortSignal,
): Promise<readonly NodePush[]> {
  if (images.length === 0 && input === undefined) return [];
  const targets = targetsIn(observed, to);
  await using calls = input === undefined ? await openLocalEngine(context.deps, signal) : undefined;
  await using staging = new Staging(context.deps.clock, signal);
  const names = [...new Set(images)];
  const sources = calls
    ? await Promise.all(names.map((name) => fromEngine(calls, staging, name, signal)))
    : await fromArchive(context, { staging, names, input: input ?? "" }, signal);
  const platforms = nodePlatforms(receivingNodes(observed));
  const offers = sources.map((source) => offerOf(source, platforms));
  if (!to) noteUnmanaged(context, observed);
  const manager = observed.leader.managers;
  return await forAll(targets, (view) => pushTo(context, { view, offers, manager, skipsForeign }, signal), maxParallel);
}

/** The machines of a push. @throws BeltError `usage.no-such-machine` */
export function targetsIn({ machines }: ObservedSwarm, to: PushOptions["to"]): readonly PresentView[] {
  return to ? pickViews([...new Set(to)], machines) : machines.filter(isPresent).filter(({ node }) => node);
}

function noteUnmanaged(context: EngineContext, { machines, nodes }: ObservedSwarm): void {
  const own = new Set(machines.map(({ node }) => node?.id));
  const others = nodes.filter(({ id, status }) => !own.has(id) && status === "ready").map(({ hostname }) => hostname);
  if (others.length > 0)
    emit(context, {
      event: "note",
      message: `images are not pushed to nodes that belt does not manage: ${others.join(", ")}`,
    });
}

function nameOf(name: string): ImageName {
  const parsed = parseImageName(name);
  if (parsed) return parsed;
  throw new BeltError("usage.invalid", visibleLine(`"${name}" is not a valid image name`), {
    hint:
      tarHint(name) ??
      "Image names are lowercase, such as shop/web:1.4. To push an image by its ID, tag it first: docker tag ID NAME",
  });
}

function tarHint(name: string): string | undefined {
  return /\.(tar|t?gz|zst)$/.test(name)
    ? `To push an image archive: belt push --input ${quoteArgument(name)}`
    : undefined;
}

function outgoingAs(name: string, image: ImageIdentity, content: Outgoing["content"]): Outgoing {
  const parsed = nameOf(name);
  const tags = parsed.tagged === undefined ? [] : [parsed.tagged];
  return { ...image, name, reference: referenceOf(parsed, image), tags, content };
}

async function fromEngine(calls: EngineCalls, staging: Staging, name: string, signal: AbortSignal): Promise<Source> {
  nameOf(name);
  const image = await findLocalImage({ calls, staging }, name, signal).catch(asLocalFault);
  if (image)
    return async (wanted) =>
      (await image.variantsFor(wanted).catch(asLocalFault)).map((one) =>
        outgoingAs(name, one, (present) => one.content(present).catch(asLocalFault)),
      );
  throw new BeltError("usage.invalid", `the local engine has no image ${name}`, {
    reason: "not-found",
    hint: tarHint(name) ?? "Build or pull it first; docker image ls lists the images.",
  });
}

interface Archived {
  readonly staging: Staging;
  readonly names: readonly string[];
  readonly input: string | Readable;
}

async function fromArchive(
  context: EngineContext,
  { staging, names, input }: Archived,
  signal: AbortSignal,
): Promise<readonly Source[]> {
  for (const name of names) nameOf(name);
  const title = typeof input === "string" ? input : "the input";
  const work = `reading ${title}`;
  emit(context, { event: "work-started", work });
  const chunks = chunksOf(typeof input === "string" ? path.resolve(context.deps.cwd, input) : input, signal);
  const chosen = chosenFrom(await staging.read({ title, chunks }), names, title);
  const outgoing = chosen.map(([name, image]) => outgoingAs(name, image, async () => image));
  // Verify before sending, so that a damaged archive gives one clear error instead of one per node.
  for (const [, { layers }] of chosen) for (const layer of layers) await layer.verify();
  emit(context, { event: "work-finished", work, effect: "unchanged" });
  return [...Map.groupBy(outgoing, ({ name }) => name).values()].map((platforms) => async () => platforms);
}

async function* chunksOf(input: string | Readable, signal: AbortSignal): AsyncGenerator<Buffer> {
  try {
    yield* addAbortSignal(signal, typeof input === "string" ? streamFile(input) : input);
  } catch (cause) {
    signal.throwIfAborted();
    if (typeof input !== "string") throw cause;
    if (!isMissing(cause)) throw diskFault("read", input, cause);
    throw new BeltError("usage.invalid", `there is no file ${input}`, {
      reason: "missing-file",
      hint: "Create an image archive with: docker save -o FILE IMAGE",
      cause,
    });
  }
}

/** The requested images of an archive, with their names. If its only image is unnamed, that image gets the requested name. */
function chosenFrom(
  images: readonly ArchivedImage[],
  names: readonly string[],
  title: string,
): readonly (readonly [string, ArchivedImage])[] {
  const named = images.flatMap((image) => image.names.map((name) => [nameOf(name).tagged ?? name, image] as const));
  const [only] = names;
  const isOneImage = new Set(images.map(({ os, architecture }) => `${os}/${architecture}`)).size === images.length;
  if (named.length === 0 && isOneImage && only !== undefined && names.length === 1)
    return images.map((image) => [only, image]);
  if (named.length === 0 || (names.length === 0 && images.some((image) => image.names.length === 0)))
    throw new BeltError("usage.invalid", `${title} has an image without a name`, {
      reason: "bad-file",
      hint: "Run docker save with image names, not IDs. If the archive has only one image, name it when you push: belt push NAME --input FILE",
    });
  if (names.length === 0) return named;
  return names.flatMap((name) => {
    const found = named.filter(([own]) => own === nameOf(name).tagged);
    if (found.length > 0) return found;
    const has = [...new Set(named.map(([own]) => own))].slice(0, 10).join(", ");
    throw new BeltError("usage.invalid", `${title} has no image ${name}`, {
      reason: "not-found",
      hint: `The archive contains ${has}.`,
    });
  });
}

interface Target {
  readonly view: PresentView;
  readonly offers: readonly Offer[];
  readonly manager: ManagerApi;
  readonly skipsForeign: boolean;
}

/** One image after another, so that a layer that they share is sent once. */
async function pushTo(
  context: EngineContext,
  { view, offers, manager, skipsForeign }: Target,
  signal: AbortSignal,
): Promise<NodePush> {
  signal.throwIfAborted();
  const at = { machine: view.name, phase: "images" } as const;
  const images: SentImage[] = [];
  const errors: unknown[] = [];
  emit(context, { event: "phase-started", ...at });
  try {
    if (view.machine.state.kind === "stopped")
      throw new BeltError("engine.unreachable", `${view.name} is powered off`, {
        hint: `Start it: belt start ${view.name}`,
      });
    const session = await reach(context, view.machine, signal);
    for (const offer of offers)
      try {
        images.push(await deliver(context, { session, offer }, signal));
      } catch (error) {
        const isForeign = isBeltError(error, "engine.unfit");
        if (!(isForeign && skipsForeign)) errors.push(error);
        if (!isForeign) break; // after an image for another platform, the next may fit
      }
    if (view.node) await labelNode(manager, view.node, images, signal);
  } catch (error) {
    errors.push(error);
  }
  signal.throwIfAborted();
  if (errors.length > 0) {
    const [cause] = errors;
    const error = isBeltError(cause) ? cause : new BeltError("internal", messageOf(cause), { cause });
    const { code, message, hint } = error;
    emit(context, { event: "phase-failed", ...at, code, message, ...(hint !== undefined && { hint }) });
    return { machine: view.name, images, error };
  }
  const effect = images.some(({ isChanged }) => isChanged) ? "changed" : "unchanged";
  const detail = `${bytesText(images.reduce((sum, { sentBytes }) => sum + sentBytes, 0))} sent`;
  emit(context, { event: "phase-finished", ...at, effect, detail });
  return { machine: view.name, images, error: undefined };
}

async function labelNode(manager: ManagerApi, seen: SwarmNode, images: readonly SentImage[], signal: AbortSignal) {
  const paths = images.map(({ reference }) => pushedPath(nameOf(reference)));
  if (withPushed(seen, paths) === (seen.labels[pushedLabel] ?? "")) return;
  await despiteConflicts(async () => {
    const node = await manager.nodes.get(seen.id, signal);
    if (node)
      await manager.nodes.update(node, { labels: { ...node.labels, [pushedLabel]: withPushed(node, paths) } }, signal);
  });
}
