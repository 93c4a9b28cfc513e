import { hasSeveralManagers, isKeptApart } from "../cloud/catalog.ts";
import {
  asProblem,
  checkWith,
  machineCountOf,
  newMachines,
  ofNewMachines,
  optionBlocks,
  poolProblems,
  problemsOfSizes,
  refusalAsProblem,
  subnetProblems,
} from "../cloud/check.ts";
import { type Tenant, tenantOf } from "../cloud/names.ts";
import type { PlannedMachine, Problem, ProviderSpec } from "../provider.ts";
import { candidatesFor, sizesFor, sizesOf } from "./candidates.ts";
import { imageFor, noSize, type Quota, type Size, sizeNamed, sizesHint } from "./catalog.ts";
import type { Cloud } from "./cloud.ts";
import { defaultFallbacks, defaultSize } from "./default-size.ts";
import { existingGroupRef, findSubnet, noSubnet } from "./network/networks.ts";
import { hasSecurityGroup } from "./network/security-groups.ts";
import { type AzureOptions, optionsOf, rangeOf, userDataLimit, usualRoom } from "./options.ts";
import { findGroup, noGroup } from "./resource-groups.ts";

/** Finds everything that would make a creation fail: credentials, location, sizes, zones, quotas, images, existing resources. */
export async function findProblems(cloud: Cloud, spec: ProviderSpec, signal: AbortSignal): Promise<readonly Problem[]> {
  const userData = optionBlocks(spec)
    .map(optionsOf)
    .map((block) => ({ ...block, own: block.userData, limit: userDataLimit }));
  return await checkWith(cloud, userData, async () => {
    const tenant = tenantOf(spec);
    const options = optionsOf(tenant.options);
    const sizes = await cloud.catalog.sizes(options.location, signal);
    const [anySize] = sizes;
    if (!anySize) return [noLocation(options.location)];
    const [quotas, there, images] = await Promise.all([
      cloud.catalog.quotas(options.location, signal),
      resourceProblems(cloud, { ...spec, ...tenant }, options, signal),
      imageFor(cloud.catalog, options, anySize, signal).then(() => [], refusalAsProblem),
    ]);
    const machines = await ofNewMachines(cloud.inventory, spec, signal, (request) => sizeProblems(sizes, request));
    // Which machines are new is looked up only if that decides whether a quota is exceeded.
    const mayExceed = machines.length === 0 && quotaProblems(quotas, sizes, spec.requests).length > 0;
    const added = mayExceed ? await newMachines(cloud.inventory, spec, signal) : [];
    return [...there, ...machines, ...images, ...quotaProblems(quotas, sizes, added)];
  });
}

function noLocation(location: string): Problem {
  return {
    message: `Azure has no location "${location}" that offers virtual machines`,
    hint: "`az account list-locations --query '[].name' -o tsv` lists the locations.",
  };
}

/** Reports the user's own resources that the file names but that do not exist, and a network that overlaps the swarm's pools. */
async function resourceProblems(
  { client, resourceGroups }: Cloud,
  tenant: Tenant & Pick<ProviderSpec, "pools" | "requests" | "machineCount">,
  options: AzureOptions,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const { resourceGroup, subnet } = options;
  const problems: Problem[] = [];
  if (resourceGroup !== undefined && !(await findGroup(client, resourceGroup, signal)))
    problems.push(asProblem(noGroup(resourceGroup)));
  const existing = existingGroupRef(tenant);
  if (existing && !(await hasSecurityGroup(client, existing, signal)))
    problems.push({
      message: `there is no security group ${existing.resourceGroup}/${existing.name}`,
      hint: "Correct azure.securityGroup in the cluster file.",
    });
  const count = machineCountOf(tenant);
  // A network that exists keeps its range, however large a new one would be.
  const isAsked = subnet !== undefined || count > usualRoom;
  const found = isAsked ? await findSubnet(client, tenant, resourceGroups.groupFor(tenant), signal) : undefined;
  if (subnet !== undefined && !found) return [...problems, asProblem(noSubnet(subnet))];
  const closed = tenant.requests.some((request) => !optionsOf(request.options).publicAddress);
  if (found && !found.hasWayOut && closed) problems.push(noWayOut(subnet ?? ""));
  const range = found?.range ?? rangeOf(options, count);
  // Source: Azure's documentation, Virtual Network FAQ: the first four addresses of a subnet and the last one.
  const hint = "Set a larger azure.ipRange for a new cluster, or azure.subnet to a larger subnet.";
  const full = subnetProblems(count, { range, reserved: 5, hint });
  return [...problems, ...full, ...poolProblems(tenant, [range])];
}

