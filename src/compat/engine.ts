import type {
  Engine as CurrentEngine,
  EngineNodes,
  EngineTasks,
  InitRequest,
  JoinRequest,
  NodeUpdate,
  SwarmNode,
  SwarmObject,
  SwarmTask,
} from "../swarm/engine.ts";

/** One engine's API by subject, and its deprecated flat methods. */
export interface Engine extends CurrentEngine {
  readonly nodes: CallableNodes;
  readonly tasks: CallableTasks;
  /** @deprecated Use `swarm.init`. */
  swarmInit(request: InitRequest, signal: AbortSignal): Promise<string>;
  /** @deprecated Use `swarm.join`. */
  swarmJoin(request: JoinRequest, signal: AbortSignal): Promise<void>;
  /** @deprecated Use `swarm.leave`. */
  swarmLeave(force: boolean, signal: AbortSignal): Promise<void>;
  /** @deprecated Use `swarm.inspect`. */
  swarmInspect(signal: AbortSignal): Promise<SwarmObject>;
  /** @deprecated Use `swarm.setLabels`. */
  setSwarmLabels(labels: Readonly<Record<string, string>>, version: number, signal: AbortSignal): Promise<void>;
  /** @deprecated Use `swarm.rotateTokens`. */
  rotateTokens(signal: AbortSignal): Promise<void>;
  /** @deprecated Use `nodes.update`. */
  updateNode(node: SwarmNode, change: NodeUpdate, signal: AbortSignal): Promise<void>;
  /** @deprecated Use `nodes.remove`. */
  removeNode(nodeId: string, force: boolean, signal: AbortSignal): Promise<void>;
  /** @deprecated Use `tasks.countByNode`. */
  taskCounts(signal: AbortSignal): Promise<ReadonlyMap<string, number>>;
  /** @deprecated Use `tasks.countPending`. */
  pendingTasks(signal: AbortSignal): Promise<number>;
  /** @deprecated Use `services.list`, whose services have `id` and `name`. */
  serviceNames(signal: AbortSignal): Promise<ReadonlyMap<string, string>>;
}

interface CallableNodes extends EngineNodes {
  /** @deprecated Use `nodes.list`. */
  (signal: AbortSignal): Promise<readonly SwarmNode[]>;
}

interface CallableTasks extends EngineTasks {
  /** @deprecated Use `tasks.list`. */
  (nodeId: string, signal: AbortSignal): Promise<readonly SwarmTask[]>;
}

/** Adds the deprecated methods to an engine. */
export function withEngineAliases(engine: CurrentEngine): Engine {
  const { swarm, nodes, tasks, services } = engine;
  return {
    ...engine,
    nodes: Object.assign((signal: AbortSignal) => nodes.list(signal), nodes),
    tasks: Object.assign((nodeId: string, signal: AbortSignal) => tasks.list(nodeId, signal), tasks),
    swarmInit: (request, signal) => swarm.init(request, signal),
    swarmJoin: (request, signal) => swarm.join(request, signal),
    swarmLeave: (force, signal) => swarm.leave(force, signal),
    swarmInspect: (signal) => swarm.inspect(signal),
    setSwarmLabels: (labels, version, signal) => swarm.setLabels(labels, version, signal),
    rotateTokens: (signal) => swarm.rotateTokens(signal),
    updateNode: (node, change, signal) => nodes.update(node, change, signal),
    removeNode: (nodeId, force, signal) => nodes.remove(nodeId, force, signal),
    taskCounts: (signal) => tasks.countByNode(signal),
    pendingTasks: (signal) => tasks.countPending(signal),
    serviceNames: async (signal) => new Map((await services.list(signal)).map(({ id, name }) => [id, name])),
  };
}
