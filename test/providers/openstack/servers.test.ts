import { expect, test } from "vitest";
import { addedTo } from "../../../src/providers/openstack/console.ts";
import { openstack } from "../../../src/providers/openstack/index.ts";
import { aCloudRequest, signal, someRequests, specOf } from "../../support/cloud-requests.ts";
import { bringUp, sharedBy } from "../../support/clouds/bring-up.ts";
import { nothingLeft } from "../../support/clouds/openstack/fake-openstack.ts";
import { imageNamed } from "../../support/clouds/openstack/glance.ts";
import { flavorNamed } from "../../support/clouds/openstack/new-project.ts";
import { openShop } from "../../support/clouds/openstack/shop.ts";
import { idFrom } from "../../support/clouds/openstack/state.ts";
import { openUsualRig } from "../../support/openstack.ts";

const without = (type) => (project) => {
  project.catalog = project.catalog.filter((service) => service.type !== type);
};
const twin = idFrom("twin");

test.each([
  ["", (project) => project.images.push(imageNamed("debian-13", { id: twin })), /2 images have the name "debian-13"/],
  ["size: m1.small", ({ flavors }) => flavors.push({ ...flavors[0], id: twin }), /2 flavors have the name "m1.small"/],
  [
    "",
    ({ images }) => Object.assign(images[0], { min_disk: 30 }),
    /needs a disk of 30 GiB, but the flavor m1.small has 20/,
  ],
  ["", ({ images }) => Object.assign(images[0], { min_ram: 4096 }), /needs 4096 MiB of memory/],
  ["", without("network"), /no network service \(Neutron\) in the region RegionOne/],
  ["bootVolume: 30", without("volumev3"), /no block-storage service \(Cinder\)/],
  ["bootVolume: 30, volumeType: slow", () => {}, /there is no volume type "slow"/],
  ["bootVolume: 30, volumeType: fast", ({ newest }) => Object.assign(newest, { compute: 65 }), /API is too old/],
])("with { %s }, what would fail is refused before anything is made", async (block, prepare, words) => {
  await using shop = await openShop(block);
  prepare(shop.project);
  expect(await shop.must("up --yes", 5)).toMatch(words);
  expect(shop.cloud.left()).toEqual(nothingLeft);
});

test("without an image, the plan lists those of the cloud; an id settles a name that two have", async () => {
  await using shop = await openShop("size: m1.small");
  shop.project.images.push(imageNamed("Windows"), imageNamed("Ubuntu 24.04"), imageNamed("debian-13", { id: twin }));
  await shop.edit("image: debian-13,", "");
  expect(await shop.must("plan")).toMatch(/Set openstack.image to one of .*"Ubuntu 24.04"(?!.*Windows)/);
  await shop.edit("size: m1.small", `image: ${twin}`);
  await shop.must("up --yes");
  expect(shop.server("node1").image.id).toBe(twin);
});

test("an amount of memory is the smallest flavor with it, and neither a new flavor nor a resize makes machines drift", async () => {
  await using shop = await openShop("size: 4gb");
  shop.project.flavors.push(flavorNamed("d2-4", 2, 4000, 50), flavorNamed("d2-8", 4, 8000, 50));
  expect(await shop.must("plan")).toContain("the size 4gb is the flavor d2-4 here");
  await shop.must("up --yes");
  shop.project.flavors.push(flavorNamed("cheaper", 1, 4000, 50));
  expect(await shop.must("up --yes")).toContain("Nothing changed");
  await shop.must("resize node1 8gb --yes");
  expect([shop.server("node1").flavor.name, shop.server("node1").state]).toEqual(["d2-8", "active"]);
  expect(
    JSON.parse(await shop.must("plan --json").then((text) => text.slice(0, text.lastIndexOf("}") + 1))).changes,
  ).toEqual([]);
});

test("machines do not drift when the file names their flavor in place of its memory, and their image by its id", async () => {
  await using shop = await openShop();
  await shop.must("up --yes");
  await shop.edit("image: debian-13,", `image: ${shop.server("node1").image.id}, size: m1.small`);
  expect(await shop.must("plan")).not.toContain("should be");
  await shop.edit("m1.small", "m1.medium");
  expect(await shop.must("plan")).toContain("should be");
});

test("user data may have words that only name a kind of login", async () => {
  await using shop = await openShop('userData: "#cloud-config\\n# no password here"');
  shop.env.OS_AUTH_TYPE = "password";
  await shop.must("up --yes");
  expect(shop.project.userData[0]).toContain("no password here");
});

test("the plan warns of an image of another system, and its machines are replaced without being set up first", async () => {
  await using shop = await openShop("", {
    groups: "managers: { role: manager, machines: mg1 }, workers: { role: worker, machines: node1 }",
  });
  shop.project.images.push(imageNamed("old", { os_distro: "Ubuntu", os_version: "16.04" }));
  expect(await shop.must("plan")).not.toContain("cannot install");
  await shop.edit("debian-13", "old");
  expect(await shop.must("plan")).toContain("the image old says that it is Ubuntu 16.04, where belt cannot install");
  await shop.belt("up", "--yes"); // no engine can be installed on these machines
  await shop.edit("image: old", "image: debian-13");
  await shop.must("up --yes", 4);
  await shop.belt("up", "--yes", "--allow-remove", "--allow-data-loss");
  expect([...shop.project.servers.values()].map(({ image }) => image.name)).toEqual(["debian-13", "debian-13"]);
});

