import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { type Duplex, duplexPair } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import type { Connect, ExecResult } from "../../../src/ssh/connection.ts";
import { generateKeyPair } from "../../../src/ssh/keys.ts";
import type { Clock } from "../../../src/util/async/clock.ts";
import { BeltError } from "../../../src/util/errors.ts";
import type { CloudHosts } from "../clouds/hosts.ts";
import { paperHosts } from "../clouds/paper-hosts.ts";
import { advance } from "../swarm/advance.ts";
import { type Call, mustBeLed, Refused, read, write } from "../swarm/api.ts";
import type { Host, Simulation, Task } from "../swarm/state.ts";
import { run } from "../world/host.ts";
import { changeWorld, dropWorld, keepWorld } from "../world/state.ts";
import { withHistory, withTaskDetails } from "./tasks.ts";

/** One machine of a fleet. */
export interface FleetHost {
  readonly name: string;
  readonly address: string;
  /** The name of its own world, which has its disk. */
  readonly world: string;
  readonly authorizedKeys: readonly string[];
  key: HostKey;
  nextKey?: HostKey;
}

interface HostKey {
  readonly publicKey: string;
  readonly privateKey: string;
}

/** What belt has asked of a fleet. `bytes` are those of scripts, requests and replies. */
export interface Counts {
  connections: number;
  commands: number;
  engineCalls: number;
  nodeLists: number;
  bytes: number;
}

/** How long the simulated swarm may stand still: a step of it costs as much as the fleet is large, and as it has tasks. */
const stepMs = { least: 250, forTask: 0.04 };

/** What makes a real node's entry over 2 KiB long. */
const nodeDetails = {
  Platform: { Architecture: "x86_64", OS: "linux" },
  TLSInfo: { TrustRoot: "A".repeat(600), CertIssuerSubject: "B".repeat(28), CertIssuerPublicKey: "C".repeat(124) },
};
const plugins = Array.from({ length: 17 }, (_, index) => ({ Type: "Network", Name: `plugin-${index}` }));

/**
 * Thousands of simulated machines behind a fake cloud. Each has a world of its own for its scripts, and all share one simulated swarm,
 * of which a call sees only its own machine: so a call costs about the same in a fleet of any size.
 */
