import type { Clock } from "../../util/async/clock.ts";
import { forAll } from "../../util/async/concurrency.ts";
import type { Machine } from "../provider.ts";
import { Batcher } from "./api/batcher.ts";
import { KnownItems } from "./known-items.ts";

/** How long a list is recent enough to conclude that a machine does not exist. */
const freshMs = 60_000;

/** The API calls that an inventory needs. */
export interface InventorySource {
  /** Whether a machine that the API has accepted may be missing from lists for a while. */
  readonly isLate?: true;
  /** All machines of a cluster as the API lists them now, oldest first; a name may appear twice, and so may a machine. */
  list(clusterId: string, signal: AbortSignal): Promise<readonly Machine[]>;
  /** Those of these machines that exist, as they are now: asked for by their ids, because a list of several pages lacked them. */
  find(machines: readonly Machine[], signal: AbortSignal): Promise<readonly Machine[]>;
  /** Deletes the later of two machines with one name, if the first still exists. */
  removeDouble(double: Double, signal: AbortSignal): Promise<void>;
}

/** Two machines with one name: a call whose reply was lost took effect too late to be seen, and was repeated. */
export interface Double {
  readonly first: Machine;
  readonly second: Machine;
}

interface Known {
  /** As the API listed them. */
  readonly listed: readonly Machine[];
  /** The listed machines that were not deleted since, by name. */
  readonly machines: ReadonlyMap<string, Machine>;
  /** When the list was requested. */
  readonly atMs: number;
}

/** A machine that the API has accepted, which lists may not show yet. */
interface Promised {
  readonly machine: Machine;
  readonly atMs: number;
}

/**
 * What is known about the machines of clusters, so that creating many does not need a list for each call: the lists that were
 * requested anyway, the machines accepted since, and those deleted since.
 */
export class Inventory {
  readonly #source: InventorySource;
  readonly #clock: Clock;
  readonly #known = new Map<string, Known>();
  readonly #querying = new Map<string, Promise<Known>>();
  readonly #promised = new Map<string, Promised>();
  readonly #deleted = new Set<string>();
  readonly #twins = new Map<string, readonly Machine[]>();
  readonly #knownItems: KnownItems<Machine>;

  constructor(source: InventorySource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
    this.#knownItems = new KnownItems(clock);
  }

