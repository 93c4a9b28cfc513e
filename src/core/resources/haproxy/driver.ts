import { isDeepStrictEqual } from "node:util";
import type { Machine } from "../../../providers/provider.ts";
import type { Balancer, BalancerDriver, BalancerSettings } from "../../../providers/resources/balancer.ts";
import type { ResourceScope } from "../../../providers/resources/resource.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { BeltError, messageOf } from "../../../util/errors.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { type ClusterContext, emit, providerNames } from "../../context.ts";
import { installTools } from "../../hosts/packages/install-tools.ts";
import type { Server, Setup } from "./config.ts";
import { configFile } from "./files.ts";
import { applySetup, isEditedByHand, isInStep, type ProxyHost, removeHaproxy } from "./host.ts";
import {
  concurrency,
  loginMs,
  newestSetup,
  type ProxyStatus,
  problemsOf,
  proxiesIn,
  type Survey,
  serverFor,
  survey,
  targetsIn,
} from "./survey.ts";

/** The context for keeping HAProxy on the machines of a group. */
export type HaproxyContext = Pick<ClusterContext, "deps" | "fleet" | "journal" | "sessions" | "spec">;

/** HAProxy on a group, for one piece of work: it asks the machines once, and then knows what they told after each change. */
export class Haproxy implements BalancerDriver {
  readonly #context: HaproxyContext;
  readonly #on: string;
  #survey: Promise<Survey> | undefined;

  constructor(context: HaproxyContext, on: string) {
    this.#context = context;
    this.#on = on;
  }

  /** Whether only machines that are off or silent could tell if the balancer exists. */
  async isUnknown(scope: ResourceScope, signal: AbortSignal): Promise<boolean> {
    const { hosts, silent } = await this.#look(scope, signal);
    return hosts.length === 0 && silent.length > 0;
  }

