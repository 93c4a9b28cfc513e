import { emit, type LiveCluster, machinesByName } from "../../core/context.ts";
import { managerAmong, managerNow } from "../../core/observe/manager-client.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import type { Outcome } from "../../state/result.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { type SwarmWork, type TaskData, whyNeverTwice, withData } from "../../swarm/tasks/moving.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { dataOfTasks } from "./data-guard.ts";
import { type Evacuation, endInterrupted, evacuate, readWorkload, reopen } from "./move-tasks.ts";
import { planRebalance, type Shift } from "./rebalance-plan.ts";
import { serviceNamed } from "./service-specs.ts";

/** What to spread evenly, and how fast. */
export interface RebalanceOptions {
  /** The names of services; all if there are none. */
  readonly services: readonly string[];
  /** How many tasks of a service move at a time. */
  readonly atOnce: number;
}

/**
 * Spreads services' tasks evenly over the nodes that may run them, each new one running before its old one stops. The plan is made
 * again after each step, because the scheduler chooses the nodes.
 *
 * @throws BeltError `timeout` if a new task does not start: its old one runs on.
 */
export async function rebalance(
  context: LiveCluster,
  options: RebalanceOptions,
  signal: AbortSignal,
): Promise<Outcome> {
  const machines = await machinesByName(context, signal);
  const manager = await managerAmong(context, machines, "", signal);
  await endInterrupted(context, { manager }, signal);
  const results = new RunResults(context);
  await spread(context, { ...options, manager, results }, signal);
  await context.journal.closeOpen(({ operation }) => operation === "update");
  return conclude(context, results, [...machines.values()], quoteCommand(["belt", "rebalance", ...options.services]));
}

/**
 * Does the work of {@link rebalance} at the end of a command whose new nodes have joined, if the cluster file says so. A failure goes to
 * the results.
 */
export async function spreadAfterJoin(context: LiveCluster, results: RunResults, signal: AbortSignal): Promise<void> {
  if (context.spec.rebalance !== "after-join") return;
  const manager = await managerNow(context, signal);
  await spread(context, { services: [], atOnce: 1, manager, results }, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    if (results.failures.length === 0) throw error;
  });
}

async function spread(
  context: LiveCluster,
  {
    services,
    atOnce,
    manager,
    results,
  }: RebalanceOptions & Pick<Evacuation, "manager"> & { readonly results: RunResults },
  signal: AbortSignal,
): Promise<void> {
  const data: KnownData = new Map();
  const planned = await planNow(context, { manager, services, data }, signal);
  for (const message of planned.staying) emit(context, { event: "note", message });
  let next = planned.shifts;
  // The scheduler may choose other nodes than the plan. No service moves more often for that, and none returns to a node that it left.
  const done: Shift[] = [];
  const countOf = (shifts: readonly Shift[], id: string): number => shifts.filter((one) => one.id === id).length;
  const isOpen = ({ id, to }: Shift): boolean =>
    countOf(done, id) < countOf(planned.shifts, id) && !done.some((one) => one.id === id && one.from === to);
  while (next[0]) {
    const [{ id, fromId, from, fromMachine = from, service }] = next;
    const same = next.filter((shift) => shift.id === id && shift.fromId === fromId).slice(0, atOnce);
    const all = await manager.nodes.list(signal);
    const nodes = all.filter(({ id }) => id === fromId);
    await results.phase(fromMachine, "node", async () => {
      const only = { id, tasks: same.length };
      await evacuate(context, { manager, nodes, only, data, force: false, drain: async () => {} }, signal);
      await reopen(context, { manager, nodes }, signal);
      return {
        effect: "changed",
        detail: `moved ${same.length} ${same.length === 1 ? "task" : "tasks"} of ${service}`,
      };
    });
    done.push(...same);
    next = (await planNow(context, { manager, services, data }, signal)).shifts.filter(isOpen);
  }
}

/** The tasks that {@link rebalance} would move now. Changes nothing. */
export async function movesFor(
  context: LiveCluster,
  services: readonly string[],
  signal: AbortSignal,
): Promise<readonly Shift[]> {
  const manager = await managerNow(context, signal);
  return (await planNow(context, { manager, services, data: new Map() }, signal)).shifts;
}

/** What nodes have told about their data so far. */
type KnownData = Map<string, NonNullable<ReturnType<TaskData["get"]>>>;

/** Plans until every node that is to lose a task has been asked for its data; the first of them is always asked again. */
async function planNow(
  context: LiveCluster,
  {
    manager,
    services: names,
    data,
  }: Pick<Evacuation, "manager"> & Pick<RebalanceOptions, "services"> & { readonly data: KnownData },
  signal: AbortSignal,
): Promise<{ readonly shifts: readonly Shift[]; readonly staying: readonly string[] }> {
  const work = await readWorkload(context, manager, signal);
  const ids = names.map((name) => serviceNamed(work.services, name).id);
  const only = ids.length === 0 ? undefined : new Set(ids);
  const unasked = { ...work, tasks: work.tasks.map((task) => ({ ...task, localVolumes: [] })) };
  const fresh = new Set<string>();
  for (;;) {
    const shifts = planRebalance(withData(unasked, data), only);
    const due = new Set(shifts.flatMap(({ fromId }, index) => (index === 0 || !data.has(fromId) ? [fromId] : [])));
    const nodes = work.nodes.filter(({ id }) => due.has(id) && !fresh.has(id));
    if (nodes.length === 0) return { shifts, staying: stayingOf(work, data, only) };
    const reported = await dataOfTasks(context, { work, nodes }, signal);
    for (const { id } of nodes) {
      const unknown = work.tasks
        .filter(({ nodeId }) => nodeId === id)
        .map(({ serviceId }) => ({ serviceId, name: "" }));
      data.set(id, reported.get(id) ?? unknown);
      fresh.add(id);
    }
  }
}

/** A sentence for each service that is not moved because of its data or its label. */
function stayingOf(work: SwarmWork, data: TaskData, only: ReadonlySet<string> | undefined): readonly string[] {
  const services = work.services.filter(({ id, isReplicated }) => isReplicated && (only?.has(id) ?? true));
  return services.flatMap((service) => {
    const reasons = work.nodes.flatMap((node) => {
      const machine = machineNameOf(node);
      const own = data.get(node.id)?.filter(({ serviceId }) => serviceId === service.id) ?? [];
      return own.map(({ name }) =>
        name === "" ? `${machine} could not be checked for local data` : `it keeps data on ${machine}: ${name}`,
      );
    });
    const why = whyNeverTwice(service) ?? (service.dataLabel === "disposable" ? "" : [...new Set(reasons)].join("; "));
    return why === "" ? [] : [`${service.name} is not rebalanced: ${why}`];
  });
}
