import type { ImageChange, StackRevision } from "../../../swarm/stacks/types.ts";

/** The images that a revision has changed, in one line; all of its images if the changes are not known. */
export function imagesText(stack: string, { changes, images }: StackRevision): string {
  const listed = <T extends { readonly service: string }>(items: readonly T[], textOf: (item: T) => string): string =>
    [...Map.groupBy(items, textOf)]
      .map(([text, same]) => `${same.map(({ service }) => shortName(stack, service)).join(", ")}: ${text}`)
      .join("; ");
  if (changes) return changes.length === 0 ? "(no image changed)" : listed(changes, changeText);
  return images ? `(all) ${listed(images, ({ image }) => withoutHash(image))}` : "(unreadable)";
}

/** One change, as `OLD → NEW`. */
export function changeText({ from, to }: ImageChange): string {
  if (from === null || to === null) return `${withoutHash(to ?? from ?? "")} (${from === null ? "new" : "removed"})`;
  // A hash is shown only where nothing else tells the two apart.
  return [from, to].map(withoutHash(from) === withoutHash(to) ? withShortHash : withoutHash).join(" → ");
}

function shortName(stack: string, service: string): string {
  return service.startsWith(`${stack}_`) ? service.slice(stack.length + 1) : service;
}

/** An image without a tag keeps the start of its hash. */
function withoutHash(image: string): string {
  const [name = ""] = image.split("@");
  return /:[^/]+$/.test(name) ? name : withShortHash(image);
}

function withShortHash(image: string): string {
  return image.replace(/(?<=@\w+:\w{12})\w+$/, "");
}
