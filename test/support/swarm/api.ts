import { isDeepStrictEqual } from "node:util";
import type { RawObject, SwarmNode } from "../../../src/swarm/engine.ts";
import { modeOf } from "../../../src/swarm/stacks/spec.ts";
import { beginsWith, filtersIn, isLabeled, tasksMatching } from "./filters.ts";
import { withSpec } from "./orchestrator.ts";
import { isLed } from "./raft.ts";
import { Refused } from "./refused.ts";
import {
  hasEnded,
  machineUnder,
  outside,
  type Service,
  type SimulatedNode,
  type Simulation,
  type Swarm,
  type Task,
  tokensOf,
  unlockKeyOf,
  withHost,
  withSwarm,
} from "./state.ts";

/** One call of the Engine API, without the version in its path. */
export interface Call {
  /** The machine whose engine gets it. */
  readonly name: string;
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly body?: unknown;
  /** The id that the engine gets if this makes it a node. */
  readonly nextId?: string;
  /** The version of a machine's engine, where that is not {@link engineVersion}. */
  readonly versionOf?: (name: string) => string | undefined;
}

/** What a call has done. */
export interface Written<S> {
  readonly state: S;
  /** What took effect, such as `join node1`. */
  readonly event?: string | undefined;
  readonly body?: unknown;
}

export { Refused };

const engineVersion = "26.1.5";

const outOfSequence = (): Refused => new Refused(500, "rpc error: code = Unknown desc = update out of sequence");
const failedPrecondition = (why: string): Refused =>
  new Refused(400, `rpc error: code = FailedPrecondition desc = ${why}`);

/** Refuses what a manager passes on to its leader while there is none. */
export function mustBeLed({ machines, swarms }: Simulation, { name, path }: Call): void {
  const { local, swarmId = "" } = machines[name] ?? {};
  if (!local?.isManager || !/^\/(nodes|tasks|services|secrets|configs|swarm$|swarm\/update)/.test(path)) return;
  if (swarms[swarmId] && isLed(swarms[swarmId])) return;
  const more = "It's possible that too few managers are online. Make sure more than half of the managers are online.";
  throw new Refused(503, `rpc error: code = Unknown desc = The swarm does not have a leader. ${more}`);
}

/** The reply to a `GET`. @throws Refused */
export function read(state: Simulation, call: Call): unknown {
  const { name, path, query, versionOf } = call;
  const version = versionOf?.(name) ?? engineVersion;
  if (path === "/version") return { Version: version, ApiVersion: "1.45", Os: "linux", Arch: "amd64" };
  const Name = state.machines[name]?.hostname ?? name;
  const SystemTime = new Date(state.nowMs).toISOString();
  if (path === "/info") return { ID: name, Name, SystemTime, ServerVersion: version, Swarm: localBody(state, name) };
  const { id, swarm } = managed(state, name);
  const [, subject, key] = path.split("/");
  const filters = filtersIn(query);
  const matches = (spec: unknown): boolean =>
    isLabeled(spec, filters) && beginsWith(Object(spec).Name, filters["name"]);
  switch (subject) {
    case "swarm":
      if (key !== "unlockkey") return swarmBody(id, swarm);
      return { UnlockKey: Object(swarm.spec?.["EncryptionConfig"]).AutoLockManagers ? unlockKeyOf(swarm) : "" };
    case "nodes":
      if (key) return nodeBody(nodeIn(swarm, key), call, swarm);
      return swarm.nodes
        .filter(({ role, manager }) => beginsWith(manager ? "manager" : role, filters["role"]))
        .map((node) => nodeBody(node, call, swarm));
    case "services":
      if (key) return serviceBody(key, serviceIn(swarm, key));
      return servicesBody(swarm).filter(({ Spec }) => matches(Spec));
    case "configs":
    case "secrets":
      return Object.entries(swarm[subject] ?? {}).flatMap(([ID, { version, spec }]) =>
        matches(spec) ? [{ ID, Version: { Index: version }, Spec: spec }] : [],
      );
    case "networks":
      return Object.entries(swarm.networks ?? {}).map(([Id, { spec }]) => ({ ...spec, Id, Scope: "swarm" }));
    case "distribution":
      throw new Refused(500, "dial tcp: network is unreachable");
    case "tasks":
      return tasksMatching(swarm, filters).map((task) => taskBody(swarm, task));
    default:
      throw new Error(`the simulated swarm has no ${path}`);
  }
}

