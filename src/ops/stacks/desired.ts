import { createHmac } from "node:crypto";
import { z } from "zod";
import { emit, type LiveCluster } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import type { Requests } from "../../swarm/api/calls.ts";
import { text } from "../../swarm/api/values.ts";
import type { RawObject } from "../../swarm/engine.ts";
import { isPushedReference, noRegistry } from "../../swarm/image-reference.ts";
import type { LiveStack } from "../../swarm/stacks/live.ts";
import type { Content } from "../../swarm/stacks/revisions.ts";
import {
  container,
  contentLabel,
  imageLabel,
  imageOf,
  labelOf,
  nameOf,
  type Reference,
  referencesIn,
  valueAt,
  withReferences,
  withValue,
} from "../../swarm/stacks/spec.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { randomHex } from "../../util/random.ts";
import type { Secret } from "../../util/secret.ts";
import { registryAuthFor } from "../images/login.ts";
import { type Chosen, referencesToPush } from "./choose-images.ts";
import type { Converted } from "./compose/convert.ts";
import type { Needs } from "./migrations.ts";
import type { StackFiles } from "./types.ts";

/** A stack as it should be. */
export interface Desired extends Content {
  /** Its secrets and configs with their content, which no revision holds. `fileName` is the name without the hash. */
  readonly stored: readonly (Reference & { readonly spec: RawObject; readonly fileName?: string })[];
  /** In a deploy of only some services: the other ones, as the files have them. */
  readonly unselected?: readonly RawObject[] | undefined;
  /** What the services depend on, if the stack has a migration. */
  readonly needs?: Needs;
  /** By service. */
  readonly logins: ReadonlyMap<string, Secret>;
  /** The images to send to the nodes, by their names on this host. */
  readonly pushes: readonly string[];
  /** The services whose image has got no digest and is not pushed, each with whether its registry was asked. */
  readonly unpinned?: ReadonlyMap<string, "asked" | "unasked">;
  /** The values to hide in what is shown. */
  readonly credentials: readonly string[];
}

interface Sources {
  readonly stack: StackFiles;
  readonly converted: Converted;
  readonly live: LiveStack;
  readonly managers: OpenSwarm;
}

const hashLength = 12;
const longestName = 64;
const registryDeadlineMs = 10_000;

/** A hash that tells nothing without the stack's salt. */
export function saltedHash(salt: string, value: string): string {
  return createHmac("sha256", salt).update(value).digest("hex").slice(0, hashLength);
}

/** Docker's specs, with secrets and configs named after their content, and with each image as the nodes are to get it. */
export async function desiredStack(context: LiveCluster, sources: Sources, signal: AbortSignal): Promise<Desired> {
  const { stack, converted, live } = sources;
  const salt = live.content?.salt ?? randomHex(16);
  const { service: services = [], network = [] } = Object.groupBy(converted.objects, ({ kind }) => kind);
  const used = new Set(services.flatMap(({ spec }) => referencesIn(spec)).map(keyOf));
  const stored = new Map<string, Desired["stored"][number]>();
  for (const { kind, spec } of converted.objects) {
    if (kind !== "secret" && kind !== "config") continue;
    const [own, hash] = [nameOf(spec), saltedHash(salt, JSON.stringify(spec))];
    const key = keyOf({ kind, name: own });
    // One that no service of the stack uses is there for other stacks, which know it by name.
    const name = used.has(key) ? `${own.slice(0, longestName - hashLength - 1)}_${hash}` : own;
    stored.set(key, {
      kind,
      name,
      fileName: own,
      spec: withValue({ ...spec, Name: name }, ["Labels", contentLabel], hash),
    });
  }
  const logins = new Map(
    services.flatMap(({ spec, login: clients }) => {
      const login = registryAuthFor(context.spec, imageOf(spec)) ?? clients;
      return login ? [[nameOf(spec), login] as const] : [];
    }),
  );
  const ask = registries(context, sources.managers, signal);
  const loginFor = new Map(services.map(({ spec }) => [namedImage(spec), logins.get(nameOf(spec))]));
  const published = async (image: string, pinned: string) =>
    (await ask(pinned, loginFor.get(image)))?.platforms.map(({ OS = "", Architecture = "arm" }) => ({
      os: OS,
      architecture: Architecture,
    }));
  const pushed = stack.push
    ? await referencesToPush(context, { images: [...loginFor.keys()], managers: sources.managers, published }, signal)
    : new Map<string, Chosen>();
  const unpinned = new Map<string, "asked" | "unasked">();
  const pin = pinning(context, sources, ask, unpinned);
  const withImage = async ({ spec: dockers }: (typeof services)[number]): Promise<RawObject> => {
    const spec = withReferences(dockers, (reference) => stored.get(keyOf(reference)) ?? reference);
    const { reference, platforms } = pushed.get(namedImage(spec)) ?? {};
    if (reference === undefined) return await pin(spec, logins.get(nameOf(spec)));
    return withValue(platforms ? withValue(spec, platformsPath, platforms) : spec, imagePath, reference);
  };
  // A request that has to queue would use up the registry's time.
  const atOnce = sources.managers.calls.parallel;
  const specs = await forAll(services, withImage, atOnce);
  const sent = new Set([...pushed.values()].map(({ reference }) => reference));
  for (const spec of specs) if (sent.has(imageOf(spec))) unpinned.delete(nameOf(spec));
  const secrets = [...stored.values()].filter(({ kind }) => kind === "secret");
  const lines = secrets.flatMap(({ spec }) =>
    Buffer.from(String(spec["Data"] ?? ""), "base64")
      .toString()
      .split("\n"),
  );
  return {
    salt,
    services: specs,
    networks: network.map(({ spec }) => spec),
    stored: [...stored.values()],
    needs: converted.needs,
    logins,
    unpinned,
    pushes: [...pushed].flatMap(([image, { isSent }]) => (isSent ? [image] : [])),
    credentials: [...converted.credentials, ...lines.map((line) => line.trim()).filter((line) => line.length >= 4)],
  };
}

