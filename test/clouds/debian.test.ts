import { expect, test } from "vitest";
import { imageNamed } from "../support/clouds/openstack/glance.ts";
import { openShop } from "../support/clouds/openstack/shop.ts";
import { openResourceRig } from "../support/clouds/resource-rig.ts";

test("Azure has debian-13 for each architecture and generation", { timeout: 120_000 }, async () => {
  await using rig = await openResourceRig("azure", {});
  const { sizes } = rig.cloud.subscription;
  const [arm, first] = [sizes.find(({ isArm }) => isArm), sizes.find(({ generations }) => generations === "V1")];
  const group = `image: debian-13, overrides: { node2: { size: ${arm.name} }, node3: { size: ${first.name} } }`;
  await rig.want({ machines: "node[1:3]", group });
  await rig.must("up --yes");
  const skus = rig.changes().flatMap(({ body }) => body?.properties?.storageProfile?.imageReference.sku ?? []);
  expect(skus.sort()).toEqual(["13", "13-arm64", "13-gen2"]);
});

test("OpenStack takes the one public, plain Debian 13 for debian-13, and does not guess among several", async () => {
  await using shop = await openShop();
  const plain = imageNamed("Debian 13 (Trixie)");
  const others = [
    imageNamed("Debian 13 - Docker"),
    imageNamed("Debian 12"),
    imageNamed("Debian 13", { visibility: "shared" }),
  ];
  shop.project.images = [plain, ...others, imageNamed("debian-13-generic-amd64")];
  expect((await shop.belt("up", "--yes")).stderr).toContain('there is no image "debian-13"');
  shop.project.images.pop();
  expect(JSON.parse((await shop.belt("plan", "--json")).stdout).images).toMatchObject([{ id: plain.id }]);
  await shop.must("up --yes");
  expect(await shop.must("up --yes")).toContain("Nothing changed");
});
