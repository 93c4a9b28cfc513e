import type { ProviderSpec } from "../provider.ts";

/**
 * The name of something that a cluster shares: the cluster's name for people to recognize, then its purpose, then the cluster's
 * id to find it by.
 */
export function nameFor(
  cluster: { readonly clusterId: string; readonly clusterName: string },
  ...purpose: readonly string[]
): string {
  return ["belt", cluster.clusterName, ...purpose, cluster.clusterId].join("-");
}

/** Whether beltkit gave this name to something that belongs to this cluster. */
export function isNameOf(clusterId: string, name: string): boolean {
  return name.startsWith("belt-") && name.endsWith(`-${clusterId}`);
}

/** A cluster with the options that decide on its shared resources. A request for a machine is one. */
export type Tenant = Pick<ProviderSpec, "clusterId" | "clusterName" | "options">;

/** The cluster itself. Its machines differ in their image and zones at most, not in their network. */
export function tenantOf({ clusterId, clusterName, options, requests }: ProviderSpec): Tenant {
  return { clusterId, clusterName, options: requests[0]?.options ?? options };
}
