import { z } from "zod";
import type { Requests } from "../api/calls.ts";
import { text } from "../api/values.ts";
import type { RawObject, SwarmNode } from "../engine.ts";
import { type Platform, platformsText } from "../image-reference.ts";
import { isObject, objectAt } from "./previous-spec.ts";

/** Nodes report their processors as `uname -m` does. */
const goNames: Readonly<Record<string, string>> = {
  x86_64: "amd64",
  aarch64: "arm64",
  i686: "386",
  armv6l: "arm",
  armv7l: "arm",
};

function platformOf(os: string, architecture: string): Platform {
  return { os, architecture: goNames[architecture] ?? architecture };
}

/** A node's platform as images name it; `undefined` until the node has reported. */
export function nodePlatform({ platform }: Pick<SwarmNode, "platform"> = {}): Platform | undefined {
  return platform && platformOf(platform.os, platform.architecture);
}

/** The platforms of some nodes, without repeats. */
export function nodePlatforms(nodes: readonly Pick<SwarmNode, "platform">[]): readonly Platform[] {
  const all = nodes.flatMap((node) => nodePlatform(node) ?? []);
  return [...new Map(all.map((one) => [platformsText([one]), one])).values()];
}

/** Whether the scheduler's filter of platforms passes a node. One that has not reported is assumed to pass. */
export function hasPlatform(node: Pick<SwarmNode, "platform">, allowed: readonly Platform[] = []): boolean {
  const own = allowed.length > 0 && nodePlatform(node);
  return (
    !own ||
    allowed.some(
      ({ os, architecture }) =>
        ["", own.os].includes(os) && ["", own.architecture].includes(goNames[architecture] ?? architecture),
    )
  );
}

/** The platforms that the scheduler allows a service, as its image's registry or a push has listed them; none if it allows all. */
export function platformsIn(spec: RawObject): readonly Platform[] {
  const { Platforms } = objectAt(objectAt(spec, "TaskTemplate"), "Placement");
  return (Array.isArray(Platforms) ? Platforms.filter(isObject) : [])
    .map(({ OS, Architecture }) => platformOf(String(OS ?? ""), String(Architecture ?? "")))
    .filter(({ os }) => os !== "unknown"); // an attestation
}

/** The platform of an engine's own copy of an image. */
export async function imagePlatform(calls: Requests, image: string, signal: AbortSignal): Promise<Platform> {
  const schema = z.object({ Os: text, Architecture: text });
  const { Os, Architecture } = await calls.get(`/images/${encodeURI(image)}/json`, schema, signal);
  return platformOf(Os, Architecture);
}

/** The advice for an image that does not run on these platforms. */
export function rebuildFor(platforms: readonly Platform[]): string {
  return `Build the image with docker build --platform ${platformsText(platforms).replaceAll(" ", "")}, or choose one that has that platform.`;
}
