import type { Machine } from "../../providers/provider.ts";
import type { AtBalancer, BalancerDriver, Target } from "../../providers/resources/balancer.ts";
import type { SwarmWork } from "../../swarm/tasks/moving.ts";
import { poll, withProgress } from "../../util/async/wait.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { type ClusterContext, emit } from "../context.ts";
import type { PresentView } from "../plan/pick.ts";
import { canServe, isQuiet, portsOnlyOn, portsText, portsWith } from "./in-service.ts";

/** How long a balancer's checks take to notice a target that answers, in milliseconds. */
export const checksMs = 30_000;

const everyMs = 1000;

/** The tasks of the swarm; none if no manager answers. */
export type Placed = Pick<SwarmWork, "services" | "tasks">;

/** A machine that should become healthy, and the ports on which it was before it left. */
interface Coming {
  readonly view: PresentView;
  readonly ports: readonly number[];
  /** Whether it was never away, and only the balancer did not list it. */
  readonly hasStayed?: boolean;
}

/** What is asked of a balancer, and waited for there. */
export class Targets {
  readonly #context: Pick<ClusterContext, "deps">;
  readonly #at: AtBalancer;
  readonly #driver: BalancerDriver;
  /** The targets as they were last read. */
  #last: readonly Target[] = [];

  constructor(context: Pick<ClusterContext, "deps">, { driver, ...at }: AtBalancer & { driver: BalancerDriver }) {
    [this.#context, this.#at, this.#driver] = [context, at, driver];
  }

  async read(signal: AbortSignal): Promise<this> {
    this.#last = await this.#driver.targets(this.#at, signal);
    return this;
  }

  /** A machine's target, as it was last read. */
  of({ id }: Machine): Target | undefined {
    return this.#last.find((target) => target.id === id);
  }

  /** The ports on which a machine was healthy when it was last read. */
  healthyPorts({ id }: Machine): readonly number[] {
    return [...portsWith("healthy", this.#split([{ id }]).own)];
  }

  /** The ports that no other target serves, and whether there are others that one does. */
  without(machines: readonly Machine[]): { readonly unserved: readonly number[]; readonly hasOthers: boolean } {
    const { own, others } = this.#split(machines);
    const unserved = portsOnlyOn(own, others);
    return { unserved, hasOthers: unserved.length === 0 || portsWith("healthy", others).size > 0 };
  }

  /** Waits for another target on the ports that only these machines serve, as long as one of `staying` can become that. */
  async untilRelieved(
    machines: readonly Machine[],
    { staying, placed, ms }: { readonly staying: readonly PresentView[]; readonly placed: Placed; readonly ms: number },
    signal: AbortSignal,
  ): Promise<void> {
    const others = staying.filter(({ machine }) => this.of(machine)?.state === "in");
    const servable = this.#at.balancer.ports.filter((port) => others.some(({ node }) => canServe(node, port, placed)));
    const missing = () => this.without(machines).unserved.filter((one) => servable.some(({ port }) => port === one));
    const what = () => `no other target is healthy on ${portsText(missing())}`;
    if (missing().length > 0) await this.#until({ ms, what }, () => missing().length === 0, signal);
  }

  add(machines: readonly Machine[], signal: AbortSignal): Promise<void> {
    return this.#driver.add(this.#at, machines, signal);
  }

  drain(machines: readonly Machine[], signal: AbortSignal): Promise<void> {
    return this.#driver.drain(this.#at, machines, signal);
  }

  /** Waits until drained machines have no connections, for at most `ms`. */
  async untilQuiet(machines: readonly Machine[], ms: number, signal: AbortSignal): Promise<void> {
    const busy = () => machines.filter((machine) => !isQuiet(this.of(machine)));
    const what = () => `${compressNames(busy().map(({ name }) => name))} may still have connections`;
    await this.#until({ ms, what }, () => busy().length === 0, signal);
    for (const machine of busy()) {
      const { connections } = this.of(machine) ?? {};
      const open = connections === 1 ? "1 connection is" : `${connections} connections are`;
      const message = `${open} still open after ${ms / 1000} s (balancer.drain); continuing anyway`;
      if (connections !== undefined) emit(this.#context, { event: "note", machine: machine.name, message });
    }
  }

  /**
   * Waits until machines are healthy on the ports on which they were, or other targets are. If the balancer tells nothing about
   * health, it waits as long as checks take.
   *
   * @returns the errors of those that are not, by name.
   */
  async untilHealthy(
    coming: readonly Coming[],
    { placed, msFor }: { readonly placed: Placed; readonly msFor: (name: string) => number },
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, BeltError>> {
    const { deps } = this.#context;
    const { others } = this.#split(coming.map(({ view }) => view.machine));
    const ofPeers = portsWith("healthy", others);
    const lacking = ({ view, ports }: Coming): readonly number[] =>
      this.#at.balancer.ports
        .filter((one) => (ports.includes(one.port) || ofPeers.has(one.port)) && canServe(view.node, one, placed))
        .flatMap(({ port }) => (this.healthyPorts(view.machine).includes(port) ? [] : port));
    const late = () => coming.filter((one) => lacking(one).length > 0);
    const names = (some: readonly Coming[]) => compressNames(some.map(({ view }) => view.name));
    const isBlind = this.#last.every(({ health }) => health.every(({ status }) => status === "unknown"));
    // A balancer that cannot be asked lists nobody, and has nothing new to find on machines that stayed.
    const unchecked = coming.filter(({ hasStayed }) => this.#last.length > 0 || !hasStayed);
    if (late().length > 0) {
      const what = () => `the balancer does not see ${names(late())} as healthy`;
      const [startMs, ms] = [deps.clock.elapsed(), Math.max(...coming.map(({ view }) => msFor(view.name)))];
      const isOverdue = ({ view }: Coming): boolean => deps.clock.elapsed() - startMs >= msFor(view.name);
      await this.#until({ ms, what }, () => late().every(isOverdue), signal);
    } else if (isBlind && unchecked.length > 0 && placed.services.length > 0) {
      const wait = { ms: checksMs, what: `the balancer needs time to check ${names(unchecked)}` };
      await withProgress(deps, wait, signal, () => deps.clock.sleep(checksMs, signal));
    }
    return new Map(late().map((one) => [one.view.name, this.#unhealthy(one.view, lacking(one), msFor(one.view.name))]));
  }

  #unhealthy({ machine, node }: Coming["view"], ports: readonly number[], ms: number): BeltError {
    const detail = this.of(machine)?.health.find(({ port }) => port === ports[0])?.detail;
    const message = `the balancer did not see ${machine.name} as healthy on ${portsText(ports)} within ${ms / 1000} s`;
    return new BeltError("guard.unhealthy", detail ? `${message}: ${visibleLine(detail)}` : message, {
      hint: `Check the service that publishes the port: belt docker node ps ${node?.hostname ?? machine.name}. Then run the same command again.`,
    });
  }

  /** One reading that fails does not end a wait. */
  async #until(
    wait: { readonly ms: number; readonly what: () => string },
    isOver: () => boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const retryIf = (error: unknown): boolean => isBeltError(error);
    await poll(this.#context.deps, { ...wait, everyMs, retryIf }, signal, () => this.read(signal).then(isOver));
  }

  #split(machines: readonly Pick<Machine, "id">[]): Readonly<Record<"own" | "others", readonly Target[]>> {
    const ids = new Set(machines.map(({ id }) => id));
    const { own = [], others = [] } = Object.groupBy(this.#last, ({ id }) => (ids.has(id) ? "own" : "others"));
    return { own, others };
  }
}
