import { z } from "zod";
import { noRegistry, parseImageName } from "../../swarm/image-reference.ts";
import { dataLabel } from "../../swarm/tasks/moving.ts";

const list = <T extends z.ZodType>(item: T) =>
  z
    .array(item)
    .nullish()
    .transform((items) => items ?? []);
const bytes = z
  .number()
  .nullish()
  .transform((size) => Math.max(0, size ?? 0));
/** Engines before 25 write this for an image without a name. */
const names = list(z.string()).transform((all) => all.filter((name) => !name.startsWith("<none>")));

/** `GET /system/df` */
export const usageSchema = z.object({
  LayersSize: bytes,
  Images: list(z.object({ Id: z.string(), RepoTags: names, RepoDigests: names, Size: bytes, SharedSize: bytes })),
  Containers: list(
    z.object({
      Id: z.string(),
      ImageID: z.string(),
      Names: list(z.string()),
      State: z.string(),
      SizeRw: bytes,
      Labels: z.record(z.string(), z.string()).nullish(),
    }),
  ),
  BuildCache: list(z.object({ Size: bytes, InUse: z.boolean().nullish(), Shared: z.boolean().nullish() })),
});

/** What takes room in an engine. */
export type Usage = z.infer<typeof usageSchema>;

/** What the swarm may need again on any node. */
export interface Needed {
  /** As the services' specs, their previous specs and the stacks' revisions name them. */
  readonly images: readonly string[];
  /** The last task of each slot: its container tells how it ended. */
  readonly taskIds: ReadonlySet<string>;
}

/** What an engine can do without. Pure. */
export function unusedIn({ Images, Containers, BuildCache }: Usage, needed: Needed) {
  const containers = Containers.filter(
    ({ State, Labels }) =>
      ["exited", "dead"].includes(State) &&
      Labels?.[dataLabel] !== "keep" &&
      !needed.taskIds.has(Labels?.["com.docker.swarm.task.id"] ?? ""),
  );
  const used = new Set(Containers.flatMap((one) => (containers.includes(one) ? [] : one.ImageID)));
  const wanted = new Set(needed.images.flatMap(keysOf));
  const images = Images.filter(({ Id, RepoTags, RepoDigests }) => {
    const isOnlyHere = RepoTags.some((tag) => tag.startsWith(noRegistry) || RepoDigests.length === 0);
    const isNamedById = needed.images.some((name) => /^[0-9a-f]{12,}$/.test(name) && Id.startsWith(`sha256:${name}`));
    const isWanted = [Id, ...RepoTags, ...RepoDigests].flatMap(keysOf).some((key) => wanted.has(key));
    return !used.has(Id) && !isOnlyHere && !isNamedById && !isWanted;
  });
  return { containers, images, cache: BuildCache.filter(({ InUse, Shared }) => !InUse && !Shared) };
}

/** A name's digest and its tag. An engine that cannot pull the first runs what it has under the second. */
function keysOf(name: string): readonly string[] {
  if (name.startsWith("sha256:")) return [name];
  const [tagged = "", pinned] = name.split("@");
  const hasTag = pinned === undefined || /:[^/]*$/.test(tagged);
  return [pinned, hasTag ? parseImageName(tagged)?.tagged : undefined].filter((key) => key !== undefined);
}