/** Carries out a `POST` or a `DELETE`. What follows from it comes with the next `advance`. @throws Refused */
export function write<S extends Simulation>(state: S, call: Call): Written<S> {
  const { method, path } = call;
  const [, subject, key = ""] = path.split("/");
  if (subject === "nodes") return method === "DELETE" ? removeNode(state, call, key) : updateNode(state, call, key);
  if (subject === "services" && method === "DELETE") return removeService(state, call, key);
  if (subject === "services") return key === "create" ? createService(state, call) : updateService(state, call, key);
  if (subject === "configs" || subject === "secrets" || subject === "networks")
    return writeObject(state, call, subject, key);
  const action = subject === "swarm" && { init, join, leave, unlock, update: updateSwarm }[key];
  if (!action) throw new Error(`the simulated swarm has no ${method} ${path}`);
  return action(state, call);
}

/** Puts an engine into a swarm as a node that is ready. The first manager leads. */
export function entered<S extends Simulation>(state: S, swarmId: string, node: SwarmNode): S {
  const others = state.swarms[swarmId].nodes.filter(({ id }) => id !== node.id);
  const manager = node.manager && { ...node.manager, leader: !others.some((one) => one.manager) };
  const { resources } = state.machines[machineUnder(node)] ?? {};
  const nodes = [...others, { ...node, manager, ...(resources && { resources }) }];
  const isManager = node.role === "manager";
  const managers = nodes.flatMap((one) => one.manager?.address ?? []);
  const own = { state: "active", nodeId: node.id, isManager, swarmId: isManager ? swarmId : undefined } as const;
  const local = { ...outside, ...own, managers };
  return withHost(withSwarm(state, swarmId, { nodes }), machineUnder(node), { local, swarmId });
}

/** A node as a manager lists it once all is well. */
export function readyNode(id: string, hostname: string, role: SwarmNode["role"], address = "10.0.0.1:2377"): SwarmNode {
  return {
    id,
    version: 5,
    hostname,
    role,
    availability: "active",
    labels: {},
    status: "ready",
    message: "",
    address: address.replace(/:\d+$/, ""),
    engineVersion,
    manager: role === "manager" ? { leader: true, reachability: "reachable", address } : undefined,
  };
}

function init<S extends Simulation>(state: S, call: Call): Written<S> {
  const { name, body } = call;
  const { ForceNewCluster, Spec, DataPathPort, DefaultAddrPool, SubnetSize } = Object(body);
  if (ForceNewCluster) {
    const { id, swarm } = managed(state, name);
    const nodeId = state.machines[name]?.local?.nodeId;
    const nodes = swarm.nodes.map((node) =>
      node.manager && node.id !== nodeId ? { ...node, manager: undefined, version: node.version + 1 } : node,
    );
    return { state: withSwarm(state, id, { nodes }), event: `alone ${name}`, body: nodeId };
  }
  mustBeOutside(state, name);
  const { Labels: labels = {}, ...spec } = Spec ?? {};
  const id = `swarm-of-${name}`;
  const swarm = { labels, spec, network: { DataPathPort, DefaultAddrPool, SubnetSize }, version: 10, nodes: [] };
  const node = newNode(state, call, "manager");
  const founded = { ...state, swarms: { ...state.swarms, [id]: swarm } };
  return { state: entered(founded, id, node), event: `init ${name}`, body: node.id };
}

function join<S extends Simulation>(state: S, call: Call): Written<S> {
  const { RemoteAddrs, JoinToken } = Object(call.body);
  mustBeOutside(state, call.name);
  // An engine tries only the first address.
  const [id, swarm] =
    Object.entries(state.swarms).find(([, { nodes, gone }]) =>
      nodes.some((node) => node.manager?.address === RemoteAddrs[0] && gone?.[node.id] === undefined),
    ) ?? [];
  if (!id || !swarm) throw new Refused(503, "connect: connection refused");
  const role = (["manager", "worker"] as const).find((one) => tokensOf(swarm)[one] === JoinToken);
  if (!role) throw new Refused(400, "A valid join token is necessary to join this cluster");
  return { state: entered(state, id, newNode(state, call, role)), event: `join ${call.name}` };
}

function newNode(
  { machines }: Simulation,
  { name, body, nextId = `${name}-id` }: Call,
  role: SwarmNode["role"],
): SimulatedNode {
  const { ListenAddr, Availability = "active" } = Object(body);
  return {
    ...readyNode(nextId, machines[name]?.hostname ?? name, role, ListenAddr),
    on: name,
    availability: Availability,
  };
}

