import { BeltError } from "../../util/errors.ts";
import { machineCountOf } from "../cloud/check.ts";
import { type Tenant, tenantOf } from "../cloud/names.ts";
import type { ProviderSpec, SharedResources } from "../provider.ts";
import type { Cloud } from "./cloud.ts";
import { partKind, removeNetworkPart } from "./network/interfaces.ts";
import { existingGroupId, findSubnet, makeNetwork, noSubnet, type Subnet } from "./network/networks.ts";
import { ensureSecurityGroups, inspectSecurityGroups } from "./network/security-groups.ts";
import { optionsOf, rangeOf } from "./options.ts";
import { findGroup, isOwn, listResources, makeGroup, type Resource, removeGroup } from "./resource-groups.ts";
import { idTag } from "./tags.ts";

/**
 * What a cluster's machines share: a resource group, a network and security groups. Removed last, and only what beltkit made: the
 * cluster's own resource group with everything in it; in a user's group, each part separately.
 */
export function openShared(cloud: Cloud): SharedResources {
  return {
    inspect: (spec, signal) => inspect(cloud, spec, signal),
    ensure: (spec, signal) => ensure(cloud, spec, signal),
    remove: async (clusterId, signal) => {
      const removed: string[] = [];
      for (const group of await cloud.resourceGroups.groupsOf(clusterId, signal))
        removed.push(...(await removeFrom(cloud, clusterId, group, signal)));
      return removed;
    },
  };
}

async function inspect(cloud: Cloud, spec: ProviderSpec, signal: AbortSignal): Promise<readonly string[]> {
  const { client, resourceGroups } = cloud;
  const tenant = tenantOf(spec);
  const { resourceGroup: theirs, location, subnet, securityGroup } = optionsOf(tenant.options);
  const resourceGroup = resourceGroups.groupFor(tenant);
  const group = await findGroup(client, resourceGroup, signal);
  const found = group && (await findSubnet(client, tenant, resourceGroup, signal));
  const range = found?.range ?? rangeOf(optionsOf(tenant.options), machineCountOf(spec));
  const scope = group && { resourceGroup, subnetRange: range };
  return [
    ...(group || theirs ? [] : [`create the resource group ${resourceGroup} in ${location}`]),
    ...(found || subnet ? [] : [`create a private network with ${range}`]),
    ...(securityGroup === undefined || isGuarded(client, tenant, found)
      ? []
      : [`put the security group ${securityGroup} around the private network`]),
    ...(await inspectSecurityGroups(client, { ...spec, ...tenant }, scope, signal)),
  ];
}

async function ensure(cloud: Cloud, spec: ProviderSpec, signal: AbortSignal): Promise<void> {
  const { client, resourceGroups } = cloud;
  const tenant = tenantOf(spec);
  const options = optionsOf(tenant.options);
  const resourceGroup = resourceGroups.groupFor(tenant);
  const group = await findGroup(client, resourceGroup, signal);
  if (!group) await makeGroup(client, tenant, resourceGroup, signal);
  const isElsewhere = options.subnet !== undefined;
  const found = group || isElsewhere ? await findSubnet(client, tenant, resourceGroup, signal) : undefined;
  if (found === undefined && isElsewhere) throw noSubnet(options.subnet ?? "");
  const scope = { resourceGroup, subnetRange: found?.range ?? rangeOf(options, machineCountOf(spec)) };
  // These two are independent; machines need both.
  await Promise.all([
    found && isGuarded(client, tenant, found) ? undefined : makeNetwork(client, tenant, scope, signal),
    ensureSecurityGroups(client, { ...spec, ...tenant }, scope, signal),
  ]);
}

/** Whether the existing security group that the file names is around the subnet; a file that names none leaves it as it is. */
function isGuarded(client: Cloud["client"], tenant: Tenant, found: Subnet | undefined): boolean {
  const existing = existingGroupId(client, tenant);
  return existing === undefined || found?.securityGroup === existing.toLowerCase();
}

async function removeFrom(
  { client }: Cloud,
  clusterId: string,
  name: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const group = await findGroup(client, name, signal);
  if (!group) return [];
  const inside = await listResources(client, name, signal);
  if (isOwn(group, clusterId)) {
    const others = inside.filter((one) => !isOurs(one, clusterId));
    if (others.length > 0) throw notOnlyOurs(name, others);
    await removeGroup(client, name, signal);
    return [`the resource group ${name} and everything in it`];
  }
  const ours = inside.flatMap((one) => {
    const kind = partKind(one.type);
    return kind !== undefined && one.tags?.[idTag] === clusterId ? [{ resourceGroup: name, kind, name: one.name }] : [];
  });
  // Interfaces first, because the others cannot be removed while interfaces use them.
  for (const part of ours.toSorted((a, b) => order.indexOf(a.kind) - order.indexOf(b.kind)))
    await removeNetworkPart(client, part, signal);
  return ours.map((part) => `${part.name} in the resource group ${name}`);
}

const order: readonly string[] = ["networkInterfaces", "publicIPAddresses", "networkSecurityGroups", "virtualNetworks"];

/** The disks of machines do not get their tags. */
function isOurs({ type, tags }: Resource, clusterId: string): boolean {
  return tags?.[idTag] === clusterId || type.toLowerCase() === "microsoft.compute/disks";
}

function notOnlyOurs(name: string, others: readonly Resource[]): BeltError {
  const names = others.slice(0, 3).map((one) => one.name);
  const more = others.length > names.length ? ` and ${others.length - names.length} more` : "";
  return new BeltError(
    "guard.removal",
    `the resource group ${name} contains resources that beltkit did not create: ${names.join(", ")}${more}`,
    {
      hint: `Move or remove them, then run the same command again. List them with: az resource list --resource-group ${name} -o table`,
    },
  );
}
