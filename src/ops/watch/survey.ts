import type { ClusterContext } from "../../core/context.ts";
import type { Observed } from "../../core/observe/observed.ts";
import type { Machine } from "../../providers/provider.ts";
import type { ManagerApi } from "../../swarm/engine.ts";
import { mapBounded, once } from "../../util/async/concurrency.ts";
import type { Condition } from "../doctor/condition.ts";
import type { HealthReading } from "../doctor/health.ts";
import { noteEndings } from "../drain/note-endings.ts";
import { isUnseen, noteData } from "./note-data.ts";
import { Pulses } from "./outside.ts";
import type { Workload } from "./scale.ts";
import { UnfitNodes } from "./unfit-nodes.ts";

/** Reads a cluster's health. */
export type HealthReader = (
  context: ClusterContext,
  observed: Observed,
  reading: HealthReading,
  signal: AbortSignal,
) => Promise<readonly Condition[]>;

/** How often the health is read, the nodes that may be destroyed are asked for data, and all nodes for data and disks, in milliseconds. */
const everyMs = { health: 60_000, replaceable: 300_000, all: 1_800_000 };

/** What the watcher asks less often than the list of nodes: health, tasks, and which nodes hold data. */
export class Survey {
  workload: Workload = { services: [], history: [] };
  readonly unfit = new UnfitNodes();
  readonly pulses = new Pulses();
  readonly #health: HealthReader;
  readonly #askedMs = new Map<keyof typeof everyMs, number>();
  #found = { disks: [] as readonly Condition[], others: [] as readonly Condition[] };

  constructor(health: HealthReader) {
    this.#health = health;
  }

  get conditions(): readonly Condition[] {
    return [...this.#found.others, ...this.#found.disks];
  }

  /** Whether a machine starts no container, for a reason that a restart can end. */
  isStalled(name: string): boolean {
    return this.unfit.isStalled(name) || this.#hung.some(({ subject, byHand }) => subject === name && !byHand);
  }

  /** The faults of engines that the managers may not notice. */
  get #hung(): readonly Condition[] {
    return this.#found.others.filter(({ code }) => code === "engine.hung" || code === "engine.no-containerd");
  }

  /** Asks what is due. Nodes are asked for their data also while another command holds the lock: its tasks move meanwhile. */
  async refresh(
    context: ClusterContext,
    {
      observed,
      manager,
      mayWrite,
      isBusy,
    }: {
      readonly observed: Observed;
      readonly manager: ManagerApi;
      readonly mayWrite: boolean;
      readonly isBusy: boolean;
    },
    signal: AbortSignal,
  ): Promise<void> {
    const { spec, deps, sessions } = context;
    const nowMs = deps.clock.elapsed();
    const isDue = (what: keyof typeof everyMs): boolean => {
      if (nowMs - (this.#askedMs.get(what) ?? Number.NEGATIVE_INFINITY) < everyMs[what]) return false;
      this.#askedMs.set(what, nowMs);
      return true;
    };
    if (!isDue("health")) return spec.extras?.length ? await this.#followServices(manager, signal) : undefined;
    const [asksAll, asksReplaceable] = [isDue("all"), mayWrite && isDue("replaceable")];
    const ready = observed.machines.flatMap(({ machine, node }) =>
      machine && node?.status === "ready" ? [{ machine, node }] : [],
    );
    const workload = once(() => this.readWorkload(manager, signal));
    const unasked = new Map(ready.map((one) => [one.machine.id, one]));
    const ask = async ({ id }: Machine): Promise<void> => {
      const one = unasked.get(id);
      unasked.delete(id);
      await workload();
      if (one) await noteData(context, { ...one, manager, ...this.workload }, signal);
    };
    // Of thousands of nodes, few stay connected: each is asked for its data together with its disks.
    const visit = asksAll && mayWrite ? (machine: Machine) => ask(machine).catch(() => {}) : undefined;
    const [found] = await Promise.all([
      this.#health(
        context,
        observed,
        { allDisks: asksAll, visit, suspects: this.#hung.flatMap(({ machines = [] }) => machines) },
        signal,
      ),
      this.pulses.refresh(context, observed, signal),
    ]);
    // Due reboots are read with the disks.
    const { disks = [], others = [] } = Object.groupBy(found, ({ name }) =>
      name === "disks" || name === "host" ? "disks" : "others",
    );
    this.#found = { others, disks: asksAll ? disks : this.#found.disks };
    await workload();
    const { services, history } = this.workload;
    const extras = new Set(spec.extras?.map(({ name }) => name));
    // Any question to these engines would hold up the round.
    const answering = ready.filter(({ machine }) => !this.#hung.some(({ subject }) => subject === machine.name));
    const due = answering
      .filter(({ machine }) => unasked.has(machine.id))
      .filter(
        ({ machine, node }) =>
          asksAll ||
          isUnseen(node, this.workload) ||
          (asksReplaceable && (spec.watch?.heal[machine.group] === "replace" || extras.has(machine.name))),
      );
    // One that fails stays unseen, and so is never destroyed.
    if (mayWrite) await mapBounded(due, 8, ({ machine }) => ask(machine));
    if (mayWrite && !isBusy) await this.unfit.refresh(context, answering, history, signal);
    const work = { services, tasks: history, nodes: observed.nodes ?? [] };
    if (mayWrite && !isBusy)
      await noteEndings(context, { manager, work, machines: () => observed }, signal).catch(() =>
        signal.throwIfAborted(),
      ); // the next survey tries again
    for (const { machine, node } of ready) if (!node.manager) await sessions.drop(machine);
  }

  /** Makes the next `refresh` read the health. */
  expire(): void {
    this.#askedMs.delete("health");
  }

  async readWorkload({ services, tasks }: ManagerApi, signal: AbortSignal): Promise<void> {
    const [all, history] = await Promise.all([services.list(signal), tasks.history(signal)]);
    this.workload = { services: all, history };
  }

  /** The list of tasks is long, so it is not read while the services are as they were and run all their tasks. */
  async #followServices(manager: ManagerApi, signal: AbortSignal): Promise<void> {
    const services = await manager.services.list(signal);
    const mark = (all: Workload["services"]) => all.map(({ id, version, running }) => [id, version, running]).join();
    const isFull = services.every(({ running, desired }) => running === desired);
    if (isFull && mark(services) === mark(this.workload.services)) return;
    this.workload = { services, history: await manager.tasks.history(signal) };
  }
}
