import type { LocalSwarm, SwarmNode } from "../../../src/swarm/engine.ts";
import { rebuiltLabel } from "../../../src/swarm/identity.ts";
import { Mutex } from "../../../src/util/async/concurrency.ts";
import { isBeltError } from "../../../src/util/errors.ts";
import { Secret } from "../../../src/util/secret.ts";
import { type DaemonReply, type DaemonRequest, FakeDaemon } from "../fake-daemon.ts";
import { FakeEngine, FakeSwarm } from "../fake-swarm.ts";
import { reportedBy, withEngine } from "./archives.ts";
import { isLed } from "./lateness.ts";
import { servicesIn, updateService } from "./services.ts";
import { type Around, changeWorld, countLook, handled, readWorld, type World } from "./state.ts";
import { containersOn, volumesOn } from "./storage.ts";
import { awoken } from "./swarm-copies.ts";

/** The Engine API of one machine of a world, over HTTP: what it changes is in the world and in its ledger before it answers. */
export function worldEngine(folder: string, name: string, around: Around): FakeDaemon {
  const daemon = new FakeDaemon();
  daemon.swarmHeader = () => {
    const local = readWorld(folder).machines[name]?.local;
    return local?.state === "active" ? `active/${local.isManager ? "manager" : "worker"}` : local?.state;
  };
  daemon.handler = async (request) => {
    if (waitsForLeader(readWorld(folder), name, request)) await new Promise(() => {});
    try {
      const call = { ...request, path: request.path.replace(/^\/v[\d.]+/, "") };
      const title = `${call.method} ${call.path} on ${name}`;
      return await oneAtATime.run(() => handled(folder, around, title, () => answer(folder, name, call)));
    } catch (error) {
      if (error instanceof Refused) return { status: error.status, body: { message: error.message } };
      const message = isBeltError(error)
        ? error.message.replace(/^.*?: the engine refused [^:]*: /, "")
        : String(error);
      return { status: 503, body: { message } };
    }
  };
  return daemon;
}

function waitsForLeader(world: World, name: string, { path }: DaemonRequest): boolean {
  const { local, swarmId = "" } = world.machines[name] ?? {};
  const asksLeader = /\/(info|nodes|services|swarm)$/.test(path);
  return world.hasJustLostLeader === true && asksLeader && local?.isManager === true && !isLed(world, swarmId);
}

/** An engine that was given the swarm state of this machine. */
export function throwawayEngine(folder: string, name: string): FakeDaemon {
  const daemon = new FakeDaemon();
  daemon.handler = async (request) => {
    const world = readWorld(folder);
    const own = world.machines[name]?.ownState ?? {};
    if (request.method === "POST")
      return "fault" in own ? { status: 500, body: { message: own.fault } } : { body: '"id"' };
    const call = { ...request, path: request.path.replace(/^\/v[\d.]+/, "") };
    return { body: await look(restore(world, name).engine, call, { ...world, ...own }) };
  };
  return daemon;
}

/** What an engine refuses with a status of its own. */
class Refused extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** All engines of the process share one world on the disk. */
const oneAtATime = new Mutex();

async function answer(folder: string, name: string, request: DaemonRequest): Promise<DaemonReply> {
  if (isAlone(request)) changeWorld(folder, (before) => awoken(before, name));
  const world = readWorld(folder);
  const { engine, swarms } = restore(world, name);
  const { method, path } = request;
  if (/^\/(nodes|tasks|services|secrets|configs|swarm$|swarm\/update)/.test(path) && engine.local.isManager)
    mustBeLed(world, engine);
  if (method === "GET") {
    countLook(folder, `${method} ${path}`);
    return { body: await look(engine, request, world) };
  }
  if (path.startsWith("/services/")) {
    if (!updateService(folder, request, await engine.nodes.list()))
      throw new Refused(500, "rpc error: code = Unknown desc = update out of sequence");
    return {};
  }
  const isLabel = path === "/swarm/update" && (world.hasSwarmLabels || marksRebuild(request) || !isSparedLock(request));
  const done = isLabel ? await relabel(engine, request) : await change(engine, request);
  keep(folder, { engine, swarms, name }, done);
  return { body: done.body };
}

/** Whether an engine is to start its swarm alone, with the state that it has. */
function isAlone({ path, body }: DaemonRequest): boolean {
  return path === "/swarm/init" && Reflect.get(Object(body), "ForceNewCluster") === true;
}

