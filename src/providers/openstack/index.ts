import type { Provider, ProviderPlugin } from "../provider.ts";
import { diskKind } from "../resources/disk-kind.ts";
import { withResources } from "../resources/shared.ts";
import { advise, findProblems } from "./check.ts";
import { type Cloud, openCloud } from "./cloud.ts";
import { openConsole } from "./console.ts";
import { createMachines } from "./create.ts";
import { nameTag } from "./marks.ts";
import { openstackOptions, optionsOf } from "./options.ts";
import { account, policy } from "./policy.ts";
import { openPower } from "./power.ts";
import { openRemove } from "./remove.ts";
import { addressKind, openAddresses } from "./resources/address.ts";
import { diskDriver } from "./resources/disk.ts";
import { firewallKind } from "./resources/firewall.ts";
import { lostAddressKind } from "./resources/lost-address.ts";
import { networkKind } from "./resources/network.ts";
import { placementKind } from "./resources/placement.ts";
import { listServers, providerName } from "./servers.ts";

/** Servers of an OpenStack cloud, with the credentials that the `openstack` client finds. */
export const openstack: ProviderPlugin = {
  name: providerName,
  title: "OpenStack servers",
  pace: { pollMs: 3000, batch: 25, parallel: 4, settleMs: 30_000 },
  hostKeys: "call", // every process on the machine can read its user data
  firewall: "provider",
  zones: true,
  policy,
  account,
  hasDisks: true,
  options: openstackOptions,
  describe: (options) => {
    const { image = "", region = "", size, otherSizes } = optionsOf(options);
    return { image, region, defaultSize: size, otherSizes };
  },
  open: async (context) => openServers(openCloud(context)),
};

function openServers(cloud: Cloud): Provider {
  return {
    name: providerName,
    check: (spec, signal) => findProblems(cloud, spec, signal),
    advise: (spec, signal) => advise(cloud, spec, signal),
    imageId: async ({ options }, signal) => (await cloud.catalog.image(optionsOf(options).image, signal)).id,
    list: (clusterId, signal) => cloud.inventory.list(clusterId, signal),
    clusters: async (name, signal) => {
      const servers = await listServers(cloud.client, { tags: nameTag(name) }, signal);
      return [...new Set(servers.flatMap(({ marks }) => (marks.clusterName === name ? marks.clusterId : [])))];
    },
    create: (requests, signal) => createMachines(cloud, requests, signal),
    remove: openRemove(cloud),
    ...withResources([
      networkKind(cloud),
      firewallKind(cloud),
      placementKind(cloud),
      lostAddressKind(cloud),
      addressKind(cloud),
      diskKind(diskDriver(cloud)),
    ]),
    ...openPower(cloud),
    addresses: openAddresses(cloud),
    console: openConsole(cloud),
    [Symbol.asyncDispose]: async () => {},
  };
}
