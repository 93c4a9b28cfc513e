import { z } from "zod";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { Cache } from "../cloud/api/cache.ts";
import { unless, unlessCode } from "../cloud/api/fault.ts";
import { oldestRelease } from "../cloud/catalog.ts";
import type { Machine } from "../provider.ts";
import type { Client } from "./api/client.ts";
import { type Architecture, loginOf, ltsImage, ltsRelease, newest, ofNewestLts, searchFor } from "./images.ts";

const zoneSchema = z.object({
  ZoneName: z.string(),
  State: z.string(),
  ZoneType: z.string().default("availability-zone"),
});

const typeSchema = z.object({
  InstanceType: z.string(),
  VCpuInfo: z.object({ DefaultVCpus: z.int().default(0) }).optional(),
  ProcessorInfo: z.object({ SupportedArchitectures: z.array(z.string()).default([]) }).optional(),
});

const offeringSchema = z.object({ InstanceType: z.string(), Location: z.string() });

const deviceSchema = z.object({
  DeviceName: z.string().optional(),
  Ebs: z.object({ VolumeSize: z.number().optional() }).optional(),
});

const imageSchema = z.object({
  ImageId: z.string(),
  Name: z.string().default(""),
  CreationDate: z.string().default(""),
  Architecture: z.string().default("x86_64"),
  RootDeviceName: z.string().default("/dev/sda1"),
  BlockDeviceMappings: z.array(deviceSchema).default([]),
});

/** An image to create machines from. */
export interface Image {
  readonly id: string;
  readonly name: string;
  readonly createdAt: string;
  readonly architecture: string;
  readonly rootDevice: string;
  /** The minimum disk size. */
  readonly diskGiB: number;
  /** The user to log in as. */
  readonly user: string;
}

/** What the region offers; each item is requested once. */
export class Catalog {
  readonly #client: Client;
  readonly #architectures = new Map<string, Architecture | undefined>();
  readonly #cores = new Map<string, number>();
  readonly #images = new Cache<Image | undefined>();
  readonly #zones = new Cache<readonly z.infer<typeof zoneSchema>[]>();
  #release: string | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  /** The names of the zones that accept new machines. */
  async zones(signal: AbortSignal): Promise<readonly string[]> {
    const listing = { key: "AvailabilityZones", item: zoneSchema, doing: "list the zones of the region" };
    const all = await this.#zones.get("", () => this.#client.list("describeAvailabilityZones", {}, listing, signal));
    const open = all.filter(({ State, ZoneType }) => State === "available" && ZoneType === "availability-zone");
    return open.map(({ ZoneName }) => ZoneName).sort();
  }

