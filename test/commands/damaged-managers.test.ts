import { expect, it } from "vitest";
import { groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { mustHave } from "../support/world/host.ts";

const signal = new AbortController().signal;
const last = "panic: cannot use none as id";
const damage = `${last}\ngoroutine 236 [running]:\n\tgithub.com/moby/swarmkit/v2/node/node.go:1035 +0x533`;

/** A cluster whose managers of these names have a swarm state with which their engines do not start. */
async function damaged(managers: string, ...names: readonly string[]): Promise<InWorld> {
  const world = await openInWorld(groupsOf(managers, "node1"), { hasPower: true });
  expect((await world.up()).kind).toBe("done");
  for (const name of names)
    world.change(({ machines }) => ({
      machines: { ...machines, [name]: { ...mustHave(machines, name), isEngineOff: true, damage } },
    }));
  await world.wait(60_000);
  world.news();
  return world;
}

it("up tells what the engine of a damaged manager said last, and leaves it to recover", async () => {
  await using world = await damaged("mg1", "mg1");
  const { failures } = await world.up();
  expect(failures.map(({ machine, error }) => [machine, error.message, error.hint])).toEqual([
    ["mg1", `mg1: the engine does not start: ${last}`, "Recover the manager: belt recover"],
    [
      "node1",
      "there is no manager to join: mg1 failed, and may already be in a swarm, so no new swarm is started",
      "Fix the failure on mg1 first, then run the same command again.",
    ],
  ]);
});

it("a damaged manager without others is not restarted in vain: only a backup has its swarm", async () => {
  await using world = await damaged("mg1", "mg1");
  await expect(world.with((cluster) => cluster.planRecovery([], signal))).rejects.toMatchObject({
    code: "swarm.no-leader",
    message: `no manager is left to recover from: mg1 cannot use its swarm state: ${last}`,
    hint: expect.stringContaining("belt restore BACKUP"),
  });
  expect(world.news()).toEqual([]);
});

it("damaged managers join again after the swarm was rebuilt from the one that is left", async () => {
  await using world = await damaged("mg[1:3]", "mg1", "mg2");
  const options = { givenUp: [], verifyMs: 60_000, steadyMs: 0 };
  expect((await world.with((cluster) => cluster.recover(options, signal))).kind).toBe("done");
  expect(world.news().slice(0, 3)).toEqual(["clear mg1", "clear mg2", "alone mg3"]);
  const nodes = Object.values(world.world().swarms).flatMap((swarm) => swarm.nodes);
  expect(
    nodes
      .filter(({ manager }) => manager)
      .map(({ on }) => on)
      .toSorted(),
  ).toEqual(["mg1", "mg2", "mg3"]);
});
