import type { RawObject } from "../../../src/swarm/engine.ts";
import { templateOf } from "./orchestrator.ts";
import { type Behavior, machineUnder, type Service, type Swarm, slotOf, type Task } from "./state.ts";

/** One replica of a service, as a test describes it. The service's id is `id-NAME`. */
export interface Replica {
  /** The name of its machine; empty while it has none. */
  readonly on: string;
  readonly service: string;
  /** Whether its container ever stops. */
  readonly stops?: boolean;
  /** How long its container takes to stop; 0 by default. */
  readonly stopMs?: number;
  /** Whether its container never gets healthy, so that its task stays `starting`. */
  readonly isBroken?: boolean;
  /** The local volumes of its service; this and the rest describe a service whose spec nobody has written. */
  readonly volumes?: readonly string[];
  readonly constraints?: readonly string[];
  readonly maxPerNode?: number;
  readonly labels?: Readonly<Record<string, string>>;
}

const neverMs = 1e15;

/**
 * A swarm in which these replicas run, and no others. A service keeps a written spec that is among `known`, with the number of its
 * replicas; one that is left without any is removed, unless its spec asks for none.
 */
export function deployed(
  swarm: Swarm,
  replicas: readonly Replica[],
  known: Readonly<Record<string, Service>>,
  nowMs: number,
): Swarm {
  const nodes = new Map(swarm.nodes.map((node) => [machineUnder(node), node]));
  const idle = Object.entries(known).filter(([, { spec }]) => Object(spec["Mode"]).Replicated?.Replicas === 0);
  const services: Record<string, Service> = Object.fromEntries(idle);
  const tasks: Task[] = [];
  const behaviors: Behavior[] = [];
  let { taskCount = 0 } = swarm;
  for (const [serviceId, own] of Map.groupBy(replicas, ({ service }) => `id-${service}`)) {
    const before = known[serviceId];
    const service = before && !before.isImplied ? before : { version: 1, spec: specOf(own), isImplied: true };
    const { Replicated, Global, GlobalJob, ReplicatedJob } = Object(service.spec["Mode"]);
    const Mode = Replicated ? { Replicated: { Replicas: own.length } } : service.spec["Mode"];
    services[serviceId] = { ...service, spec: { ...service.spec, Mode } };
    for (const [index, { on, stops, stopMs = stops === false ? neverMs : 0, isBroken }] of own.entries()) {
      const node = nodes.get(on);
      if (on !== "" && !node) throw new Error(`the swarm has no node ${on}`);
      const slot = Global || GlobalJob ? 0 : index + 1;
      tasks.push({
        id: `task-${++taskCount}`,
        serviceId,
        slot,
        nodeId: node?.id ?? "",
        nodeVersion: node?.version,
        template: templateOf(service),
        desired: GlobalJob || ReplicatedJob ? "complete" : "running",
        state: !node ? "pending" : isBroken ? "starting" : "running",
        error: "",
        createdMs: nowMs,
        sinceMs: nowMs,
      });
      if (stopMs > 0 || isBroken) behaviors.push({ serviceId, slot, stopMs, ...(isBroken && { startMs: neverMs }) });
    }
  }
  return { ...swarm, services, tasks, taskCount, behaviors };
}

function specOf(replicas: readonly Replica[]): RawObject {
  const [{ service, labels = {}, maxPerNode = 0 }] = replicas;
  const Constraints = [...new Set(replicas.flatMap(({ constraints = [] }) => constraints))];
  const volumes = [...new Set(replicas.flatMap(({ volumes = [] }) => volumes))];
  const Mounts = volumes.map((Source) => ({ Type: "volume", Source, Target: "/data" }));
  return {
    Name: service,
    Labels: labels,
    Mode: { Replicated: { Replicas: replicas.length } },
    TaskTemplate: { ContainerSpec: { Mounts }, Placement: { Constraints, MaxReplicas: maxPerNode } },
  };
}

/** The reverse of {@link deployed}: where each slot runs, or is to run. */
export function replicasOf({ nodes, services = {}, tasks = [], behaviors = [] }: Swarm): readonly Replica[] {
  const live = tasks.filter(({ desired, state }) => desired !== "shutdown" && state !== "complete");
  const names = new Map(nodes.map((node) => [node.id, machineUnder(node)]));
  return [...Map.groupBy(live, (task) => `${task.serviceId} ${slotOf(task)}`).values()].map((own) => {
    const { nodeId, serviceId, slot } = own.find(({ state }) => state === "running") ?? own[0];
    const { Name, Labels = {} } = Object(services[serviceId].spec);
    const { Placement, ContainerSpec } = Object(templateOf(services[serviceId]));
    const volumes = (ContainerSpec?.Mounts ?? []).flatMap(({ Source, Target }) => (Target === "/data" ? Source : []));
    const { stopMs, startMs } = behaviors.find((one) => one.serviceId === serviceId && one.slot === slot) ?? {};
    return {
      on: names.get(nodeId) ?? "",
      service: Name,
      ...(volumes.length > 0 && { volumes }),
      ...(Placement?.Constraints?.length > 0 && { constraints: Placement.Constraints }),
      ...(Placement?.MaxReplicas && { maxPerNode: Placement.MaxReplicas }),
      ...(Object.keys(Labels).length > 0 && { labels: Labels }),
      ...(stopMs && { stopMs }),
      ...(startMs === neverMs && { isBroken: true }),
    };
  });
}