function leave<S extends Simulation>(state: S, { name, query }: Call): Written<S> {
  const { local = outside } = state.machines[name] ?? {};
  if (local.state === "inactive") throw new Refused(503, "This node is not part of a swarm");
  if (local.isManager && query.get("force") !== "true")
    throw new Refused(503, "You are attempting to leave the swarm on a node that is participating as a manager.");
  return { state: withHost(state, name, { local: outside, swarmId: undefined }), event: `out ${name}` };
}

function unlock<S extends Simulation>(state: S, { name, body }: Call): Written<S> {
  const { local = outside, swarmId = "" } = state.machines[name] ?? {};
  if (!state.swarms[swarmId] || Object(body).UnlockKey !== unlockKeyOf(state.swarms[swarmId]))
    throw new Refused(500, "swarm could not be unlocked: invalid key provided");
  return { state: withHost(state, name, { local: { ...local, state: "active", isManager: true } }) };
}

function updateSwarm<S extends Simulation>(state: S, { name, query, body }: Call): Written<S> {
  const { id, swarm } = managed(state, name);
  if (query.get("version") !== String(swarm.version)) throw outOfSequence();
  const { Labels: labels = {}, ...spec } = Object(body);
  const version = swarm.version + 1;
  const tokens = {
    worker: query.has("rotateWorkerToken") ? `SWMTKN-1-worker${version}` : tokensOf(swarm).worker,
    manager: query.has("rotateManagerToken") ? `SWMTKN-1-manager${version}` : tokensOf(swarm).manager,
  };
  const root = rootOf({ ...swarm, spec });
  const unlockKey = query.has("rotateManagerUnlockKey") ? `SWMKEY-1-key${version}` : unlockKeyOf(swarm);
  return {
    state: withSwarm(state, id, {
      labels,
      spec,
      version,
      updatedMs: state.nowMs,
      tokens,
      unlockKey,
      ...(root > 0 && { root }),
    }),
    event: isDeepStrictEqual(spec, swarm.spec ?? {}) ? undefined : "configure swarm",
  };
}

/** Source of the refusals: swarmkit, manager/controlapi/node.go. */
function updateNode<S extends Simulation>(state: S, { name, query, body }: Call, nodeId: string): Written<S> {
  const { id, swarm } = managed(state, name);
  const before = nodeIn(swarm, nodeId);
  const { Labels: labels = {}, Availability: availability, Role: role } = Object(body);
  if (before.role === "manager" && role === "worker") {
    if (!before.manager) throw failedPrecondition("can't find manager in raft memberlist");
    const others = swarm.nodes.filter((node) => node.manager && node !== before);
    if (others.filter(({ manager }) => manager?.reachability === "reachable").length * 2 <= others.length)
      throw failedPrecondition("can't remove member from the raft: this would result in a loss of quorum");
  }
  if (query.get("version") !== String(before.version)) throw outOfSequence();
  const after = { ...before, labels, availability, role, version: before.version + 1 };
  const nodes = swarm.nodes.map((node) => (node === before ? after : node));
  const roles = role === before.role ? {} : { roles: { ...swarm.roles, [nodeId]: { role, at: state.nowMs } } };
  return {
    state: withSwarm(state, id, { nodes, ...roles }),
    event: `${changeOf(before, after)} ${machineUnder(before)}`,
  };
}

function changeOf(before: SwarmNode, { role, availability }: SwarmNode): string {
  if (before.role !== role) return role === "manager" ? "promote" : "demote";
  if (before.availability === availability) return "update";
  return availability === "active" ? "activate" : availability;
}

function removeNode<S extends Simulation>(state: S, { name, query }: Call, nodeId: string): Written<S> {
  const { id, swarm } = managed(state, name);
  const removed = nodeIn(swarm, nodeId);
  const { manager, status } = removed;
  const why = "is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal";
  if (manager) throw failedPrecondition(`node ${nodeId} ${why}`);
  if (status !== "down" && query.get("force") !== "true")
    throw failedPrecondition(`node ${nodeId} is not down and can't be removed`);
  const nodes = swarm.nodes.filter((node) => node.id !== nodeId);
  return { state: withSwarm(state, id, { nodes }), event: `leave ${machineUnder(removed)}` };
}

function createService<S extends Simulation>(state: S, { name, body }: Call): Written<S> {
  const { id, swarm } = managed(state, name);
  const spec = Object(body);
  const ID = `id-${spec.Name}`;
  if (swarm.services?.[ID]) throw new Refused(409, "name conflicts with an existing object");
  const services = { ...swarm.services, [ID]: { version: 1, spec: withNetworkIds(swarm, spec) } };
  return { state: withSwarm(state, id, { services }), event: `create service ${spec.Name}`, body: { ID } };
}

