import { z } from "zod";
import type { Clock } from "../../util/async/clock.ts";
import { Gathering } from "../../util/async/concurrency.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { Together } from "../cloud/together.ts";
import type { Machine } from "../provider.ts";
import type { Act, Client } from "./client.ts";
import { findInstances, type Instance, mostValues } from "./instances.ts";

/** What can be done with the power of many instances in one call. */
export type PowerAction = "StartInstances" | "StopInstances" | "RebootInstances";

/** How long a call waits for others to join it. */
const openMs = 50;

interface Asked {
  readonly machine: Machine;
  readonly signal: AbortSignal;
}

interface Order extends Asked {
  failure?: { readonly error: unknown };
}

/** Combines what is asked about single instances at the same time into one call for all of them. */
export class Bulk {
  readonly #client: Client;
  readonly #looks: Together<Machine, Instance>;
  readonly #orders: Readonly<Record<PowerAction, Gathering<Order>>>;

  constructor(client: Client, clock: Clock) {
    this.#client = client;
    const wait = () => clock.sleep(openMs, new AbortController().signal);
    const gather = (action: PowerAction) => new Gathering<Order>((orders) => this.#act(action, orders), wait);
    this.#looks = new Together(clock, (machines, signal) => this.#see(machines, signal));
    this.#orders = {
      StartInstances: gather("StartInstances"),
      StopInstances: gather("StopInstances"),
      RebootInstances: gather("RebootInstances"),
    };
  }

  /** The current instance of a machine; `undefined` if EC2 does not know it. */
  async look(machine: Machine, signal: AbortSignal): Promise<Instance | undefined> {
    return await this.#looks.ask(machine, signal);
  }

  /** Changes an instance's power. @throws BeltError if EC2 refuses it for this one. */
  async act(action: PowerAction, machine: Machine, signal: AbortSignal): Promise<void> {
    const order: Order = { machine, signal };
    await this.#orders[action].add([order]);
    if (order.failure) throw order.failure.error;
  }

  async #see(machines: readonly Machine[], signal: AbortSignal): Promise<readonly (Instance | undefined)[]> {
    const byId = new Map<string, Instance>();
    for (let at = 0; at < machines.length; at += mostValues) {
      const Values = machines.slice(at, at + mostValues).map(({ id }) => id);
      for (const instance of await findInstances(this.#client, [{ Name: "instance-id", Values }], signal))
        byId.set(instance.InstanceId, instance);
    }
    return machines.map(({ id }) => byId.get(id));
  }

  /** EC2 changes all instances of a call or none: if it refuses one, each is asked for alone. */
  async #act(action: PowerAction, orders: readonly Order[]): Promise<void> {
    try {
      await this.#call(action, orders);
    } catch (error) {
      const [first] = orders;
      if (orders.length === 1 && first) first.failure = { error };
      else for (const order of orders) await this.#act(action, [order]);
    }
  }

  async #call(action: PowerAction, orders: readonly Order[]): Promise<void> {
    const [{ signal } = { signal: AbortSignal.abort() }] = orders;
    signal.throwIfAborted();
    const names = compressNames(orders.map(({ machine }) => machine.name));
    const { word, act } = methods[action];
    const about = { doing: `${word} ${names}`, action, instances: orders.length };
    const ids = orders.map(({ machine }) => machine.id);
    await this.#client.call(z.unknown(), act(ids), about, signal);
  }
}

interface Method {
  readonly word: string;
  readonly act: (ids: string[]) => Act;
}

const methods: Readonly<Record<PowerAction, Method>> = {
  StartInstances: {
    word: "start",
    act: (InstanceIds) => (ec2, options) => ec2.startInstances({ InstanceIds }, options),
  },
  StopInstances: {
    word: "stop",
    act: (InstanceIds) => (ec2, options) => ec2.stopInstances({ InstanceIds }, options),
  },
  RebootInstances: {
    word: "restart",
    act: (InstanceIds) => (ec2, options) => ec2.rebootInstances({ InstanceIds }, options),
  },
};
