import { expect, it } from "vitest";
import { convertInRealTime } from "../support/world/convert.ts";
import { openShop } from "../support/world/shop.ts";

convertInRealTime();

it("names the role that a joining machine already has, and the command that changes it", async () => {
  await using shop = await openShop();
  for (const line of ["swarm join mg1 node1 --manager", "swarm join mg1 node1", "swarm init node2"]) {
    const { code, output } = await shop.run(line);
    expect(output).toMatch(/node\d is already in the swarm, as a/);
    expect(code).toBe(3);
    await shop.must(`${/To make it a \w+: belt (.*)/.exec(output)[1]} --yes`);
    await shop.must(line);
  }
});

it("names the command that joins a machine, if a change needs it to be a node", async () => {
  await using shop = await openShop();
  for (const line of ["swarm activate", "swarm drain", "swarm promote", "swarm demote", "evacuate"]) {
    await shop.must("swarm leave node1 --yes");
    const { code, output } = await shop.run(`${line} node1 --yes`);
    expect([code, output]).toEqual([2, expect.stringContaining("node1 is not a node of the swarm")]);
    await shop.must(`${/next: To join it: belt (.*)/.exec(output)[1]} --yes`);
    await shop.must(`${line} node1 --yes`);
  }
});