test("the page of a proxy is quoted as text", async () => {
  await using shop = await openShop();
  const body =
    "<html><head><title>503</title></head><body><h1>Service Unavailable</h1>\nNo server is free.</body></html>";
  const effect = { kind: "reply", reply: { status: 503, body } };
  shop.cloud.faults.add({ on: "GET /compute/v2.1/servers/detail", times: 99, effect });
  expect(await shop.must("plan", 5)).toContain("list the servers: Service Unavailable No server is free. (");
});

test("a resize to a smaller disk is refused, and one that finds no host is no success", async () => {
  await using shop = await openShop("size: m1.medium");
  await shop.must("up --yes");
  expect((await shop.belt("resize", "node1", "m1.small", "--yes")).stderr).toContain("cannot shrink");
  const { code, stderr } = await shop.belt("resize", "node1", "too-large", "--yes");
  expect([code === 0, stderr]).toEqual([false, expect.stringContaining("the server has kept its flavor")]);
  expect(shop.server("node1")).toMatchObject({ state: "active", flavor: { name: "m1.medium" } });
});

test.each([
  ["size: diskless", { size: 20, type: "__DEFAULT__" }],
  ["bootVolume: 35, volumeType: fast", { size: 35, type: "fast" }],
])("with { %s }, machines boot from volumes, which go with them", async (block, volume) => {
  await using shop = await openShop(block);
  await shop.must("up --yes");
  expect([...shop.project.volumes.values()]).toMatchObject([volume, volume]);
  await shop.must("down shop --yes");
  await shop.pass(10_000);
  expect(shop.cloud.left()).toEqual(nothingLeft);
});

test("servers that the cloud only hides when they are deleted are deleted for good", async () => {
  await using shop = await openShop();
  shop.project.deletesSoftly = true;
  await shop.must("up --yes");
  await shop.must("down shop --yes");
  expect(shop.cloud.left()).toEqual(nothingLeft);
});

test("the port and floating IP of a server that somebody deleted pass to its successor, or are released", async () => {
  await using shop = await openShop("", { groups: 'hosts: { role: bare, machines: "node[1:3]" }' });
  await shop.must("up --yes");
  const [{ publicAddress }] = await shop.machines();
  for (const name of ["node1", "node2"]) await shop.api.must("compute", "DELETE", `/servers/${shop.server(name).id}`);
  await shop.pass(120_000);
  await shop.edit("node[1:3]", "node1,node3");
  await shop.must("up --yes --allow-remove --allow-data-loss");
  expect(await shop.machines()).toMatchObject([{ publicAddress }, { name: "node3" }]);
  expect(shop.cloud.left()).toMatchObject({
    ports: ["shop/hosts/node1", "shop/hosts/node3"],
    floatingips: { length: 2 },
  });
});

test.each(["paused", "suspended", "shelved_offloaded"])("belt up starts a server that is %s", async (state) => {
  await using shop = await openShop();
  await shop.must("up --yes");
  shop.server("node1").state = state;
  expect(await shop.must("up --yes")).toContain("node1: was stopped; started");
  expect(shop.server("node1").state).toBe("active");
});

test.each([
  ["prefer", ["accepted", "accepted", "accepted"]],
  ["require", ["accepted", "accepted", "refused"]],
])("with spread: %s, three managers on two hosts are %s", async (spread, kinds) => {
  await using rig = await openUsualRig({ zones: ["nova"], hostsPerZone: 2 });
  const requests = [1, 2, 3].map((number) => aCloudRequest(`mg${number}`, { role: "manager", options: { spread } }));
  await rig.run(sharedBy(rig.provider).ensure(specOf(requests), signal));
  const outcomes = await rig.run(rig.provider.create(requests, signal));
  expect(outcomes.map(({ kind }) => kind).sort()).toEqual(kinds);
  const machines = await rig.run(rig.provider.list("c1", signal));
  expect(new Set(machines.map(({ hardware }) => hardware)).size).toBe(2);
  expect(
    machines.map(({ zone }) => zone),
    "the only zone is none",
  ).toEqual(machines.map(() => undefined));
  const { servers, ports, floatingips } = rig.fake.left();
  expect([servers, ports, floatingips].map(({ length }) => length)).toEqual(Array(3).fill(machines.length));
});

test("four times the machines take at most four times the calls, and no server is waited for alone", async () => {
  const callsFor = async (count) => {
    await using rig = await openUsualRig();
    await rig.run(bringUp(rig, openstack, someRequests(count)));
    await rig.run(rig.provider.remove(await rig.run(rig.provider.list("c1", signal)), signal));
    expect(rig.fake.ledger.calls("GET /compute/v2.1/servers/{id}")).toEqual([]);
    return rig.fake.ledger.calls().length;
  };
  expect(await callsFor(120)).toBeLessThanOrEqual(4 * (await callsFor(30)));
});

test.each([
  ["", "a\n", "a\n"],
  ["a\nb", "a\nbc\n", "c\n"],
  ["a\nb\nc\n", "b\nc\nd\n", "d\n"],
  ["a\nb\n", "a\nb\n", ""],
  ["a\nb\n", "booting again\n", "booting again\n"],
])("a console that showed %j and now shows %j has added %j", (earlier, later, added) => {
  expect(addedTo(earlier, later)).toBe(added);
});

test("the plan does not call a disk free, since the cloud may bill it", async () => {
  await using shop = await openShop("", {
    groups: "data: { role: manager, machines: mg1, disks: { data: { size: 10, mount: /srv/data } } }",
  });
  expect(await shop.must("plan")).toContain("at a price that the provider does not report");
});
