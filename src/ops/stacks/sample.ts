import type { EngineContext } from "../../core/context.ts";
import { judgeServices } from "../../core/observe/judge-services.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import type { Requests } from "../../swarm/api/calls.ts";
import { goalOf } from "../../swarm/api/goal.ts";
import { listTasks, type TaskDetails } from "../../swarm/api/task-details.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { type LiveService, listServices } from "../../swarm/stacks/live.ts";
import { stackLabel } from "../../swarm/stacks/spec.ts";
import type { Ending } from "../../swarm/tasks/endings.ts";
import type { Verdict, Workload } from "../../swarm/tasks/judge.ts";

/** The name of a stack, or the names of services. */
export type Scope = string | readonly string[];

/** Services with their tasks, at one moment. */
export interface Sample {
  readonly services: readonly LiveService[];
  /** By the id of their service, the oldest first. */
  readonly tasks: ReadonlyMap<string, readonly TaskDetails[]>;
  /** By the name of their service. */
  readonly verdicts: ReadonlyMap<string, Verdict>;
  /** The endings that machines were asked for, and that no node has a note of. */
  readonly found: Map<string, Ending>;
}

/** Samples a scope, or all stacks. The nodes are those that the managers were found with, unless newer ones are given. */
export function sampler(
  context: EngineContext,
  managers: OpenSwarm,
  scope?: Scope,
  found = new Map<string, Ending>(),
): (
  signal: AbortSignal,
  known?: Promise<readonly LiveService[]>,
  since?: Pick<Workload, "nodes" | "replaced">,
) => Promise<Sample> {
  const { observed } = managers;
  return async (signal, known, since = { nodes: observed.nodes }) => {
    const [services, tasks] = await read(managers.calls, { scope, known }, signal);
    const goals = services.map((service) => ({ id: service.id, name: service.name, goal: goalOf(service) }));
    const work = { ...since, services: goals, tasks, found, machines: () => observed };
    const judged = await judgeServices(context, work, signal);
    const verdicts = new Map(judged.map((verdict) => [verdict.service.name, verdict]));
    return { services, tasks: Map.groupBy(tasks, ({ serviceId }) => serviceId), verdicts, found };
  };
}

/** Those of the nodes that a service has tasks on. Pure. */
export function nodesRunning(
  { services, tasks }: Sample,
  nodes: readonly SwarmNode[],
  service: string,
): readonly SwarmNode[] {
  const own = tasks.get(services.find(({ name }) => name === service)?.id ?? "") ?? [];
  const ids = new Set(own.filter(({ desiredState }) => desiredState === "running").map(({ nodeId }) => nodeId));
  return nodes.filter(({ id }) => ids.has(id));
}

async function read(
  calls: Requests,
  { scope, known }: { readonly scope: Scope | undefined; readonly known: Promise<readonly LiveService[]> | undefined },
  signal: AbortSignal,
): Promise<readonly [readonly LiveService[], readonly TaskDetails[]]> {
  if (typeof scope !== "object") {
    const filters = { label: [scope === undefined ? stackLabel : `${stackLabel}=${scope}`] };
    return await Promise.all([known ?? listServices(calls, filters, signal), listTasks(calls, filters, signal)]);
  }
  // The engine matches the start of a name, and refuses to list the tasks of a service that is gone.
  const listed = await (known ?? listServices(calls, { name: scope }, signal));
  const services = listed.filter(({ name }) => scope.includes(name));
  return [
    services,
    services.length > 0 ? await listTasks(calls, { service: services.map(({ id }) => id) }, signal) : [],
  ];
}
