import { z } from "zod";
import { type EngineContext, type LiveCluster, reach } from "../../core/context.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { type OpenSwarm, openSwarm } from "../../core/observe/open-swarm.ts";
import type { Session } from "../../core/sessions.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Requests } from "../../swarm/api/calls.ts";
import { listTasks, type TaskDetails } from "../../swarm/api/task-details.ts";
import { filtered, labels } from "../../swarm/api/values.ts";
import type { SwarmNode, SwarmService } from "../../swarm/engine.ts";
import { hasEnded } from "../../swarm/tasks/evidence.ts";
import { noLongerNeeded } from "../../util/async/clock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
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

/** For how long a lookup that began with the observation counts: its manager may hang, or have waited for an election since. */
const earlyMs = 2000;

/** How many requests run beside the guesses: four of the observation, and two lists of services. */
const otherRequests = 6;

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
  return selectAmong(await lookUp(swarm, names, signal), swarm.observed);
}

/** Opens the swarm and does {@link selectTasks}, in the same round trip if the cluster is small and the names are those of services. */
export async function openWithTasks(
  context: LiveCluster,
  names: readonly string[],
  signal: AbortSignal,
): Promise<{ readonly swarm: OpenSwarm; readonly tasks: readonly NamedTask[] }> {
  const { clock } = context.deps;
  const early = new Map<string, { readonly untilMs: number; readonly lookup: Promise<Lookup | undefined> }>();
  const over = new AbortController();
  const ask = ({ machine, engine, calls }: Session): void => {
    if (calls.parallel < names.length + otherRequests) return; // the observation must not queue behind a guess
    const late = { ms: earlyMs, isExact: true, what: `${machine.name} did not list the tasks` };
    const lookup = withDeadline(late, clock, AbortSignal.any([signal, over.signal]), (inner) =>
      lookUp({ calls, services: engine.services }, names, inner, true),
    ).catch(() => undefined);
    early.set(machine.name, { untilMs: clock.elapsed() + earlyMs, lookup });
  };
  try {
    const swarm = await openSwarm(context, signal, ask);
    // Only this manager is known to speak for the swarm.
    const asked = early.get(swarm.name);
    const lookup = asked && clock.elapsed() < asked.untilMs ? await asked.lookup : undefined;
    return { swarm, tasks: selectAmong(lookup ?? (await lookUp(swarm, names, signal)), swarm.observed) };
  } finally {
    over.abort(noLongerNeeded);
  }
}

/** What a manager knows of some names. */
interface Lookup {
  readonly services: readonly SwarmService[];
  /** For each name, the tasks of all its slots and nodes. */
  readonly matches: readonly { readonly name: string; readonly tasks: readonly TaskDetails[] }[];
}

/** With `guesses`, each name is tried as a service's before the services are known. */
async function lookUp(
  manager: Pick<OpenSwarm, "calls" | "services">,
  names: readonly string[],
  signal: AbortSignal,
  guesses = false,
): Promise<Lookup> {
  const list = (filters: Parameters<typeof listTasks>[1]) => listTasks(manager.calls, filters, signal);
  const guess = (name: string) => list({ service: [partsOf(name).base] }).catch(() => []);
  const [services, stacked, all, guessed] = await Promise.all([
    manager.services.list(signal),
    names.every((name) => name.includes(".")) ? [] : labelledServices(manager.calls, stackLabel, signal),
    names.length === 0 ? list({}) : undefined,
    guesses ? Promise.all(names.map(guess)) : [],
  ]);
  if (all) return { services, matches: [{ name: "", tasks: all }] };
  const byService = Map.groupBy(guessed.flat(), ({ serviceId }) => serviceId);
  const tasksOf = async (name: string): Promise<readonly TaskDetails[]> => {
    const { base } = partsOf(name);
    const members = stacked.filter(({ value }) => value === name);
    const meant = services.flatMap(({ id, name }) => (name === base || members.some((one) => one.id === id) ? id : []));
    if (meant.some((id) => !byService.has(id))) return await list({ service: meant });
    if (meant.length > 0) return meant.flatMap((id) => byService.get(id) ?? []);
    const found = /^[a-z0-9]{4,}$/.test(name) ? await list({ id: [name] }) : [];
    if (found.some(({ serviceId }) => services.some(({ id }) => id === serviceId))) return found;
    throw noSuchName(name, [...services.map((one) => one.name), ...stacked.map(({ value }) => value)]);
  };
  return { services, matches: await Promise.all(names.map(async (name) => ({ name, tasks: await tasksOf(name) }))) };
}

function selectAmong({ services, matches }: Lookup, observed: Observed): readonly NamedTask[] {
  const found = matches.flatMap(({ name, tasks }) => {
    const { base, place } = partsOf(name);
    const named = nameTasks(tasks, services, observed);
    if (place === undefined) return named;
    const there = named.filter((task) => isAt(task, place));
    if (there.length > 0) return there;
    throw new BeltError("usage.no-such-task", `there is no task ${name}`, { hint: psHint(base) });
  });
  const distinct = [...new Map(found.map((task) => [task.id, task])).values()];
  return distinct.sort((a, b) => naturalCompare(a.name, b.name) || a.atMs - b.atMs);
}

function partsOf(name: string): { readonly base: string; readonly place: string | undefined } {
  const [, base = name, place] = /^([^.]*)(?:\.(.*))?$/s.exec(name) ?? [];
  return { base, place };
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