  /** The architecture of each of these instance types; `undefined` for one that does not exist or does not run Linux. */
  async architectures(
    types: readonly string[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, Architecture | undefined>> {
    const unknown = [...new Set(types)].filter((type) => !this.#architectures.has(type));
    if (unknown.length > 0) {
      const found = new Map((await this.#readTypes(unknown, signal)).map((one) => [one.InstanceType, one]));
      for (const type of unknown) {
        const supported = found.get(type)?.ProcessorInfo?.SupportedArchitectures ?? [];
        const architecture = (["x86_64", "arm64"] as const).find((one) => supported.includes(one));
        this.#architectures.set(type, architecture);
        this.#cores.set(type, found.get(type)?.VCpuInfo?.DefaultVCpus ?? 0);
      }
    }
    return new Map(types.map((type) => [type, this.#architectures.get(type)]));
  }

  /** The number of vCPUs of each of these instance types. */
  async cores(types: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, number>> {
    await this.architectures(types, signal);
    return this.#cores;
  }

  /** The instance types in the same family as an unknown type. */
  async relatives(type: string, signal: AbortSignal): Promise<readonly string[]> {
    const [family = ""] = type.split(".");
    return (await this.#readTypes([`${family}.*`], signal)).map(({ InstanceType }) => InstanceType);
  }

  /** The zones that offer each of these types. */
  async offerings(types: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, readonly string[]>> {
    const input = {
      LocationType: "availability-zone" as const,
      Filters: [{ Name: "instance-type", Values: [...types] }],
    };
    const listing = {
      key: "InstanceTypeOfferings",
      item: offeringSchema,
      doing: "list the zones that offer each instance type",
    };
    const all = await this.#client.list("describeInstanceTypeOfferings", input, listing, signal);
    return new Map(
      types.map((type) => [type, all.flatMap((one) => (one.InstanceType === type ? [one.Location] : []))]),
    );
  }

  /** The image that a name in the cluster file means for an architecture; `undefined` if there is none. */
  async findImage(name: string, architecture: Architecture, signal: AbortSignal): Promise<Image | undefined> {
    const imageName = name === ltsImage ? (this.#release ?? name) : name;
    const key = imageName.startsWith("ami-") ? imageName : `${imageName} ${architecture}`;
    return await this.#images.get(key, () => this.#readImage(imageName, architecture, signal));
  }

  /** The cluster's machines, those of {@link ltsImage} with their release. That name means the oldest one's from then on. */
  async withReleases(machines: readonly Machine[], signal: AbortSignal): Promise<readonly Machine[]> {
    const named = machines.map(async (machine) => {
      if (machine.image !== ltsImage || machine.imageId === undefined) return machine;
      // The machine exists, even if its image cannot be read.
      const image = await this.findImage(machine.imageId, "x86_64", signal).catch(
        unless((error) => !signal.aborted && isBeltError(error)),
      );
      return { ...machine, release: image && ltsRelease(image.name) };
    });
    const all = await Promise.all(named);
    this.#release ??= oldestRelease(all);
    return all;
  }

  /** The image for machines of an instance type. @throws BeltError `provider.refused` if the type or the image does not exist. */
  async imageFor(imageName: string, type: string, signal: AbortSignal): Promise<Image> {
    const architecture = (await this.architectures([type], signal)).get(type);
    if (architecture === undefined)
      throw new BeltError("provider.refused", `EC2 has no instance type "${type}" in this region`, { hint: typesHint });
    const image = await this.findImage(imageName, architecture, signal);
    if (image) return image;
    throw new BeltError("provider.refused", `there is no image "${imageName}" for ${architecture} in this region`, {
      hint: "Set image in the aws block of the cluster file to ubuntu-24.04, debian-13, or the id of an AMI in this region.",
    });
  }

  #readTypes(types: readonly string[], signal: AbortSignal): Promise<readonly z.infer<typeof typeSchema>[]> {
    const input = { Filters: [{ Name: "instance-type", Values: [...types] }], MaxResults: 100 };
    const listing = { key: "InstanceTypes", item: typeSchema, doing: "list sizes" };
    return this.#client.list("describeInstanceTypes", input, listing, signal);
  }

  async #readImage(imageName: string, architecture: Architecture, signal: AbortSignal): Promise<Image | undefined> {
    const search = searchFor(imageName, architecture);
    const listing = { key: "Images", item: imageSchema, doing: `find the image ${imageName}` };
    const input =
      search.kind === "id"
        ? { ImageIds: [search.id] }
        : {
            Owners: [search.owner],
            Filters: [
              { Name: "name", Values: [search.name] },
              { Name: "architecture", Values: [architecture] },
              { Name: "state", Values: ["available"] },
            ],
          };
    const found = await this.#client.list("describeImages", input, listing, signal).catch(unlessCode(/^InvalidAMIID/));
    const images = (found ?? []).map(imageOf);
    return newest(imageName === ltsImage ? ofNewestLts(images) : images);
  }
}

/** The page that lists sizes. */
export const typesHint = "https://aws.amazon.com/ec2/instance-types lists all instance types.";

function imageOf(image: z.infer<typeof imageSchema>): Image {
  const root = image.BlockDeviceMappings.find(({ DeviceName }) => DeviceName === image.RootDeviceName);
  return {
    id: image.ImageId,
    name: image.Name,
    createdAt: image.CreationDate,
    architecture: image.Architecture,
    rootDevice: image.RootDeviceName,
    diskGiB: root?.Ebs?.VolumeSize ?? 0,
    user: loginOf(image.Name),
  };
}
