import { writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { must } from "../support/database.ts";
import { managersAndWorkers, openRig } from "../support/rig.ts";
import { image, importImage } from "../support/watched-rig.ts";

it("a deploy, doctor and status --check name a kernel without esp4 if, and only if, a network is encrypted", async () => {
  await using rig = await openRig("esp", managersAndWorkers(1));
  const lacks = (await must(rig, "up --yes")).includes("has no esp4");
  const deploy = async (network) => {
    const web = { image: "localhost:1/none", deploy: { replicas: 0 } };
    const stack = { services: { web }, networks: { default: network } };
    await writeFile(path.resolve(rig.state, "../../shop.yml"), JSON.stringify(stack));
    return await must(rig, "stack deploy -c shop.yml shop");
  };
  for (const said of [await deploy({ driver_opts: { encrypted: "" } }), await must(rig, "doctor")])
    expect(/mg1,node1 has no esp4.*shop_default/s.test(said), said).toBe(lacks);
  await must(rig, "status --check");
  for (const name of ["mg1", "node1"]) await (await rig.machine(name)).script(importImage);
  const spread = "--mode global --network shop_default --endpoint-mode dnsrr --no-resolve-image";
  await must(rig, `docker service create -q --name spread ${spread} ${image} /bin/sleep 1d`);
  const { code, stderr } = await rig.belt("status", "--check");
  expect([code, stderr.includes("has no esp4")], stderr).toEqual([lacks ? 6 : 0, lacks]);
  expect(await deploy({ name: "plain" })).not.toContain("esp4");
});
