import { z } from "zod";
import { addressesOption } from "../cloud/addresses.ts";
import { sizeByTiers } from "../cloud/catalog.ts";
import { firewallsOption } from "../cloud/firewalls.ts";
import { commonOptions, otherSizesOption, privateRange, reachesMetadata } from "../cloud/options.ts";
import type { UserDataLimit } from "../cloud/user-data.ts";
import { parseOptions } from "../parse-options.ts";
import { labelPrefix } from "./labels.ts";

const size = z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/i, { error: "must be a server type such as cx23 or cax11" });

/** Source: Hetzner's API reference, labels. */
const label = z.string().regex(/^([a-z0-9]([a-z0-9._-]{0,61}[a-z0-9])?)?$/i, {
  error:
    "must have at most 63 letters, digits, dots, hyphens and underscores, and begin and end with a letter or digit",
});

/** The size of machines if the cluster file names none. */
export const defaultSize = "cx23";
/** Its fallbacks: x86 and at least as large, the cheaper first. */
export const defaultFallbacks: readonly string[] = ["cx33", "cpx22"];

/** The `hetzner` block of a cluster file. */
export const hetznerOptions = z
  .strictObject({
    region: z
      .string()
      .regex(/^[a-z]+(-[a-z]+)+$/, {
        error: "must be a network zone such as eu-central; locations such as fsn1 belong in zones",
      })
      .default("eu-central")
      .describe(
        "The network zone: eu-central, us-east, us-west or ap-southeast. A swarm stays within one network zone.",
      ),
    zones: z
      .array(z.string().regex(/^[a-z]+\d*$/, { error: "must be a location such as fsn1" }))
      .default([])
      .describe(
        "The allowed locations, such as fsn1, in order of preference, for machines whose group sets no zones. Default: managers are spread across the region's locations, and other machines use the first location with capacity.",
      ),
    size: size
      .default(defaultSize)
      .describe("The default size of machines: a server type, x86 or ARM (cax11), or an amount of memory such as 4gb."),
    otherSizes: otherSizesOption(size, defaultFallbacks),
    image: z
      .string()
      .regex(/^[a-z0-9]([a-z0-9._-]{0,61}[a-z0-9])?$/i, { error: "must be the name or the id of an image" })
      .default("ubuntu-24.04")
      .describe("The machines' image: the name of a system image or app, or the id of a snapshot."),
    spread: z
      .enum(["managers", "all", "none"])
      .default("managers")
      .describe("Which machines are kept on separate hardware, using placement groups of at most ten machines."),
    network: z
      .string()
      .regex(/^[A-Za-z0-9][A-Za-z0-9._-]*$/, { error: "must be the name or the id of a network" })
      .optional()
      .describe("The name or id of an existing network. Default: belt creates a network for the cluster."),
    // Source: Hetzner's documentation, Networks: a network is at least a /24.
    ipRange: privateRange(24, "10.98.0.0/16")
      .optional()
      .describe("The address range of the cluster's own network. Default: 10.98.0.0/16."),
    publicAddress: commonOptions.publicAddress,
    addresses: addressesOption,
    firewalls: firewallsOption,
    growDisk: z
      .boolean()
      .default(false)
      .describe(
        "Whether a resize also grows the disk; afterwards the machine cannot go back to a size with a smaller disk.",
      ),
    labels: z
      .record(label.min(1), label)
      .default({})
      .describe("Additional labels for each server.")
      .refine((all) => !Object.keys(all).some((name) => name.toLowerCase().startsWith(labelPrefix)), {
        error: `must not begin with ${labelPrefix}`,
      }),
    userData: commonOptions.userData,
    containersReachMetadata: reachesMetadata("which serves the user data and other details of the server"),
  })
  .refine(({ network, ipRange }) => network === undefined || ipRange === undefined, {
    path: ["ipRange"],
    error: "cannot be combined with network: an existing network already has a range",
  })
  .refine(({ network, publicAddress }) => network !== undefined || publicAddress, {
    path: ["publicAddress"],
    error:
      "can be false only if network is set: in the network that belt creates, machines need a public address to reach the internet",
  });

/** The parsed `hetzner` block, with all defaults. */
export type HetznerOptions = z.infer<typeof hetznerOptions>;

/** The parsed options of one request, or the defaults for a cluster without a block of its own. */
export function optionsOf(options: unknown): HetznerOptions {
  return parseOptions("hetzner", hetznerOptions, options);
}

/** 32 KiB. Source: Hetzner's API reference, create a server. */
export const userDataLimit: UserDataLimit = {
  bytes: 32_768,
  cloud: "Hetzner",
  machines: "servers",
  option: "hetzner.userData",
};

/** The server type of a size. For an amount of memory: the cheapest x86 server type with that much. Source: Hetzner's price list. */
export const serverType = sizeByTiers([
  [4096, "cx23"],
  [8192, "cx33"],
  [16_384, "cx43"],
  [32_768, "cx53"],
  [65_536, "ccx43"],
]);
