import { expect } from "vitest";
import { nextLink } from "../../support/clouds/openstack/client.ts";
import { type It, idsOf, outcome, unknownId } from "./sandbox.ts";

/** Networks, subnets, routers, ports and floating addresses, and how Neutron lists anything. */
export function describeNetworks(it: It): void {
  it("makes twins, and filters by whole values in any case, of which any may match", async ({ sandbox }) => {
    const { api, mark } = sandbox;
    const made = [];
    for (const end of ["a", "a", "b", "bc"])
      made.push(await sandbox.make("networks", { name: mark, description: mark + end }));
    const found = async (query: string) => idsOf(await api.all("network", `/networks?${query}`, "networks"));
    expect(await found(`description=${mark}a`)).toEqual(idsOf(made.slice(0, 2)).sort());
    expect(await found(`description=${mark}a&description=${mark}b`)).toEqual(idsOf(made.slice(0, 3)).sort());
    expect(await found(`name=${mark}&project_id=${api.token.project.id}&id=${made[3].id}`)).toEqual([made[3].id]);
    expect(await found(`description=${mark}BC`)).toEqual([made[3].id]);
    expect(await found(`name=${mark}&project_id=other`)).toEqual([]);
    expect(outcome(await api.call("network", "GET", "/networks?nmae=x"))).toBe("400 HTTPBadRequest");
  });

  it("links each full page to a next one, which fails once its marker is deleted", async ({ sandbox }) => {
    const { api, mark } = sandbox;
    for (const name of [mark, mark]) await sandbox.make("networks", { name });
    const first = await api.must("network", "GET", `/networks?name=${mark}&limit=2`);
    const next = nextLink(first.networks_links) ?? "";
    const last = await api.must("network", "GET", next);
    expect(last).toEqual({ networks: [], networks_links: [{ rel: "previous", href: expect.any(String) }] });
    await api.must("network", "DELETE", `/networks/${first.networks[1].id}`);
    expect(outcome(await api.call("network", "GET", next))).toBe("404 NetworkNotFound");
  });

  it("lists the external network, which is another project's and takes no ports", async ({ sandbox }) => {
    const { id, project_id } = await sandbox.externalNetwork();
    const own = await sandbox.make("networks", { name: sandbox.mark });
    const external = idsOf(await sandbox.api.all("network", "/networks?router:external=true", "networks"));
    expect(external).toContain(id);
    expect(external).not.toContain(own.id);
    expect(project_id).not.toBe(own.project_id);
    expect(outcome(await sandbox.ask("ports", { network_id: id }))).toBe("403 HTTPForbidden");
  });

  it("refuses unknown fields and long descriptions", async ({ sandbox }) => {
    const { id } = await sandbox.externalNetwork();
    expect(outcome(await sandbox.ask("networks", { colour: "red" }))).toBe("400 HTTPBadRequest");
    expect(outcome(await sandbox.ask("networks", { description: "x".repeat(256) }))).toBe("400 HTTPBadRequest");
    expect(outcome(await sandbox.ask("floatingips", { floating_network_id: id, name: "x" }))).toBe(
      "400 HTTPBadRequest",
    );
    expect(outcome(await sandbox.api.call("network", "DELETE", `/ports/${unknownId}`))).toBe("404 PortNotFound");
  });

  it("gives a subnet no name servers unless told, and refuses a repeat", async ({ sandbox }) => {
    const subnet = await sandbox.subnet();
    const { id, network_id, cidr } = subnet;
    expect(subnet).toMatchObject({ gateway_ip: "10.213.0.1", dns_nameservers: [], enable_dhcp: true });
    expect(await sandbox.read("networks", { id: network_id })).toMatchObject({
      subnets: [id],
      mtu: expect.any(Number),
    });
    expect(outcome(await sandbox.ask("subnets", { network_id, cidr, ip_version: 4 }))).toBe("400 InvalidInput");
    const change = { dns_nameservers: ["192.0.2.54", "192.0.2.53"] };
    await sandbox.api.must("network", "PUT", `/subnets/${id}`, { subnet: change });
    expect(await sandbox.read("subnets", subnet)).toMatchObject(change);
  });

  it("keeps a network while it has a port, and deletes its subnet with it", async ({ sandbox }) => {
    const subnet = await sandbox.subnet();
    const port = await sandbox.port(subnet);
    const remove = async (path: string) => outcome(await sandbox.api.call("network", "DELETE", path));
    expect(port).toMatchObject({ device_id: "", device_owner: "", status: "DOWN" });
    expect(port.fixed_ips).toEqual([{ subnet_id: subnet.id, ip_address: expect.stringMatching(/^10\.213\.0\./) }]);
    expect(await remove(`/networks/${subnet.network_id}`)).toBe("409 NetworkInUse");
    expect(await remove(`/subnets/${subnet.id}`)).toBe("409 SubnetInUse");
    expect(await remove(`/ports/${port.id}`)).toBe("204");
    expect(await remove(`/networks/${subnet.network_id}`)).toBe("204");
    expect(await remove(`/subnets/${subnet.id}`)).toBe("404 SubnetNotFound");
  });

  it("refuses a port when its subnet is full", async ({ sandbox }) => {
    const { id, network_id } = await sandbox.make("subnets", {
      network_id: (await sandbox.make("networks", { name: sandbox.mark })).id,
      cidr: "10.213.0.0/30",
      ip_version: 4,
      enable_dhcp: false,
    });
    const ask = async () => outcome(await sandbox.ask("ports", { network_id, fixed_ips: [{ subnet_id: id }] }));
    expect([await ask(), await ask()]).toEqual(["201", "409 IpAddressGenerationFailure"]);
  });

  it("refuses to repeat a change of a router's interface, and keeps a router that has one", async ({ sandbox }) => {
    const { subnet, router, floating_network_id } = await sandbox.routed();
    const call = async (method: string, path: string, body?: object) =>
      outcome(await sandbox.api.call("network", method, path, body));
    const change = (verb: string) =>
      call("PUT", `/routers/${router.id}/${verb}_router_interface`, { subnet_id: subnet.id });
    const ports = await sandbox.api.all("network", `/ports?device_id=${router.id}`, "ports");
    expect(router.external_gateway_info).toMatchObject({ network_id: floating_network_id });
    expect(ports).toMatchObject([
      { device_owner: "network:router_interface", fixed_ips: [{ ip_address: subnet.gateway_ip }] },
    ]);
    expect(await change("add")).toBe("400 BadRequest");
    expect(await call("DELETE", `/ports/${ports[0].id}`)).toBe("409 ServicePortInUse");
    expect(await call("DELETE", `/routers/${router.id}`)).toBe("409 RouterInUse");
    expect(await call("DELETE", `/networks/${subnet.network_id}`)).toBe("409 NetworkInUse");
    expect([await change("remove"), await change("remove")]).toEqual(["200", "404 RouterInterfaceNotFoundForSubnet"]);
    expect(await call("DELETE", `/routers/${router.id}`)).toBe("204");
  });

  it("needs an external network for a gateway, and a router for a floating address", async ({ sandbox }) => {
    const [port, { id }] = [await sandbox.port(), await sandbox.externalNetwork()];
    const external_gateway_info = { network_id: port.network_id };
    expect(outcome(await sandbox.ask("routers", { external_gateway_info }))).toBe("400 BadRequest");
    const refusal = await sandbox.ask("floatingips", {
      floating_network_id: id,
      port_id: port.id,
      description: sandbox.mark,
    });
    expect(outcome(refusal)).toBe("404 ExternalGatewayForFloatingIPNotFound");
    expect(await sandbox.api.all("network", `/floatingips?description=${sandbox.mark}`, "floatingips")).toEqual([]);
  });

  it("gives a port one floating address, which holds the router and outlives the port", async ({ sandbox }) => {
    const { subnet, router, floating_network_id } = await sandbox.routed();
    const port = await sandbox.port(subnet);
    const wanted = { floating_network_id, port_id: port.id };
    const floating = await sandbox.make("floatingips", wanted);
    expect(floating).toMatchObject({ router_id: router.id, fixed_ip_address: port.fixed_ips[0].ip_address });
    expect(outcome(await sandbox.ask("floatingips", wanted))).toBe("409 FloatingIPPortAlreadyAssociated");
    expect(idsOf(await sandbox.api.all("network", `/floatingips?port_id=${port.id}`, "floatingips"))).toEqual([
      floating.id,
    ]);
    const path = `/routers/${router.id}/remove_router_interface`;
    const refusal = await sandbox.api.call("network", "PUT", path, { subnet_id: subnet.id });
    expect(outcome(refusal)).toBe("409 RouterInterfaceInUseByFloatingIP");
    await sandbox.api.must("network", "DELETE", `/ports/${port.id}`);
    expect(await sandbox.read("floatingips", floating)).toMatchObject({ port_id: null, fixed_ip_address: null });
  });

  it("takes a floating address from another port, unless a revision stands against it", async ({ sandbox }) => {
    const { subnet, floating_network_id } = await sandbox.routed();
    const [first, second] = [await sandbox.port(subnet), await sandbox.port(subnet)];
    const floating = await sandbox.make("floatingips", { floating_network_id });
    const path = `/floatingips/${floating.id}`;
    const move = async (port_id: string, headers = {}) =>
      outcome(await sandbox.api.call("network", "PUT", path, { floatingip: { port_id } }, headers));
    const asSeen = { "if-match": `revision_number=${floating.revision_number}` };
    expect(await move(first.id, asSeen)).toBe("200");
    expect(await move(second.id, asSeen)).toBe("412 RevisionNumberConstraintFailed");
    const removal = await sandbox.api.call("network", "DELETE", path, undefined, asSeen);
    expect(outcome(removal)).toBe("412 RevisionNumberConstraintFailed");
    expect(await move(second.id)).toBe("200");
    expect(await sandbox.read("floatingips", floating)).toMatchObject({ port_id: second.id });
  });
}
