import type { Watched } from "./decide.ts";

/** A node flaps if it goes down this often within this time, in milliseconds. */
const limit = { falls: 3, withinMs: 600_000 };

/** Notices nodes that keep going down, and are back before anything is done about them. */
export class Flapping {
  #ready: ReadonlySet<string> = new Set();
  #falls: readonly { readonly name: string; readonly atMs: number }[] = [];

  /** @param isMeant whether a command is changing the cluster, which may restart machines. */
  see(watched: readonly Watched[], nowMs: number, isMeant: boolean): void {
    const named = (state: Watched["state"]) => watched.flatMap((one) => (one.state === state ? one.desired.name : []));
    const fallen = isMeant ? [] : named("down").filter((name) => this.#ready.has(name));
    this.#falls = [
      ...this.#falls.filter(({ atMs }) => nowMs - atMs < limit.withinMs),
      ...fallen.map((name) => ({ name, atMs: nowMs })),
    ];
    this.#ready = new Set(named("well"));
  }

  /** The alerts, by their keys. */
  get conditions(): readonly (readonly [string, string])[] {
    return [...Map.groupBy(this.#falls, ({ name }) => name)]
      .filter(([, { length }]) => length >= limit.falls)
      .map(([name, { length }]) => [
        `flapping ${name}`,
        `${name} has gone down ${length} times within ${limit.withinMs / 60_000} minutes. Find the cause: belt doctor`,
      ]);
  }

  /** The keys of the nodes that have not been steady for that long. */
  get lasting(): readonly string[] {
    return this.#falls.map(({ name }) => `flapping ${name}`);
  }
}
