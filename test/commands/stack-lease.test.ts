import { beforeEach, expect, it } from "vitest";
import { useOneStack } from "../support/world/one-stack.ts";

const { world, stacks, files, deploy, behave, changeSwarm } = useOneStack();
const signal = new AbortController().signal;
const web = (tag: string) => ({ web: { image: `localhost:1/app:${tag}` } });
const leases = () =>
  stacks()
    .stored()
    .filter((id) => id.includes("-lease-"));

beforeEach(async () => {
  behave({ image: "localhost:1/app:slow", startMs: 100_000 });
  await deploy(web("1"));
});

/** Starts a deploy, and resolves once it has given up the cluster's lock. */
async function slowDeploy(own = signal) {
  const { promise, resolve } = Promise.withResolvers();
  world().watch(() => leases().length > 0 && resolve());
  const stack = await files(web("slow"));
  const ended = world().with((cluster) => cluster.stacks.deploy(stack, {}, own));
  await promise;
  await world().wait(2000);
  return { ended };
}

// A second deploy is in the tests on real machines: virtual time runs on while the docker client reads its files.
it.each(["rollback", "remove"])("%s waits until a deploy of its stack has succeeded", async (command) => {
  const order = [];
  const first = (await slowDeploy()).ended.then(({ kind }) => order.push(kind));
  await world().with((cluster) => cluster.stacks.remove("other", {}, signal));
  order.push("another stack");
  await world().with((cluster) => cluster.stacks[command]("shop", {}, signal));
  order.push(command);
  await first;
  expect([order, leases()]).toEqual([["another stack", "done", command], []]);
});

it("an interrupted deploy frees its stack at once, and a killed one within a minute", async () => {
  const interrupt = new AbortController();
  const { ended } = await slowDeploy(interrupt.signal);
  const { configs } = Object.values(world().world().swarms)[0];
  interrupt.abort();
  await expect(ended).rejects.toThrow();
  expect(leases()).toEqual([]);

  changeSwarm(() => ({ configs }));
  const from = world().events.length;
  await world().with((cluster) => cluster.stacks.rollback("shop", {}, signal));
  const waits = world()
    .events.slice(from)
    .filter(({ message }) => message?.includes("holds the stack shop"));
  expect([waits.at(-1).message, leases()]).toEqual([expect.stringMatching(/\((56|64) s of/), []]);
});
