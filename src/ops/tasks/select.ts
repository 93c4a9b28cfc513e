import { z } from "zod";
import { type EngineContext, reach } from "../../core/context.ts";
import type { Observed } from "../../core/observe/observed.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import type { Session } from "../../core/sessions.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Requests } from "../../swarm/api/calls.ts";
import { listTasks, type TaskDetails } from "../../swarm/api/task-details.ts";
import { filtered, labels } from "../../swarm/api/values.ts";
import type { SwarmNode, SwarmService } from "../../swarm/engine.ts";
import { hasEnded } from "../../swarm/tasks/evidence.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { nearest } from "../../util/text/nearest.ts";

/** A task with its name, service, node and machine. */
export interface NamedTask extends TaskDetails {
  /** `SERVICE.SLOT`, or `SERVICE.NODE` if it has no slot. The tasks that replace it have the same name. */
  readonly name: string;
  readonly service: SwarmService;
  readonly node: SwarmNode | undefined;
  readonly machine: Machine | undefined;
  /** The name of its machine, or the hostname of a node that is none of the cluster's; empty while it has no node. */
  readonly nodeName: string;
}

const stackLabel = "com.docker.stack.namespace";

/** The most tasks that an error lists. */
const maxListed = 12;

export { hasEnded };

/**
 * The tasks, in any state, that match the names (all without names), sorted by name, then oldest first. A name is a service, a stack,
 * `SERVICE.SLOT`, `SERVICE.NODE`, or else the start of a task's id.
 *
 * @throws BeltError `usage.no-such-task`
 */
export async function selectTasks(
  swarm: OpenSwarm,
  names: readonly string[],
  signal: AbortSignal,
): Promise<readonly NamedTask[]> {
  const { calls, observed } = swarm;
  const [services, stacked, all] = await Promise.all([
    swarm.services.list(signal),
    names.every((name) => name.includes(".")) ? [] : labelledServices(calls, stackLabel, signal),
    names.length === 0 ? listTasks(calls, {}, signal) : undefined,
  ]);
  const list = async (filters: Parameters<typeof listTasks>[1]): Promise<readonly NamedTask[]> =>
    nameTasks(await listTasks(calls, filters, signal), services, observed);
  const select = async (name: string): Promise<readonly NamedTask[]> => {
    const [, base, place] = /^([^.]*)(?:\.(.*))?$/s.exec(name) ?? [];
    const members = stacked.filter(({ value }) => value === name);
    const meant = services.filter(({ id, name }) => name === base || members.some((one) => one.id === id));
    if (meant.length === 0) {
      const found = /^[a-z0-9]{4,}$/.test(name) ? await list({ id: [name] }) : [];
      if (found.length > 0) return found;
      throw noSuchName(name, [...services.map((one) => one.name), ...stacked.map(({ value }) => value)]);
    }
    const tasks = await list({ service: meant.map(({ id }) => id) });
    if (place === undefined) return tasks;
    const there = tasks.filter((task) => isAt(task, place));
    if (there.length > 0) return there;
    throw new BeltError("usage.no-such-task", `there is no task ${name}`, { hint: psHint(base ?? name) });
  };
  const found = all ? nameTasks(all, services, observed) : (await Promise.all(names.map(select))).flat();
  const distinct = [...new Map(found.map((task) => [task.id, task])).values()];
  return distinct.sort((a, b) => naturalCompare(a.name, b.name) || a.atMs - b.atMs);
}

/** Joins tasks with their services and machines. Those of removed services are left out. */
export function nameTasks(
  tasks: readonly TaskDetails[],
  services: readonly SwarmService[],
  observed: Pick<Observed, "machines" | "nodes">,
): readonly NamedTask[] {
  const byId = new Map(services.map((service) => [service.id, service]));
  const nodes = new Map(observed.nodes?.map((node) => [node.id, node]));
  const machines = new Map(observed.machines.map(({ node, machine }) => [node?.id, machine]));
  return tasks.flatMap((task) => {
    const [service, node, machine] = [byId.get(task.serviceId), nodes.get(task.nodeId), machines.get(task.nodeId)];
    if (!service) return [];
    const nodeName = machine?.name ?? (node?.hostname || task.nodeId);
    return { ...task, name: `${service.name}.${task.slot || nodeName || 0}`, service, node, machine, nodeName };
  });
}

