import type { RawObject } from "../../swarm/engine.ts";
import { contentOf, publicRevision, type Revision, type StoredContent } from "../../swarm/stacks/revisions.ts";
import { imageOf, nameOf, pushedNameOf } from "../../swarm/stacks/spec.ts";
import type { ImageChange, StackRevision } from "../../swarm/stacks/types.ts";
import { isBeltError } from "../../util/errors.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";

/** The revisions of one stack with their images, and with nothing else of their specs. Pure. */
export function historyOf(revisions: readonly Revision[]): readonly StackRevision[] {
  const contents = new Map(revisions.map((one) => [one.number, readable(one)]));
  return revisions.map((revision) => {
    const { number, by } = revision;
    const content = contents.get(number);
    if (!content) return publicRevision(revision);
    // Only the very next revision will do: one that was removed in between may have made the change.
    const before = number === 1 && by !== "" ? [] : contents.get(number - 1)?.services;
    const changes = content.changes ?? (before && imageChanges(before, content.services));
    const images = [...imagesOf(content.services)].map(([service, image]) => ({ service, image }));
    return { ...publicRevision(revision), ...(changes && { changes }), images };
  });
}

/** The services whose images differ, by name. Pure. */
export function imageChanges(from: readonly RawObject[], to: readonly RawObject[]): readonly ImageChange[] {
  const [before, after] = [imagesOf(from), imagesOf(to)];
  return [...new Set([...before.keys(), ...after.keys()])]
    .sort(naturalCompare)
    .map((service) => ({ service, from: before.get(service) ?? null, to: after.get(service) ?? null }))
    .filter((one) => one.from !== one.to);
}

function imagesOf(services: readonly RawObject[]): ReadonlyMap<string, string> {
  const sorted = services.toSorted((a, b) => naturalCompare(nameOf(a), nameOf(b)));
  return new Map(sorted.map((spec) => [nameOf(spec), shownImage(spec)]));
}

/** The reference of a pushed image has a hash in place of the tag that users know it by. */
function shownImage(spec: RawObject): string {
  const [image, name] = [imageOf(spec), pushedNameOf(spec)];
  return name === undefined ? image : `${name}@pushed:${image.split(":").at(-1)}`;
}

/** A revision that is damaged, or from a newer belt, is still listed. */
function readable(revision: Revision): StoredContent | undefined {
  try {
    return contentOf(revision);
  } catch (error) {
    if (isBeltError(error, "state.damaged", "state.newer")) return undefined;
    throw error;
  }
}