function marksRebuild({ body }: DaemonRequest): boolean {
  return rebuiltLabel in Object(Reflect.get(Object(body), "Labels"));
}

/** Whether it is the lock of a command that tests run very often, and that goes on without it. */
function isSparedLock({ body }: DaemonRequest): boolean {
  const lock = Reflect.get(Object(Reflect.get(Object(body), "Labels")), "belt.lock");
  return /"command":"belt (up|down|recover|restore)"/.test(String(lock)) && !String(lock).includes("swarmBeatMs");
}

function mustBeLed(world: World, { member }: FakeEngine): void {
  if (member && isLed(world, member.id)) return;
  const more = "It's possible that too few managers are online. Make sure more than half of the managers are online.";
  throw new Refused(503, `rpc error: code = Unknown desc = The swarm does not have a leader. ${more}`);
}

async function look(engine: FakeEngine, { path, query }: DaemonRequest, world: World): Promise<unknown> {
  const version = reportedBy(world, engine.name) ?? "26.1.5";
  switch (path) {
    case "/version":
      return { Version: version, ApiVersion: "1.45", Os: "linux", Arch: "amd64" };
    case "/info":
      return { ID: engine.name, Name: engine.name, ServerVersion: version, Swarm: localBody(engine) };
    case "/nodes":
      return (await engine.nodes.list()).map((node) => nodeBody(withEngine(world, node)));
    case path.match(/^\/nodes\/[^/]+$/)?.[0]: {
      const node = await engine.nodes.get(path.slice("/nodes/".length));
      if (!node) throw new Refused(404, "node not found");
      return nodeBody(withEngine(world, node));
    }
    case "/swarm": {
      const { id, version, updatedMs = 0, labels, workerToken, managerToken } = await engine.swarm.inspect();
      const JoinTokens = { Worker: workerToken.reveal(), Manager: managerToken.reveal() };
      const UpdatedAt = new Date(updatedMs).toISOString();
      return { ID: id, Version: { Index: version }, UpdatedAt, Spec: { Labels: labels }, JoinTokens };
    }
    case "/swarm/unlockkey":
      return { UnlockKey: "" };
    case "/secrets":
      return (world.secrets ?? []).map((Name) => ({ ID: `id-of-${Name}`, Spec: { Name } }));
    case "/networks":
      return [
        { Id: "id-ingress", Name: "ingress", Options: { "com.docker.network.driver.overlay.vxlanid_list": "4096" } },
        ...(world.encryptedNetworks ?? []).map((Name) => ({ Id: `id-${Name}`, Name, Options: { encrypted: "" } })),
      ];
    case "/containers/json":
      return containersOn(world, engine.name);
    case "/volumes":
      return { Volumes: volumesOn(world, engine.name) };
    case "/configs":
      return [];
    case "/tasks":
      return tasksFor(await engine.nodes.list(), query.get("filters") ?? "{}", world);
    case "/services":
      return servicesIn(world);
    case path.match(/^\/services\/[^/]+$/)?.[0]: {
      const service = servicesIn(world).find(({ ID }) => path === `/services/${ID}`);
      if (!service) throw new Refused(404, "service not found");
      return service;
    }
    default:
      throw new Error(`this world has no ${path}`);
  }
}

/** The tasks of one node if the filter names one, else of all. */
function tasksFor(
  nodes: readonly SwarmNode[],
  filters: string,
  { nowMs, tasks, stopping = [], failedTasks = [] }: World,
): unknown {
  const [only]: readonly string[] = JSON.parse(filters).node ?? [];
  const ids = new Map(nodes.map(({ id, hostname }) => [hostname, id]));
  const ending = stopping.filter(({ untilMs }) => nowMs < untilMs);
  return [...tasks, ...ending]
    .map(({ on, service, volumes = [], ...task }) => ({
      ServiceID: `id-${service}`,
      NodeID: ids.get(on) ?? "",
      Status: { State: on === "" ? "pending" : "running" },
      DesiredState: "untilMs" in task ? "shutdown" : "running",
      Spec: { ContainerSpec: { Mounts: volumes.map((Source) => ({ Type: "volume", Source })) } },
    }))
    .concat(
      failedTasks.map(({ on, service, error }, index) => ({
        ID: `failed-${index}`,
        ServiceID: `id-${service}`,
        NodeID: ids.get(on) ?? "",
        Status: { State: "failed", Err: error },
        DesiredState: "shutdown",
        Spec: { ContainerSpec: { Mounts: [] } },
      })),
    )
    .filter(({ NodeID }) => only === undefined || NodeID === only);
}