export class Fleet {
  counts: Counts = noCounts();
  /** Is told of each command and each request, for a peer that replays them. A request waits for what this returns. */
  onCall: (
    host: FleetHost,
    call: { readonly method: string; readonly path: string; readonly body: string },
  ) => unknown = () => {};
  readonly #clock: Clock;
  readonly #paper = paperHosts();
  readonly #byAddress = new Map<string, FleetHost>();
  readonly #machines: Record<string, Host> = {};
  #swarms: Simulation["swarms"] = {};
  /** The ended tasks that each swarm began with. They are only listed: in its steps, they would hold up every answer. */
  readonly #history = new Map<string, readonly Task[]>();
  #nowMs: number;
  #joins = 0;
  readonly #hostOf = new WeakMap<object, FleetHost>();
  readonly #engines = createServer({ keepAliveTimeout: 0 }, (request, response) => void this.#serve(request, response));

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#nowMs = clock.now();
  }

  readonly hosts: CloudHosts = {
    ...this.#paper,
    start: async (machine, userData = "") => {
      await this.#paper.start(machine, userData);
      const { name, id, authorizedKeys } = machine;
      const { publicAddress: address = "", privateAddress } = this.#paper.addresses(id) ?? {};
      const privateKey = `${/-----BEGIN[\s\S]*?END OPENSSH PRIVATE KEY-----/.exec(userData)?.[0].replace(/^ +/gm, "")}\n`;
      const publicKey = /ed25519_public: (\S+ \S+)/.exec(userData)?.[1] ?? "";
      const own = {
        machine: { name, privateAddress, state: { kind: "running" } },
        local: undefined,
        swarmId: undefined,
      };
      const world = `fleet of ${name} ${id}`;
      keepWorld(world, {
        nowMs: this.#clock.now(),
        machines: { [name]: { ...own, authorizedKeys, configured: false } },
      });
      this.#machines[name] = own;
      this.#byAddress.set(address, { name, address, world, authorizedKeys, key: { publicKey, privateKey } });
    },
    remove: async (id) => {
      const host = this.at(this.#paper.addresses(id)?.publicAddress);
      await this.#paper.remove(id);
      if (!host) return;
      dropWorld(host.world);
      delete this.#machines[host.name];
      this.#byAddress.delete(host.address);
    },
    [Symbol.asyncDispose]: async () => {
      for (const { world } of this.#byAddress.values()) dropWorld(world);
    },
  };

  at(address: string | undefined): FleetHost | undefined {
    return this.#byAddress.get(address ?? "");
  }

  /** The nodes of its swarm, as they are now. */
  get nodes() {
    this.#advance();
    return Object.values(this.#swarms).flatMap(({ nodes }) => nodes);
  }

  /** The counts since this was asked last. */
  takeCounts(): Counts {
    const { counts } = this;
    this.counts = noCounts();
    return counts;
  }

  /** Makes so many tasks run, evenly on its workers, in services of a hundred and with a full history; they replace all that ran. */
  deploy(tasks: number): void {
    this.#advance();
    for (const [id, before] of Object.entries(this.#swarms)) {
      const { swarm, history } = withHistory(before, tasks, this.#nowMs);
      this.#swarms = { ...this.#swarms, [id]: swarm };
      this.#history.set(id, history);
    }
  }

  /** Makes the leader step down. */
  elect(): void {
    const swarms = Object.entries(this.#swarms).map(([id, swarm]) => {
      const nodes = swarm.nodes.map((node) =>
        node.manager ? { ...node, manager: { ...node.manager, leader: false } } : node,
      );
      return [id, { ...swarm, nodes }];
    });
    this.#swarms = Object.fromEntries(swarms);
  }

  exec(host: FleetHost, argv: readonly string[], stdin: string): ExecResult {
    const result = this.#run(host, argv, stdin);
    this.counts.commands += 1;
    this.counts.bytes += stdin.length + result.stdout.length;
    return result;
  }

  /** Serves a host's engine on a stream. */
  serveEngine(host: FleetHost, stream: Duplex): void {
    this.#hostOf.set(stream, host);
    this.#engines.emit("connection", stream);
  }

  /** Connections without SSH, for virtual time. */
  readonly connect: Connect = async ({ name, user, address, hostKeys }) => {
    const host = this.at(address);
    if (!host) throw new BeltError("ssh.unreachable", `${name} does not answer`, { retryable: true });
    if (!hostKeys.includes(host.key.publicKey)) throw new BeltError("ssh.host-key", `${name} shows another host key`);
    this.counts.connections += 1;
    return {
      name,
      user,
      address,
      hostKey: host.key.publicKey,
      exec: async (argv, { stdin, beforeInput }) => {
        await beforeInput?.();
        return this.exec(host, argv, String(stdin ?? ""));
      },
      writeFile: async (_, content) => void this.exec(host, ["belt-write"], String(content)),
      openSocket: async () => {
        const [client, server] = duplexPair();
        this.serveEngine(host, server);
        client.once("close", () => server.destroy());
        return client;
      },
      terminal: async () => 1,
      [Symbol.asyncDispose]: async () => {},
    };
  };

  #run(host: FleetHost, argv: readonly string[], stdin: string): ExecResult {
    const said = (stdout: string): ExecResult => ({ code: 0, stdout, stderr: "" });
    if (argv.at(-1) === "true") return said("");
    if (stdin.startsWith("# beltkit: make a host key")) {
      const { publicKey, privateKey } = generateKeyPair("");
      host.nextKey ??= { publicKey: publicKey.trim(), privateKey: privateKey.reveal() };
      return said(`belt.key=${host.nextKey.publicKey}\n`);
    }
    if (stdin.startsWith("# beltkit: put its host key in place")) {
      host.key = host.nextKey ?? host.key;
      return said(`belt.served=${host.key.publicKey}\n`);
    }
    const { name, world } = host;
    const { local } = this.#machines[name] ?? {};
    changeWorld(world, ({ machines }) => ({
      nowMs: this.#clock.now(),
      machines: { [name]: { ...machines[name], local } },
    }));
    return run(world, name, argv, { stdin, signal: new AbortController().signal });
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const host = this.#hostOf.get(request.socket);
    const body = await text(request).catch(() => undefined);
    if (!host || body === undefined) return void response.destroy();
    const { method = "GET", url = "/" } = request;
    const { pathname, searchParams: query } = new URL(url, "http://engine");
    const path = pathname.replace(/^\/v[\d.]+/, "");
    await this.onCall(host, { method, path: url, body });
    let [status, reply] = [200, ""];
    let tasks: readonly unknown[] | undefined;
    try {
      const found = this.#answer({ name: host.name, method, path, query, body: body && JSON.parse(body) });
      if (path === "/tasks" && Object(found).length > 0) tasks = Object(found);
      else reply = JSON.stringify(found ?? null);
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      [status, reply] = [error.status, JSON.stringify({ message: error.message })];
    }
    this.counts.engineCalls += 1;
    this.counts.nodeLists += Number(path === "/nodes" && !query.has("filters"));
    this.counts.bytes += body.length + reply.length;
    const { local } = this.#machines[host.name] ?? {};
    const swarm = local?.state === "active" ? `active/${local.isManager ? "manager" : "worker"}` : "inactive";
    response.writeHead(status, { "content-type": "application/json", "api-version": "1.45", swarm });
    if (tasks)
      await pipeline(this.#piecesOf(tasks), response).catch(() => {}); // belt may hang up
    else response.end(reply);
  }

  /** A large swarm's list of tasks is too long for one string. */
  *#piecesOf(tasks: readonly unknown[]): Iterable<string> {
    for (let from = 0; from < tasks.length; from += 1000) {
      const items = JSON.stringify(tasks.slice(from, from + 1000).map(withTaskDetails)).slice(1, -1);
      this.counts.bytes += items.length;
      yield `${from === 0 ? "[" : ","}${items}`;
    }
    yield "]";
  }

  #swarmsWithHistory(): Simulation["swarms"] {
    const swarms = Object.entries(this.#swarms).map(([id, swarm]) => {
      const ended = (this.#history.get(id) ?? []).filter(({ serviceId }) => swarm.services?.[serviceId]);
      return [id, { ...swarm, tasks: ended.concat(swarm.tasks ?? []) }];
    });
    return Object.fromEntries(swarms);
  }

  #answer(call: Call): unknown {
    const { name, method, path } = call;
    this.#advance();
    const view = { nowMs: this.#clock.now(), swarms: this.#swarms, machines: { [name]: this.#machines[name] } };
    mustBeLed(view, call);
    const isOfSwarm = ["/secrets", "/networks"].includes(path);
    if (["/_ping", "/containers/json"].includes(path) || (isOfSwarm && !view.machines[name]?.local?.isManager))
      return [];
    if (/^\/images\/.+\/json$/.test(path)) return { Id: "sha256:".padEnd(71, "0") };
    if (path === "/volumes") return { Volumes: [] };
    if (method === "GET") {
      const found = read(path === "/tasks" ? { ...view, swarms: this.#swarmsWithHistory() } : view, call);
      if (!path.startsWith("/nodes")) return found;
      return Array.isArray(found) ? found.map(withDetails) : withDetails(found);
    }
    const { state, body } = write(view, { ...call, nextId: `${name}-${this.#joins++}`.padEnd(25, "x") });
    this.#machines[name] = state.machines[name];
    this.#swarms = state.swarms;
    // A worker is listed before it has reported; the next step makes it ready.
    const { swarmId = "", local } = state.machines[name];
    const swarm = state.swarms[swarmId];
    if (path === "/swarm/join" && !local?.isManager) {
      const nodes = swarm.nodes.with(-1, { ...swarm.nodes.at(-1), status: "unknown" });
      this.#swarms = { ...state.swarms, [swarmId]: { ...swarm, nodes } };
    }
    return body;
  }

  #advance(): void {
    const nowMs = this.#clock.now();
    const tasks = Object.values(this.#swarms).reduce((sum, { tasks = [] }) => sum + tasks.length, 0);
    if (nowMs - this.#nowMs < stepMs.least + tasks * stepMs.forTask) return;
    const machines = { ...this.#machines };
    const after = advance({ nowMs, machines, swarms: this.#swarms });
    if (after.machines !== machines) Object.assign(this.#machines, after.machines);
    // In real time, the pause begins after the step, or a slow one would be followed by the next at once.
    [this.#swarms, this.#nowMs] = [after.swarms, this.#clock.now()];
  }
}

function withDetails(node) {
  const { Description } = node;
  return {
    ...node,
    Description: { ...nodeDetails, ...Description, Engine: { ...Description.Engine, Plugins: plugins } },
  };
}

function noCounts(): Counts {
  return { connections: 0, commands: 0, engineCalls: 0, nodeLists: 0, bytes: 0 };
}