  /** The state of each of its machines. */
  async statuses(scope: Pick<ResourceScope, "machines">, signal: AbortSignal): Promise<readonly ProxyStatus[]> {
    return proxiesIn(await this.#look(scope, signal));
  }

  readonly check: BalancerDriver["check"] = async (scope, { spec }, signal) => {
    const found = await this.#look(scope, signal);
    // A machine that has lost its port must not keep belt from repairing the others.
    const isLost = ({ reading }: ProxyHost, port: number): boolean =>
      reading.listeners.has(port) && (reading.setup?.ports.some((one) => one.port === port) ?? false);
    const problems = found.hosts.flatMap((host) =>
      problemsOf(this.#context.spec, host, { ...spec, ports: spec.ports.filter(({ port }) => !isLost(host, port)) }),
    );
    const warnings = found.hosts.flatMap((host) =>
      spec.ports.flatMap(({ port }) =>
        isLost(host, port)
          ? `HAProxy will fail to start on ${host.machine.name}, where another program has port ${port}`
          : [],
      ),
    );
    return { problems, ...(warnings.length > 0 && { warnings }) };
  };

  readonly find: BalancerDriver["find"] = async (scope, signal) => {
    const found = await this.#look(scope, signal);
    const setup = newestSetup(found);
    if (setup) return this.#balancer(scope, found, setup, this.#pending(scope, found, setup));
    const isDamaged = found.hosts.some(({ reading }) => reading.text !== undefined);
    if (isDamaged) return this.#balancer(scope, found, noSettings, []);
    const isUnknown = await this.isUnknown(scope, signal);
    return isUnknown ? this.#balancer(scope, found, scope.balancer ?? noSettings, []) : undefined;
  };

  readonly ensure: BalancerDriver["ensure"] = async (scope, { spec }, signal) => {
    const { ports, proxyProtocol } = spec;
    await this.#spread(scope, { settings: { ports, proxyProtocol }, setsUp: true }, signal);
    return this.#balancer(scope, await this.#look(scope, signal), spec, []);
  };

  /** Brings machines that are new, or have missed a change, in step with the others. */
  catchUp(scope: ResourceScope, signal: AbortSignal): Promise<void> {
    return this.#spread(scope, { setsUp: true }, signal);
  }

  readonly targets: BalancerDriver["targets"] = async ({ scope }, signal) =>
    targetsIn(requireAnswer(await this.#look(scope, signal)));

  readonly add: BalancerDriver["add"] = ({ scope }, machines, signal) => {
    const added = machines.flatMap((machine) => this.#serverFor(scope, machine) ?? []);
    const edit: Edit = (servers) => [
      ...servers.filter(({ id }) => added.every((one) => one.id !== id)),
      ...added.map((server) => ({ ...server, isDrained: false })),
    ];
    return this.#spread(scope, { edit }, signal);
  };

  readonly drain: BalancerDriver["drain"] = ({ scope }, machines, signal) => {
    const ids = new Set(machines.map(({ id }) => id));
    const edit: Edit = (servers) => servers.map((one) => (ids.has(one.id) ? { ...one, isDrained: true } : one));
    return this.#spread(scope, { edit }, signal);
  };

  readonly drop: BalancerDriver["drop"] = ({ scope }, ids, signal) =>
    this.#spread(scope, { edit: (servers) => servers.filter(({ id }) => !ids.includes(id)) }, signal);

  /** A machine that cannot be asked is no failure: `down` is about to destroy it, or to say that it cannot release it. */
  readonly remove: BalancerDriver["remove"] = async (clusterId, signal) => {
    const { fleet, sessions, spec } = this.#context;
    const machines = this.#proxies({ machines: await fleet.list(providerNames(spec), clusterId, signal) });
    const results = await mapBounded(machines, concurrency, async (machine) =>
      removeHaproxy(await sessions.connect(machine, loginMs, signal), signal),
    );
    signal.throwIfAborted();
    this.#survey = undefined;
    const names = machines.flatMap(({ name }, index) => {
      const result = results[index];
      if (result?.status !== "rejected") return result?.value ? name : [];
      this.#note(name, `HAProxy was not removed, and stays as long as the machine does: ${messageOf(result.reason)}`);
      return [];
    });
    return names.length === 0 ? [] : [`HAProxy on ${compressNames(names)}`];
  };

  #proxies({ machines }: Pick<ResourceScope, "machines">): readonly Machine[] {
    return machines.filter(({ group }) => group === this.#on);
  }

  #look(scope: Pick<ResourceScope, "machines">, signal: AbortSignal): Promise<Survey> {
    this.#survey ??= survey(this.#context, this.#proxies(scope), signal);
    return this.#survey;
  }

  #serverFor(scope: ResourceScope, machine: Machine): Omit<Server, "isDrained"> | undefined {
    return serverFor(this.#context.spec, this.#proxies(scope), machine);
  }

  #note(machine: string, message: string): void {
    emit(this.#context, { event: "note", machine, message });
  }

  /** Clients are sent only to machines that are in service and may have HAProxy, as long as there are any. */
  #balancer(scope: ResourceScope, found: Survey, settings: BalancerSettings, pending: readonly string[]): Balancer {
    const all = this.#proxies(scope);
    const idle = new Set(found.hosts.flatMap(({ machine, reading }) => (reading.running ? [] : machine.id)));
    const serving = all.filter(
      ({ id, state }) => state.kind !== "stopped" && scope.service.get(id) !== "out" && !idle.has(id),
    );
    const addresses = (serving.length > 0 ? serving : all).flatMap(
      (one) => one.publicAddress ?? one.privateAddress ?? [],
    );
    const { ports, proxyProtocol } = settings;
    const risky = pending.filter((line) => line.endsWith(undoesEdit));
    const name = `HAProxy on ${this.#on}`;
    return {
      id: `haproxy/${this.#on}`,
      name,
      addresses: [...new Set(addresses)],
      ports,
      proxyProtocol,
      pending,
      ...(risky.length > 0 && { risky }),
    };
  }

  #pending(scope: ResourceScope, found: Survey, setup: Setup): readonly string[] {
    const wanted = { ...setup, servers: this.#readdressed(scope, setup.servers) };
    const skipped = scope.onlyFollows ? this.#leftToUp(found) : [];
    const behind = found.hosts.filter(
      ({ machine, reading }) => !isInStep(reading, wanted) && !skipped.includes(machine.name),
    );
    const lines = Map.groupBy(behind, ({ reading }) => {
      if (reading.text === undefined) return "set up";
      return reading.running === undefined ? "start" : "update";
    });
    return [...lines].map(([verb, some]) => {
      const more = some.some(({ reading }) => isEditedByHand(reading)) ? undoesEdit : "";
      return `${verb} HAProxy on ${compressNames(some.map(({ machine }) => machine.name))}${more}`;
    });
  }

  /** The machines that a change of targets skips. With `heal: off`, it starts no HAProxy that has stopped. */
  #leftToUp(found: Survey): readonly string[] {
    const unhealed = this.#context.spec.watch?.heal[this.#on] === "off" ? found.hosts : [];
    const stopped = unhealed.filter(({ reading }) => reading.text !== undefined && reading.running === undefined);
    return [...blockedIn(found), ...stopped.map(({ machine }) => machine.name)];
  }

  /** The servers at the addresses that their machines have now. A machine that is off may have none. */
  #readdressed(scope: ResourceScope, servers: readonly Server[]): readonly Server[] {
    const running = new Map(scope.machines.flatMap((one) => (one.state.kind === "running" ? [[one.id, one]] : [])));
    return servers.map((server) => {
      const machine = running.get(server.id);
      return { ...server, ...(machine && this.#serverFor(scope, machine)) };
    });
  }

  /** Makes a change on all machines that answer; one that fails does not stop the others. */
  async #spread(scope: ResourceScope, { settings, edit, setsUp }: Change, signal: AbortSignal): Promise<void> {
    const found = requireAnswer(await this.#look(scope, signal));
    const before = newestSetup(found) ?? (settings && { ...settings, revision: 0, servers: [] });
    if (!before) return;
    const current = this.#readdressed(scope, before.servers);
    const servers = (edit?.(current) ?? current).toSorted((a, b) => (a.name + a.id < b.name + b.id ? -1 : 1));
    const changed = { ...before, ...settings, servers };
    const isSame = before.revision > 0 && isDeepStrictEqual(JSON.parse(JSON.stringify(changed)), before);
    // By the time, since a machine that is off may have seen more changes than these.
    const revision = isSame
      ? before.revision
      : Math.max(before.revision + 1, Math.floor(this.#context.deps.clock.now()));
    const setup = { ...changed, revision };
    const skipped = settings ? [] : this.#leftToUp(found);
    const results = await mapBounded(found.hosts, concurrency, async (host) => {
      if (skipped.includes(host.machine.name)) return host;
      const isDue = (setsUp || host.reading.text !== undefined) && !isInStep(host.reading, setup);
      return isDue ? await this.#apply(host, setup, signal) : host;
    });
    signal.throwIfAborted();
    for (const { machine, error } of found.silent)
      if (error && !isSame)
        this.#note(machine.name, `HAProxy was not updated; the next belt up does that: ${messageOf(error)}`);
    const failure = results.find((result) => result.status === "rejected");
    const hosts = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
    this.#survey = failure ? undefined : Promise.resolve({ ...found, hosts });
    if (failure) throw failure.reason;
  }

  async #apply(host: ProxyHost, setup: Setup, signal: AbortSignal): Promise<ProxyHost> {
    const [problem] = problemsOf(this.#context.spec, host, setup);
    if (problem) throw new BeltError("host.unfit", problem.message, { hint: problem.hint });
    if (host.reading.missing.length > 0)
      await installTools(this.#context, host, { title: "install HAProxy", packages: host.reading.missing }, signal);
    return { ...host, reading: await applySetup(host, setup, signal) };
  }
}

type Edit = (servers: readonly Server[]) => readonly Server[];

interface Change {
  readonly settings?: BalancerSettings;
  readonly edit?: Edit;
  /** Whether machines without HAProxy get it. A drain does not wait for that. */
  readonly setsUp?: true;
}

const undoesEdit = `, which undoes an edit by hand of ${configFile}`;

/** The machines where HAProxy cannot start. Like those that are off, they hold up neither a drain nor the DNS records. */
function blockedIn(found: Survey): readonly string[] {
  return proxiesIn(found).flatMap(({ name, state }) => (state === "blocked" ? name : []));
}

const noSettings: BalancerSettings = { ports: [], proxyProtocol: false };

/** Machines that are off forward nothing; one that only does not answer may. @throws its error, if no other has answered. */
function requireAnswer(found: Survey): Survey {
  const failed = found.silent.find(({ error }) => error !== undefined);
  if (found.hosts.length === 0 && failed) throw failed.error;
  return found;
}
