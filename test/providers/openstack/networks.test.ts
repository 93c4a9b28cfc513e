import { expect, test } from "vitest";
import { nothingLeft } from "../../support/clouds/openstack/fake-openstack.ts";
import { addNetwork } from "../../support/clouds/openstack/networks.ts";
import { openShop } from "../../support/clouds/openstack/shop.ts";
import { makeStranger } from "../../support/clouds/openstack/stranger.ts";
import { usualOffer } from "../../support/real-openstack.ts";

const external = { "router:external": true };
const ownNetwork = (project, name) => addNetwork(project, name, "10.5.0.0/24", { project_id: project.id });

test.each([
  [
    "",
    (project) => addNetwork(project, "second", "198.19.0.0/24", external),
    /several external networks[\s\S]*one of public, second/,
  ],
  ["network: public", () => {}, /takes routers and floating IPs, but no servers/],
  [
    "network: office",
    (project) => [1, 2].map(() => ownNetwork(project, "office")),
    /2 networks have the name "office"/,
  ],
  ["network: ofice", (project) => ownNetwork(project, "office"), /no network "ofice"[\s\S]*Did you mean office\?/],
  [
    "network: office",
    (project) => ownNetwork(project, "office"),
    /no router of the project connects the network office/,
  ],
  ["publicAddress: false", () => {}, /nothing could reach machines without public addresses/],
  ["", (project) => Object.assign(project.quotas, { router: 0 }), /quota of routers is 0/],
])("with { %s }, what would fail is refused before anything is made", async (block, prepare, words) => {
  await using shop = await openShop(block);
  prepare(shop.project);
  const before = shop.cloud.left();
  const { code, stderr } = await shop.belt("up", "--yes");
  expect([code === 0, stderr]).toEqual([false, expect.stringMatching(words)]);
  expect((await shop.belt("plan")).stdout).toMatch(words);
  expect(shop.cloud.left()).toEqual(before);
});

test("an existing network gets floating IPs from its own router's network, and stays", async () => {
  await using shop = await openShop("network: office");
  await makeStranger(shop.api, usualOffer, "office");
  addNetwork(shop.project, "another", "198.19.0.0/24", external);
  const before = shop.cloud.left();
  await shop.must("up --yes");
  const address = {
    publicAddress: expect.stringMatching(/^198\.18\./),
    privateAddress: expect.stringMatching(/^10\.97\.0\./),
  };
  expect(await shop.machines()).toMatchObject([address, address]);
  await shop.must("down shop --yes");
  expect(shop.cloud.left()).toEqual(before);
});

test.each([
  ["a hoster's public network", "network: Ext-Net", "198.19.0.0/24", true],
  ["a network behind a bastion", "network: Ext-Net, publicAddress: false", "10.5.0.0/24", false],
])("in %s, machines need no router and no floating IP", async (_, block, range, isPublic) => {
  await using shop = await openShop(block, { quotas: { floatingip: 0, router: 0, network: 0 } });
  addNetwork(shop.project, "Ext-Net", range, { shared: true });
  await shop.must("up --yes");
  const [{ publicAddress, privateAddress }] = await shop.machines();
  expect([publicAddress, privateAddress.split(".")[0]]).toEqual([
    isPublic ? privateAddress : null,
    range.split(".")[0],
  ]);
  expect(await shop.must("up --yes")).toContain("Nothing changed");
  await shop.must("down shop --yes");
  expect(shop.cloud.left()).toEqual(nothingLeft);
});

test("name servers change in place, but a cluster does not move to another network", async () => {
  await using shop = await openShop("size: m1.small");
  const servers = () => [...shop.project.items.subnet.values()].at(-1).dns_nameservers;
  await shop.must("up --yes");
  expect(servers()).toEqual(["9.9.9.9", "1.1.1.1"]);
  await shop.edit("size: m1.small", "size: m1.small, nameServers: [10.0.0.53]");
  await shop.must("up --yes");
  expect(servers()).toEqual(["10.0.0.53"]);
  addNetwork(shop.project, "other", "198.19.0.0/24", { shared: true });
  await shop.edit("nameServers: [10.0.0.53]", "network: other");
  expect((await shop.belt("up", "--yes")).stderr).toContain("cannot move to another network");
});

test("a group that publishes ports later gets them on its running machines, beside groups that others added", async () => {
  const groups = "web: { role: bare, machines: web1 }, db: { role: bare, machines: db1 }";
  await using shop = await openShop("", { groups });
  const { items } = shop.project;
  const portOf = (name) => items.port.get(shop.server(name).portIds[0]);
  const openOn = (name) =>
    [...items.security_group_rule.values()]
      .filter((rule) => portOf(name).security_groups.includes(rule.security_group_id))
      .flatMap((rule) => (rule.remote_ip_prefix ? `${rule.port_range_min} ${rule.remote_ip_prefix}` : []));
  await shop.must("up --yes");
  const [common] = portOf("web1").security_groups;
  const theirs = (await shop.api.must("network", "POST", "/security-groups", { security_group: { name: "x" } }))
    .security_group;
  portOf("web1").security_groups = [common, theirs.id];
  const byHand = { security_group_id: common, direction: "ingress", protocol: "6", remote_ip_prefix: "0.0.0.0/0" };
  await shop.api.must("network", "POST", "/security-group-rules", { security_group_rule: byHand });

  const publish = ', publish: [{ ports: [80, "8000-8010/udp"], from: ["2001:db8::/32"], groups: [web] }]';
  await shop.edit("/32]", `/32]${publish}`);
  expect(await shop.must("up --yes")).toContain("close all ports/tcp to any on all machines");
  const ssh = "22 203.0.113.7/32";
  expect([openOn("web1"), openOn("db1")]).toEqual([[ssh, "80 2001:db8::/32", "8000 2001:db8::/32"], [ssh]]);
  expect(await shop.must("up --yes")).toContain("Nothing changed");
  await shop.edit(publish, "");
  await shop.must("up --yes");
  expect(portOf("web1").security_groups).toEqual([common, theirs.id]);
  expect(shop.cloud.left().security_groups).toHaveLength(2);
});