/** Its tasks go to another id, because a new service of the same name gets this one. */
function removeService<S extends Simulation>(state: S, { name }: Call, serviceId: string): Written<S> {
  const { id, swarm } = managed(state, name);
  const { spec } = serviceIn(swarm, serviceId);
  const { [serviceId]: _, ...services } = swarm.services ?? {};
  const tasks = swarm.tasks?.flatMap((task) =>
    task.serviceId !== serviceId ? task : hasEnded(task) ? [] : { ...task, serviceId: `removed-${serviceId}` },
  );
  return { state: withSwarm(state, id, { services, tasks }), event: `remove service ${spec["Name"]}` };
}

/** The engine takes networks by name, and stores their ids. */
function withNetworkIds({ networks }: Swarm, spec: RawObject): RawObject {
  const template = Object(spec["TaskTemplate"]);
  if (!template.Networks) return spec;
  const Networks = template.Networks.map((one: RawObject) => {
    const Target = `id-${one["Target"]}`;
    return networks?.[Target] ? { ...one, Target } : one;
  });
  return { ...spec, TaskTemplate: { ...template, Networks } };
}

function updateService<S extends Simulation>(state: S, { name, query, body }: Call, serviceId: string): Written<S> {
  const { id, swarm } = managed(state, name);
  const before = serviceIn(swarm, serviceId);
  if (query.get("version") !== String(before.version)) throw outOfSequence();
  const isRollback = query.get("rollback") === "previous";
  if (isRollback && !before.previous) throw failedPrecondition(`service ${serviceId} does not have a previous spec`);
  if (modeOf(Object(body)) !== modeOf(before.spec)) throw new Refused(501, "service mode change is not allowed");
  const services = {
    ...swarm.services,
    [serviceId]: withSpec(before, isRollback ? "previous" : withNetworkIds(swarm, Object(body))),
  };
  return { state: withSwarm(state, id, { services }), event: `update service ${before.spec["Name"]}` };
}

function writeObject<S extends Simulation>(
  state: S,
  { name, method, query, body }: Call,
  kind: "configs" | "secrets" | "networks",
  key: string,
): Written<S> {
  const { id, swarm } = managed(state, name);
  const spec = Object(body);
  const objectId = key === "create" ? `id-${spec.Name}` : key;
  const { [objectId]: before, ...others } = swarm[kind] ?? {};
  if (key === "create" && before) throw new Refused(409, `${kind.slice(0, -1)} ${spec.Name} already exists`);
  if (key !== "create" && !before) throw new Refused(404, `${kind.slice(0, -1)} ${key} not found`);
  if (method === "DELETE") return { state: withSwarm(state, id, { [kind]: others }) };
  if (before && query.get("version") !== String(before.version)) throw outOfSequence();
  const all = { ...others, [objectId]: { version: (before?.version ?? 0) + 1, spec } };
  return { state: withSwarm(state, id, { [kind]: all }), body: { ID: objectId } };
}

function managed({ machines, swarms }: Simulation, name: string): { readonly id: string; readonly swarm: Swarm } {
  const { local, swarmId: id = "" } = machines[name] ?? {};
  if (!local?.isManager || !swarms[id]) throw new Refused(503, "This node is not a swarm manager.");
  return { id, swarm: swarms[id] };
}

function mustBeOutside({ machines }: Simulation, name: string): void {
  if ((machines[name]?.local ?? outside).state !== "inactive")
    throw new Refused(503, "This node is already part of a swarm.");
}

function nodeIn({ nodes }: Swarm, id: string): SwarmNode {
  const node = nodes.find((one) => one.id === id);
  if (!node) throw new Refused(404, `node ${id} not found`);
  return node;
}

function serviceIn({ services }: Swarm, id: string): Service {
  if (!services?.[id]) throw new Refused(404, `service ${id} not found`);
  return services[id];
}

function localBody({ machines, swarms }: Simulation, name: string): RawObject {
  const { local = outside, swarmId = "" } = machines[name] ?? {};
  const managers = swarms[swarmId]?.nodes.flatMap(({ manager }) => manager?.address ?? []) ?? local.managers;
  return {
    NodeID: local.nodeId,
    NodeAddr: local.nodeAddress,
    LocalNodeState: local.state,
    ControlAvailable: local.isManager,
    Error: local.error,
    RemoteManagers: managers.map((Addr) => ({ Addr })),
    Cluster: local.swarmId === undefined ? undefined : { ID: local.swarmId },
  };
}

