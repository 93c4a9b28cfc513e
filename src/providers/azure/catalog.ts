import { z } from "zod";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { Cache } from "../cloud/api/cache.ts";
import { isGone, unless, unlessGone } from "../cloud/api/fault.ts";
import { oldestRelease } from "../cloud/catalog.ts";
import { didYouMean } from "../cloud/check.ts";
import type { Machine } from "../provider.ts";
import type { Client } from "./api/client.ts";
import { debianRelease, type ImageReference, ltsImage, parseImage, releaseOfOffer, ubuntuOffer } from "./images.ts";

const skuSchema = z.object({
  resourceType: z.string().nullish(),
  name: z.string(),
  family: z.string().nullish(),
  locationInfo: z.array(z.object({ zones: z.array(z.string()).nullish() })).nullish(),
  capabilities: z.array(z.object({ name: z.string(), value: z.string() })).nullish(),
  restrictions: z
    .array(
      z.object({
        type: z.string().nullish(),
        restrictionInfo: z.object({ zones: z.array(z.string()).nullish() }).nullish(),
      }),
    )
    .nullish(),
});

const usageSchema = z.object({
  currentValue: z.number(),
  limit: z.number(),
  name: z.object({ value: z.string(), localizedValue: z.string().nullish() }),
});

/** A machine size in one location. */
export interface Size {
  readonly name: string;
  /** The family that its quota belongs to. */
  readonly family: string;
  readonly cores: number;
  /** How many data disks it takes, if Azure tells. */
  readonly dataDisks?: number | undefined;
  readonly isArm: boolean;
  /** Whether it boots second-generation images. */
  readonly isSecondGeneration: boolean;
  /** The zones that offer it. */
  readonly zones: readonly string[];
  /** Whether it is available to this subscription at all. */
  readonly isSold: boolean;
}

/** The subscription's limit for something in a location, and how much of it is used. */
export interface Quota {
  /** Azure's own name: `cores`, `standardBSFamily`. */
  readonly name: string;
  readonly title: string;
  readonly limit: number;
  readonly used: number;
}

/** What each location offers; each list is requested once. */
export class Catalog {
  readonly #client: Client;
  readonly #sizes = new Cache<readonly Size[]>();
  readonly #offers = new Cache<readonly string[]>();
  readonly #builds = new Cache<string | undefined>();
  #release: string | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  /** All sizes in a location; empty if the location does not exist. */
  async sizes(location: string, signal: AbortSignal): Promise<readonly Size[]> {
    return await this.#sizes.get(location, () => this.#readSizes(location, signal));
  }

  /** The names of a publisher's offers; each is one release. */
  async offers(location: string, publisher: string, signal: AbortSignal): Promise<readonly string[]> {
    return await this.#offers.get(`${location} ${publisher}`, () => this.#readOffers(location, publisher, signal));
  }

  /** Notes the release that `ubuntu-lts` has meant for the cluster's machines. */
  noteRelease(machines: readonly Machine[]): void {
    this.#release ??= oldestRelease(machines);
  }

  /** The release that `ubuntu-lts` means: the cluster's own, or else the newest long-term one. Empty if there is none. */
  async ltsRelease(location: string, signal: AbortSignal): Promise<string> {
    if (this.#release !== undefined) return this.#release;
    const releases = (await this.offers(location, "Canonical", signal)).flatMap((offer) => releaseOfOffer(offer) ?? []);
    return releases.sort().at(-1) ?? "";
  }

  /** The newest version of a platform image; undefined if the role may not read it. */
  async newestBuild(image: PlatformImage, signal: AbortSignal): Promise<string | undefined> {
    return await this.#builds.get(JSON.stringify(image), () => this.#readBuild(image, signal));
  }

  /** The subscription's quotas in a location. Those of the network are left out if the role may not read them. */
  async quotas(location: string, signal: AbortSignal): Promise<readonly Quota[]> {
    const about = (service: string) => ({
      doing: "read the quotas",
      action: `Microsoft.${service}/locations/usages/read`,
    });
    const [compute, network] = await Promise.all([
      this.#client.list(
        usageSchema,
        (sdk, options) => sdk.compute.usage.list(location, options),
        about("Compute"),
        signal,
      ),
      this.#client
        .list(usageSchema, (sdk, options) => sdk.network.usages.list(location, options), about("Network"), signal)
        .catch(unless(isForbidden)),
    ]);
    return [...compute, ...(network ?? [])].map(({ name, limit, currentValue }) => ({
      name: name.value,
      title: name.localizedValue ?? name.value,
      limit,
      used: currentValue,
    }));
  }

