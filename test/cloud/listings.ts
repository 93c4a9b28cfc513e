import { z } from "zod";
import type { Belt } from "./belt.ts";

const machineSchema = z.object({
  name: z.string(),
  group: z.string(),
  id: z.string().nullish(),
  state: z.string(),
  size: z.string().nullish(),
  region: z.string().nullish(),
  image: z.string().nullish(),
  node: z.object({ status: z.string(), engineVersion: z.string().nullish() }).nullish(),
});
const diskSchema = z.object({ id: z.string(), machine: z.string(), attachedTo: z.string().nullable() });
const stackSchema = z.object({ services: z.array(z.object({ name: z.string(), ready: z.number() })) });

/** A machine of `belt ls`. */
export type ListedMachine = z.infer<typeof machineSchema>;

/** The machines, which must all run, and be ready in the swarm unless they are the balancer's. */
export async function readyMachines(belt: Belt, signal: AbortSignal): Promise<readonly ListedMachine[]> {
  const machines = await listOf(belt, ["ls"], "machines", machineSchema, signal);
  for (const { name, group, state, node } of machines)
    if (state !== "running" || (group !== "edge" && node?.status !== "ready"))
      throw new Error(`${name} is ${state}, and its node is ${node?.status ?? "missing"}`);
  return machines;
}

/** The disks of `belt disk ls`. */
export function listDisks(belt: Belt, signal: AbortSignal): Promise<readonly z.infer<typeof diskSchema>[]> {
  return listOf(belt, ["disk", "ls"], "disks", diskSchema, signal);
}

/** The services of all stacks, each with its number of ready tasks. */
export async function listServices(belt: Belt, signal: AbortSignal): Promise<z.infer<typeof stackSchema>["services"]> {
  return (await listOf(belt, ["stack", "ls"], "stacks", stackSchema, signal)).flatMap(({ services }) => services);
}

async function listOf<T>(
  belt: Belt,
  words: readonly string[],
  key: string,
  item: z.ZodType<T>,
  signal: AbortSignal,
): Promise<readonly T[]> {
  return z.array(item).parse(JSON.parse(await belt([...words, "--json"], signal))[key]);
}
