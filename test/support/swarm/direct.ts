import type { z } from "zod";
import type { EngineCalls } from "../../../src/swarm/api/calls.ts";
import { infoSchema, versionSchema } from "../../../src/swarm/api/info.ts";
import { LeaderCheck } from "../../../src/swarm/api/leader-check.ts";
import { nodesOf } from "../../../src/swarm/api/nodes.ts";
import { refusal } from "../../../src/swarm/api/refusal.ts";
import { servicesOf } from "../../../src/swarm/api/services.ts";
import { swarmOf } from "../../../src/swarm/api/swarm.ts";
import { tasksOf } from "../../../src/swarm/api/tasks.ts";
import type { Engine, JoinRequest, LocalSwarm, RawObject, SwarmNode } from "../../../src/swarm/engine.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { advance } from "./advance.ts";
import { entered, mustBeLed, Refused, read, readyNode, write } from "./api.ts";
import { type Behavior, type Host, outside, type Simulation, type Swarm, withHost, withSwarm } from "./state.ts";
import { deployed } from "./workload.ts";

const newHost: Host = { machine: { state: { kind: "running" } }, local: undefined, swarmId: undefined };

/** One simulated swarm in memory, for tests of code that is given engines. */
export class SimulatedSwarm {
  readonly id: string;
  /** The leader's clock. Without one, nothing happens by itself, and a test can stage any moment. */
  clock: { now(): number } | undefined;
  /** Sees every state that it passes through, also between two calls. */
  onStep: (swarm: Swarm) => void = () => {};
  #simulation: Simulation;

  constructor(id: string, clock?: { now(): number }) {
    this.id = id;
    this.clock = clock;
    const swarms = { [id]: { labels: {}, version: 10, nodes: [] } };
    this.#simulation = { nowMs: clock?.now() ?? 0, machines: {}, swarms };
  }

  get simulation(): Simulation {
    if (this.clock)
      this.#simulation = advance(this.#simulation, this.clock.now(), ({ swarms }) => this.onStep(swarms[this.id]));
    return this.#simulation;
  }

  set simulation(next: Simulation) {
    this.#simulation = next;
  }

  /** The swarm as it is now. */
  get state(): Swarm {
    return this.simulation.swarms[this.id];
  }

  change(change: Partial<Swarm>): void {
    this.simulation = withSwarm(this.simulation, this.id, change);
  }

  node(id: string): SwarmNode | undefined {
    return this.state.nodes.find((node) => node.id === id);
  }

  /** Adds a node, and a machine that runs it. */
  add(node: SwarmNode): void {
    this.simulation = entered(withHost(this.simulation, node.hostname, newHost), this.id, node);
  }

  /** Changes a node as the swarm itself does at any time: its version moves on. */
  touch(id: string, change: Partial<SwarmNode>): void {
    const touched = (node: SwarmNode): SwarmNode => ({ ...node, ...change, version: node.version + 1 });
    this.change({ nodes: this.state.nodes.map((node) => (node.id === id ? touched(node) : node)) });
  }

  /** Takes a node off the list. */
  remove(id: string): void {
    this.change({ nodes: this.state.nodes.filter((node) => node.id !== id) });
  }

  /** Cuts a machine's power, or brings it back. */
  power(name: string, kind: "running" | "stopped"): void {
    this.simulation = withHost(this.simulation, name, { machine: { state: { kind } } });
  }

  /** Adds the service `id-NAME`, with a task that runs on each of these machines. */
  run(service: string, on: readonly string[], own: RawObject = {}): void {
    const { state } = this;
    const spec = { Name: service, Labels: {}, Mode: { Replicated: {} }, TaskTemplate: {}, ...own };
    const replicas = on.map((name) => ({ on: name, service }));
    const added = deployed(state, replicas, { [`id-${service}`]: { version: 1, spec } }, this.simulation.nowMs);
    const tasks = [...(state.tasks ?? []), ...(added.tasks ?? [])];
    this.change({ services: { ...state.services, ...added.services }, tasks, taskCount: added.taskCount });
  }

  /** Says what containers do from now on. */
  behave(behavior: Behavior): void {
    this.change({ behaviors: [...(this.state.behaviors ?? []), behavior] });
  }
}

