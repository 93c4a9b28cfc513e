import { z } from "zod";
import { addressesOption } from "../cloud/addresses.ts";
import { commonOptions, otherSizesOption, privateRange, reachesMetadata } from "../cloud/options.ts";
import type { UserDataLimit } from "../cloud/user-data.ts";
import { parseOptions } from "../parse-options.ts";
import type { PlannedMachine } from "../provider.ts";

/** Operators and users choose these names freely. */
const name = z.string().regex(/^\S(.{0,253}\S)?$/, { error: "must be a name or an id of at most 255 characters" });

/** The range of the network that belt creates. */
export const defaultRange = "10.97.0.0/16";
/** Many clouds give a new network no name servers, and then no package can be installed. */
export const defaultNameServers: readonly string[] = ["9.9.9.9", "1.1.1.1"];
/** The boot volume of a flavor that has no disk. */
export const defaultBootGiB = 20;

/** The `openstack` block of a cluster file. */
export const openstackOptions = z
  .strictObject({
    cloud: name
      .optional()
      .meta({ examples: ["campus"] })
      .describe("The cloud in clouds.yaml that has the credentials. Default: OS_CLOUD, or else the OS_* variables."),
    region: name
      .optional()
      .meta({ examples: ["RegionOne"] })
      .describe("The region. Default: that of the credentials, or the cloud's only one."),
    zones: z
      .array(name)
      .default([])
      .meta({ examples: [["az1", "az2"]] })
      .describe(
        "The allowed availability zones, in order of preference, for machines whose group sets no zones. Default: managers are spread across all zones, and the cloud places other machines.",
      ),
    size: name
      .default("2gb")
      .describe(
        "The default size of machines: the name or id of a flavor, or an amount of memory such as 4gb for the smallest flavor with that much.",
      ),
    otherSizes: otherSizesOption(name).meta({ examples: [["m1.medium"]] }),
    image: name
      .optional()
      .meta({ examples: ["debian-13"] })
      .describe("The name or id of an image with cloud-init. Every cloud has its own names; belt plan lists them."),
    bootVolume: z
      .int()
      .min(1)
      .max(65_536)
      .optional()
      .meta({ examples: [40] })
      .describe(
        `Machines boot from a volume of this many GiB, which is deleted with them. Default: from the flavor's disk, or from ${defaultBootGiB} GiB if it has none.`,
      ),
    volumeType: name
      .optional()
      .meta({ examples: ["ssd"] })
      .describe("The type of boot volumes and disks. Default: the cloud's own."),
    spread: z
      .enum(["prefer", "require", "none"])
      .default("prefer")
      .describe(
        "Whether managers run on different physical hosts: where the cloud can (prefer), or not at all if it cannot (require).",
      ),
    network: name
      .optional()
      .meta({ examples: ["office"] })
      .describe("The name or id of an existing network. Default: belt creates a network and a router for the cluster."),
    subnet: name
      .optional()
      .meta({ examples: ["office-v4"] })
      .describe("The name or id of an existing subnet, for a network that has several."),
    externalNetwork: name
      .optional()
      .meta({ examples: ["public"] })
      .describe("The name or id of the network for the router and for floating addresses, if the cloud has several."),
    ipRange: privateRange(28, defaultRange)
      .optional()
      .meta({ examples: ["10.20.0.0/16"] })
      .describe(`The address range of the cluster's own network. Default: ${defaultRange}.`),
    nameServers: z
      .array(z.ipv4({ error: "must be an IPv4 address" }))
      .max(5)
      .optional()
      .meta({ examples: [["10.0.0.53"]] })
      .describe(
        `The name servers of the cluster's own network; an empty list leaves them to the cloud. Default: ${defaultNameServers.join(", ")}.`,
      ),
    publicAddress: commonOptions.publicAddress,
    addresses: addressesOption,
    firewalls: z
      .array(name)
      .max(3)
      .optional()
      .meta({ examples: [["office"]] })
      .describe(
        "Existing security groups for new machines, by name or id. Traffic that they allow is allowed in addition to the cluster file's rules.",
      ),
    configDrive: z
      .boolean()
      .default(false)
      .describe("Whether machines get their user data on a drive, for a cloud without a metadata service."),
    metadata: z
      .record(z.string().regex(/^(?!belt-)[\w.: -]{1,255}$/i), z.string().max(255), {
        error: "must have at most 255 letters, digits, spaces and _ . : -, and must not begin with belt-",
      })
      .default({})
      .meta({ examples: [{ team: "web" }] })
      .describe("Additional metadata for each server and disk."),
    userData: commonOptions.userData.meta({ examples: ["#cloud-config"] }),
    containersReachMetadata: reachesMetadata("which serves the user data and other details of the server"),
  })
  .superRefine((options, context) => {
    for (const key of ["ipRange", "nameServers"] as const)
      if (options[key] !== undefined && !hasOwnNetwork(options))
        context.addIssue({
          code: "custom",
          path: [key],
          message: "is only for the network that belt creates, so it cannot be combined with network or subnet",
        });
  });

/** The parsed `openstack` block, with all defaults. */
export type OpenStackOptions = z.infer<typeof openstackOptions>;

/** The parsed options of one request, or the defaults for a cluster without a block of its own. */
export function optionsOf(options: unknown): OpenStackOptions {
  return parseOptions("openstack", openstackOptions, options);
}

/** Whether the network belongs to the cluster, and is created and removed with it. */
export function hasOwnNetwork(options: { network?: string | undefined; subnet?: string | undefined }): boolean {
  return options.network === undefined && options.subnet === undefined;
}

/** The sizes that the file allows for a machine, its own first. */
export function sizesOf({ size, options }: Pick<PlannedMachine, "size" | "options">): readonly string[] {
  const { size: usual, otherSizes } = optionsOf(options);
  return [...new Set([size ?? usual, ...otherSizes])];
}

/** Nova takes 65,535 bytes of base64. */
export const userDataLimit: UserDataLimit = {
  bytes: 49_149,
  cloud: "OpenStack",
  machines: "servers",
  option: "openstack.userData",
};
