import { z } from "zod";
import { addressesOption } from "../cloud/addresses.ts";
import { commonOptions, privateRange, reachesMetadata } from "../cloud/options.ts";
import type { UserDataLimit } from "../cloud/user-data.ts";
import { parseOptions } from "../parse-options.ts";
import { defaultFallbacks, defaultSize, impliedFallbacks } from "./default-size.ts";
import { defaultImage, readsAsImage } from "./images.ts";
import { tagPrefix } from "./tags.ts";

const size = z.string().regex(/^[A-Za-z][A-Za-z0-9_-]{1,63}$/, { error: "must be a size such as Standard_B2s_v2" });
const part = "[A-Za-z0-9_.()-]+";
const subnetPattern = new RegExp(
  `^(?:/subscriptions/${part}/resourceGroups/${part}/providers/Microsoft\\.Network/virtualNetworks/${part}/subnets/${part}|(?:${part}/)?${part}/${part})$`,
  "i",
);

const securityGroupPattern = new RegExp(
  `^(?:/subscriptions/${part}/resourceGroups/${part}/providers/Microsoft\\.Network/networkSecurityGroups/${part}|${part}/${part})$`,
  "i",
);

/** An option that names a resource group. */
export const resourceGroupName = z
  .string()
  .regex(/^[A-Za-z0-9_.()-]{0,89}[A-Za-z0-9_()-]$/, { error: "must be the name of a resource group" });

/** The default of `otherSizes`. Its identity tells it from an empty list that somebody wrote, also after parsing. */
const unset: string[] = [];

/** The `azure` block of a cluster file. */
export const azureOptions = z
  .strictObject({
    location: z
      .string()
      .regex(/^[a-z0-9]+$/, { error: "must be a location such as westeurope, in lowercase" })
      .default("centralus")
      .describe("The location of machines. A swarm stays within one location."),
    zones: z
      .array(z.string().regex(/^[1-9]$/, { error: "must be a zone: a digit in quotes" }))
      .max(9)
      .default([])
      .describe(
        "The allowed zones, in order of preference, for machines whose group sets no zones. Default: managers are spread across the location's zones, and other machines use any zone.",
      ),
    size: size.default(defaultSize).describe("The default size of machines."),
    otherSizes: z
      .array(size)
      .default(() => unset)
      .describe(
        `Fallback sizes, tried in this order if the requested size is sold out or has no quota left. Default: ${defaultFallbacks.join(", ")} for machines of the default size.`,
      ),
    image: z
      .string()
      .refine(readsAsImage, {
        error: "must be ubuntu-24.04, debian-13, publisher:offer:sku:version, or the id of an image",
      })
      .default(defaultImage)
      .describe(
        "The image that machines are created from: ubuntu-24.04, debian-13 or another long-term release, publisher:offer:sku:version, or an image's id.",
      ),
    diskGiB: z
      .int()
      .min(30)
      .max(4095)
      .optional()
      .describe("The size of the system disk. Default: the size of the image."),
    diskType: z
      .enum(["Standard_LRS", "StandardSSD_LRS", "Premium_LRS"])
      .default("StandardSSD_LRS")
      .describe("The storage type of the system disk."),
    user: z
      .string()
      .regex(/^[a-z_][a-z0-9_-]{0,31}$/, { error: "must be a user name in lowercase" })
      .refine((name) => !reserved.has(name), { error: "is not allowed by Azure" })
      .default("belt")
      .describe("The SSH user that Azure creates on each machine, with passwordless sudo."),
    resourceGroup: resourceGroupName
      .optional()
      .describe(
        "An existing resource group, which belt never removes. Default: belt creates a resource group for the cluster.",
      ),
    subnet: z
      .string()
      .regex(subnetPattern, { error: "must be NETWORK/SUBNET, GROUP/NETWORK/SUBNET, or the id of a subnet" })
      .optional()
      .describe("An existing subnet. Default: belt creates a network and subnet for the cluster."),
    securityGroup: z
      .string()
      .regex(securityGroupPattern, { error: "must be GROUP/NAME or the id of a network security group" })
      .optional()
      .describe(
        "An existing network security group to attach to the subnet that belt creates, as GROUP/NAME. Traffic must pass both this group and the cluster's own security group. belt down does not delete it.",
      ),
    ipRange: privateRange(26)
      .optional()
      .describe(
        "The address range of the cluster's own network. Default: 10.10.0.0/20, or /16 for more than 4,091 machines.",
      ),
    publicAddress: commonOptions.publicAddress,
    addresses: addressesOption,
    interfaces: z
      .enum(["inline", "separate"])
      .default("inline")
      .describe(
        "How a machine's network interface is created: in the API call that creates the machine (inline), or in two calls before it (separate).",
      ),
    spot: z
      .boolean()
      .default(false)
      .describe("Whether to use spot machines, which are cheaper but are stopped when Azure needs the capacity."),
    tags: z
      .record(
        z
          .string()
          .regex(/^[^<>%&\\?/]{1,512}$/, { error: "must be a tag name without < > % & \\ ? and /" })
          .refine((name) => !name.toLowerCase().startsWith(tagPrefix), { error: `must not begin with ${tagPrefix}` }),
        z.string().max(256),
      )
      .default({})
      .describe("Additional tags for everything that beltkit creates."),
    userData: commonOptions.userData,
    containersReachMetadata: reachesMetadata("which serves details of the machine and its tokens"),
  })
  .refine(({ subnet, ipRange }) => subnet === undefined || ipRange === undefined, {
    path: ["ipRange"],
    error: "cannot be combined with subnet: an existing subnet already has a range",
  })
  .refine(({ subnet, securityGroup }) => subnet === undefined || securityGroup === undefined, {
    path: ["securityGroup"],
    error: "cannot be combined with subnet: attach the security group to the existing subnet yourself",
  });

