import { expect, it } from "vitest";
import { must } from "../support/database.ts";
import { managersAndWorkers, openRig } from "../support/rig.ts";

it("doctor names packet loss, and blames no port or MTU for it", async () => {
  await using rig = await openRig("loss", managersAndWorkers(1));
  await must(rig, "up --yes");
  const node1 = await rig.machine("node1");
  const rule = `INPUT -s ${(await rig.belt("ip", "mg1")).stdout} -m statistic --mode random --probability 0.6 -j DROP`;
  await node1.script(`iptables -I ${rule}`);
  const said = await must(rig, "doctor", 1);
  expect(said).toMatch(/between mg1,node1 is unreliable: about \d0% of the test packets are lost/);
  expect(said).not.toMatch(/not reach|MTU|cause not found|are closed/);
  await must(rig, /belt ssh .* link/.exec(said)[0]);
  await node1.script(`iptables -D ${rule}`);
  await expect.poll(async () => (await rig.belt("doctor")).code).toBe(0);
});
