import { expect, test, vi } from "vitest";
import { fenceScript, formatScript } from "../../../src/core/resources/disks/scripts.ts";
import { openShop } from "../../support/clouds/openstack/shop.ts";

vi.mock("../../../src/core/resources/disks/scripts.ts", { spy: true });

const groups = "hosts: { role: bare, machines: node1, disks: { data: { size: 10, mount: /srv/data } } }";

test.each([
  ["luks", "noise"],
  ["fast", "zeros"],
])("a new volume of the type %s must read as %s to be formatted", async (type, blank) => {
  await using shop = await openShop(`volumeType: ${type}`, { groups });
  await shop.must("up --yes");
  expect(vi.mocked(formatScript).mock.results.at(-1)?.value.args).toContain(blank);
});

async function failGrowth(where: "scheduler" | "driver") {
  const shop = await openShop("", { groups });
  await shop.must("up --yes");
  shop.project.growthFailsIn = where;
  await shop.edit("size: 10", "size: 20");
  const startMs = shop.network.clock.now();
  const said = await shop.must("up --yes", 5);
  expect(shop.network.clock.now() - startMs).toBeLessThan(120_000);
  return { ...shop, said };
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
  expect(fenceScript).not.toHaveBeenCalled();
  expect(shop.server("node1").id).toBe(id);
  shop.project.growthFailsIn = undefined;
  for (const volume of shop.project.volumes.values()) volume.status = "in-use";
  await shop.must(replace);
  expect([...shop.project.volumes.values()]).toMatchObject([{ size: 20 }]);
});