type Subject = "swarm" | "nodes" | "tasks" | "services";
type Method = "version" | "info" | { [S in Subject]: `${S}.${Extract<keyof Engine[S], string>}` }[Subject];

/** The product's own client on a simulated engine, without HTTP between them, and with a way to disturb each call. */
export class SimulatedEngine implements Engine {
  readonly name: string;
  /** The calls made here, in order. */
  readonly calls: Method[] = [];
  readonly joins: JoinRequest[] = [];
  /** What happens at the next calls of a method: an Error is thrown instead, a function runs before. */
  readonly next = new Map<Method, (Error | (() => void))[]>();
  readonly version: Engine["version"];
  readonly info: Engine["info"];
  readonly swarm: Engine["swarm"];
  readonly nodes: Engine["nodes"];
  readonly tasks: Engine["tasks"];
  readonly services: Engine["services"];
  readonly storage = { containers: async () => [], volumes: async () => [] };
  #network: SimulatedSwarm;

  /** @param network The swarm whose managers it can reach. */
  constructor(name: string, network = new SimulatedSwarm("unreached")) {
    this.name = name;
    this.#network = network;
    network.simulation = withHost(network.simulation, name, newHost);
    const get = async (path: string, schema: z.ZodType) => schema.parse(this.#send("GET", path));
    const list = async (path, schema) => (this.#send("GET", path) as unknown[]).map((item) => schema.parse(item));
    const calls = {
      name,
      leader: new LeaderCheck(name, systemClock, list),
      get,
      getExactly: get,
      list,
      pingHeader: async () => `${this.local.state}/${this.local.isManager ? "manager" : "worker"}`,
      post: async (path, body) => void this.#send("POST", path, body),
      create: async (path, body, schema) => schema.parse(this.#send("POST", path, body)),
      delete: async (path) => void this.#send("DELETE", path),
    } as EngineCalls;
    this.version = this.#watched("version", () => get("/version", versionSchema));
    this.info = this.#watched("info", () => get("/info", infoSchema));
    const watchAll = <T extends object>(subject: Subject, methods: T): T => {
      const all = Object.entries(methods).map(([key, call]) => [key, this.#watched(`${subject}.${key}`, call)]);
      return Object.fromEntries(all);
    };
    this.swarm = watchAll("swarm", swarmOf(calls));
    this.nodes = watchAll("nodes", nodesOf(calls));
    this.tasks = watchAll("tasks", tasksOf(calls));
    this.services = watchAll("services", servicesOf(calls));
  }

  /** What it reports of itself. */
  get local(): LocalSwarm {
    return this.#network.simulation.machines[this.name]?.local ?? outside;
  }

  set local(local: LocalSwarm) {
    this.#network.simulation = withHost(this.#network.simulation, this.name, { local });
  }

  /** Puts the engine into a swarm as a node that is ready, and gives the node's id. */
  enter(swarm: SimulatedSwarm, role: SwarmNode["role"], address = `${this.name}:2377`): string {
    this.#network = swarm;
    swarm.add(readyNode(`${this.name}-id`, this.name, role, address));
    return this.local.nodeId;
  }

  /** The error that this engine would answer with. */
  refuses(call: string, message: string, status = 503): Error {
    return refusal({ machine: this.name, call, status, message });
  }

  async [Symbol.asyncDispose](): Promise<void> {}

  #watched(method: Method, call) {
    return async (...parameters) => {
      this.calls.push(method);
      if (method === "swarm.join") this.joins.push(parameters[0]);
      const event = this.next.get(method)?.shift();
      if (event instanceof Error) throw event;
      event?.();
      return await call(...parameters);
    };
  }

  #send(method: string, url: string, sent?: object): unknown {
    const [path = "", search] = url.split("?");
    const body = sent && JSON.parse(JSON.stringify(sent));
    const call = { name: this.name, method, path, query: new URLSearchParams(search), body };
    const { simulation } = this.#network;
    try {
      mustBeLed(simulation, call);
      if (method === "GET") return read(simulation, call);
      const written = write(simulation, call);
      this.#network.simulation = written.state;
      return written.body;
    } catch (error) {
      throw error instanceof Refused ? this.refuses(`${method} ${path}`, error.message, error.status) : error;
    }
  }
}