interface Done {
  /** Its line in the ledger, if it has one. */
  readonly entry?: string;
  /** The node that was changed, as it is to be from now on. */
  readonly node?: SwarmNode;
  /** Whether it was asked to have another role. */
  readonly isNewRole?: boolean;
  readonly body?: unknown;
}

async function relabel(engine: FakeEngine, { query, body }: DaemonRequest): Promise<Done> {
  await engine.swarm.setLabels(Reflect.get(Object(body), "Labels"), Number(query.get("version")));
  // The world keeps no settings of a swarm: it only notes that one was sent.
  return "TaskHistoryRetentionLimit" in Object(Reflect.get(Object(body), "Orchestration"))
    ? { entry: "configure swarm" }
    : {};
}

async function change(engine: FakeEngine, call: DaemonRequest): Promise<Done> {
  const { method, path, query, body } = call;
  const text = (key: string): string => String(Reflect.get(Object(body), key) ?? "");
  const nodeId = /^\/nodes\/([^/]+)/.exec(path)?.[1] ?? "";
  const addresses = {
    advertiseAddress: text("AdvertiseAddr"),
    dataPathAddress: text("DataPathAddr"),
    listenAddress: text("ListenAddr"),
  };
  if (path === "/swarm/init") {
    if (isAlone(call)) {
      await engine.swarm.startAlone();
      return { entry: `alone ${engine.name}`, body: JSON.stringify(engine.local.nodeId) };
    }
    const labels = Reflect.get(Object(Reflect.get(Object(body), "Spec")), "Labels");
    const request = { ...addresses, addressPools: [], certExpiryHours: 1, labels };
    return { entry: `init ${engine.name}`, body: JSON.stringify(await engine.swarm.init(request)) };
  }
  if (path === "/swarm/join") {
    const managers: readonly string[] = Reflect.get(Object(body), "RemoteAddrs");
    await engine.swarm.join({ ...addresses, managers, token: new Secret(text("JoinToken")) });
    return { entry: `join ${engine.name}` };
  }
  if (path === "/swarm/leave") {
    await engine.swarm.leave(query.get("force") === "true");
    return { entry: `out ${engine.name}` };
  }
  const node = (await engine.nodes.list()).find(({ id }) => id === nodeId);
  if (!node) throw new Refused(404, `node ${nodeId} not found`);
  if (method === "DELETE") {
    mustBeRemovable(node, query.get("force") === "true");
    await engine.nodes.remove(nodeId);
    return { entry: `leave ${node.hostname}` };
  }
  const labels: SwarmNode["labels"] = Reflect.get(Object(body), "Labels") ?? {};
  const availability = (["drain", "pause"] as const).find((one) => one === text("Availability")) ?? "active";
  const role = text("Role") === "manager" ? "manager" : "worker";
  if (node.role === "manager" && role === "worker") mustBeDemotable(node, await engine.nodes.list());
  const becomes = { labels, availability, role } as const;
  await engine.nodes.update({ ...node, version: Number(query.get("version")) }, becomes);
  const entry = `${wordFor(node, becomes)} ${node.hostname}`;
  return { entry, node: { ...node, ...becomes }, isNewRole: role !== node.role };
}

/** Source: swarmkit, manager/controlapi/node.go. */
function mustBeRemovable({ id, manager, status }: SwarmNode, force: boolean): void {
  if (manager) {
    const why = "is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal";
    throw new Refused(400, `rpc error: code = FailedPrecondition desc = node ${id} ${why}`);
  }
  if (status !== "down" && !force)
    throw new Refused(400, `rpc error: code = FailedPrecondition desc = node ${id} is not down and can't be removed`);
}

/** Source: swarmkit, manager/controlapi/node.go. */
function mustBeDemotable({ id, manager }: SwarmNode, nodes: readonly SwarmNode[]): void {
  const refuse = (why: string) => new Refused(400, `rpc error: code = FailedPrecondition desc = ${why}`);
  if (!manager) throw refuse("can't find manager in raft memberlist");
  const others = nodes.filter((node) => node.manager && node.id !== id);
  const reachable = others.filter((node) => node.manager?.reachability === "reachable");
  if (reachable.length * 2 <= others.length)
    throw refuse("can't remove member from the raft: this would result in a loss of quorum");
}

