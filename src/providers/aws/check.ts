import { isBeltError } from "../../util/errors.ts";
import { nearest } from "../../util/text/nearest.ts";
import { userDataProblems } from "../cloud/user-data-problems.ts";
import type { PlannedMachine, Problem, ProviderSpec } from "../provider.ts";
import { type Image, typesHint } from "./catalog.ts";
import type { Cloud } from "./cloud.ts";
import type { Architecture } from "./image-names.ts";
import { networkProblems } from "./network/network-problems.ts";
import type { SharedInfrastructure } from "./network/shared.ts";
import { optionsOf, userDataLimit, zoneIn } from "./options.ts";
import { quotaProblems } from "./quota-problems.ts";
import { instanceType } from "./sizes.ts";

/** Finds everything that would make a creation fail: credentials, zones, sizes, images, networks, user data. */
export async function findProblems(
  cloud: Cloud,
  ground: SharedInfrastructure,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const planned =
    spec.requests.length > 0 ? spec.requests : [{ name: "", group: "", size: undefined, options: spec.options }];
  const local = planned.flatMap(({ options }) => {
    const { userData: own } = optionsOf(options);
    return userDataProblems({ own, containersReachMetadata: true, limit: userDataLimit }, cloud.env);
  });
  try {
    const world = await look(cloud, planned, signal);
    const problems = await Promise.all(
      distinct(planned.map(({ size, options }) => ({ size, options }))).map((machine) =>
        problemsOf(cloud, world, machine, signal),
      ),
    );
    return distinct([
      ...local,
      ...problems.flat(),
      ...(problems.flat().length > 0 ? [] : await quotaProblems(cloud, spec, signal)),
      ...(await networkProblems({ client: cloud.client, ground }, spec, signal)),
    ]);
  } catch (error) {
    if (!isBeltError(error, "provider.requirements")) throw error;
    return distinct([{ message: error.message, hint: error.hint ?? "" }, ...local]);
  }
}

interface World {
  readonly region: string;
  readonly zones: readonly string[];
  readonly architectures: ReadonlyMap<string, Architecture | undefined>;
  readonly offerings: ReadonlyMap<string, readonly string[]>;
}

/** One call per kind of thing; the first runs alone, so that bad credentials are reported once. */
async function look(
  { client, catalog }: Cloud,
  planned: readonly PlannedMachine[],
  signal: AbortSignal,
): Promise<World> {
  const region = await client.region(signal);
  const zones = await catalog.zones(signal);
  const types = [...new Set(planned.flatMap(typesOf))];
  const [architectures, offerings] = await Promise.all([
    catalog.architectures(types, signal),
    catalog.offerings(types, signal),
  ]);
  return { region, zones, architectures, offerings };
}

type Wanted = Pick<PlannedMachine, "size" | "options">;

function typesOf({ size, options }: Wanted): readonly string[] {
  const { size: usual, otherSizes } = optionsOf(options);
  return [size ?? usual, ...otherSizes].map(instanceType);
}

async function problemsOf(
  cloud: Cloud,
  world: World,
  wanted: Wanted,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const zones = zoneProblems(world, wanted);
  const types = await Promise.all(typesOf(wanted).map((type) => typeProblems(cloud, world, type, signal)));
  const sold = zones.length > 0 || types.flat().length > 0 ? [] : soldProblems(world, wanted);
  return [...zones, ...types.flat(), ...sold, ...(await imageProblems(cloud, world, wanted, signal))];
}

function zoneProblems({ region, zones }: World, { options }: Wanted): readonly Problem[] {
  const unknown = optionsOf(options)
    .zones.map((zone) => zoneIn(region, zone))
    .filter((zone) => !zones.includes(zone));
  return unknown.map((zone) => ({
    message: `${region} has no zone ${zone} that accepts new machines`,
    hint: `Choose one of ${zones.join(", ")}.`,
  }));
}

async function typeProblems(
  cloud: Cloud,
  world: World,
  type: string,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  if (world.architectures.get(type) !== undefined) return [];
  const near = nearest(type, await cloud.catalog.relatives(type, signal));
  const hint = near === undefined ? typesHint : `Did you mean ${near}? ${typesHint}`;
  return [{ message: `there is no size "${type}" for Linux in ${world.region}`, hint }];
}

/** Reports sizes that no allowed zone offers. */
function soldProblems({ region, offerings }: World, wanted: Wanted): readonly Problem[] {
  const allowed = optionsOf(wanted.options).zones.map((zone) => zoneIn(region, zone));
  const places = new Map(typesOf(wanted).map((type) => [type, offerings.get(type) ?? []]));
  const isSold = [...places.values()].some((zones) =>
    zones.some((zone) => allowed.length === 0 || allowed.includes(zone)),
  );
  if (isSold || allowed.length === 0) return [];
  const [[type = "", zones = []] = []] = [...places];
  return [
    {
      message: `the size ${type} is not available in ${allowed.join(", ")}`,
      hint: zones.length > 0 ? `It is available in ${[...zones].sort().join(", ")}.` : typesHint,
    },
  ];
}

async function imageProblems(
  { catalog }: Cloud,
  { architectures, region }: World,
  wanted: Wanted,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const { image: word, disk } = optionsOf(wanted.options);
  const kinds = [...new Set(typesOf(wanted).flatMap((type) => architectures.get(type) ?? []))];
  const found = await Promise.all(
    kinds.map(async (kind) => [kind, await catalog.findImage(word, kind, signal)] as const),
  );
  return found.flatMap(([kind, image]) => problemsOfImage({ word, disk, region }, kind, image));
}

function problemsOfImage(
  { word, disk, region }: { readonly word: string; readonly disk: number; readonly region: string },
  architecture: Architecture,
  image: Image | undefined,
): readonly Problem[] {
  const others = "Set image to ubuntu-24.04, debian-13, or the id of an AMI in this region.";
  if (!image) return [{ message: `there is no image "${word}" for ${architecture} in ${region}`, hint: others }];
  if (image.architecture !== architecture)
    return [
      {
        message: `the image ${word} is for ${image.architecture}, but the size is for ${architecture}`,
        hint: "Choose a size and an image with the same architecture.",
      },
    ];
  if (disk >= image.diskGiB) return [];
  return [
    {
      message: `the image ${word} needs a disk of ${image.diskGiB} GiB; aws.disk is ${disk}`,
      hint: "Increase aws.disk.",
    },
  ];
}

function distinct<T>(items: readonly T[]): readonly T[] {
  return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];
}
