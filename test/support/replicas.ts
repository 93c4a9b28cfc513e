import { setTimeout as delay } from "node:timers/promises";
import type { Outside } from "./outside.ts";

/** How long to pause between two looks, in milliseconds. */
const pauseMs = 200;

/** How many tasks of a service run, as the containers on the machines themselves are counted. */
export async function runningReplicas(machines: readonly Outside[], service: string): Promise<number> {
  return [...(await runningTasks(machines)).values()].filter((name) => name === service).length;
}

/** The service of each container that runs, by the container's id. */
export async function runningTasks(machines: readonly Outside[]): Promise<ReadonlyMap<string, string>> {
  const all = (await Promise.all(machines.map((machine) => machine.containers()))).flat();
  return new Map(all.map(({ id, labels }) => [id, labels["com.docker.swarm.service.name"] ?? ""]));
}

/** The fewest that there were of each kind, and how often somebody looked. */
interface Fewest {
  readonly least: Readonly<Record<string, number>>;
  readonly samples: number;
}

/**
 * Looks over and over who is there while work goes on. A look takes time, in which one may come where it has been and another go
 * where it has yet to be: only who is missing in two looks in a row counts as missing.
 *
 * @param look gives the kind of each who is there, by an id.
 */
export async function fewestOfEach(
  look: () => Promise<ReadonlyMap<string, string>>,
  kinds: readonly string[],
  work: () => Promise<void>,
): Promise<Fewest> {
  const least = new Map(kinds.map((kind) => [kind, Number.POSITIVE_INFINITY]));
  let [before, samples, over] = [await look(), 0, false];
  const watch = async (): Promise<void> => {
    while (!over) {
      await delay(pauseMs);
      const now = await look();
      const seen = [...new Map([...before, ...now]).values()];
      for (const [kind, count] of least) least.set(kind, Math.min(count, seen.filter((one) => one === kind).length));
      [before, samples] = [now, samples + 1];
    }
  };
  const working = work().finally(() => {
    over = true;
  });
  await Promise.all([working, watch()]);
  return { least: Object.fromEntries(least), samples };
}

/** Counts the running tasks of services over and over while work goes on. */
export async function leastOfEach(
  machines: readonly Outside[],
  services: readonly string[],
  work: () => Promise<void>,
): Promise<Fewest> {
  return await fewestOfEach(() => runningTasks(machines), services, work);
}

/** {@link leastOfEach} for one service. */
export async function leastWhile(
  machines: readonly Outside[],
  service: string,
  work: () => Promise<void>,
): Promise<{ readonly least: number; readonly samples: number }> {
  const { least, samples } = await leastOfEach(machines, [service], work);
  return { least: least[service] ?? 0, samples };
}
