/** The release that beltkit is tested with. It is named, so that machines created later get the same one. */
export const defaultImage = "ubuntu-24.04";

/** The name for the release that a cluster's machines of this name have; without any, for the newest long-term release. */
export const ltsImage = "ubuntu-lts";

/** An image as a machine's PUT takes it. */
export type ImageReference =
  | { readonly id: string }
  | { readonly publisher: string; readonly offer: string; readonly sku: string; readonly version: string };

/** Whether a text names an image. */
export function readsAsImage(text: string): boolean {
  return (
    text === ltsImage ||
    debianRelease(text) !== undefined ||
    ubuntuOffer(text) !== undefined ||
    parseImage(text) !== undefined
  );
}

/** The number in a name like `debian-13`, which is also that of Debian's offer; `undefined` for any other text. */
export function debianRelease(text: string): string | undefined {
  return /^debian-(\d\d)$/.exec(text)?.[1];
}

/** Canonical's offer for a long-term release, named like `ubuntu-24.04`; `undefined` for any other text. */
export function ubuntuOffer(text: string): string | undefined {
  const year = /^ubuntu-(\d[02468])\.04$/.exec(text)?.[1];
  return year === undefined ? undefined : `ubuntu-${year}_04-lts`;
}

/** The inverse of {@link ubuntuOffer}. */
export function releaseOfOffer(offer: string): string | undefined {
  const year = /^ubuntu-(\d[02468])_04-lts$/.exec(offer)?.[1];
  return year === undefined ? undefined : `ubuntu-${year}.04`;
}

/**
 * The image that a text names: an id, or publisher, offer, SKU and version separated by colons. `undefined` for anything
 * else.
 */
export function parseImage(text: string): ImageReference | undefined {
  if (
    /^\/subscriptions\/[^/]+\/resourceGroups\/[^/]+\/providers\/Microsoft\.Compute\/(images|galleries)\/.+$/i.test(text)
  )
    return { id: text };
  const [, publisher, offer, sku, version] = /^([^:\s]+):([^:\s]+):([^:\s]+):([^:\s]+)$/.exec(text) ?? [];
  if (publisher === undefined || offer === undefined || sku === undefined || version === undefined) return undefined;
  return { publisher, offer, sku, version };
}
