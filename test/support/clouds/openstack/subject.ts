import type { ProviderSubject } from "../../../../src/conformance/index.ts";
import { openstack } from "../../../../src/providers/openstack/index.ts";
import { aCloudRequest, keyOf, reserving } from "../../cloud-requests.ts";
import type { Offer } from "../../real-openstack.ts";
import type { OpenStackApi } from "./client.ts";

/** What the conformance suite is told about any OpenStack, real or fake. `api` sees what is left without belt's code. */
export function openStackSubject(offer: Offer, region: () => string, api: () => OpenStackApi) {
  const { image, flavor: size, externalNetwork } = offer;
  const marked = async (clusterId: string, isDisk: boolean): Promise<readonly string[]> =>
    (await contentOf(api())).filter((line) => line.includes(clusterId) && line.startsWith("volume ") === isDisk);
  return {
    plugin: openstack,
    request: (clusterId, name) => {
      const options = { image, externalNetwork, region: region() };
      return aCloudRequest(name, {
        clusterId,
        clusterName: "contract",
        size,
        options,
        authorizedKeys: [keyOf(clusterId)],
      });
    },
    reserving,
    startsWith: "same address",
    unknownSize: "m0.none",
    otherSize: offer.largerFlavor,
    count: async (clusterId, name) =>
      (await marked(clusterId, false)).filter((line) => line.startsWith(`server contract-${name} `)).length,
    leftovers: (clusterId) => marked(clusterId, false),
    disks: { leftovers: (clusterId) => marked(clusterId, true) },
  } satisfies Omit<ProviderSubject, "open">;
}

const neutronKinds = ["network", "subnet", "router", "port", "floatingip", "security_group"];

/** Everything in the project, a line each: its kind, name and marks. */
export async function contentOf(api: OpenStackApi): Promise<readonly string[]> {
  const groups = [];
  for (let page = [{}]; page.length > 0; groups.push(...page))
    page = (await api.must("compute", "GET", `/os-server-groups?offset=${groups.length}`)).server_groups;
  const lists = {
    server: api.all("compute", "/servers/detail", "servers"),
    volume: api.all("volume", "/volumes/detail", "volumes"),
    server_group: groups,
    ...Object.fromEntries(
      neutronKinds.map((kind) => {
        const path = `/${kind.replace("_", "-")}s?project_id=${api.token.project.id}`;
        return [kind, api.all("network", path, `${kind}s`)];
      }),
    ),
  };
  const lines = Object.entries(lists).map(async ([kind, list]) =>
    (await list).map(({ name, description, metadata = {} }) =>
      [kind, name, description, metadata["belt-cluster-id"], metadata["belt-disk-cluster-id"]]
        .filter(Boolean)
        .join(" "),
    ),
  );
  // Neutron makes this group when it is first asked for any.
  return (await Promise.all(lines))
    .flat()
    .filter((line) => !line.startsWith("security_group default "))
    .sort();
}
