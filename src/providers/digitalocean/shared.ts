import type { ProviderSpec, SharedResources } from "../provider.ts";
import type { Cloud } from "./cloud.ts";
import { ensureKeys, listOwnKeys, removeKeys } from "./keys.ts";
import { releaseAddresses } from "./network/addresses.ts";
import { ensureFirewalls, inspectFirewalls, removeFirewalls } from "./network/firewalls.ts";
import { applyGiven, inspectGiven, releaseGiven } from "./network/given-firewalls.ts";
import type { Tenant, Vpcs } from "./network/vpcs.ts";
import { removeTags } from "./tag-calls.ts";

/** What a cluster's machines share: a VPC, authorized keys, and firewalls. Removed last, with reserved addresses, and only what beltkit made. */
export function openShared(cloud: Cloud, vpcs: Vpcs): SharedResources {
  const { client } = cloud;
  const keysSeen = new Set<string>();
  return {
    inspect: async (spec, signal) => {
      const parts = await Promise.all([
        ...tenantsOf(spec).map((tenant) => vpcs.inspect(tenant, signal)),
        inspectKeys({ client, seen: keysSeen }, spec, signal),
        inspectFirewalls(client, spec, signal),
        inspectGiven(client, spec, signal),
      ]);
      return parts.flat();
    },
    ensure: async (spec, signal) => {
      // In this order, so that the firewall is in place before the first machine exists.
      for (const tenant of tenantsOf(spec)) await vpcs.ensure(tenant, signal);
      await ensureKeys(client, spec, await spec.authorizedKeys(), signal);
      await ensureFirewalls(client, spec, signal);
      await applyGiven(client, spec, signal);
    },
    remove: async (clusterId, signal) => {
      const addresses = await releaseAddresses(cloud, clusterId, signal);
      await releaseGiven(client, clusterId, signal);
      const firewalls = await removeFirewalls(client, clusterId, signal);
      const networks = await vpcs.remove(clusterId, signal);
      keysSeen.delete(clusterId);
      const keys = await removeKeys(client, clusterId, signal);
      return [...addresses, ...firewalls, ...networks, ...keys, ...(await removeTags(client, clusterId, signal))];
    },
  };
}

/** One tenant for each region that the cluster's machines are created in. */
function tenantsOf({ clusterId, clusterName, options, requests }: ProviderSpec): readonly Tenant[] {
  const all = (requests.length === 0 ? [{ options }] : requests).map((one) => ({
    clusterId,
    clusterName,
    options: one.options,
  }));
  return [...new Map(all.map((tenant) => [JSON.stringify(placeOf(tenant.options)), tenant])).values()];
}

function placeOf(options: unknown): unknown {
  if (typeof options !== "object" || options === null) return undefined;
  return { ...options, image: undefined };
}

/**
 * Keys are created by the first change; until then only their absence can be reported. `seen` holds the clusters known to have
 * theirs: the API allows few calls about keys a minute, and a command that asks twice soon has to wait.
 */
async function inspectKeys(
  { client, seen }: { readonly client: Cloud["client"]; readonly seen: Set<string> },
  { clusterId }: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (!seen.has(clusterId) && (await listOwnKeys(client, clusterId, signal)).length > 0) seen.add(clusterId);
  return seen.has(clusterId) ? [] : ["add the cluster's SSH key to the account"];
}
