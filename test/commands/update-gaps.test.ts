import { expect, it } from "vitest";
import { groupsOf, openInWorld } from "../support/in-world.ts";
import { withSwarm } from "../support/swarm/state.ts";
import { convertInRealTime } from "../support/world/convert.ts";
import { stacksIn } from "../support/world/stacks.ts";

convertInRealTime();

const ofWaits = /^still|it waits for the task that it replaces, which \w+ has not stopped yet$/;

/** A service with a port in host mode on two nodes. `update` deploys its next release, and resolves with the notes. */
async function open(replicas) {
  const world = await openInWorld(groupsOf("mg1", "node1"));
  let release = 0;
  const update = async (update_config = undefined) => {
    const ports = [{ target: 80, published: 80, mode: "host" }];
    const web = {
      image: "localhost:1/web:1",
      ports,
      stop_grace_period: "1m",
      environment: [`V=${release++}`],
      deploy: { replicas, update_config },
    };
    const from = world.events.length;
    await stacksIn(world).deploy(await stacksIn(world).write("shop", JSON.stringify({ services: { web } })), {});
    return world.events
      .slice(from)
      .flatMap(({ event, message }) => (event === "note" && !ofWaits.test(message) ? message : []));
  };
  await world.up();
  await update();
  world.change((now) => withSwarm(now, Object.keys(now.swarms)[0], { behaviors: [{ stopMs: 40_000 }] }));
  return { ...world, update };
}

it.for([
  [1, undefined, /first stops its only task.*order: start-first/, { order: "start-first" }],
  [2, { parallelism: 0 }, /first stops all its 2 tasks.*parallelism: 1/, { parallelism: 1 }],
])(
  "an update that stops all %i replicas says so, until its advice is followed",
  async ([replicas, config, text, advised]) => {
    await using world = await open(replicas);
    expect(await world.update(config)).toEqual([expect.stringMatching(text)]);
    expect((await world.update(advised)).join()).not.toMatch(/will be down|no node fits/);
  },
);

it("an update that can never start is refused before it leaves a pending task", async () => {
  await using world = await open(2);
  await expect(world.update({ order: "start-first" })).rejects.toMatchObject({
    code: "stack.failed",
    hint: expect.stringMatching(/^Nothing was changed.*order: stop-first/),
  });
  expect(await world.update({ order: "stop-first" })).toEqual([]);
});
