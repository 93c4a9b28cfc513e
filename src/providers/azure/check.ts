import { isBeltError } from "../../util/errors.ts";
import { nearest } from "../../util/text/nearest.ts";
import { poolProblems } from "../cloud/pools.ts";
import { subnetProblems } from "../cloud/subnet-room.ts";
import { userDataProblems } from "../cloud/user-data-problems.ts";
import { hasSeveralManagers, isKeptApart } from "../cloud/zones.ts";
import type { PlannedMachine, Problem, ProviderSpec } from "../provider.ts";
import { candidatesFor, sizesFor } from "./candidates.ts";
import { type Quota, type Size, sizeNamed } from "./catalog.ts";
import type { Cloud } from "./cloud.ts";
import { imageFor } from "./images.ts";
import type { Tenant } from "./locations.ts";
import { givenGroupPlace } from "./network/network-names.ts";
import { findSubnet, noSubnet } from "./network/networks.ts";
import { hasSecurityGroup } from "./network/security-groups.ts";
import { type AzureOptions, optionsOf, rangeOf, userDataLimit } from "./options.ts";
import { findGroup, noGroup } from "./resource-groups.ts";

/** Finds everything that would make a creation fail: credentials, location, sizes, zones, quotas, images, existing resources. */
export async function findProblems(cloud: Cloud, spec: ProviderSpec, signal: AbortSignal): Promise<readonly Problem[]> {
  const all = spec.requests.length > 0 ? spec.requests.map(({ options }) => options) : [spec.options];
  const blocks = distinct(all.map(optionsOf));
  const local = distinct(
    blocks.flatMap(({ userData: own, containersReachMetadata }) =>
      userDataProblems({ own, containersReachMetadata, limit: userDataLimit }, cloud.env),
    ),
  );
  try {
    const options = optionsOf(all[0]);
    const sizes = await cloud.catalog.sizes(options.location, signal);
    if (sizes.length === 0) return [...local, noLocation(options.location)];
    const [quotas, there, images] = await Promise.all([
      cloud.catalog.quotas(options.location, signal),
      placeProblems(cloud, { ...spec, options: all[0] }, options, signal),
      imageProblems(cloud, options, sizes, signal),
    ]);
    const machines = spec.requests.flatMap((request) => sizeProblems(sizes, request));
    const room = machines.length > 0 ? [] : await roomProblems(cloud, { quotas, sizes }, spec, signal);
    return [...local, ...distinct([...there, ...machines, ...images, ...room])];
  } catch (error) {
    if (!isBeltError(error, "provider.requirements")) throw error;
    return [{ message: error.message, hint: error.hint ?? "" }, ...local];
  }
}

function noLocation(location: string): Problem {
  return {
    message: `Azure has no location "${location}" with machines`,
    hint: "`az account list-locations --query '[].name' -o tsv` lists the locations.",
  };
}

/** Reports the user's own resources that the file names but that do not exist, and a network that overlaps the swarm's pools. */
async function placeProblems(
  { client, places }: Cloud,
  tenant: Tenant & Pick<ProviderSpec, "pools" | "requests">,
  options: AzureOptions,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const { resourceGroup, subnet } = options;
  const problems: Problem[] = [];
  if (resourceGroup !== undefined && !(await findGroup(client, resourceGroup, signal)))
    problems.push(asProblem(noGroup(resourceGroup)));
  const given = givenGroupPlace(tenant);
  if (given && !(await hasSecurityGroup(client, given, signal)))
    problems.push({
      message: `there is no security group ${given.resourceGroup}/${given.name}`,
      hint: "Correct azure.securityGroup.",
    });
  const found = subnet === undefined ? undefined : await findSubnet(client, tenant, places.groupFor(tenant), signal);
  if (subnet !== undefined && !found) return [...problems, asProblem(noSubnet(subnet))];
  const closed = tenant.requests.some((request) => !optionsOf(request.options).publicAddress);
  if (found && !found.hasWayOut && closed) problems.push(noWayOut(subnet ?? ""));
  const range = found?.range ?? rangeOf(options);
  // Source: Azure's documentation, Virtual Network FAQ: the first four addresses of a subnet and the last one.
  const hint = "Set a larger azure.ipRange for a new cluster, or azure.subnet to a larger subnet.";
  const full = subnetProblems(tenant.requests.length, { range, reserved: 5, hint });
  return [...problems, ...full, ...poolProblems(tenant, [range])];
}

/** Machines need the internet to install an engine. */
function noWayOut(subnet: string): Problem {
  return {
    message: `machines without public addresses have no way out of the subnet ${subnet} to the internet: it is private and has neither a NAT gateway nor routes of its own`,
    hint: "Add a NAT gateway to the subnet, choose another one, or set publicAddress: true.",
  };
}

