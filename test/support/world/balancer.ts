import { z } from "zod";
import type { DnsPlugin, RecordSet } from "../../../src/providers/dns/dns.ts";
import type { BalancerDriver, BalancerSettings, Target } from "../../../src/providers/resources/balancer.ts";
import { BeltError } from "../../../src/util/errors.ts";
import type { ProcessOptions, ProcessResult } from "../../../src/util/process/processes.ts";
import { type Around, changeWorld, countLook, handled, readWorld, type World } from "./state.ts";

/** The balancer of a world. Its ledger has `target in`, `target out` and `target gone`, and when belt first reads `healthy` or `quiet`. */
export interface WorldBalancer extends BalancerSettings {
  readonly editedMs?: number;
  /** By machine id. */
  readonly targets: Readonly<Record<string, WorldTarget>>;
}

interface WorldTarget {
  readonly name: string;
  readonly isIn: boolean;
  readonly sinceMs: number;
  /** Whether the ledger has that it is healthy, or has no connections left. */
  readonly isSettled?: boolean;
}

/** How a world's balancer, DNS service and hooks behave. */
export interface TrafficTraits {
  /** How long connections to a drained target last; 4 s by default. */
  readonly connectionsMs?: number;
  /** Whether the balancer tells neither health nor connections. */
  readonly isBlind?: boolean;
  /** The machines that fail their checks, whatever they run. */
  readonly failing?: readonly string[];
  /** The hook that fails, and for which machine: `beforeDrain node1`. */
  readonly failingHook?: string;
  /** What does not answer. */
  readonly broken?: "balancer" | "dns" | undefined;
}

/** How long the checks take to pass. */
const riseMs = 6000;
/** How long targets stay healthy after the check was changed to the page /missing. */
const fallMs = 15_000;

/** A balancer whose targets are healthy where a port answers: on the routing mesh, or in host mode beside a running task. */
export function worldBalancer(folder: string, around: Around): BalancerDriver {
  const call = <T>(title: string, effect: (world: World) => T) => answered(folder, around, "balancer", title, effect);
  const set = (changes: readonly (readonly [id: string, target: WorldTarget | undefined, entry: string])[]): void =>
    changeWorld(folder, ({ balancer, ledger }) => {
      const all = Object.entries({ ...balancer?.targets, ...Object.fromEntries(changes) });
      const targets = Object.fromEntries(all.filter(([, target]) => target));
      return { balancer: { ...balancer, targets }, ledger: [...ledger, ...changes.map(([, , entry]) => entry)] };
    });
  const found = ({ balancer }: World) => balancer && { ...balancer, id: "lb", name: "lb", addresses: ["10.8.0.1"] };
  const move =
    (way: "in" | "out"): BalancerDriver["add"] =>
    (_, machines) =>
      call(way, ({ nowMs: sinceMs }) =>
        set(machines.map(({ id, name }) => [id, { name, isIn: way === "in", sinceMs }, `target ${way} ${name}`])),
      );
  return {
    check: async () => ({ problems: [] }),
    find: () => call("find", found),
    ensure: (_, { spec: { ports, proxyProtocol } }) =>
      call("ensure", () => {
        changeWorld(folder, ({ balancer, nowMs: editedMs }) => ({
          balancer: { targets: {}, ...balancer, ports, proxyProtocol, editedMs },
        }));
        return found(readWorld(folder));
      }),
    targets: () =>
      call("targets", (world) =>
        Object.entries(world.balancer?.targets ?? {}).map(([id, own]) => {
          const target = { id, ...targetIn(world, id, own) };
          const isSettled = own.isIn
            ? target.health.every(({ status }) => status === "healthy")
            : target.connections === 0;
          if (isSettled && !own.isSettled)
            set([[id, { ...own, isSettled }, `${own.isIn ? "healthy" : "quiet"} ${own.name}`]]);
          return target;
        }),
      ),
    add: move("in"),
    drain: move("out"),
    drop: (_, ids) =>
      call("drop", ({ balancer }) =>
        set(ids.map((id) => [id, undefined, `target gone ${balancer?.targets[id]?.name}`])),
      ),
    remove: () =>
      call("remove", ({ balancer }) => {
        changeWorld(folder, () => ({ balancer: undefined }));
        return balancer ? ["the balancer"] : [];
      }),
  };
}

