import { afterAll, beforeAll, beforeEach } from "vitest";
import type { StackOptions } from "../../../src/ops/stacks/types.ts";
import { groupsOf, type InWorld, openInWorld } from "../in-world.ts";
import type { Behavior, Swarm } from "../swarm/state.ts";
import { convertInRealTime } from "./convert.ts";
import { stacksIn } from "./stacks.ts";

/** For the tests of a file: a swarm of these managers and node1 that is empty before each test, and the stack `shop` to deploy there. */
export function useOneStack(managers = "mg1") {
  convertInRealTime();
  let world: InWorld;
  let fresh: ReturnType<InWorld["world"]>;
  beforeAll(async () => {
    world = await openInWorld(groupsOf(managers, "node1"));
    await world.up();
    fresh = world.world();
  });
  beforeEach(() => world.change(() => ({ swarms: fresh.swarms, machines: fresh.machines })));
  afterAll(() => world[Symbol.asyncDispose]());
  const files = (services: object, rest = {}) => stacksIn(world).write("shop", JSON.stringify({ services, ...rest }));
  const changeSwarm = (change: (swarm: Swarm) => Partial<Swarm>) =>
    world.change(({ swarms }) => ({
      swarms: Object.fromEntries(Object.entries(swarms).map(([id, swarm]) => [id, { ...swarm, ...change(swarm) }])),
    }));
  return {
    changeSwarm,
    world: () => world,
    stacks: () => stacksIn(world),
    files,
    deploy: async (services: object, options: StackOptions = {}, rest = {}) =>
      stacksIn(world).deploy({ ...(await files(services, rest)), ...options }, options),
    /** Says what containers do from now on. */
    behave: (...behaviors: readonly Behavior[]) => changeSwarm(() => ({ behaviors })),
    /** A service's tasks, the oldest first. */
    tasks: (service: string) =>
      (Object.values(world.world().swarms)[0].tasks ?? []).filter(({ serviceId }) => serviceId === `id-${service}`),
    /** The services that were written, and the notes, while some work ran. It may fail. */
    during: async (work: () => Promise<unknown>) => {
      const from = world.events.length;
      world.news();
      const error = await work().then(
        () => undefined,
        (thrown) => thrown,
      );
      const notes = world.events.slice(from).flatMap((one) => (one.event === "note" ? one.message : []));
      return { error, notes: notes.join("\n"), writes: world.news().filter((one) => one.includes(" service ")) };
    },
  };
}