async function imageProblems(
  { catalog }: Cloud,
  { image, location }: AzureOptions,
  [size]: readonly Size[],
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  if (!size) return [];
  try {
    await imageFor(catalog, { image, location }, size, signal);
    return [];
  } catch (error) {
    if (isBeltError(error, "provider.refused")) return [asProblem(error)];
    throw error;
  }
}

function asProblem({ message, hint = "" }: { readonly message: string; readonly hint?: string | undefined }): Problem {
  return { message, hint };
}

function sizeProblems(sizes: readonly Size[], request: PlannedMachine): readonly Problem[] {
  const { location, zones } = optionsOf(request.options);
  const hint = `\`az vm list-skus --location ${location} -o table\` lists them all.`;
  return [...new Set(sizesFor(request, sizes))].flatMap((name): readonly Problem[] => {
    const size = sizeNamed(sizes, name);
    if (!size) {
      const near = nearest(
        name,
        sizes.map((one) => one.name),
      );
      const also = near === undefined ? "" : `Did you mean ${near}? `;
      return [{ message: `there is no size "${name}" in ${location}`, hint: `${also}${hint}` }];
    }
    if (!size.isSold)
      return [{ message: `the size ${name} is not available to this subscription in ${location}`, hint }];
    const missing = zones.filter((zone) => !size.zones.includes(zone));
    if (missing.length === 0) return [];
    const zoneText =
      size.zones.length === 0 ? "It is not available in any zone." : `It is available in ${size.zones.join(", ")}.`;
    return [
      { message: `the size ${name} is not available in zone ${missing.join(", ")} of ${location}`, hint: zoneText },
    ];
  });
}

/** The quotas that each public address counts for. Source: Azure's documentation, "Networking limits". */
const addressQuotas = ["PublicIPAddresses", "StaticPublicIPAddresses", "StandardSkuPublicIpAddresses"] as const;

/** The quotas that the new ones of these machines would exceed; what exists is listed only if that decides it. */
async function roomProblems(
  { inventory }: Cloud,
  { quotas, sizes }: { readonly quotas: readonly Quota[]; readonly sizes: readonly Size[] },
  { clusterId, requests }: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  if (quotaProblems(quotas, sizes, requests).length === 0) return [];
  const there = new Set((await inventory.list(clusterId, signal)).map(({ name }) => name));
  return quotaProblems(
    quotas,
    sizes,
    requests.filter(({ name }) => !there.has(name)),
  );
}

/** Each family of sizes has a quota of cores, and there is one for all families together. */
function quotaProblems(
  quotas: readonly Quota[],
  sizes: readonly Size[],
  requests: readonly PlannedMachine[],
): readonly Problem[] {
  const wanted = new Map<string, number>();
  const add = (name: string, count: number) =>
    wanted.set(name.toLowerCase(), (wanted.get(name.toLowerCase()) ?? 0) + count);
  for (const request of requests) {
    const size = sizeNamed(sizes, candidatesFor(request, sizes)[0].size);
    if (!size) continue;
    add("cores", size.cores);
    add(size.family, size.cores);
    add("virtualMachines", 1);
    if (optionsOf(request.options).publicAddress) for (const name of addressQuotas) add(name, 1);
  }
  return quotas.flatMap(({ name, words, limit, used }) => {
    const more = wanted.get(name.toLowerCase()) ?? 0;
    if (more === 0 || used + more <= limit) return [];
    return [
      {
        message: `the subscription's quota of "${words}" there is ${limit}, with ${used} in use; this needs ${more} more`,
        hint: "Ask for a higher quota under Quotas at https://portal.azure.com, or choose fewer or smaller machines, or another location.",
      },
    ];
  });
}

function distinct<T>(items: readonly T[]): readonly T[] {
  return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];
}

/** Reports managers that no zone keeps apart, because their location has none for their size. */
export async function advise({ catalog }: Cloud, spec: ProviderSpec, signal: AbortSignal): Promise<readonly Problem[]> {
  const loose = spec.requests.filter((one) => isKeptApart(one, optionsOf(one.options).zones));
  const [first] = loose;
  if (!first || !hasSeveralManagers(loose)) return [];
  const { location } = optionsOf(first.options);
  const sizes = await catalog.sizes(location, signal);
  const [{ size, zone }] = candidatesFor(first, sizes);
  if (zone !== undefined || sizes.length === 0) return [];
  return [
    {
      message: `${location} has no zones for ${size}: several managers may run on the same hardware, and fail together`,
      hint: "choose a location with zones, such as westeurope",
    },
  ];
}