function targetIn(world: World, id: string, { name, isIn, sinceMs }: WorldTarget): Omit<Target, "id"> {
  const { connectionsMs = 4000, isBlind, failing = [] } = world.traffic ?? {};
  const ageMs = world.nowMs - sinceMs;
  const { machine } = world.machines[name] ?? {};
  const isUp = machine?.id === id && machine.state.kind === "running" && !failing.includes(name);
  const health = (world.balancer?.ports ?? []).map(({ port, check }) => {
    const isNotFound = check.path === "/missing" && world.nowMs - (world.balancer?.editedMs ?? 0) >= fallMs;
    const passes = isUp && !isNotFound && answers(world, name, check.port);
    const status = isBlind || (isIn && ageMs < riseMs) ? "unknown" : passes ? "healthy" : "unhealthy";
    return { port, status, ...(status === "unhealthy" && { detail: "connection refused" }) } as const;
  });
  const connections = isIn || ageMs < connectionsMs ? 2 : 0;
  return {
    state: isIn ? "in" : connections > 0 || isBlind ? "draining" : "out",
    health,
    ...(!isBlind && { connections }),
  };
}

function answers({ swarms }: World, name: string, port: number): boolean {
  const { nodes = [], tasks = [], services = {} } = Object.values(swarms).at(-1) ?? {};
  const node = nodes.find(({ on, status }) => on === name && status === "ready");
  return tasks.some(({ serviceId, nodeId, state }) => {
    const ports = Object(services[serviceId]?.spec["EndpointSpec"]).Ports ?? [];
    const own = ports.find(({ PublishedPort }) => PublishedPort === port);
    return node && own && state === "running" && (own.PublishMode !== "host" || nodeId === node.id);
  });
}

/** A DNS service with every zone. The ledger has `dns NAME: MACHINES` for each change of addresses. */
export function worldDns(folder: string, around: Around): DnsPlugin {
  const call = <T>(title: string, effect: (world: World) => T) => answered(folder, around, "dns", title, effect);
  const write = (before: RecordSet | undefined, after: RecordSet | undefined): void =>
    changeWorld(folder, ({ records = [], machines, ledger }) => {
      const { name, type } = Object(after ?? before);
      const owners = Object.values(machines).filter(({ machine }) => after?.values.includes(machine.publicAddress));
      const entry = `dns ${name}: ${owners
        .map(({ machine }) => machine.name)
        .sort()
        .join(" ")}`;
      const others = records.filter((one) => one.name !== name || one.type !== type);
      return { records: after ? [...others, after] : others, ledger: type === "A" ? [...ledger, entry] : ledger };
    });
  return {
    name: "world",
    title: "The DNS of a test's world",
    options: z.strictObject({}),
    zone: async () => ({
      list: () => call("list", ({ records = [] }) => records),
      change: (changes) =>
        call("change", () => {
          for (const { before, after } of changes) write(before, after);
        }),
    }),
  };
}

/** A hook of the cluster file: the ledger gets `beforeDrain node1 restart`. */
export function worldHook(folder: string, { env = {} }: ProcessOptions): ProcessResult {
  const call = `${env["BELT_HOOK"]} ${env["BELT_HOOK_MACHINE"]}`;
  changeWorld(folder, ({ ledger }) => ({ ledger: [...ledger, `${call} ${env["BELT_HOOK_REASON"]}`] }));
  const fails = readWorld(folder).traffic?.failingHook === call;
  return { code: fails ? 3 : 0, stdout: "", stderr: fails ? "asking the monitor\nthe monitor says no\n" : "" };
}

function answered<T>(
  folder: string,
  around: Around,
  service: "balancer" | "dns",
  title: string,
  effect: (world: World) => T,
): Promise<T> {
  return handled(folder, around, `${service} ${title}`, () => {
    countLook(folder, service);
    const world = readWorld(folder);
    if (world.traffic?.broken === service)
      throw new BeltError("provider.unavailable", `the ${service} API does not answer`);
    return effect(world);
  });
}
