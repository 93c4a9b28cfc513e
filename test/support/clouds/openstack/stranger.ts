import type { MachineRequest } from "../../../../src/providers/provider.ts";
import type { Offer } from "../../real-openstack.ts";
import type { Json, OpenStackApi } from "./client.ts";

/** Somebody else's server in the project, with its network, router, floating address, security group and volume, all of one name. */
export async function makeStranger(api: OpenStackApi, offer: Offer, name: string) {
  await using made = new AsyncDisposableStack();
  const make = async (kind: string, fields: object): Promise<Json> => {
    const path = `/${kind.replace("_", "-")}s`;
    const item = (await api.must("network", "POST", path, { [kind]: fields }))[kind];
    made.defer(() => api.must("network", "DELETE", `${path}/${item.id}`));
    return item;
  };
  const removeAndWait = async (service: "compute" | "volume", path: string): Promise<void> => {
    await api.must(service, "DELETE", path);
    await api.until(
      () => api.call(service, "GET", path),
      ({ status }) => status === 404,
    );
  };
  const [external] = await api.all("network", `/networks?name=${offer.externalNetwork}`, "networks");
  const network = await make("network", { name });
  const subnet = await make("subnet", { name, network_id: network.id, ip_version: 4, cidr: "10.97.0.0/24" });
  const router = await make("router", { name, external_gateway_info: { network_id: external.id } });
  const link = (verb: string) =>
    api.must("network", "PUT", `/routers/${router.id}/${verb}_router_interface`, { subnet_id: subnet.id });
  await link("add");
  made.defer(() => link("remove"));
  const group = await make("security_group", { name });
  const port = await make("port", { name, network_id: network.id });
  const address = await make("floatingip", { floating_network_id: external.id, port_id: port.id });
  const { volume } = await api.must("volume", "POST", "/volumes", { volume: { name, size: 1 } });
  made.defer(() => removeAndWait("volume", `/volumes/${volume.id}`));
  const flavors = await api.all("compute", "/flavors/detail", "flavors");
  const { images } = await api.must("image", "GET", `/v2/images?name=${offer.image}`);
  const flavorRef = flavors.find((one) => one.name === offer.flavor).id;
  const order = { name, flavorRef, imageRef: images[0].id, networks: [{ port: port.id }] };
  const path = `/servers/${(await api.must("compute", "POST", "/servers", { server: order })).server.id}`;
  made.defer(() => removeAndWait("compute", path));
  const status = async () => (await api.must("compute", "GET", path)).server.status;
  await api.until(status, (now) => now !== "BUILD");
  const all = made.move();
  return {
    state: async () => ({
      status: await status(),
      hasAddress: (await api.must("network", "GET", `/floatingips/${address.id}`)).floatingip.port_id === port.id,
    }),
    lendGroup: (request: MachineRequest) => ({
      ...request,
      options: { ...Object(request.options), firewalls: [name] },
    }),
    groupState: async () => ({
      isThere: (await api.call("network", "GET", `/security-groups/${group.id}`)).status === 200,
      isUsed: (await api.all("network", `/ports?security_groups=${group.id}`, "ports")).length > 0,
    }),
    [Symbol.asyncDispose]: () => all.disposeAsync(),
  };
}
