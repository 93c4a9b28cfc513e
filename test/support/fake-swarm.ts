import { refusal } from "../../src/swarm/api/refusal.ts";
import type {
  Engine,
  EngineInfo,
  EngineNodes,
  EngineServices,
  EngineSwarm,
  EngineTasks,
  EngineVersion,
  JoinRequest,
  LocalSwarm,
  StoredObject,
  SwarmNode,
  SwarmSettings,
  SwarmTask,
} from "../../src/swarm/engine.ts";
import { Secret } from "../../src/util/secret.ts";
import { FakeOrchestrator } from "./fake-orchestrator.ts";
import { aService } from "./world.ts";

const outside: LocalSwarm = {
  state: "inactive",
  nodeId: "",
  nodeAddress: "",
  isManager: false,
  error: "",
  swarmId: undefined,
  managers: [],
};

/** What the managers of one swarm share: they all tell the same. */
export class FakeSwarm {
  readonly id: string;
  readonly nodes = new Map<string, SwarmNode>();
  /** Its services, where a test moves tasks; `tasks` has those of all others. */
  readonly orchestrator = new FakeOrchestrator(this.nodes);
  labels: Readonly<Record<string, string>> = {};
  /** The tasks of every node. */
  tasks: readonly SwarmTask[] = [];
  tokens = { worker: "SWMTKN-1-worker", manager: "SWMTKN-1-manager" };
  /** What its managers are unlocked with if they are locked. */
  unlockKey = new Secret("SWMKEY-1-key");
  /** Its secrets and configs. */
  stored: readonly StoredObject[] = [];
  version = 10;
  /** The leader's clock, and what it showed at the last change of the labels. */
  now = (): number => 0;
  updatedMs = 0;
  settings: SwarmSettings = {
    dataPathPort: 4789,
    addressPools: ["10.0.0.0/8"],
    subnetSize: 24,
    autolock: false,
    externalCas: [],
    certExpiryHours: 2160,
    taskHistory: 5,
    snapshotInterval: 10_000,
  };

  constructor(id: string) {
    this.id = id;
  }

  /** Changes a node as the swarm itself does at any time: its version moves on. */
  touch(id: string, change: Partial<SwarmNode>): void {
    const node = this.nodes.get(id);
    if (node) this.nodes.set(id, { ...node, ...change, version: node.version + 1 });
    this.orchestrator.enforce(id);
  }
}

type Subject = "swarm" | "nodes" | "tasks" | "services";
type Method = "version" | "info" | { [S in Subject]: `${S}.${Extract<keyof Engine[S], string>}` }[Subject];

/** An engine without HTTP: it keeps the rules of the real one for what swarm membership is about, in the engine's own words. */
export class FakeEngine implements Engine {
  readonly name: string;
  local: LocalSwarm = outside;
  /** The swarm that this engine is in. */
  member: FakeSwarm | undefined;
  /** Swarms that a join at this address gets to. */
  readonly network: Map<string, FakeSwarm>;
  /** The id of the node that it becomes next. */
  nextId: string;
  /** The calls made here, in order. */
  readonly calls: Method[] = [];
  readonly joins: JoinRequest[] = [];
  /** What happens instead of the next calls of a method: thrown if it is an Error, run before the call if a function. */
  readonly next = new Map<Method, (Error | (() => void))[]>();

  constructor(name: string, network = new Map<string, FakeSwarm>()) {
    this.name = name;
    this.nextId = `${name}-id`;
    this.network = network;
  }

  /** The error that this engine would answer with. */
  refuses(call: string, message: string, status = 503): Error {
    return refusal({ machine: this.name, call, status, message });
  }

