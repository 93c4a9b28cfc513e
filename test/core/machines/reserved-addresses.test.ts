import { expect, it } from "vitest";
import type { ReservedAddresses } from "../../../src/providers/provider.ts";
import { openInWorld } from "../../support/in-world.ts";

it("gives new managers their reserved addresses, once, and keeps those of all machines in the file", async () => {
  const calls: string[] = [];
  const addresses: ReservedAddresses = {
    attach: async (machine, { role }) => {
      calls.push(`attach ${machine.name}, a ${role}`);
      return machine;
    },
    release: async (_clusterId, wanted) => {
      calls.push(`keep ${wanted.map(({ name }) => name).join(" ")}`);
      return ["203.0.113.9"];
    },
  };
  const groups = (managers: string): string =>
    `groups:\n  managers: { role: manager, machines: "${managers}" }\n  workers: { role: worker, machines: node1 }\n`;
  await using all = await openInWorld(groups("mg[1:2]"), { addresses });
  await all.up();
  expect(calls.splice(0).sort()).toEqual(["attach mg1, a manager", "attach mg2, a manager", "keep mg1 mg2 node1"]);
  expect(all.events).toContainEqual(expect.objectContaining({ message: "world: released 203.0.113.9" }));
  await all.describe(groups("mg1"));
  await all.up(true);
  expect(new Set(calls)).toEqual(new Set(["keep mg1 node1"]));
});