export type AzureOptions = z.infer<typeof azureOptions>;

/** The parsed options of one request, or the defaults for a cluster without a block of its own. */
export function optionsOf(options: unknown): AzureOptions {
  return parseOptions("azure", azureOptions, options);
}

/** The fallbacks that a request's options allow for a size. */
export function fallbacksIn(options: unknown, size: string): readonly string[] {
  const given = typeof options === "object" && options !== null && "otherSizes" in options && options.otherSizes;
  return given && given !== unset ? optionsOf(options).otherSizes : impliedFallbacks(size);
}

/** The `zones` of a machine that must be in no zone. A cluster file cannot say that, so it is known by its identity. */
const noZone: readonly string[] = [];

/** A request's options for exactly this place. */
export function placedIn(options: unknown, location: string, zone: string | undefined): unknown {
  return { ...Object(options), location, zones: zone === undefined ? noZone : [zone] };
}

/** Whether {@link placedIn} has put a request outside the zones. */
export function isOutsideZones(options: unknown): boolean {
  return Object(options).zones === noZone;
}

/** How many machines fit the usual range. */
export const usualRoom = 4091;

/** The address range for a new network of the cluster's own, with this many machines. */
export function rangeOf({ ipRange }: AzureOptions, machineCount: number): string {
  return ipRange ?? (machineCount > usualRoom ? "10.10.0.0/16" : "10.10.0.0/20");
}

/** Some of the user names that Azure rejects. Source: its documentation of osProfile.adminUsername. */
const reserved: ReadonlySet<string> = new Set(
  "administrator admin user user1 test user2 test1 user3 admin1 1 123 a actuser adm admin2 aspnet backup console david guest john owner root server sql support support_388945a0 sys test2 test3 user4 user5".split(
    " ",
  ),
);

/** Azure's limit for custom data, which carries the user data. Source: its reference of osProfile.customData. */
export const userDataLimit: UserDataLimit = {
  bytes: 65_535,
  cloud: "Azure",
  machines: "machines",
  option: "azure.userData",
};
