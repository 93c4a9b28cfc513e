import { z } from "zod";
import { BeltError } from "../../../util/errors.ts";
import { unlessGone } from "../../cloud/api/fault.ts";
import type { Tenant } from "../../cloud/names.ts";
import type { Client } from "../api/client.ts";
import { optionsOf, rangeOf } from "../options.ts";
import { sharedTags } from "../tags.ts";
import { existingGroupRef, networkId, networkName, ownSubnet, subnetRef } from "./network-names.ts";

const subnetSchema = z.object({
  addressPrefix: z.string().nullish(),
  addressPrefixes: z.array(z.string()).nullish(),
  defaultOutboundAccess: z.boolean().nullish(),
  natGateway: z.object({ id: z.string().optional() }).nullish(),
  routeTable: z.object({ id: z.string().optional() }).nullish(),
  networkSecurityGroup: z.object({ id: z.string().optional() }).nullish(),
});

/** The subnet that machines are in. */
export interface Subnet {
  readonly range: string;
  /**
   * Whether machines without a public address reach the internet, as far as the subnet tells: by Azure's default, through a NAT
   * gateway, or along its own routes. Source: Azure's documentation, "Default outbound access in Azure".
   */
  readonly hasWayOut: boolean;
  /** The id of the security group around it, in lowercase. */
  readonly securityGroup: string | undefined;
}

/** The machines' subnet; `undefined` if it does not exist. */
export async function findSubnet(
  client: Client,
  tenant: Tenant,
  resourceGroup: string,
  signal: AbortSignal,
): Promise<Subnet | undefined> {
  const ref = subnetRef(tenant, resourceGroup);
  const about = {
    doing: `read the subnet ${ref.network}/${ref.subnet}`,
    action: "Microsoft.Network/virtualNetworks/subnets/read",
  };
  const found = await client
    .read(
      subnetSchema,
      ({ network }, options) => network.subnets.get(ref.resourceGroup, ref.network, ref.subnet, options),
      about,
      signal,
    )
    .catch(unlessGone);
  if (!found) return undefined;
  return {
    range: found.addressPrefix ?? found.addressPrefixes?.[0] ?? "",
    hasWayOut: found.defaultOutboundAccess !== false || Boolean(found.natGateway ?? found.routeTable),
    securityGroup: found.networkSecurityGroup?.id?.toLowerCase(),
  };
}

/**
 * Creates the cluster's own network with its subnet and the security group that the file names around it. Of a network that
 * exists, it changes only that group. @throws BeltError `provider.refused` if the user's own subnet does not exist.
 */
export async function makeNetwork(
  client: Client,
  tenant: Tenant,
  resourceGroup: string,
  signal: AbortSignal,
): Promise<void> {
  const options = optionsOf(tenant.options);
  if (options.subnet !== undefined) throw noSubnet(options.subnet);
  const name = networkName(tenant);
  const about = { doing: `create the network ${name}`, action: "Microsoft.Network/virtualNetworks/write" };
  const range = rangeOf(options);
  const existing = existingGroupId(client, tenant);
  const body = {
    location: options.location,
    tags: { ...sharedTags(tenant, options.tags) },
    addressSpace: { addressPrefixes: [range] },
    subnets: [
      {
        name: ownSubnet,
        addressPrefix: range,
        defaultOutboundAccess: true,
        ...(existing === undefined ? {} : { networkSecurityGroup: { id: existing } }),
      },
    ],
  };
  await client.complete(
    ({ network }, inner) => network.virtualNetworks.createOrUpdate(resourceGroup, name, body, inner),
    about,
    signal,
  );
}

/** The id of the existing security group that the file names, if it names one. */
export function existingGroupId({ subscription }: Client, tenant: Tenant): string | undefined {
  const ref = existingGroupRef(tenant);
  return ref && networkId(subscription, ref.resourceGroup, `networkSecurityGroups/${ref.name}`);
}

/** The error for a subnet that the file names but that does not exist. */
export function noSubnet(subnet: string): BeltError {
  return new BeltError("provider.refused", `there is no subnet ${subnet}`, {
    hint: "Correct azure.subnet in the cluster file, or remove it to use a network of the cluster's own.",
  });
}
