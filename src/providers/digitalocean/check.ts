import { isBeltError } from "../../util/errors.ts";
import { nearest } from "../../util/text/nearest.ts";
import { firewallProblems } from "../cloud/existing-firewalls.ts";
import { poolProblems } from "../cloud/pools.ts";
import { reservesAddress } from "../cloud/reserved.ts";
import { subnetProblems } from "../cloud/subnet-room.ts";
import { userDataProblems } from "../cloud/user-data-problems.ts";
import type { PlannedMachine, Problem, ProviderSpec } from "../provider.ts";
import {
  type Account,
  countDroplets,
  findImage,
  type Image,
  listRegions,
  type Region,
  readAccount,
  type Size,
} from "./catalog.ts";
import type { Cloud } from "./cloud.ts";
import { findGiven } from "./network/existing-firewalls.ts";
import type { Vpcs } from "./network/vpcs.ts";
import { type DigitaloceanOptions, optionsOf } from "./options.ts";
import { sizeSlug } from "./sizes.ts";
import { always } from "./user-data.ts";

const slugsHint = "https://slugs.do-api.dev lists them all.";

/** Finds everything that would make a creation fail: the token, the account's limit, regions, sizes, images, user data. */
export async function findProblems(
  { cloud, vpcs }: { readonly cloud: Cloud; readonly vpcs: Vpcs },
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const all = spec.requests.length > 0 ? spec.requests.map(({ options }) => options) : [spec.options];
  const blocks = distinct(all.map(optionsOf));
  const local = distinct(
    blocks.flatMap(({ userData: own, containersReachMetadata }) =>
      userDataProblems({ ...always, own, containersReachMetadata }, cloud.env),
    ),
  );
  try {
    const world = await look(cloud, blocks, signal);
    const problems = [
      ...accountProblems(world, await countNew(cloud, world, spec, signal)),
      ...addressProblems(world, spec),
      ...blocks.flatMap(({ region }) => regionProblems(world, region)),
      ...spec.requests.flatMap((request) => sizeProblems(world, request)),
      ...spec.requests.flatMap((request) => imageProblems(world, request)),
      ...roomProblems(spec, blocks),
      ...(await networkProblems(vpcs, spec, blocks, signal)),
      ...firewallProblems((await findGiven(cloud.client, spec, signal)).missing, "digitalocean.firewalls"),
    ];
    return [...local, ...distinct(problems)];
  } catch (error) {
    if (!isBeltError(error, "provider.requirements")) throw error;
    return [{ message: error.message, hint: error.hint ?? "" }, ...local];
  }
}

/** What DigitalOcean chooses for a VPC without a range is this large. Source: its API reference, VPCs. */
const usualRange = "10.0.0.0/20";

/** Reports droplets that the cluster's own VPC has no addresses for. */
function roomProblems({ requests }: ProviderSpec, [options]: readonly DigitaloceanOptions[]): readonly Problem[] {
  if (options === undefined || options.vpc !== undefined) return [];
  const hint = "Set a larger digitalocean.ipRange for a new cluster, such as 10.10.0.0/16.";
  return subnetProblems(requests.length, { range: options.ipRange ?? usualRange, reserved: 2, hint });
}

/** Reports networks that overlap the swarm's pools; without pools in the file, nothing is asked. */
async function networkProblems(
  vpcs: Vpcs,
  spec: ProviderSpec,
  blocks: readonly DigitaloceanOptions[],
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  if (spec.pools.length === 0) return [];
  const { clusterId, clusterName } = spec;
  const ranges = await Promise.all(blocks.map((options) => vpcs.rangeFor({ clusterId, clusterName, options }, signal)));
  return poolProblems(
    spec,
    ranges.filter((range) => range !== undefined),
  );
}

interface World {
  readonly account: Account;
  readonly droplets: number;
  readonly regions: readonly Region[];
  readonly sizes: readonly Size[];
  readonly images: ReadonlyMap<string, Image | undefined>;
}

/** One call per kind of thing; the first runs alone, so that a bad token is reported once. */
async function look(
  { client, sizes: allSizes }: Cloud,
  blocks: readonly DigitaloceanOptions[],
  signal: AbortSignal,
): Promise<World> {
  const account = await readAccount(client, signal);
  const names = [...new Set(blocks.map(({ image }) => image))];
  const [droplets, regions, sizes, images] = await Promise.all([
    countDroplets(client, signal),
    listRegions(client, signal),
    allSizes(signal),
    Promise.all(names.map(async (name) => [name, await findImage(client, name, signal)] as const)),
  ]);
  return { account, droplets, regions, sizes, images: new Map(images) };
}

