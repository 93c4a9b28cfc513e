import { BeltError } from "../../util/errors.ts";
import type { Catalog, Size } from "./catalog.ts";
import { type ImageReference, ltsImage, parseImage, ubuntuOffer } from "./image-names.ts";

/** The image for machines of a size, in its newest version by name if that is known. @throws BeltError `provider.refused` if there is none. */
export async function imageFor(
  catalog: Catalog,
  { image, location }: { readonly image: string; readonly location: string },
  size: Size,
  signal: AbortSignal,
): Promise<ImageReference> {
  const named = parseImage(image);
  if (named) return named;
  const offer = ubuntuOffer(image === ltsImage ? await catalog.ltsRelease(location, signal) : image);
  if (offer === undefined || !(await catalog.offers(location, signal)).includes(offer)) throw noImage(image, location);
  const sku = skuFor(size);
  const version = (await catalog.newestBuild({ location, offer, sku }, signal)) ?? "latest";
  return { publisher: "Canonical", offer, sku, version };
}

/** The exact build of an image: the version of a platform image. */
export function buildOf(image: ImageReference): string | undefined {
  return "version" in image && image.version !== "latest" ? image.version : undefined;
}

/** Canonical has one image for each architecture and generation. */
function skuFor({ isArm, isSecondGeneration }: Size): string {
  if (isArm) return "server-arm64";
  return isSecondGeneration ? "server" : "server-gen1";
}

function noImage(image: string, location: string): BeltError {
  return new BeltError("provider.refused", `there is no image "${image}" in ${location}`, {
    hint: "Set azure.image to another release, such as ubuntu-24.04, or to publisher:offer:sku:version.",
  });
}
