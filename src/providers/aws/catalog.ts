import { z } from "zod";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { oldestRelease } from "../cloud/oldest-release.ts";
import type { Machine } from "../provider.ts";
import { codeOf } from "./api/codes.ts";
import type { Client } from "./client.ts";
import { type Architecture, loginOf, ltsImage, ltsRelease, newest, ofNewestLts, searchFor } from "./image-names.ts";

const zonesSchema = z.object({
  AvailabilityZones: z
    .array(z.object({ ZoneName: z.string(), State: z.string(), ZoneType: z.string().default("availability-zone") }))
    .default([]),
});

const typesSchema = z.object({
  InstanceTypes: z
    .array(
      z.object({
        InstanceType: z.string(),
        VCpuInfo: z.object({ DefaultVCpus: z.int().default(0) }).optional(),
        ProcessorInfo: z.object({ SupportedArchitectures: z.array(z.string()).default([]) }).optional(),
      }),
    )
    .default([]),
  NextToken: z.string().optional(),
});

const offeringsSchema = z.object({
  InstanceTypeOfferings: z.array(z.object({ InstanceType: z.string(), Location: z.string() })).default([]),
  NextToken: z.string().optional(),
});

const imagesSchema = z.object({
  Images: z
    .array(
      z.object({
        ImageId: z.string(),
        Name: z.string().default(""),
        CreationDate: z.string().default(""),
        State: z.string().default("available"),
        Architecture: z.string().default("x86_64"),
        RootDeviceName: z.string().default("/dev/sda1"),
        BlockDeviceMappings: z
          .array(
            z.object({
              DeviceName: z.string().optional(),
              Ebs: z.object({ VolumeSize: z.number().optional() }).optional(),
            }),
          )
          .default([]),
      }),
    )
    .default([]),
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
  readonly #images = new Map<string, Promise<Image | undefined>>();
  #release: string | undefined;
  #zones: Promise<readonly string[]> | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  /** The names of the zones that accept new machines. */
  async zones(signal: AbortSignal): Promise<readonly string[]> {
    this.#zones ??= this.#askZones(signal);
    this.#zones.catch(() => {
      this.#zones = undefined;
    });
    return await this.#zones;
  }

  /** The architecture of each of these instance types; `undefined` for one that does not exist or does not run Linux. */
  async architectures(
    types: readonly string[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, Architecture | undefined>> {
    const unknown = [...new Set(types)].filter((type) => !this.#architectures.has(type));
    if (unknown.length > 0) {
      const found = new Map((await this.#askTypes(unknown, signal)).map((one) => [one.InstanceType, one]));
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
    return (await this.#askTypes([`${family}.*`], signal)).map(({ InstanceType }) => InstanceType);
  }

  /** The zones that offer each of these types. */
  async offerings(types: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, readonly string[]>> {
    const input = {
      LocationType: "availability-zone" as const,
      Filters: [{ Name: "instance-type", Values: [...types] }],
    };
    const about = { doing: "list the zones of sizes", action: "DescribeInstanceTypeOfferings" };
    const found = new Map<string, string[]>();
    for (let token: string | undefined; ; ) {
      const page = token === undefined ? {} : { NextToken: token };
      const reply = await this.#client.call(
        offeringsSchema,
        (ec2, options) => ec2.describeInstanceTypeOfferings({ ...input, ...page }, options),
        about,
        signal,
      );
      for (const { InstanceType, Location } of reply.InstanceTypeOfferings)
        found.set(InstanceType, [...(found.get(InstanceType) ?? []), Location]);
      token = reply.NextToken;
      if (token === undefined || token === "") return found;
    }
  }

  /** The image that a name in the cluster file means for an architecture; `undefined` if there is none. */
  async findImage(name: string, architecture: Architecture, signal: AbortSignal): Promise<Image | undefined> {
    const word = name === ltsImage ? (this.#release ?? name) : name;
    const key = word.startsWith("ami-") ? word : `${word} ${architecture}`;
    const known = this.#images.get(key) ?? this.#askImage(word, architecture, signal);
    this.#images.set(key, known);
    known.catch(() => this.#images.delete(key));
    return await known;
  }

  /** The cluster's machines, those of {@link ltsImage} with their release. That name means the oldest one's from then on. */
  async withReleases(machines: readonly Machine[], signal: AbortSignal): Promise<readonly Machine[]> {
    const named = machines.map(async (machine) => {
      if (machine.image !== ltsImage || machine.imageId === undefined) return machine;
      const image = await this.findImage(machine.imageId, "x86_64", signal).catch((error: unknown) => {
        signal.throwIfAborted();
        if (isBeltError(error)) return undefined; // the machine exists all the same
        throw error;
      });
      return { ...machine, release: image && ltsRelease(image.name) };
    });
    const all = await Promise.all(named);
    this.#release ??= oldestRelease(all);
    return all;
  }

  /** The image for machines of an instance type. @throws BeltError `provider.refused` if the type or the image does not exist. */
  async imageFor(word: string, type: string, signal: AbortSignal): Promise<Image> {
    const architecture = (await this.architectures([type], signal)).get(type);
    if (architecture === undefined)
      throw new BeltError("provider.refused", `EC2 has no instance type "${type}" in this region`, { hint: typesHint });
    const image = await this.findImage(word, architecture, signal);
    if (image) return image;
    throw new BeltError("provider.refused", `there is no image "${word}" for ${architecture} in this region`, {
      hint: "Set image in the aws block of the cluster file to ubuntu-24.04, debian-13, or the id of an AMI in this region.",
    });
  }

  async #askZones(signal: AbortSignal): Promise<readonly string[]> {
    const about = { doing: "list the zones of the region", action: "DescribeAvailabilityZones" };
    const reply = await this.#client.call(
      zonesSchema,
      (ec2, options) => ec2.describeAvailabilityZones({}, options),
      about,
      signal,
    );
    return reply.AvailabilityZones.filter(
      ({ State, ZoneType }) => State === "available" && ZoneType === "availability-zone",
    )
      .map(({ ZoneName }) => ZoneName)
      .sort();
  }

  async #askTypes(
    types: readonly string[],
    signal: AbortSignal,
  ): Promise<z.infer<typeof typesSchema>["InstanceTypes"]> {
    const about = { doing: "list sizes", action: "DescribeInstanceTypes" };
    const input = { Filters: [{ Name: "instance-type", Values: [...types] }], MaxResults: 100 };
    const found: z.infer<typeof typesSchema>["InstanceTypes"] = [];
    for (let token: string | undefined; ; ) {
      const page = token === undefined ? {} : { NextToken: token };
      const reply = await this.#client.call(
        typesSchema,
        (ec2, options) => ec2.describeInstanceTypes({ ...input, ...page }, options),
        about,
        signal,
      );
      found.push(...reply.InstanceTypes);
      token = reply.NextToken;
      if (token === undefined || token === "") return found;
    }
  }

  async #askImage(word: string, architecture: Architecture, signal: AbortSignal): Promise<Image | undefined> {
    const search = searchFor(word, architecture);
    const about = { doing: `find the image ${word}`, action: "DescribeImages" };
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
    const reply = await this.#client
      .call(imagesSchema, (ec2, options) => ec2.describeImages(input, options), about, signal)
      .catch((error: unknown) => {
        if (/^InvalidAMIID/.test(codeOf(error) ?? "")) return { Images: [] };
        throw error;
      });
    const images = reply.Images.map(imageOf);
    return newest(word === ltsImage ? ofNewestLts(images) : images);
  }
}

/** The page that lists sizes. */
export const typesHint = "https://aws.amazon.com/ec2/instance-types lists them all.";

function imageOf(image: z.infer<typeof imagesSchema>["Images"][number]): Image {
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
