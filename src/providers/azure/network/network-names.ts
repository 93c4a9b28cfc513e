import type { Tenant } from "../../cloud/names.ts";
import { nameFor } from "../../cloud/names.ts";
import { optionsOf } from "../options.ts";

/** Where a subnet is. */
export interface SubnetRef {
  readonly resourceGroup: string;
  readonly network: string;
  readonly subnet: string;
}

/** The name of the subnet in the cluster's own network. */
export const ownSubnet = "machines";

/** The name of a cluster's own network. */
export function networkName(tenant: Tenant): string {
  return nameFor(tenant, "net");
}

/** The subnet for machines; `resourceGroup` is that of the machines. */
export function subnetRef(tenant: Tenant, resourceGroup: string): SubnetRef {
  const { subnet } = optionsOf(tenant.options);
  if (subnet === undefined) return { resourceGroup, network: networkName(tenant), subnet: ownSubnet };
  const parts = /\/resourceGroups\/([^/]+)\/.*\/virtualNetworks\/([^/]+)\/subnets\/([^/]+)$/i.exec(subnet)?.slice(1);
  const [first = "", second = "", third] = parts ?? subnet.split("/");
  return third === undefined
    ? { resourceGroup, network: first, subnet: second }
    : { resourceGroup: first, network: second, subnet: third };
}

/** Where the existing security group is that the file names, if it names one. */
export function existingGroupRef(tenant: Pick<Tenant, "options">): { resourceGroup: string; name: string } | undefined {
  const { securityGroup } = optionsOf(tenant.options);
  if (securityGroup === undefined) return undefined;
  const parts = /\/resourceGroups\/([^/]+)\/.*\/networkSecurityGroups\/([^/]+)$/i.exec(securityGroup)?.slice(1);
  const [resourceGroup = "", name = ""] = parts ?? securityGroup.split("/");
  return { resourceGroup, name };
}

/** The id of a subnet. */
export function subnetId(subscription: string, { resourceGroup, network, subnet }: SubnetRef): string {
  return networkId(subscription, resourceGroup, `virtualNetworks/${network}/subnets/${subnet}`);
}

/** The id of a resource of Microsoft.Network, such as `networkInterfaces/node1-nic`. */
export function networkId(subscription: string, resourceGroup: string, path: string): string {
  return `/subscriptions/${subscription}/resourceGroups/${resourceGroup}/providers/Microsoft.Network/${path}`;
}
