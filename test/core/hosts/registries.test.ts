import { expect, it } from "vitest";
import { groupsOf, openInWorld } from "../../support/in-world.ts";

const signal = new AbortController().signal;
const before = groupsOf("mg1", "node1");
const after = groupsOf("mg1", "node[1:2]");
const login = (password: string) =>
  `, registries: [{ server: registry.example, username: shop, password: ${password} }]`;

it("logins reach every node and every new one, another password too, without a restart, and go with the key", async () => {
  await using world = await openInWorld(before);
  await world.up();
  const changes = async () =>
    (await world.with((cluster) => cluster.plan({}, signal))).changes.map(
      ({ action, machine, reason }) => `${action} ${machine}: ${reason}`,
    );
  const news = async () => {
    world.news();
    expect((await world.up()).kind).toBe("done");
    const all = world.news();
    expect(all.filter((entry) => entry.startsWith("restart "))).toEqual([]);
    return all.filter((entry) => entry.startsWith("log in ")).toSorted();
  };
  const both = ["mg1", "node1"];
  const planned = both.map((name) => `bootstrap ${name}: its logins to registries change`);

  for (const password of ["hunter2", "hunter3"]) {
    await world.describe(before, login(password));
    expect(await changes()).toEqual(planned);
    expect(await news()).toEqual(both.map((name) => `log in ${name}`));
    expect(await changes()).toEqual([]);
    expect((await world.up()).kind).toBe("unchanged");
  }
  await world.describe(after, login("hunter3"));
  expect(await news()).toEqual(["log in node2"]);
  const { machines, ...rest } = world.world();
  const told = Object.values(machines).map(({ files: _, ...machine }) => machine);
  expect(JSON.stringify([world.events, rest, told])).not.toMatch(/hunter|c2hvcDpodW50ZXI/); // nor in base64

  await world.describe(after);
  expect(await news()).toEqual(["log in mg1", "log in node1", "log in node2"]);
  const files = Object.values(world.world().machines).flatMap((machine) => Object.keys(machine.files ?? {}));
  expect(files.filter((file) => /logins|config\.json/.test(file))).toEqual([]);
});
