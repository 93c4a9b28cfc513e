import { z } from "zod";
import type { Requests } from "../api/calls.ts";
import { text } from "../api/values.ts";
import type { RawObject } from "../engine.ts";
import { type Platform, platformsText } from "../image-reference.ts";
import { listAt } from "../stacks/spec.ts";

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

const nodeSchema = z.object({
  ID: z.string(),
  Description: z.object({ Platform: z.object({ OS: text, Architecture: text }).nullish() }).nullish(),
});

/** By node id, without the nodes that have not reported yet. */
export async function nodePlatforms(calls: Requests, signal: AbortSignal): Promise<ReadonlyMap<string, Platform>> {
  const nodes = await calls.list("/nodes", nodeSchema, signal);
  return new Map(
    nodes.flatMap(({ ID, Description }) => {
      const { OS = "", Architecture } = Description?.Platform ?? {};
      return Architecture ? [[ID, platformOf(OS, Architecture)] as const] : [];
    }),
  );
}

/** The platforms that the scheduler allows a service, as its image's registry has listed them; none if it allows all. */
export function platformsIn(spec: RawObject): readonly Platform[] {
  return listAt(spec, "TaskTemplate", "Placement", "Platforms")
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
