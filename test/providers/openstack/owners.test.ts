import { expect, test } from "vitest";
import { nothingLeft } from "../../support/clouds/openstack/fake-openstack.ts";
import { addItem } from "../../support/clouds/openstack/items.ts";
import { addServer } from "../../support/clouds/openstack/server-life.ts";
import { openShop } from "../../support/clouds/openstack/shop.ts";
import { otherProject } from "../../support/clouds/openstack/state.ts";
import { makeStranger } from "../../support/clouds/openstack/stranger.ts";
import { usualOffer } from "../../support/real-openstack.ts";

test("with an administrator's token on a cloud that ignores every filter, only the cluster's own things go", async () => {
  await using shop = await openShop("", { pageSize: 2 });
  const { project, cloud } = shop;
  const stranger = await makeStranger(shop.api, usualOffer, "shop-node1");
  const before = cloud.left();
  Object.assign(project, { ignoresFilters: true, roles: ["admin", "member"] });
  await shop.must("up --yes");
  // Copies of the cluster's marks: in another project, and on a server that has only the tags.
  const { tags, metadata } = shop.server("node1");
  const servers = [
    addServer(project, { name: "elsewhere", tags, metadata, projectId: otherProject }),
    addServer(project, { name: "tagged", tags }),
  ];
  const own = [...project.items.security_group.values()].find(({ name }) => name.startsWith("belt-"));
  const group = addItem(project, "security_group", {
    name: own.name,
    description: own.description,
    project_id: otherProject,
  });
  expect(await shop.must("up --yes")).toContain("Nothing changed");
  await shop.must("down shop --yes");
  expect(servers.map(({ id }) => project.servers.get(id)?.state)).toEqual(["active", "active"]);
  expect(project.items.security_group.has(group.id)).toBe(true);
  expect(cloud.left()).toEqual({ ...before, servers: [...before.servers, "tagged"] });
  expect(await stranger.state()).toEqual({ status: "ACTIVE", hasAddress: true });
});

test("a floating IP that was detached comes back; one that another server has stays there, also after down", async () => {
  await using shop = await openShop();
  const { api, project } = shop;
  await makeStranger(api, usualOffer, "theirs");
  const { network_id } = [...project.items.port.values()].find(({ name }) => name === "theirs");
  const { port } = await api.must("network", "POST", "/ports", { port: { network_id } });
  await shop.must("up --yes");
  const addresses = async () => (await shop.machines()).map(({ publicAddress }) => publicAddress);
  const before = await addresses();
  const ids = before.map(
    (one) => [...project.items.floatingip.values()].find((ip) => ip.floating_ip_address === one).id,
  );
  await api.must("network", "PUT", `/floatingips/${ids[0]}`, { floatingip: { port_id: null } });
  await api.must("network", "PUT", `/floatingips/${ids[1]}`, { floatingip: { port_id: port.id } });
  await shop.pass(10_000);
  expect(await shop.must("plan")).toContain("give node1 a floating IP again");
  await shop.must("up --yes");
  await shop.pass(10_000);
  expect(await addresses()).toEqual([before[0], expect.not.stringContaining(before[1])]);
  expect(await shop.must("down shop --yes")).toContain(`kept the floating IP ${before[1]} of node2`);
  expect(ids.map((id) => project.items.floatingip.get(id)?.port_id)).toEqual([undefined, port.id]);
});

test("down keeps the network and its router while somebody else has a port there", async () => {
  await using shop = await openShop();
  await shop.must("up --yes");
  const { network_id } = shop.project.items.port.get(shop.server("node1").portIds[0]);
  const { port } = await shop.api.must("network", "POST", "/ports", { port: { network_id } });
  const { code, stderr } = await shop.belt("down", "shop", "--yes");
  expect([code === 0, stderr]).toEqual([false, expect.stringContaining(`still used by the port ${port.id}`)]);
  expect([...shop.project.items.port.values()].map((one) => one.device_owner)).toContain("network:router_interface");
  await shop.api.must("network", "DELETE", `/ports/${port.id}`);
  await shop.must("down shop --yes");
  expect(shop.cloud.left()).toEqual(nothingLeft);
});

test("a server that Nova's lists lack gets no twin, because its port is in use", async () => {
  await using shop = await openShop();
  await shop.must("up --yes");
  shop.server("node1").tags = [];
  await shop.pass(120_000);
  await shop.belt("up", "--yes", "--allow-remove", "--allow-data-loss");
  expect(shop.cloud.ledger.counts()["POST /compute/v2.1/servers"]).toBe(2);
  expect(shop.cloud.left().servers).toEqual(["shop-node1", "shop-node2"]);
});

test("a locked server is named with its way out, and keeps its address", async () => {
  await using shop = await openShop();
  await shop.must("up --yes");
  shop.server("node2").isLocked = true;
  expect((await shop.belt("down", "shop", "--yes")).stderr).toMatch(
    /the server is locked[\s\S]*openstack server unlock/,
  );
  expect(shop.cloud.left()).toMatchObject({ servers: ["shop-node2"], floatingips: [expect.stringMatching(/ node2$/)] });
  shop.server("node2").isLocked = false;
  await shop.must("down shop --yes");
  expect(shop.cloud.left()).toEqual(nothingLeft);
});

test("a twin that lists leave out goes with its machine", async () => {
  await using shop = await openShop();
  await shop.must("up --yes");
  const { name, tags, metadata } = shop.server("node1");
  addServer(shop.project, { name, tags, metadata });
  await shop.must("down shop --yes");
  expect(shop.cloud.left()).toEqual(nothingLeft);
});