  async #readSizes(location: string, signal: AbortSignal): Promise<readonly Size[]> {
    const about = { doing: `list the sizes in ${location}`, action: "Microsoft.Compute/skus/read" };
    const filter = `location eq '${location}'`;
    const all = await this.#client.list(
      skuSchema,
      ({ compute }, options) => compute.resourceSkus.list({ ...options, filter }),
      about,
      signal,
    );
    return all.filter(({ resourceType }) => resourceType === "virtualMachines").map(sizeOf);
  }

  async #readBuild(
    { location, publisher, offer, sku }: PlatformImage,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const about = {
      doing: `read the versions of ${offer}`,
      action: "Microsoft.Compute/locations/publishers/artifacttypes/offers/skus/versions/read",
    };
    const newestFirst = { top: 1, orderby: "name desc" };
    const versions = await this.#client
      .read(
        z.array(z.object({ name: z.string() })),
        ({ compute }, options) =>
          compute.virtualMachineImages.list(location, publisher, offer, sku, { ...options, ...newestFirst }),
        about,
        signal,
      )
      .catch(unless((error) => isGone(error) || isForbidden(error)));
    return versions?.[0]?.name;
  }

  async #readOffers(location: string, publisher: string, signal: AbortSignal): Promise<readonly string[]> {
    const about = {
      doing: `list ${publisher}'s images`,
      action: "Microsoft.Compute/locations/publishers/artifacttypes/offers/read",
    };
    const offers = await this.#client
      .read(
        z.array(z.object({ name: z.string() })),
        ({ compute }, options) => compute.virtualMachineImages.listOffers(location, publisher, options),
        about,
        signal,
      )
      .catch(unlessGone);
    return (offers ?? []).map(({ name }) => name);
  }
}

type PlatformImage = Readonly<Record<"location" | "publisher" | "offer" | "sku", string>>;

/** A size by its name, whose case does not matter. */
export function sizeNamed(sizes: readonly Size[], name: string): Size | undefined {
  return sizes.find((size) => size.name.toLowerCase() === name.toLowerCase());
}

function sizeOf({ name, family, locationInfo, capabilities, restrictions }: z.infer<typeof skuSchema>): Size {
  const capability = (key: string): string => capabilities?.find((one) => one.name === key)?.value ?? "";
  const closed = new Set(
    (restrictions ?? []).flatMap(({ type, restrictionInfo }) =>
      type === "Zone" ? (restrictionInfo?.zones ?? []) : [],
    ),
  );
  return {
    name,
    family: family ?? "",
    cores: Number(capability("vCPUs")) || 0,
    dataDisks: Number(capability("MaxDataDiskCount")) || undefined,
    isArm: capability("CpuArchitectureType") === "Arm64",
    isSecondGeneration: capability("HyperVGenerations").includes("V2"),
    zones: (locationInfo?.[0]?.zones ?? []).filter((zone) => !closed.has(zone)).toSorted(),
    isSold: !(restrictions ?? []).some(({ type }) => type === "Location"),
  };
}

function isForbidden(error: unknown): boolean {
  return isBeltError(error, "provider.requirements");
}

/** The error for a size that a location does not have. */
export function noSize(name: string, location: string, sizes: readonly Size[]): BeltError {
  const names = sizes.map((size) => size.name);
  return new BeltError("provider.refused", `there is no size "${name}" in ${location}`, {
    hint: didYouMean(name, names, sizesHint(location)),
  });
}

/** How to see the sizes of a location. */
export function sizesHint(location: string): string {
  return `\`az vm list-skus --location ${location} -o table\` lists all sizes.`;
}

/** The image for machines of a size, in its newest version by name if that is known. @throws BeltError `provider.refused` if there is none. */
export async function imageFor(
  catalog: Catalog,
  { image, location }: { readonly image: string; readonly location: string },
  size: Size,
  signal: AbortSignal,
): Promise<ImageReference> {
  const named = parseImage(image);
  if (named) return named;
  const debian = debianRelease(image);
  const publisher = debian ? "Debian" : "Canonical";
  const offer = debian ? image : ubuntuOffer(image === ltsImage ? await catalog.ltsRelease(location, signal) : image);
  if (offer === undefined || !(await catalog.offers(location, publisher, signal)).includes(offer))
    throw noImage(image, location);
  const sku = skuFor(size, debian);
  const version = (await catalog.newestBuild({ location, publisher, offer, sku }, signal)) ?? "latest";
  return { publisher, offer, sku, version };
}

/** The exact build of an image: the version of a platform image. */
export function buildOf(image: ImageReference): string | undefined {
  return "version" in image && image.version !== "latest" ? image.version : undefined;
}

/** Both publishers have one image for each architecture and generation. */
function skuFor({ isArm, isSecondGeneration }: Size, debian: string | undefined): string {
  if (isArm) return `${debian ?? "server"}-arm64`;
  if (debian) return isSecondGeneration ? `${debian}-gen2` : debian;
  return isSecondGeneration ? "server" : "server-gen1";
}

function noImage(image: string, location: string): BeltError {
  return new BeltError("provider.refused", `there is no image "${image}" in ${location}`, {
    hint: "Set azure.image to another release, such as ubuntu-24.04 or debian-13, or to publisher:offer:sku:version.",
  });
}