function swarmBody(id: string, swarm: Swarm): RawObject {
  const { worker, manager } = tokensOf(swarm);
  return {
    ID: id,
    Version: { Index: swarm.version },
    UpdatedAt: new Date(swarm.updatedMs ?? 0).toISOString(),
    Spec: { ...swarm.spec, Labels: swarm.labels },
    JoinTokens: { Worker: worker, Manager: manager },
    ...tlsOf(swarm, comingRootOf(swarm)),
    ...(rootOf(swarm) !== comingRootOf(swarm) && { RootRotationInProgress: true }),
    ...swarm.network,
  };
}

function comingRootOf({ spec }: Swarm): number {
  return Object(spec?.["CAConfig"]).ForceRotate ?? 0;
}

/** One node that is down holds a rotation up for ever. */
function rootOf(swarm: Swarm): number {
  return swarm.nodes.some(({ status }) => status === "down") ? (swarm.root ?? 0) : comingRootOf(swarm);
}

function tlsOf(swarm: Swarm, issuer: number): RawObject {
  return comingRootOf(swarm) === 0
    ? {}
    : { TLSInfo: { TrustRoot: `root ${rootOf(swarm)}`, CertIssuerPublicKey: `key ${issuer}` } };
}

function nodeBody({ manager, resources, ...node }: SwarmNode, { versionOf }: Call, swarm: Swarm): RawObject {
  return {
    ID: node.id,
    Version: { Index: node.version },
    UpdatedAt: new Date(Math.max(swarm.ledFrom ?? 0, swarm.registeredAt?.[node.id] ?? 0)).toISOString(),
    Spec: { Labels: node.labels, Role: node.role, Availability: node.availability },
    Description: {
      ...tlsOf(swarm, node.status === "down" ? rootOf(swarm) : comingRootOf(swarm)),
      Hostname: node.hostname,
      Platform: { OS: "linux", Architecture: "x86_64" },
      Engine: { EngineVersion: versionOf?.(machineUnder(node)) ?? node.engineVersion },
      Resources: resources && { NanoCPUs: resources.nanoCpus, MemoryBytes: resources.memoryBytes },
    },
    Status: { State: node.status, Message: node.message, Addr: node.address },
    ManagerStatus: manager && { Leader: manager.leader, Reachability: manager.reachability, Addr: manager.address },
  };
}

function serviceBody(id: string, { version, spec, previous, status, iteration }: Service): RawObject {
  const UpdateStatus = status && { State: status };
  const JobStatus = iteration && { JobIteration: { Index: iteration } };
  return { ID: id, Version: { Index: version }, Spec: spec, PreviousSpec: previous, UpdateStatus, JobStatus };
}

/** A task counts as running until its node reports otherwise, which a dead one never does. */
function servicesBody({ services = {}, tasks = [] }: Swarm): readonly RawObject[] {
  const byService = Map.groupBy(tasks, ({ serviceId }) => serviceId);
  return Object.entries(services).map(([id, service]) => {
    const own = byService.get(id) ?? [];
    const live = own.filter(({ desired, state }) => desired !== "shutdown" && state !== "complete");
    const RunningTasks = own.filter(({ state }) => state === "running").length;
    const DesiredTasks = Object(service.spec["Mode"]).Replicated?.Replicas ?? live.length;
    return { ...serviceBody(id, service), ServiceStatus: { RunningTasks, DesiredTasks } };
  });
}

function taskBody({ ledFrom = 0, registeredAt = {} }: Swarm, task: Task): RawObject {
  const { id, serviceId, slot, nodeId, template, desired, state, error, createdMs = 0, sinceMs, iteration } = task;
  // A node reports all its tasks again in each new session. An engine that has restarted also stamps the ended ones anew.
  const stampedMs = Math.max(sinceMs, hasEnded(task) ? (registeredAt[nodeId] ?? 0) : 0);
  const ContainerStatus = state === "pending" ? undefined : { ContainerID: `container-of-${id}` };
  const Status = { State: state, Err: error, ContainerStatus, Timestamp: new Date(stampedMs).toISOString() };
  const CreatedAt = new Date(createdMs + Number(id.replace(/\D/g, ""))).toISOString(); // no two at the same time
  return {
    ID: id,
    CreatedAt,
    UpdatedAt: new Date(Math.max(stampedMs, nodeId ? ledFrom : 0)).toISOString(),
    ServiceID: serviceId,
    Slot: slot,
    NodeID: nodeId,
    Spec: template,
    DesiredState: desired,
    JobIteration: iteration && { Index: iteration },
    Status,
  };
}