  /** The machines of a cluster as the API lists them now. Of two with one name, the first one created counts. */
  async list(clusterId: string, signal: AbortSignal): Promise<readonly Machine[]> {
    const { listed } = await this.#query(clusterId, signal);
    if (!this.#source.isLate) return listed;
    const names = new Set(listed.filter((machine) => !isLost(machine)).map(({ name }) => name));
    const late = this.#promisedOf(clusterId).flatMap(([name, machine]) => (names.has(name) ? [] : [machine]));
    const lateNames = new Set(late.map(({ name }) => name));
    return [...listed.filter(({ name }) => !lateNames.has(name)), ...late];
  }

  /** The machines of a cluster by name, as far as known; asks the API only if the last list is too old. */
  async lookUp(clusterId: string, signal: AbortSignal): Promise<ReadonlyMap<string, Machine>> {
    const known = this.#known.get(clusterId);
    const isFresh = known !== undefined && this.#clock.elapsed() - known.atMs < freshMs;
    const { machines } = isFresh ? known : await this.#queryOnce(clusterId, signal);
    return new Map([...machines, ...this.#promisedOf(clusterId)]);
  }

  /** Remembers machines that the API has accepted. */
  promise(machines: readonly Machine[]): void {
    for (const machine of machines) {
      this.#promised.set(machine.id, { machine, atMs: this.#clock.elapsed() });
      this.#knownItems.expect(machine.clusterId, machine.id, machine);
    }
  }

  /** Remembers deleted machines, which lists may still show for a while. */
  drop(machines: readonly Machine[]): void {
    for (const { id, clusterId } of machines) {
      this.#deleted.add(id);
      this.#promised.delete(id);
      this.#twins.delete(id);
      this.#knownItems.strike(clusterId, id);
      this.forget(clusterId);
    }
  }

  /** The later machines with this one's name, which the last list left out. */
  twinsOf({ id }: Machine): readonly Machine[] {
    return this.#twins.get(id) ?? [];
  }

  /** Makes the next lookup of this cluster ask the API. */
  forget(clusterId: string): void {
    this.#known.delete(clusterId);
  }

  async #queryOnce(clusterId: string, signal: AbortSignal): Promise<Known> {
    const querying =
      this.#querying.get(clusterId) ??
      this.#query(clusterId, signal, (doubles) => this.#removeDoubles(doubles, signal)).finally(() =>
        this.#querying.delete(clusterId),
      );
    this.#querying.set(clusterId, querying);
    return await querying;
  }

  async #query(
    clusterId: string,
    signal: AbortSignal,
    onDoubles: (doubles: readonly Double[]) => Promise<void> = async () => {},
  ): Promise<Known> {
    const atMs = this.#clock.elapsed();
    const machines = new Map<string, Machine>();
    const doubles: Double[] = [];
    for (const machine of await this.#listWhole(clusterId, atMs, signal)) {
      const first = machines.get(machine.name);
      this.#twins.delete(machine.id);
      if (!first || this.#deleted.has(first.id) || isLost(first)) machines.set(machine.name, machine);
      else {
        this.#twins.set(first.id, [...this.twinsOf(first), machine]);
        if (!isLost(machine)) doubles.push({ first, second: machine });
      }
    }
    if (doubles.length > 0) await onDoubles(doubles);
    const alive = new Map([...machines].filter(([, { id }]) => !this.#deleted.has(id)));
    const known = { listed: [...machines.values()], machines: alive, atMs };
    for (const { id } of known.listed) this.#promised.delete(id);
    this.#known.set(clusterId, known);
    return known;
  }

  /** Every machine that exists, once: pages that shift while they are read show some machines twice, and others not at all. */
  async #listWhole(clusterId: string, beganMs: number, signal: AbortSignal): Promise<readonly Machine[]> {
    const listed = new Map((await this.#source.list(clusterId, signal)).map((machine) => [machine.id, machine]));
    const lacking = this.#knownItems.lacking(clusterId, new Set(listed.keys()), beganMs);
    const found = lacking.length === 0 ? [] : await this.#source.find(lacking, signal);
    for (const { id } of lacking) this.#knownItems.strike(clusterId, id);
    const all = [...listed.values(), ...found];
    if (found.length > 0) all.sort((a, b) => Date.parse(a.createdAt) - Date.parse(b.createdAt));
    for (const machine of all) if (!this.#deleted.has(machine.id)) this.#knownItems.see(clusterId, machine.id, machine);
    return all;
  }

  /** The later one of a double can go: no caller was told about it while the first exists. */
  async #removeDoubles(doubles: readonly Double[], signal: AbortSignal): Promise<void> {
    for (const double of doubles)
      if (!this.#deleted.has(double.second.id)) await this.#source.removeDouble(double, signal);
  }

  #promisedOf(clusterId: string): readonly (readonly [string, Machine])[] {
    const now = this.#clock.elapsed();
    for (const [id, { atMs }] of this.#promised) if (now - atMs > freshMs) this.#promised.delete(id);
    const machines = [...this.#promised.values()].map(({ machine }) => machine);
    return machines.filter((machine) => machine.clusterId === clusterId).map((machine) => [machine.name, machine]);
  }
}

/** The calls of an API that has no bulk lookup; `T` is its own kind of machine, such as a droplet. */
interface MachineCalls<T> {
  list(clusterId: string, signal: AbortSignal): Promise<readonly T[]>;
  find(id: string, signal: AbortSignal): Promise<T | undefined>;
  remove(id: string, signal: AbortSignal): Promise<void>;
  machineOf(item: T, clusterId: string): Machine | undefined;
}

/** Finds machines as they are now: one alone by its id, several at the same time with one list. */
export type Lookup<T> = Batcher<Pick<Machine, "clusterId" | "id">, T>;

/** An inventory and a lookup on such an API. */
export function openInventory<T extends { readonly id: number | string }>(
  calls: MachineCalls<T>,
  clock: Clock,
): { readonly inventory: Inventory; readonly lookup: Lookup<T> } {
  const source: InventorySource = {
    list: async (clusterId, signal) =>
      (await calls.list(clusterId, signal)).flatMap((item) => calls.machineOf(item, clusterId) ?? []),
    find: async (machines, signal) => {
      const found = await forAll(machines, ({ id }) => calls.find(id, signal));
      return found.flatMap((item, index) => (item && calls.machineOf(item, machines[index]?.clusterId ?? "")) ?? []);
    },
    removeDouble: async ({ first, second }, signal) => {
      if (await calls.find(first.id, signal)) await calls.remove(second.id, signal);
    },
  };
  const lookup = new Batcher<Pick<Machine, "clusterId" | "id">, T>(clock, async (machines, signal) => {
    const clusters = machines.length === 1 ? [] : [...new Set(machines.map(({ clusterId }) => clusterId))];
    const lists = await Promise.all(clusters.map((id) => calls.list(id, signal)));
    const byId = new Map(lists.flat().map((item) => [String(item.id), item]));
    return await Promise.all(machines.map(({ id }) => byId.get(id) ?? calls.find(id, signal)));
  });
  return { inventory: new Inventory(source, clock), lookup };
}

/** A machine that failed or is being removed keeps its name only until another one has it. */
function isLost({ state }: Machine): boolean {
  return state.kind === "failed" || state.kind === "removing";
}
