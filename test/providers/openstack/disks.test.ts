import { expect, test } from "vitest";
import { openShop } from "../../support/clouds/openstack/shop.ts";

const groups = "hosts: { role: bare, machines: node1, disks: { data: { size: 10, mount: /srv/data } } }";

test.each([
  ["luks", "noise"],
  ["fast", "zeros"],
])("a new volume of the type %s may read as %s to be formatted", async (type, blank) => {
  const scripts: string[] = [];
  await using shop = await openShop(`volumeType: ${type}`, { groups, onScript: (line) => scripts.push(line) });
  await shop.must("up --yes");
  expect(scripts.find((line) => line.includes("prepare the disk"))).toContain(` new ${blank} `);
});

async function failGrowth(where: "scheduler" | "driver") {
  const scripts: string[] = [];
  const shop = await openShop("", { groups, onScript: (line) => scripts.push(line) });
  await shop.must("up --yes");
  shop.project.growthFailsIn = where;
  await shop.edit("size: 10", "size: 20");
  const startMs = shop.network.clock.now();
  const said = await shop.must("up --yes", 5);
  expect(shop.network.clock.now() - startMs).toBeLessThan(120_000);
  return { ...shop, said, scripts };
}

test("a growth that Cinder accepts and then drops fails at once, and the former size works", async () => {
  await using shop = await failGrowth("scheduler");
  expect(shop.said).toMatch(/then left the disk at 10 GiB.*size back to 10/s);
  await shop.edit("size: 20", "size: 10");
  await shop.must("up --yes");
});

test("a volume in error_extending is named, and its machine keeps running until it is reset", async () => {
  await using shop = await failGrowth("driver");
  expect(shop.said).toContain("has the status error_extending");
  const { id } = shop.server("node1");
  await shop.edit("image: debian-13", "image: docker-debian-13");
  const replace = "up --yes --allow-remove --allow-data-loss";
  expect(await shop.must(replace, 2)).toMatch(/cannot follow its machine: .*error_extending/);
  expect(await shop.must("down shop --yes", 3)).toMatch(/cannot detach .*error_extending/);
  expect(shop.scripts.join()).not.toContain("stop the engine");
  expect(shop.server("node1").id).toBe(id);
  shop.project.growthFailsIn = undefined;
  for (const volume of shop.project.volumes.values()) volume.status = "in-use";
  await shop.must(replace);
  expect([...shop.project.volumes.values()]).toMatchObject([{ size: 20 }]);
});
