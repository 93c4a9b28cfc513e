import type { Resources, SwarmService } from "../engine.ts";
import type { PlacementNode } from "./placement.ts";

/** What the tasks on a node take of it, as running sums. */
export class NodeLoad {
  readonly node: PlacementNode;
  #reserved = { nanoCpus: 0, memoryBytes: 0 };
  #ports = new Set<string>();
  /** By service id. */
  #counts = new Map<string, number>();

  /** @param tasks the service of each task there. */
  constructor(node: PlacementNode, tasks: readonly SwarmService[] = []) {
    this.node = node;
    for (const service of tasks) this.add(service);
  }

  add({ id, reserves, hostPorts }: SwarmService, tasks = 1): this {
    this.#reserved.nanoCpus += tasks * reserves.nanoCpus;
    this.#reserved.memoryBytes += tasks * reserves.memoryBytes;
    for (const port of hostPorts) this.#ports.add(port);
    this.#counts.set(id, (this.#counts.get(id) ?? 0) + tasks);
    return this;
  }

  copy(): NodeLoad {
    const copy = new NodeLoad(this.node);
    copy.#reserved = { ...this.#reserved };
    copy.#ports = new Set(this.#ports);
    copy.#counts = new Map(this.#counts);
    return copy;
  }

  /** How many more tasks of a service the node accepts, with its ports, its maximum per node and its reservations in mind. */
  roomFor({ id, maxPerNode, hostPorts, reserves }: SwarmService): number {
    const { resources } = this.node;
    const free = (kind: keyof Resources): number => {
      if (!resources || reserves[kind] === 0) return Number.POSITIVE_INFINITY;
      return Math.floor((resources[kind] - this.#reserved[kind]) / reserves[kind]);
    };
    const most = (maxPerNode || Number.POSITIVE_INFINITY) - (this.#counts.get(id) ?? 0);
    const isTaken = hostPorts.some((port) => this.#ports.has(port));
    const ports = hostPorts.length === 0 ? Number.POSITIVE_INFINITY : isTaken ? 0 : 1;
    return Math.max(0, Math.min(most, ports, free("nanoCpus"), free("memoryBytes")));
  }
}