/** Machines need the internet to install an engine. */
function noWayOut(subnet: string): Problem {
  return {
    message: `machines without public addresses cannot reach the internet from the subnet ${subnet}: the subnet is private and has neither a NAT gateway nor routes of its own`,
    hint: "Add a NAT gateway to the subnet, choose another subnet, or set publicAddress: true.",
  };
}

function sizeProblems(sizes: readonly Size[], request: PlannedMachine): readonly Problem[] {
  const options = optionsOf(request.options);
  const checks = sizesOf(request).map((size) => ({
    size,
    exists: sizeNamed(sizes, size) !== undefined,
    problems: saleProblems(sizes, size, options),
  }));
  return problemsOfSizes(checks, [defaultSize, ...defaultFallbacks]);
}

function saleProblems(sizes: readonly Size[], name: string, { location, zones }: AzureOptions): readonly Problem[] {
  const size = sizeNamed(sizes, name);
  if (!size) return [asProblem(noSize(name, location, sizes))];
  if (!size.isSold)
    return [
      { message: `the size ${name} is not available to this subscription in ${location}`, hint: sizesHint(location) },
    ];
  const missing = zones.filter((zone) => !size.zones.includes(zone));
  if (missing.length === 0) return [];
  const hint =
    size.zones.length === 0
      ? "That size is not available in any zone of this location."
      : `That size is available in zone ${size.zones.join(", ")}.`;
  return [{ message: `the size ${name} is not available in zone ${missing.join(", ")} of ${location}`, hint }];
}

/** The quotas that each public address counts for. Source: Azure's documentation, "Networking limits". */
const addressQuotas = ["PublicIPAddresses", "StaticPublicIPAddresses", "StandardSkuPublicIpAddresses"] as const;

/**
 * Each family of sizes has a quota of cores, and there is one for all families together. A machine counts with the first of its sizes
 * whose family has room, as when it is created; if none does, with its own.
 */
function quotaProblems(
  quotas: readonly Quota[],
  sizes: readonly Size[],
  requests: readonly PlannedMachine[],
): readonly Problem[] {
  const needed = new Map<string, number>();
  const add = (name: string, count: number) =>
    needed.set(name.toLowerCase(), (needed.get(name.toLowerCase()) ?? 0) + count);
  const free = new Map(quotas.map(({ name, limit, used }) => [name.toLowerCase(), limit - used]));
  const fits = ({ family, cores }: Size): boolean =>
    (needed.get(family.toLowerCase()) ?? 0) + cores <= (free.get(family.toLowerCase()) ?? Number.POSITIVE_INFINITY);
  for (const request of requests) {
    const allowed = sizesFor(request, sizes).flatMap((name) => sizeNamed(sizes, name) ?? []);
    const size = allowed.find(fits) ?? allowed[0];
    if (!size) continue;
    add("cores", size.cores);
    add(size.family, size.cores);
    add("virtualMachines", 1);
    if (optionsOf(request.options).publicAddress) for (const name of addressQuotas) add(name, 1);
  }
  return quotas.flatMap(({ name, title, limit, used }) => {
    const more = needed.get(name.toLowerCase()) ?? 0;
    if (more === 0 || used + more <= limit) return [];
    return [
      {
        message: `the subscription's quota of "${title}" in this location is ${limit}, with ${used} in use; the new machines need ${more} more`,
        hint: "Ask for a higher quota under Quotas at https://portal.azure.com, or choose fewer or smaller machines, sizes of another family (azure.otherSizes), or another location.",
      },
    ];
  });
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
