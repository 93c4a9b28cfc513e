import * as fc from "fast-check";
import type { World } from "../checker/history.ts";

const optional = ["drained managers", "autolock", "dns", "watcher", "team", "aged", "mixed engines", "distance"];
export const topics = ["stacks", "data", "nodes", "machines", "rollouts", "traffic", "access", "upkeep"];

/** A world has only some features and topics, so that its steps meet each other often. */
const worlds = fc
  .record({
    machines: fc.constantFrom("local", "local", "hosts", "hosts", "cloud"),
    managers: fc.constantFrom(1, 3),
    balancers: fc.constantFrom(0, 1, 2),
    data: fc.constantFrom("pinned", "pinned", "unpinned", "disk"),
    backup: fc.constantFrom("stop", "dump"),
    features: fc.subarray(optional, { minLength: 1, maxLength: 5 }),
    topics: fc.subarray(topics, { minLength: 2, maxLength: 3 }),
  })
  .filter(({ managers, balancers }) => managers + balancers <= 4)
  .filter(({ topics, balancers }) => balancers > 0 || !topics.includes("traffic"))
  .filter(({ machines, data }) => machines === "local" || data !== "disk");

const onlyOn = { "mixed engines": "local", distance: "hosts" };

export async function drawWorld(seed: number, topic?: string): Promise<World> {
  const fitting = worlds.filter((one) => !topic || one.topics.includes(topic));
  const [world] = await fc.sample(fc.noBias(fitting), { seed, numRuns: 1 });
  const features = world.features.filter((feature) => (onlyOn[feature] ?? world.machines) === world.machines);
  return {
    seed,
    ...world,
    features: [...new Set([...features, ...(world.topics.includes("access") ? ["team"] : [])])],
  };
}

/** All that is true of a world, as words that steps can ask for. */
export function traitsOf({ machines, managers, balancers, data, backup, features }: World): readonly string[] {
  return [
    ...[machines, data, `${backup} backups`, managers === 1 ? "one manager" : "three managers", ...features],
    ...(machines === "hosts" ? [] : ["provider"]),
    ...(balancers > 0 ? ["balancer"] : []),
  ];
}
