import { isDeepStrictEqual } from "node:util";
import type { RawObject, ServiceSpecs, SwarmNode, SwarmService, SwarmTask } from "../../src/swarm/engine.ts";
import { fits, isOpen } from "../../src/swarm/tasks/placement.ts";
import { isNoted, isOwnersUpdate } from "../../src/swarm/tasks/temporary-spec.ts";
import { aService, aTask } from "./world.ts";

/** How many looks at the tasks a new one takes until it runs. */
const looksToStart = 3;

/**
 * The replicated services of one swarm, with what swarmkit's updater does when a spec changes: tasks on nodes that no longer fit are
 * replaced, the new ones first; and if a spec changes while a task is replaced, the one that is still starting is kept.
 */
export class FakeOrchestrator {
  readonly services = new Map<string, ServiceSpecs>();
  tasks: readonly SwarmTask[] = [];
  /** Why new tasks do not start, by service. */
  readonly broken = new Map<string, string>();
  /** The fewest running tasks that each service ever had. */
  readonly fewest = new Map<string, number>();
  readonly #nodes: ReadonlyMap<string, SwarmNode>;
  /** Services whose new tasks fail, and are started again and again while the update goes on. */
  readonly retrying = new Set<string>();
  /** Services whose next new tasks are lost with their node: others run for them, but the update waits for the lost ones. */
  readonly losing = new Set<string>();
  readonly #paused = new Set<string>();
  readonly #waiting = new Set<string>();
  #looks = new Map<SwarmTask, number>();

  constructor(nodes: ReadonlyMap<string, SwarmNode>) {
    this.#nodes = nodes;
  }

  /** Adds a service whose tasks run on these nodes. */
  run(id: string, on: readonly string[], spec: RawObject = {}): void {
    this.services.set(id, {
      id,
      name: id,
      version: 1,
      previous: undefined,
      spec: { Name: id, Labels: {}, TaskTemplate: {}, ...spec },
    });
    this.tasks = [...this.tasks, ...on.map((nodeId, index) => aTask(id, { nodeId, slot: index + 1 }))];
    this.fewest.set(id, on.length);
  }

  list(): readonly SwarmService[] {
    return [...this.services.values()].map(({ id, name, version, spec, previous }) => {
      const tasks = this.tasks.filter((task) => task.serviceId === id);
      const [own, old] = [spec, previous].map((one) => isNoted(Object(one?.["Labels"])));
      return aService(id, {
        version,
        updateDelayMs: (Object(spec["UpdateConfig"]).Delay ?? 0) / 1e6,
        isOwnersUpdate: isOwnersUpdate({ spec, previous }),
        name,
        constraints: constraintsOf(spec),
        running: tasks.length,
        desired: tasks.length,
        note: own ? "current" : old ? "previous" : "none",
        update: this.#updateOf(id),
      });
    });
  }

  #updateOf(id: string): SwarmService["update"] {
    return this.#paused.has(id) ? "paused" : this.#waiting.has(id) ? "running" : "none";
  }

  /** Replaces a spec; `false` if the service has another version by now. */
  replace({ id, version }: ServiceSpecs, spec: RawObject): boolean {
    const now = this.services.get(id);
    if (now?.version !== version) return false;
    this.services.set(id, { ...now, version: version + 1, spec, previous: now.spec });
    this.#paused.delete(id);
    if (!isDeepStrictEqual(spec, now.spec)) this.#waiting.delete(id);
    const slots = Map.groupBy(this.tasks, (task) => (task.serviceId === id ? task.slot : 0));
    slots.delete(0);
    let most = (Object(spec["UpdateConfig"]).Delay && Object(spec["UpdateConfig"]).Parallelism) || slots.size;
    for (const slot of slots.values()) if (this.#replaceTask(slot, constraintsOf(spec), most > 0)) most -= 1;
    return true;
  }

  /** Time passes: new tasks start, or fail. */
  look(): void {
    for (const task of this.tasks.filter(({ state }) => state === "starting")) {
      const looks = (this.#looks.get(task) ?? 0) + 1;
      this.#looks.set(task, looks);
      if (looks < looksToStart) continue;
      const isOther = (one: SwarmTask): boolean => one.serviceId !== task.serviceId || one.slot !== task.slot;
      if (this.broken.has(task.serviceId) || this.retrying.has(task.serviceId)) {
        (this.retrying.has(task.serviceId) ? this.#waiting : this.#paused).add(task.serviceId);
        this.tasks = this.tasks.map((one) => (one === task ? { ...one, isHeld: true, state: "ready" } : one));
      } else if (this.losing.delete(task.serviceId)) {
        this.#waiting.add(task.serviceId);
        this.tasks = this.tasks.map((one) => (one === task ? { ...one, state: "running" } : one));
      } else this.tasks = [...this.tasks.filter(isOther), { ...task, state: "running" }];
    }
    this.#count();
  }

  /** Once a node has changed: if it is active, tasks that their service's constraints do not allow there end at once. */
  enforce(nodeId: string): void {
    const node = this.#nodes.get(nodeId);
    if (!node || !isOpen(node)) return;
    this.tasks = this.tasks.filter((task) => {
      const spec = this.services.get(task.serviceId)?.spec ?? {};
      return task.nodeId !== nodeId || constraintsOf(spec).every((one) => fits(one, node));
    });
    this.#count();
  }

  /** Whether a new task was started, if it may be. */
  #replaceTask(slot: readonly SwarmTask[], constraints: readonly string[], mayStart: boolean): boolean {
    const isFit = (node: SwarmNode): boolean => constraints.every((one) => fits(one, node));
    const isAllowed = ({ nodeId }: SwarmTask): boolean => {
      const node = this.#nodes.get(nodeId);
      return node !== undefined && isFit(node);
    };
    const order = (task: SwarmTask): number => rank(task) + (isAllowed(task) ? 0 : 10);
    const [kept = slot[0]] = slot.length > 1 ? slot.toSorted((a, b) => order(a) - order(b)) : [];
    if (!kept) return false;
    this.tasks = this.tasks.filter((task) => task === kept || !slot.includes(task));
    this.#count();
    const own = this.#nodes.get(kept.nodeId);
    const load = (id: string): number => this.tasks.filter(({ nodeId }) => nodeId === id).length;
    const [other] = [...this.#nodes.values()]
      .filter((node) => isOpen(node) && isFit(node))
      .toSorted((a, b) => load(a.id) - load(b.id));
    if (!mayStart || !own || isFit(own) || !other) return false;
    this.tasks = [...this.tasks, { ...kept, nodeId: other.id, state: "starting", isHeld: false }];
    return true;
  }

  #count(): void {
    for (const [id, fewest] of this.fewest) {
      const running = this.tasks.filter(({ serviceId, state }) => serviceId === id && state === "running").length;
      this.fewest.set(id, Math.min(fewest, running));
    }
  }
}

/** Which task of a slot the engine keeps: the new one, unless it is held back. */
function rank({ state, isHeld }: SwarmTask): number {
  return isHeld ? 2 : state === "running" ? 1 : 0;
}

function constraintsOf(spec: RawObject): readonly string[] {
  const { Placement } = Object(spec["TaskTemplate"]);
  return Placement?.Constraints ?? [];
}
