import type { Clock } from "../../util/async/clock.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { Batcher } from "../cloud/api/batcher.ts";
import type { Machine } from "../provider.ts";
import type { Client } from "./api/client.ts";
import type { Instance } from "./instances.ts";
import { instancesOf } from "./instances.ts";

/** What can be done with the power of many instances in one call, as messages name it. */
const powerMethods = { start: "startInstances", stop: "stopInstances", restart: "rebootInstances" } as const;
type PowerAction = keyof typeof powerMethods;
type Failure = { readonly error: unknown } | undefined;

/** Combines calls about single instances that come at the same time into one call for all of them. */
export class Bulk {
  /** The current instance of a machine, if EC2 knows it. */
  readonly lookup: Batcher<Machine, Instance>;
  readonly #client: Client;
  readonly #actions: Readonly<Record<PowerAction, Batcher<Machine, Failure>>>;

  constructor(client: Client, clock: Clock) {
    this.#client = client;
    this.lookup = new Batcher(clock, async (machines, signal) => {
      const byId = new Map((await instancesOf(client, machines, signal)).map((one) => [one.InstanceId, one]));
      return machines.map(({ id }) => byId.get(id));
    });
    const batch = (action: PowerAction) =>
      new Batcher<Machine, Failure>(clock, (machines, signal) => this.#actOnAll(action, machines, signal));
    this.#actions = { start: batch("start"), stop: batch("stop"), restart: batch("restart") };
  }

  /** Changes an instance's power. @throws BeltError if EC2 refuses it for this one. */
  async act(action: PowerAction, machine: Machine, signal: AbortSignal): Promise<void> {
    const failure = await this.#actions[action].query(machine, signal);
    if (failure) throw failure.error;
  }

  /** EC2 changes all instances of a call or none: if it refuses one, each gets a call of its own. */
  async #actOnAll(action: PowerAction, machines: readonly Machine[], signal: AbortSignal): Promise<readonly Failure[]> {
    try {
      const doing = `${action} ${compressNames(machines.map(({ name }) => name))}`;
      await this.#client.change(powerMethods[action], { InstanceIds: machines.map(({ id }) => id) }, doing, signal);
      return machines.map(() => undefined);
    } catch (error) {
      if (machines.length === 1) return [{ error }];
      const failures: Failure[] = [];
      for (const machine of machines) failures.push(...(await this.#actOnAll(action, [machine], signal)));
      return failures;
    }
  }
}
