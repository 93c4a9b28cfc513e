import { z } from "zod";
import { addressesOption } from "../cloud/addresses.ts";
import { sizeByTiers } from "../cloud/catalog.ts";
import { firewallsOption } from "../cloud/firewalls.ts";
import { commonOptions, otherSizesOption, privateRange, reachesMetadata } from "../cloud/options.ts";
import { parseOptions } from "../parse-options.ts";
import type { PlannedMachine } from "../provider.ts";
import { defaultImage } from "./images.ts";
import { tagPrefix } from "./tags.ts";

const slug = z.string().regex(/^[A-Za-z0-9][A-Za-z0-9_-]{0,99}$/, {
  error: "must be a slug: letters, digits, hyphens and underscores",
});

const tag = z
  .string()
  .regex(/^[A-Za-z0-9_:-]{1,255}$/, { error: "must be a tag: letters, digits, colons, hyphens and underscores" })
  .refine((text) => !text.toLowerCase().startsWith(tagPrefix), { error: `must not begin with ${tagPrefix}` });

/** The size of machines if the cluster file names none. */
export const defaultSize = "s-1vcpu-1gb";
/** Its fallbacks: at least as large, the cheapest first. */
export const defaultFallbacks: readonly string[] = ["s-1vcpu-1gb-amd", "s-1vcpu-1gb-intel", "s-1vcpu-2gb"];

/** The `digitalocean` block of a cluster file. */
export const digitaloceanOptions = z
  .strictObject({
    region: slug.default("nyc3").describe("The region's slug. A swarm stays within one region."),
    size: slug
      .default(defaultSize)
      .describe("The default size of machines: a slug, or an amount of memory such as 2gb."),
    otherSizes: otherSizesOption(slug, defaultFallbacks),
    image: slug
      .default(defaultImage)
      .describe(
        "The slug or id of the machines' image, or debian-13; docker is the marketplace image with Docker Engine installed.",
      ),
    vpc: z
      .string()
      .regex(/^[A-Za-z0-9.-]+$/, { error: "must be the name or the id of a VPC" })
      .optional()
      .describe("The name or id of an existing VPC. Default: belt creates a VPC for the cluster."),
    // Source: DigitalOcean's API reference, VPCs.
    ipRange: privateRange(24)
      .optional()
      .describe(
        "The address range of the cluster's own VPC. Default: chosen by DigitalOcean, or a free /16 for more than 4,094 machines.",
      ),
    publicAddress: commonOptions.publicAddress,
    addresses: addressesOption,
    firewalls: firewallsOption,
    tags: z.array(tag).default([]).describe("Additional tags for each droplet."),
    monitoring: z.boolean().default(false).describe("Whether DigitalOcean's monitoring agent runs on each droplet."),
    userData: commonOptions.userData,
    containersReachMetadata: reachesMetadata("which serves the user data and other details of the droplet"),
  })
  .refine(({ vpc, ipRange }) => vpc === undefined || ipRange === undefined, {
    path: ["ipRange"],
    error: "cannot be combined with vpc: an existing VPC already has a range",
  })
  .refine(({ vpc, publicAddress }) => vpc !== undefined || publicAddress, {
    path: ["publicAddress"],
    error:
      "can be false only if vpc is set: in the VPC that belt creates, machines need a public address to reach the internet",
  });

export type DigitaloceanOptions = z.infer<typeof digitaloceanOptions>;

/** The parsed options of one request, or the defaults for a cluster without a block of its own. */
export function optionsOf(options: unknown): DigitaloceanOptions {
  return parseOptions("digitalocean", digitaloceanOptions, options);
}

/** The sizes that the file allows for a machine, its own first. */
export function sizesOf({ size, options }: Pick<PlannedMachine, "size" | "options">): readonly string[] {
  const { size: usual, otherSizes } = optionsOf(options);
  return [...new Set([size ?? usual, ...otherSizes].map(sizeSlug))];
}

/** The slug of a size. For an amount of memory, as belt and docker-machine did: what DigitalOcean sells for them today. */
export const sizeSlug = sizeByTiers([
  [512, "s-1vcpu-512mb-10gb"],
  [1024, "s-1vcpu-1gb"],
  [2048, "s-1vcpu-2gb"],
  [4096, "s-2vcpu-4gb"],
  [8192, "s-4vcpu-8gb"],
  [16_384, "s-8vcpu-16gb"],
  [32_768, "g-8vcpu-32gb"],
  [65_536, "g-16vcpu-64gb"],
]);
