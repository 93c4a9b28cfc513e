import { z } from "zod";
import { digest } from "../util/digest.ts";
import { text } from "./api/values.ts";

/** A system and a processor by Go's names, such as `linux` and `amd64`. */
export interface Platform {
  readonly os: string;
  readonly architecture: string;
}

/** What an image is, whichever store keeps it: its id differs between them. */
export interface ImageIdentity extends Platform {
  /** The digests of its uncompressed layers, the lowest first. */
  readonly diffIds: readonly string[];
  /** Command, environment, labels and so on. */
  readonly settings: Readonly<Record<string, unknown>>;
}

/** An image's name in its parts. */
export interface ImageName {
  /** As Docker shows it: without `docker.io/` and `library/`. */
  readonly repository: string;
  /** `repository:tag`; `undefined` for a name with a digest, which only a registry can give to an image. */
  readonly tagged: string | undefined;
}

/** Nothing listens there, so an engine that looks for the image is refused at once, and asks nobody else. */
export const noRegistry = "localhost:1/";

const host = String.raw`[a-zA-Z0-9][a-zA-Z0-9.-]*(?::\d+)?`;
const part = "[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*";
const grammar = new RegExp(
  String.raw`^((?:${host}/)?${part}(?:/${part})*)(?::(\w[\w.-]{0,127}))?(@sha256:[0-9a-f]{64})?$`,
);

/** Parses `[HOST/]PATH[:TAG][@DIGEST]`; `undefined` for anything else, also for an image's id. */
export function parseImageName(name: string): ImageName | undefined {
  if (name.length > 500 || /^(sha256:[0-9a-f]+|[0-9a-f]{64})$/.test(name)) return undefined;
  const [, path, tag = "latest", pinned] = grammar.exec(name) ?? [];
  if (path === undefined) return undefined;
  const repository = path.replace(/^(?:(?:index\.)?docker\.io\/)?(?:library\/(?=[^/]+$))?/, "");
  return { repository, tagged: pinned ? undefined : `${repository}:${tag}` };
}

/** A repository as the path of its references: `registry.example:5000/shop` gives `registry.example-5000/shop`. */
export function pushedPath({ repository }: Pick<ImageName, "repository">): string {
  const path = repository.startsWith(noRegistry) ? repository.slice(noRegistry.length) : repository;
  return path.toLowerCase().replace(":", "-");
}

/**
 * The name of an image that follows its content: `localhost:1/NAME:HASH`. Times and history do not count, so a build that changes
 * nothing keeps it. An image in several platforms has the hash of each, `HASH-HASH`, so that each can be checked by itself.
 */
export function referenceOf(name: Pick<ImageName, "repository">, ...variants: readonly ImageIdentity[]): string {
  return `${noRegistry}${pushedPath(name)}:${[...new Set(variants.map(hashOf))].sort().join("-")}`;
}

/** Whether a reference stands for this image. */
export function refersTo(reference: string, image: ImageIdentity): boolean {
  return reference.slice(reference.lastIndexOf(":")).includes(hashOf(image));
}

function hashOf({ os, architecture, diffIds, settings }: ImageIdentity): string {
  const known = Object.fromEntries(settingKeys.map((key) => [key, withoutEmpty(settings[key])]));
  return digest({ os, architecture, diffIds, settings: known });
}

/** Whether a name is one that belt gives to pushed images. No registry has it. */
export function isPushedReference(image: string): boolean {
  return image.startsWith(noRegistry) && /:[0-9a-f]{16}(-[0-9a-f]{16})*$/.test(image);
}

/** What containers take from an image. Engines add keys of their own to these, which differ by version. */
const settingKeys = [
  "Cmd",
  "Entrypoint",
  "Env",
  "ExposedPorts",
  "Healthcheck",
  "Labels",
  "Shell",
  "StopSignal",
  "User",
  "Volumes",
  "WorkingDir",
];

/** Engines write what is not set as `null`, as an empty value, or not at all. */
function withoutEmpty(value: unknown): unknown {
  if (!value || typeof value !== "object") return value || undefined;
  if (Array.isArray(value)) return value.length > 0 ? value : undefined;
  const entries = Object.entries(value).filter(([, item]) => item !== 0 && item !== null);
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}

const diffIds = z.array(z.string().regex(/^sha256:[0-9a-f]{64}$/));
const settings = z.record(z.string(), z.unknown()).nullish();

/** An image's configuration file. Source: OCI Image Format, "Image Configuration". */
export const configSchema = z
  .object({ os: text, architecture: text, config: settings, rootfs: z.object({ diff_ids: diffIds.nullish() }) })
  .transform(
    ({ os, architecture, config, rootfs }): ImageIdentity => ({
      os,
      architecture,
      diffIds: rootfs.diff_ids ?? [],
      settings: config ?? {},
    }),
  );

/** An image in an engine. */
export interface StoredImage extends ImageIdentity {
  readonly id: string;
  readonly tags: readonly string[];
  readonly sizeBytes: number;
  /** When it last got a name there, in milliseconds since the epoch. */
  readonly taggedMs: number;
}

/** `GET /images/{name}/json` */
export const storedSchema = z
  .object({
    Id: z.string(),
    RepoTags: z.array(z.string()).nullish(),
    Os: text,
    Architecture: text,
    Size: z.number().nullish(),
    Metadata: z.object({ LastTagTime: text }).nullish(),
    Config: settings,
    RootFS: z.object({ Layers: diffIds.nullish() }),
  })
  .transform(
    (raw): StoredImage => ({
      id: raw.Id,
      tags: raw.RepoTags ?? [],
      os: raw.Os,
      architecture: raw.Architecture,
      sizeBytes: raw.Size ?? 0,
      taggedMs: Date.parse(raw.Metadata?.LastTagTime ?? "") || 0,
      diffIds: raw.RootFS.Layers ?? [],
      settings: raw.Config ?? {},
    }),
  );

/** What processors run besides their own code. */
const alsoRuns: Readonly<Record<string, string>> = { amd64: "386", arm64: "arm" };

/** The image that suits a machine best; `undefined` if none runs there. */
export function runningOn<T extends Platform>({ os, architecture }: Platform, images: readonly T[]): T | undefined {
  return [architecture, alsoRuns[architecture], ""].flatMap((runs) =>
    images.filter((one) => (one.os || os) === os && one.architecture === runs),
  )[0];
}

/** Such as `linux/amd64, linux/arm64`. */
export function platformsText(platforms: readonly Platform[]): string {
  return [...new Set(platforms.map(({ os, architecture }) => `${os}/${architecture}`))].join(", ");
}

/** How many of an image's lowest layers another image has too. */
export function sharedLayers(own: readonly string[], other: readonly string[]): number {
  const first = own.findIndex((diffId, index) => diffId !== other[index]);
  return first < 0 ? own.length : first;
}

/** Whether two images have the same layers. */
export function hasSameLayers(left: ImageIdentity, right: ImageIdentity): boolean {
  return left.diffIds.join() === right.diffIds.join();
}
