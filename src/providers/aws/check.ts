import { checkWith, didYouMean, distinct, optionBlocks } from "../cloud/check.ts";
import type { PlannedMachine, Problem, ProviderSpec } from "../provider.ts";
import { type Image, typesHint } from "./catalog.ts";
import type { Cloud } from "./cloud.ts";
import type { Architecture } from "./images.ts";
import { networkProblems } from "./network/network-problems.ts";
import { optionsOf, userDataLimit, zoneIn } from "./options.ts";
import { quotaProblems } from "./quota-problems.ts";
import type { Shared } from "./shared.ts";
import { instanceType } from "./sizes.ts";

/** Finds everything that would make a creation fail: credentials, zones, sizes, images, networks, user data. */
export async function findProblems(
  cloud: Cloud,
  shared: Shared,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const planned =
    spec.requests.length > 0 ? spec.requests : [{ name: "", group: "", size: undefined, options: spec.options }];
  const userData = optionBlocks(spec).map((options) => ({
    own: optionsOf(options).userData,
    containersReachMetadata: true,
    limit: userDataLimit,
  }));
  return await checkWith(cloud, userData, async () => {
    const offered = await load(cloud, planned, signal);
    const kinds = distinct(planned.map(({ size, options }) => ({ size, options })));
    const problems = (await Promise.all(kinds.map((kind) => problemsOf(cloud, offered, kind, signal)))).flat();
    return [
      ...(problems.length > 0 ? problems : await quotaProblems(cloud, spec, signal)),
      ...(await networkProblems({ client: cloud.client, shared }, spec, signal)),
    ];
  });
}

interface Offered {
  readonly region: string;
  readonly zones: readonly string[];
  readonly architectures: ReadonlyMap<string, Architecture | undefined>;
  readonly offerings: ReadonlyMap<string, readonly string[]>;
}

/** One call per kind of thing; the first runs alone, so that bad credentials are reported once. */
async function load(
  { client, catalog }: Cloud,
  planned: readonly PlannedMachine[],
  signal: AbortSignal,
): Promise<Offered> {
  const region = await client.region(signal);
  const zones = await catalog.zones(signal);
  const types = [...new Set(planned.flatMap(typesOf))];
  const [architectures, offerings] = await Promise.all([
    catalog.architectures(types, signal),
    catalog.offerings(types, signal),
  ]);
  return { region, zones, architectures, offerings };
}

type MachineKind = Pick<PlannedMachine, "size" | "options">;

function typesOf({ size, options }: MachineKind): readonly string[] {
  const { size: usual, otherSizes } = optionsOf(options);
  return [size ?? usual, ...otherSizes].map(instanceType);
}

async function problemsOf(
  cloud: Cloud,
  offered: Offered,
  machine: MachineKind,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const zones = zoneProblems(offered, machine);
  const types = await Promise.all(typesOf(machine).map((type) => typeProblems(cloud, offered, type, signal)));
  const sold = zones.length > 0 || types.flat().length > 0 ? [] : soldProblems(offered, machine);
  return [...zones, ...types.flat(), ...sold, ...(await imageProblems(cloud, offered, machine, signal))];
}

function zoneProblems({ region, zones }: Offered, { options }: MachineKind): readonly Problem[] {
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
  offered: Offered,
  type: string,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  if (offered.architectures.get(type) !== undefined) return [];
  const hint = didYouMean(type, await cloud.catalog.relatives(type, signal), typesHint);
  return [{ message: `there is no size "${type}" for Linux in ${offered.region}`, hint }];
}

/** Reports sizes that no allowed zone offers. */
function soldProblems({ region, offerings }: Offered, machine: MachineKind): readonly Problem[] {
  const allowed = optionsOf(machine.options).zones.map((zone) => zoneIn(region, zone));
  const zonesByType = new Map(typesOf(machine).map((type) => [type, offerings.get(type) ?? []]));
  const isSold = [...zonesByType.values()].some((zones) =>
    zones.some((zone) => allowed.length === 0 || allowed.includes(zone)),
  );
  if (isSold || allowed.length === 0) return [];
  const [[type = "", zones = []] = []] = [...zonesByType];
  return [
    {
      message: `the size ${type} is not available in ${allowed.join(", ")}`,
      hint: zones.length > 0 ? `It is available in ${[...zones].sort().join(", ")}.` : typesHint,
    },
  ];
}

async function imageProblems(
  { catalog }: Cloud,
  { architectures, region }: Offered,
  machine: MachineKind,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const { image: imageName, disk } = optionsOf(machine.options);
  const kinds = [...new Set(typesOf(machine).flatMap((type) => architectures.get(type) ?? []))];
  const found = await Promise.all(
    kinds.map(async (kind) => [kind, await catalog.findImage(imageName, kind, signal)] as const),
  );
  return found.flatMap(([kind, image]) => problemsOfImage({ imageName, disk, region }, kind, image));
}

function problemsOfImage(
  { imageName, disk, region }: { readonly imageName: string; readonly disk: number; readonly region: string },
  architecture: Architecture,
  image: Image | undefined,
): readonly Problem[] {
  const others = "Set image to ubuntu-24.04, debian-13, or the id of an AMI in this region.";
  if (!image) return [{ message: `there is no image "${imageName}" for ${architecture} in ${region}`, hint: others }];
  if (image.architecture !== architecture)
    return [
      {
        message: `the image ${imageName} is for ${image.architecture}, but the size is for ${architecture}`,
        hint: "Choose a size and an image with the same architecture.",
      },
    ];
  if (disk >= image.diskGiB) return [];
  return [
    {
      message: `the image ${imageName} needs a disk of ${image.diskGiB} GiB; aws.disk is ${disk}`,
      hint: "Increase aws.disk.",
    },
  ];
}