function keyOf({ kind, name }: Reference): string {
  return `${kind} ${name}`;
}

function namedImage(spec: RawObject): string {
  return labelOf(spec, imageLabel) ?? imageOf(spec);
}

const imagePath = [...container, "Image"];
const platformsPath = ["TaskTemplate", "Placement", "Platforms"];

type Distribution = z.infer<typeof distributionSchema>;
type Ask = (image: string, login: Secret | undefined) => Promise<Distribution | undefined>;

/** The call with which an engine asks an image's registry. */
export function distributionCall(image: string, login: Secret | undefined): Parameters<Requests["send"]>[0] {
  const headers = login ? { "x-registry-auth": login.reveal() } : {};
  return { method: "GET", path: `/distribution/${encodeURI(image)}/json`, headers };
}

/** Has a manager ask an image's registry. `undefined` if that does not answer, or lacks the image. */
function registries(context: LiveCluster, managers: OpenSwarm, signal: AbortSignal): Ask {
  return (image, login) => {
    const call = distributionCall(image, login);
    return withDeadline({ ms: registryDeadlineMs, what: "no answer" }, context.deps.clock, signal, (inner) =>
      managers.withoutWaiting.calls.send(call, distributionSchema, inner),
    ).catch(() => void signal.throwIfAborted());
  };
}

/** Gives a spec the digest and the platforms of its image, as Docker's client does. Without an answer, a service keeps its image. */
function pinning(
  context: LiveCluster,
  { stack: { resolveImage = "always" }, live }: Sources,
  askRegistry: Ask,
  unpinned: Map<string, "asked" | "unasked">,
): (spec: RawObject, login: Secret | undefined) => Promise<RawObject> {
  const answers = new Map<string, ReturnType<Ask>>();
  const ask: Ask = async (image, login) => {
    const answer = await askRegistry(image, login);
    if (!answer && !image.startsWith(noRegistry))
      emit(context, {
        event: "note",
        message: `could not get the digest of ${image} from its registry: nodes without the image may fail to pull it, and nodes may run different versions`,
      });
    return answer;
  };
  return async (spec, login) => {
    const image = imageOf(spec);
    const now = live.services.get(nameOf(spec))?.asDeployed;
    const same = now && namedImage(now) === namedImage(spec) ? now : undefined;
    const isSettled = same && (resolveImage === "changed" || isPushedReference(imageOf(same)));
    const isAsked = resolveImage !== "never" && !isSettled;
    if (isAsked && !answers.has(image)) answers.set(image, ask(image, login));
    const answer = isAsked ? await answers.get(image) : undefined;
    const pinned = (to: string, platforms: unknown) =>
      withValue(withValue(spec, imagePath, to), platformsPath, platforms);
    if (answer) return pinned(image.includes("@") ? image : `${image}@${answer.digest}`, answer.platforms);
    if (!same) unpinned.set(nameOf(spec), isAsked ? "asked" : "unasked");
    return same ? pinned(imageOf(same), valueAt(same, ...platformsPath)) : spec;
  };
}

const distributionSchema = z
  .object({
    Descriptor: z.object({ digest: z.string() }),
    Platforms: z.array(z.object({ architecture: text, os: text })).nullish(),
  })
  .transform(({ Descriptor, Platforms }) => ({
    digest: Descriptor.digest,
    // Nodes name 32-bit ARM by its variant, so that `arm` would match none.
    platforms: (Platforms ?? []).map(({ architecture, os }) => ({
      ...(architecture !== "" && architecture.toLowerCase() !== "arm" && { Architecture: architecture }),
      ...(os !== "" && { OS: os }),
    })),
  }));
