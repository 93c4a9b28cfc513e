import { z } from "zod";
import { addressesOption } from "../cloud/addresses.ts";
import { sizeByTiers } from "../cloud/catalog.ts";
import { commonOptions, otherSizesOption, privateRange, reachesMetadata } from "../cloud/options.ts";
import type { UserDataLimit } from "../cloud/user-data.ts";
import { parseOptions } from "../parse-options.ts";
import type { PlannedMachine } from "../provider.ts";
import { defaultImage, isImageName } from "./images.ts";
import { type Tag, tagPrefix } from "./tags.ts";

const size = z.string().regex(/^[a-z0-9][a-z0-9.-]{0,63}$/i, { error: "must be an instance type such as t3.small" });

const tagText = z.string().regex(/^[\p{L}\p{N}\s_.:/=+@-]*$/u, {
  error: "may contain letters, digits, spaces and _ . : / = + @ -",
});

/** The size of machines if the cluster file names none. */
const defaultSize = "t3.small";
/** Its fallbacks: as much memory, on other hardware. */
export const defaultFallbacks: readonly string[] = ["t3a.small", "t2.small"];

/** The `aws` block of a cluster file. */
export const awsOptions = z
  .strictObject({
    region: z
      .string()
      .regex(/^[a-z]{2,}(-[a-z]+)+-\d+$/, { error: "must be a region such as us-east-1" })
      .optional()
      .describe("The region. A swarm stays within one region. Default: from AWS_REGION or the profile."),
    profile: z
      .string()
      .min(1)
      .optional()
      .describe("The profile in ~/.aws/config with the credentials. Default: AWS_PROFILE, then the SDK's own lookup."),
    zones: z
      .array(z.string().regex(/^[a-z0-9-]+$/, { error: "must be a zone such as a or us-east-1a" }))
      .default([])
      .describe(
        "The allowed zones, in order of preference, for machines whose group sets no zones. Default: managers are spread across the region's zones, and other machines use any zone.",
      ),
    size: size
      .default(defaultSize)
      .describe("The default size of machines: an instance type, or an amount of memory such as 2gb."),
    otherSizes: otherSizesOption(size, defaultFallbacks),
    image: z
      .string()
      .refine(isImageName, { error: "must be ubuntu-24.04, debian-13, or the id of an AMI" })
      .default(defaultImage)
      .describe(
        "The image that machines are created from: ubuntu-24.04, debian-13 or another release, or the id of an AMI.",
      ),
    disk: z.int().min(8).max(16_384).default(20).describe("The disk size of each machine in GiB (gp3)."),
    vpc: z
      .string()
      .regex(/^(default|vpc-[0-9a-f]+)$/, { error: "must be the id of a VPC, or default" })
      .optional()
      .describe("An existing VPC: its id, or the word default. If unset, belt creates a VPC for the cluster."),
    subnets: z
      .array(z.string().regex(/^subnet-[0-9a-f]+$/, { error: "must be the id of a subnet" }))
      .default([])
      .describe("Existing subnets, at most one per zone. Default: the subnets of the VPC."),
    // Source: Amazon VPC's user guide: to /28; a sixteenth per zone must be large enough for a swarm.
    ipRange: privateRange(22, "10.200.0.0/16")
      .default("10.200.0.0/16")
      .describe("The address range of the cluster's own VPC; each zone's subnet gets a sixteenth of the range."),
    publicAddress: commonOptions.publicAddress,
    addresses: addressesOption,
    securityGroups: z
      .array(z.string().regex(/^sg-[0-9a-f]+$/, { error: "must be the id of a security group" }))
      .max(3)
      .default([])
      .describe(
        "Existing security groups to attach to each machine, in addition to the cluster's own. They must be in the VPC that vpc or subnets selects.",
      ),
    // Source: IAM's user guide, names of instance profiles.
    instanceProfile: z
      .string()
      .regex(/^(arn:aws[a-z-]*:iam::\d{12}:instance-profile\/)?[\w+=,.@/-]{1,128}$/, {
        error: "must be the name or the ARN of an instance profile",
      })
      .optional()
      .describe(
        "The IAM instance profile of machines, by name or ARN. Containers get its credentials only with containersReachMetadata.",
      ),
    spot: z
      .boolean()
      .default(false)
      .describe("Whether to use spot instances, which are cheaper but can be reclaimed at any time."),
    tags: z
      .record(tagText.min(1).max(128), tagText.max(256))
      .default({})
      .describe("Additional tags for everything that beltkit creates."),
    userData: commonOptions.userData,
    containersReachMetadata: reachesMetadata("which serves the user data and other details of the instance"),
  })
  .superRefine((options, context) => {
    const issue = (path: PropertyKey[], message: string) => context.addIssue({ code: "custom", path, message });
    for (const key of Object.keys(options.tags))
      if (/^aws:/i.test(key) || key.startsWith(tagPrefix) || key === "Name")
        issue(["tags", key], `must not be Name, or begin with aws: or ${tagPrefix}`);
    if (options.securityGroups.length > 0 && options.vpc === undefined && options.subnets.length === 0)
      issue(["securityGroups"], "requires vpc or subnets to be set, because security groups belong to a VPC");
    if (!options.publicAddress && options.vpc === undefined && options.subnets.length === 0)
      issue(
        ["publicAddress"],
        "can be false only if vpc or subnets is set: in the VPC that belt creates, machines need a public address to reach the internet",
      );
  });

/** The parsed `aws` block, with all defaults. */
export type AwsOptions = z.infer<typeof awsOptions>;

/** The parsed options of one request, or the defaults for a cluster without a block of its own. */
export function optionsOf(options: unknown): AwsOptions {
  return parseOptions("aws", awsOptions, options);
}

/** The instance types that the file allows for a machine, its own first. */
export function typesOf({ size, options }: Pick<PlannedMachine, "size" | "options">): readonly string[] {
  const { size: usual, otherSizes } = optionsOf(options);
  return [...new Set([size ?? usual, ...otherSizes].map(instanceType))];
}

/** The user's own tags. */
export function ownTags(options: unknown): readonly Tag[] {
  return Object.entries(optionsOf(options).tags).map(([Key, Value]) => ({ Key, Value }));
}

/** Whether the network belongs to the cluster, and is created and removed with it. */
export function hasOwnVpc({ vpc, subnets }: AwsOptions): boolean {
  return vpc === undefined && subnets.length === 0;
}

/** A zone's full name: `a` stands for the region's zone a. */
export function zoneIn(region: string, zone: string): string {
  return /^[a-z]$/.test(zone) ? `${region}${zone}` : zone;
}

/** 16 KiB before encoding. Source: EC2's user guide, user data. */
export const userDataLimit: UserDataLimit = {
  bytes: 16_384,
  cloud: "EC2",
  machines: "instances",
  option: "aws.userData",
};

/** The instance type of a size. For an amount of memory, as belt and docker-machine did: what EC2 sells for them today. */
export const instanceType = sizeByTiers([
  [512, "t3.nano"],
  [1024, "t3.micro"],
  [2048, "t3.small"],
  [4096, "t3.medium"],
  [8192, "t3.large"],
  [16_384, "t3.xlarge"],
  [32_768, "t3.2xlarge"],
  [65_536, "m7i.4xlarge"],
]);
