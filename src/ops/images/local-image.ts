import { z } from "zod";
import type { EngineCalls } from "../../swarm/api/calls.ts";
import { text } from "../../swarm/api/values.ts";
import {
  type ImageIdentity,
  type Platform,
  runningOn,
  type StoredImage,
  storedSchema,
} from "../../swarm/image-reference.ts";
import { isBeltError } from "../../util/errors.ts";
import type { Outgoing, Staging } from "./transfer.ts";

/** An image for one platform. */
export type Variant = ImageIdentity & Pick<Outgoing, "content">;

/** An image of the local engine, which may have it for several platforms. */
export interface LocalImage {
  /** Each `REPOSITORY@DIGEST`. The containerd store also makes them up for an image that no registry has seen. */
  readonly digests: readonly string[];
  /** What the engine has of it. Other platforms than the one that it shows by itself are looked up only if they are wanted. */
  variantsFor(wanted: readonly Platform[]): Promise<readonly Variant[]>;
}

const platformSchema = z.object({ os: text, architecture: text, variant: text });
const manifestSchema = z.object({
  Available: z.boolean(),
  ImageData: z.object({ Platform: platformSchema }).nullish(),
});
const indexSchema = z.object({
  RepoDigests: z.array(z.string()).nullish(),
  Manifests: z.array(manifestSchema).nullish(),
});
const inspectedSchema = z.intersection(storedSchema, indexSchema);

/**
 * Finds an image; `undefined` if the engine has none of that name. The classic store keeps one platform under a name. The containerd
 * store keeps an index: it lists that from API 1.48 on, and describes another platform than its own from 1.49 on.
 */
export async function findLocalImage(
  { calls, staging }: { readonly calls: EngineCalls; readonly staging: Staging },
  name: string,
  signal: AbortSignal,
): Promise<LocalImage | undefined> {
  const found = await calls
    .get(`/images/${encodeURI(name)}/json?manifests=1`, inspectedSchema, signal)
    .catch((error) => {
      if (!isBeltError(error, "engine.missing")) throw error;
    });
  if (!found) return undefined;
  const { RepoDigests, Manifests, ...shown } = found;
  const digests = RepoDigests ?? [];
  const variantOf = (image: StoredImage, query = ""): Variant => ({
    ...image,
    content: (present) => staging.export(calls, image, present, query),
  });
  // The lowest variant of a processor runs on all of its kind.
  const available = Manifests?.flatMap(({ Available, ImageData }) =>
    Available && ImageData ? [ImageData.Platform] : [],
  ).toSorted((a, b) => a.variant.localeCompare(b.variant));
  // The engine shows its own platform even if only another one was pulled, and then with empty fields.
  const isWhole = available?.some(({ architecture }) => architecture === shown.architecture) ?? true;
  const own = isWhole ? [variantOf(shown)] : [];

  const exported = async (): Promise<readonly Variant[]> =>
    (await staging.exportAll(calls, shown)).map((image) => ({ ...image, content: async () => image }));
  const all = async (): Promise<readonly Variant[]> => {
    if (!available) return digests.some((one) => one.endsWith(`@${shown.id}`)) ? await exported() : own;
    const variants = [...own];
    for (const platform of available) {
      if (variants.some(({ os, architecture }) => os === platform.os && architecture === platform.architecture))
        continue;
      const query = `?${new URLSearchParams({ platform: JSON.stringify(platform) })}`;
      const image = await calls.get(`/images/${shown.id}/json${query}`, storedSchema, signal);
      if (image.architecture !== platform.architecture) return await exported();
      // Its id is that of its manifest, by which the engine finds no image.
      variants.push(variantOf({ ...image, id: shown.id }, query));
    }
    return variants;
  };
  let looking: Promise<readonly Variant[]> | undefined;
  return {
    digests,
    variantsFor: async (wanted) => {
      const isNative = ({ architecture }: Platform): boolean => shown.architecture === architecture;
      if (isWhole && wanted.every((one) => isNative(one) && runningOn(one, own))) return own;
      looking ??= all();
      return await looking;
    },
  };
}
