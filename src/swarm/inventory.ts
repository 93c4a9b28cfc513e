import type { Engine } from "./engine.ts";

const kinds = ["service", "secret", "config", "network", "node"] as const;

/** Begins the names of the networks, containers and images that exist only while `belt doctor` runs. */
export const trialPrefix = "beltkit-doctor-";

/** One object in a swarm's state. */
export interface SwarmItem {
  readonly kind: (typeof kinds)[number];
  readonly id: string;
  readonly name: string;
}

/** How many objects of each kind a swarm has. */
export type SwarmCounts = Readonly<Record<`${SwarmItem["kind"]}s`, number>>;

/** Everything that a manager's swarm holds, except its tasks and the networks of `belt doctor`. */
export async function inventoryOf(engine: Engine, signal: AbortSignal): Promise<readonly SwarmItem[]> {
  const [services, stored, networks, nodes] = await Promise.all([
    engine.services.list(signal),
    engine.swarm.stored(signal),
    engine.swarm.networks(signal),
    engine.nodes.list(signal),
  ]);
  return [
    ...services.map(({ id, name }) => ({ kind: "service", id, name }) as const),
    ...stored,
    ...networks
      .filter(({ name }) => !name.startsWith(trialPrefix))
      .map(({ id, name }) => ({ kind: "network", id, name }) as const),
    ...nodes.map(({ id, hostname }) => ({ kind: "node", id, name: hostname }) as const),
  ];
}

/** The items that the other list does not have. */
export function without(items: readonly SwarmItem[], others: readonly SwarmItem[]): readonly SwarmItem[] {
  const ids = new Set(others.map(({ id }) => id));
  return items.filter(({ id }) => !ids.has(id));
}

/** The items that both lists have. */
export function inBoth(items: readonly SwarmItem[], others: readonly SwarmItem[]): readonly SwarmItem[] {
  return without(items, without(items, others));
}

/** Counts items by kind. */
export function countsOf(items: readonly SwarmItem[]): SwarmCounts {
  const of = (kind: SwarmItem["kind"]): number => items.filter((item) => item.kind === kind).length;
  return {
    services: of("service"),
    secrets: of("secret"),
    configs: of("config"),
    networks: of("network"),
    nodes: of("node"),
  };
}

/** Counts as text, without the kinds that have none: `1 service, 3 nodes`. */
export function countsText(counts: SwarmCounts): string {
  return kinds
    .flatMap((kind) => {
      const count = counts[`${kind}s`];
      return count === 0 ? [] : [`${count} ${kind}${count === 1 ? "" : "s"}`];
    })
    .join(", ");
}