function isAt({ slot, nodeId, nodeName, node }: NamedTask, place: string): boolean {
  return place !== "" && [String(slot), nodeName, nodeId, node?.hostname].includes(place);
}

/**
 * The only running task among those that match a name.
 *
 * @throws BeltError `usage.ambiguous-task` with the candidates, `task.not-running`
 */
export function onlyRunning(name: string, tasks: readonly NamedTask[]): NamedTask {
  // Starting tasks count too: users exec into them to find out why the health check does not pass.
  const live = tasks.filter(({ state, containerId }) => ["running", "starting"].includes(state) && containerId !== "");
  const kept = live.filter(({ desiredState }) => desiredState === "running");
  const candidates = kept.length > 0 ? kept : live;
  const [only, ...others] = candidates;
  if (!only) throw new BeltError("task.not-running", `no task of ${name} is running`, { hint: psHint(name) });
  if (others.length === 0) return only;
  const lines = candidates
    .slice(0, maxListed)
    .map((one) => `  ${one.name} on ${one.nodeName} (${one.id.slice(0, 12)})`);
  const more = candidates.length > maxListed ? [`  and ${candidates.length - maxListed} more`] : [];
  const message = [`${name} has ${candidates.length} running tasks:`, ...lines, ...more].join("\n");
  const isUnique = others.every((one) => one.name !== only.name);
  throw new BeltError("usage.ambiguous-task", message, {
    hint: `Name one of them, such as ${isUnique ? only.name : only.id.slice(0, 12)}`,
  });
}

/** The machine of a task. @throws BeltError `engine.unreachable` if its node is down, or is none of the cluster's machines. */
export function machineOfTask({ machine, node, nodeName }: NamedTask): Machine {
  const hint = "belt status shows the nodes.";
  if (node?.status === "down") throw new BeltError("engine.unreachable", `${nodeName} is down`, { hint });
  if (!machine) throw new BeltError("engine.unreachable", `${nodeName} is not a machine of this cluster`, { hint });
  return machine;
}

/** The only running task that matches a name, and the session of its machine. @throws BeltError like the functions above */
export async function enterTask(
  context: EngineContext,
  swarm: OpenSwarm,
  name: string,
  signal: AbortSignal,
): Promise<{ readonly task: NamedTask; readonly session: Session }> {
  const task = onlyRunning(name, await selectTasks(swarm, [name], signal));
  const session = await reach(context, machineOfTask(task), signal);
  session.calls.prepare(2, signal); // one for requests, one for the task's data
  return { task, session };
}

/** Where the Engine API has a task's container. */
export function containerPath({ containerId }: Pick<TaskDetails, "containerId">): string {
  return `/containers/${encodeURIComponent(containerId)}`;
}

/** The services that have a label, each with its value. */
export async function labelledServices(
  calls: Requests,
  label: string,
  signal: AbortSignal,
): Promise<readonly { readonly id: string; readonly name: string; readonly value: string }[]> {
  const listed = await calls.list(`/services${filtered({ label: [label] })}`, labelledSchema, signal);
  return listed.flatMap(({ ID, Spec }) => {
    const value = Spec.Labels[label];
    return value === undefined ? [] : { id: ID, name: Spec.Name, value };
  });
}

const labelledSchema = z.object({ ID: z.string(), Spec: z.object({ Name: z.string(), Labels: labels }) });

/** `usage.no-such-task`, with the nearest of the names that exist. */
export function noSuchName(name: string, known: readonly string[], kinds = "service, stack or task"): BeltError {
  const [base = ""] = name.split(".");
  // Users often type a service's name as in the Compose file, without the stack's prefix.
  const near = known.find((one) => one.endsWith(`_${base}`)) ?? nearest(base, known);
  return new BeltError("usage.no-such-task", `there is no ${kinds} ${name}`, {
    hint: `${near === undefined ? "" : `Did you mean ${near}${name.slice(base.length)}? `}belt ps lists all tasks.`,
  });
}

function psHint(name: string): string {
  return `See its tasks: ${quoteCommand(["belt", "ps", name])}`;
}