  /** Puts the engine into a swarm as a node that is Ready. */
  enter(swarm: FakeSwarm, role: SwarmNode["role"], address = `${this.name}:2377`): string {
    const id = this.nextId;
    this.member = swarm;
    swarm.nodes.set(id, readyNode(id, this.name, role, address));
    this.network.set(address, swarm);
    const managers = [...swarm.nodes.values()].flatMap((node) => (node.manager ? [node.manager.address] : []));
    const swarmId = role === "manager" ? swarm.id : undefined;
    this.local = { ...outside, state: "active", nodeId: id, isManager: role === "manager", swarmId, managers };
    return id;
  }

  async version(): Promise<EngineVersion> {
    this.#begin("version");
    return { version: "26.1.5", apiVersion: "1.45", os: "linux", architecture: "amd64" };
  }

  async info(): Promise<EngineInfo> {
    this.#begin("info");
    return { id: this.name, hostname: this.name, version: "26.1.5", swarm: this.local, containersRunning: 0 };
  }

  readonly swarm = {
    init: async (request) => {
      this.#begin("swarm.init");
      if (this.local.state !== "inactive")
        throw this.refuses("POST /swarm/init", "This node is already part of a swarm.");
      const swarm = new FakeSwarm(`swarm-of-${this.name}`);
      swarm.labels = request.labels;
      return this.enter(swarm, "manager", request.listenAddress);
    },
    startAlone: async () => {
      this.#begin("swarm.startAlone");
      const swarm = this.#manager();
      for (const { id, manager } of swarm.nodes.values())
        if (manager && id !== this.local.nodeId) swarm.touch(id, { manager: undefined });
    },
    join: async (request) => {
      this.joins.push(request);
      this.#begin("swarm.join");
      if (this.local.state !== "inactive")
        throw this.refuses("POST /swarm/join", "This node is already part of a swarm.");
      const swarm = this.network.get(request.managers[0] ?? "");
      if (swarm === undefined) throw this.refuses("POST /swarm/join", "connect: connection refused");
      const token = request.token.reveal();
      const role = token === swarm.tokens.manager ? "manager" : token === swarm.tokens.worker ? "worker" : undefined;
      if (role === undefined)
        throw this.refuses("POST /swarm/join", "A valid join token is necessary to join this cluster", 400);
      this.enter(swarm, role, request.listenAddress);
    },
    leave: async (force) => {
      this.#begin("swarm.leave");
      if (this.local.state === "inactive") throw this.refuses("POST /swarm/leave", "This node is not part of a swarm");
      if (this.local.isManager && !force) throw this.refuses("POST /swarm/leave", "You are attempting to leave");
      this.local = outside;
      this.member = undefined;
    },
    inspect: async () => {
      this.#begin("swarm.inspect");
      const { id, version, updatedMs, labels, tokens, settings } = this.#manager();
      return {
        id,
        version,
        updatedMs,
        labels,
        settings,
        workerToken: new Secret(tokens.worker),
        managerToken: new Secret(tokens.manager),
      };
    },
    setLabels: async (labels, version) => {
      this.#begin("swarm.setLabels");
      const swarm = this.#manager();
      if (swarm.version !== version)
        throw this.refuses("POST /swarm/update", "rpc error: code = Unknown desc = update out of sequence", 500);
      swarm.version += 1;
      swarm.updatedMs = swarm.now();
      swarm.labels = labels;
    },
    configure: async (change) => {
      this.#begin("swarm.configure");
      const swarm = this.#manager();
      swarm.version += 1;
      const given = Object.entries(change).filter(([, value]) => value !== undefined);
      swarm.settings = { ...swarm.settings, ...Object.fromEntries(given) };
    },
    stored: async () => this.#manager().stored,
    unlockKey: async () => (this.#manager().settings.autolock ? this.#manager().unlockKey : undefined),
    rotateUnlockKey: async () => {
      this.#begin("swarm.rotateUnlockKey");
      const swarm = this.#manager();
      swarm.unlockKey = new Secret(`${swarm.unlockKey.reveal()}+`);
    },
    unlock: async (key) => {
      this.#begin("swarm.unlock");
      if (key.reveal() !== this.member?.unlockKey.reveal())
        throw this.refuses("POST /swarm/unlock", "swarm could not be unlocked: invalid key provided", 500);
      this.local = { ...this.local, state: "active", isManager: true };
    },
    rotateTokens: async () => {
      this.#begin("swarm.rotateTokens");
      const swarm = this.#manager();
      swarm.version += 1;
      swarm.tokens = { worker: `SWMTKN-1-worker${swarm.version}`, manager: `SWMTKN-1-manager${swarm.version}` };
    },
  } satisfies EngineSwarm;

  readonly nodes = {
    list: async () => {
      this.#begin("nodes.list");
      return [...this.#manager().nodes.values()];
    },
    get: async (nodeId) => {
      this.#begin("nodes.get");
      return this.#manager().nodes.get(nodeId);
    },
    update: async (node, change) => {
      this.#begin("nodes.update");
      const swarm = this.#manager();
      if (swarm.nodes.get(node.id)?.version !== node.version)
        throw this.refuses("POST /nodes/id/update", "rpc error: code = Unknown desc = update out of sequence", 500);
      swarm.touch(node.id, change);
    },
    remove: async (nodeId) => {
      this.#begin("nodes.remove");
      this.#manager().nodes.delete(nodeId);
    },
  } satisfies EngineNodes;

  readonly storage = { containers: async () => [], volumes: async () => [] };

  readonly tasks = {
    list: async () => {
      this.#begin("tasks.list");
      const { tasks, orchestrator } = this.#manager();
      orchestrator.look();
      return [...tasks, ...orchestrator.tasks];
    },
    countByNode: async () => {
      this.#begin("tasks.countByNode");
      const nodes = Map.groupBy(this.#manager().tasks, ({ nodeId }) => nodeId);
      return new Map([...nodes].map(([nodeId, some]) => [nodeId, some.length]));
    },
    countPending: async () => {
      this.#begin("tasks.countPending");
      return this.#manager().tasks.filter(({ nodeId }) => nodeId === "").length;
    },
    lastError: async (serviceId) => {
      this.#begin("tasks.lastError");
      return this.#manager().orchestrator.broken.get(serviceId) ?? "";
    },
  } satisfies EngineTasks;

  readonly services = {
    list: async () => {
      this.#begin("services.list");
      const { tasks, orchestrator } = this.#manager();
      const byService = Map.groupBy(tasks, ({ serviceId }) => serviceId);
      const others = [...byService].map(([id, own]) =>
        aService(id, { name: `service ${id}`, running: own.length, desired: own.length }),
      );
      return [...others, ...orchestrator.list()];
    },
    specs: async (serviceId) => {
      this.#begin("services.specs");
      return this.#manager().orchestrator.services.get(serviceId);
    },
    replaceSpec: async (service, spec) => {
      this.#begin("services.replaceSpec");
      if (!this.#manager().orchestrator.replace(service, spec))
        throw this.refuses("POST /services/id/update", "rpc error: code = Unknown desc = update out of sequence", 500);
    },
  } satisfies EngineServices;

  async [Symbol.asyncDispose](): Promise<void> {}

  #manager(): FakeSwarm {
    if (this.member === undefined || !this.local.isManager)
      throw this.refuses("GET /swarm", "This node is not a swarm manager.");
    return this.member;
  }

  #begin(method: Method): void {
    this.calls.push(method);
    const event = this.next.get(method)?.shift();
    if (event instanceof Error) throw event;
    event?.();
  }
}

/** A node as a manager lists it once all is well. */
export function readyNode(id: string, hostname: string, role: SwarmNode["role"], address = "10.0.0.1:2377"): SwarmNode {
  const manager = { leader: true, reachability: "reachable", address } as const;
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
    engineVersion: "26.1.5",
    manager: role === "manager" ? manager : undefined,
  };
}