function wordFor(before: SwarmNode, after: Pick<SwarmNode, "role" | "availability">): string {
  if (before.role !== after.role) return after.role === "manager" ? "promote" : "demote";
  if (before.availability !== after.availability)
    return after.availability === "active" ? "activate" : after.availability;
  return "update";
}

/** The engine of a machine with everything that its swarm knows, as the world keeps it. */
function restore(world: World, name: string): { engine: FakeEngine; swarms: ReadonlyMap<string, FakeSwarm> } {
  const network = new Map<string, FakeSwarm>();
  const swarms = new Map<string, FakeSwarm>();
  const alive = new Set(Object.values(world.machines).map(({ local }) => local?.nodeId));
  for (const [id, { labels, version, updatedMs = 0, nodes }] of Object.entries(world.swarms)) {
    const swarm = new FakeSwarm(id);
    swarm.labels = labels;
    swarm.version = version;
    swarm.updatedMs = updatedMs;
    swarm.now = () => world.nowMs;
    for (const node of nodes) {
      swarm.nodes.set(node.id, node);
      if (node.manager && alive.has(node.id)) network.set(node.manager.address, swarm);
    }
    swarms.set(id, swarm);
  }
  const engine = new FakeEngine(name, network);
  const times = world.ledger.filter((entry) => entry === `join ${name}` || entry === `init ${name}`).length;
  if (times > 0) engine.nextId = `${name}-id-${times + 1}`;
  const own = world.machines[name];
  if (own?.local) engine.local = own.local;
  engine.member = own?.swarmId === undefined ? undefined : swarms.get(own.swarmId);
  return { engine, swarms };
}

interface Kept {
  readonly engine: FakeEngine;
  readonly swarms: ReadonlyMap<string, FakeSwarm>;
  readonly name: string;
}

/** Keeps what a call has done. A role takes effect later, and a node that is drained loses its tasks. */
function keep(folder: string, { engine, swarms, name }: Kept, { entry, node, isNewRole }: Done): void {
  const all = new Map(swarms);
  if (engine.member) all.set(engine.member.id, engine.member);
  changeWorld(folder, (world) => {
    const own = world.machines[name];
    const machines = own
      ? { ...world.machines, [name]: { ...own, local: engine.local, swarmId: engine.member?.id } }
      : world.machines;
    const kept = [...all].map(([id, { labels, version, updatedMs, nodes }]) => {
      const before = world.swarms[id];
      const asked = node && isNewRole ? { [node.id]: { role: node.role, at: world.nowMs } } : {};
      return [
        id,
        { ...before, labels, version, updatedMs, nodes: [...nodes.values()], roles: { ...before?.roles, ...asked } },
      ];
    });
    const isHit = ({ on, stops }: World["tasks"][number]): boolean =>
      node?.availability === "drain" && on === node.hostname && stops !== false;
    return {
      machines,
      swarms: Object.fromEntries(kept),
      tasks: world.tasks.filter((task) => !isHit(task)),
      ledger: [...world.ledger, ...(entry === undefined ? [] : [entry])],
    };
  });
}

function localBody({ local, member }: FakeEngine): unknown {
  const { state, nodeId, nodeAddress, isManager, swarmId, error }: LocalSwarm = local;
  const managers = [...(member?.nodes.values() ?? [])].flatMap(({ manager }) => manager?.address ?? []);
  return {
    NodeID: nodeId,
    NodeAddr: nodeAddress,
    LocalNodeState: state,
    ControlAvailable: isManager,
    Error: error,
    RemoteManagers: managers.map((Addr) => ({ Addr })),
    ...(swarmId === undefined ? {} : { Cluster: { ID: swarmId } }),
  };
}

function nodeBody(node: SwarmNode): unknown {
  const { manager } = node;
  return {
    ID: node.id,
    Version: { Index: node.version },
    Spec: { Labels: node.labels, Role: node.role, Availability: node.availability },
    Description: { Hostname: node.hostname, Engine: { EngineVersion: node.engineVersion } },
    Status: { State: node.status, Addr: node.address },
    ...(manager
      ? { ManagerStatus: { Leader: manager.leader, Reachability: manager.reachability, Addr: manager.address } }
      : {}),
  };
}