/** How many of the requests are for new droplets; looked up only if that decides whether the account's limit is exceeded. */
async function countNew(
  { inventory }: Cloud,
  { account, droplets }: World,
  { clusterId, requests }: ProviderSpec,
  signal: AbortSignal,
): Promise<number> {
  if (droplets + requests.length <= account.droplet_limit) return requests.length;
  const there = new Set((await inventory.list(clusterId, signal)).map(({ name }) => name));
  return requests.filter(({ name }) => !there.has(name)).length;
}

function accountProblems({ account, droplets }: World, wanted: number): readonly Problem[] {
  if (account.status === "locked") {
    const why = account.status_message ? `: ${account.status_message}` : "";
    return [
      {
        message: `the DigitalOcean account is locked${why}`,
        hint: "Sign in at https://cloud.digitalocean.com and follow the instructions there.",
      },
    ];
  }
  if (wanted === 0 || droplets + wanted <= account.droplet_limit) return [];
  return [
    {
      message: `the account has ${droplets} droplets and a limit of ${account.droplet_limit}; this needs ${wanted} more`,
      hint: "Ask for a higher limit at https://cloud.digitalocean.com/account/team/droplet_limit_increase, or name fewer machines in the cluster file.",
    },
  ];
}

/** Reports more managers with reserved addresses than the account may have such addresses, whoever uses them. */
function addressProblems({ account }: World, { requests }: ProviderSpec): readonly Problem[] {
  const wanted = requests.filter((request) => reservesAddress(request, optionsOf(request.options))).length;
  const most = account.floating_ip_limit ?? wanted;
  if (wanted <= most) return [];
  return [
    {
      message: `the account has a limit of ${most} reserved IPs; ${wanted} managers are to have one`,
      hint: "Ask for a higher limit in the control panel, or remove addresses from the digitalocean block of the cluster file.",
    },
  ];
}

function regionProblems({ regions }: World, slug: string): readonly Problem[] {
  const region = regions.find((one) => one.slug === slug);
  if (region?.available) return [];
  const open = regions.filter(({ available }) => available).map((one) => one.slug);
  const near = nearest(slug, open);
  const hint =
    region === undefined && near !== undefined ? `Did you mean ${near}?` : `Choose one of ${open.join(", ")}.`;
  return [{ message: region ? `the region ${slug} accepts no new droplets` : `there is no region "${slug}"`, hint }];
}

function sizeProblems({ sizes, regions }: World, request: PlannedMachine): readonly Problem[] {
  const options = optionsOf(request.options);
  const slug = sizeSlug(request.size ?? options.size);
  const size = sizes.find((one) => one.slug === slug);
  if (!size) {
    const near = nearest(
      slug,
      sizes.map((one) => one.slug),
    );
    return [
      {
        message: `there is no size "${slug}"`,
        hint: near === undefined ? slugsHint : `Did you mean ${near}? ${slugsHint}`,
      },
    ];
  }
  const isHere = size.available && size.regions.includes(options.region);
  if (isHere || !regions.some((region) => region.slug === options.region && region.available)) return [];
  if (!size.available) return [{ message: `the size ${slug} is no longer available`, hint: slugsHint }];
  return [
    {
      message: `the size ${slug} is not available in ${options.region}`,
      hint: `It is available in ${size.regions.join(", ")}.`,
    },
  ];
}

function imageProblems({ images, sizes }: World, request: PlannedMachine): readonly Problem[] {
  const options = optionsOf(request.options);
  const { image: name, region } = options;
  const image = images.get(name);
  if (!image) return [{ message: `there is no image "${name}"`, hint: slugsHint }];
  if (image.regions.length > 0 && !image.regions.includes(region))
    return [
      {
        message: `the image ${name} is not available in ${region}`,
        hint: `It is available in ${image.regions.join(", ")}.`,
      },
    ];
  const slug = sizeSlug(request.size ?? options.size);
  const disk = sizes.find((one) => one.slug === slug)?.disk;
  const least = image.min_disk_size ?? 0;
  if (disk === undefined || disk >= least) return [];
  return [
    {
      message: `the image ${name} needs a disk of ${least} GiB; ${slug} has ${disk}`,
      hint: "Choose a larger size.",
    },
  ];
}

function distinct<T>(items: readonly T[]): readonly T[] {
  return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];
}
