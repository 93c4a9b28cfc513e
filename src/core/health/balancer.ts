import { isIPv4 } from "node:net";
import type { Machine } from "../../providers/provider.ts";
import type { Balancer, BalancerDriver, BalancerSettings, Target } from "../../providers/resources/balancer.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { messageOf } from "../../util/errors.ts";
import { belt, type Finding, finding, problem, unknown, warning } from "../../util/finding.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { type ClusterContext, machinesByName } from "../context.ts";
import type { Observed } from "../observe/observed.ts";
import { findBalancer } from "../resources/balancer.ts";
import type { ProxyStatus } from "../resources/haproxy/survey.ts";
import { type ResourceContext, standingIn } from "../resources/scope.ts";
import { proxyFinding } from "./proxies.ts";

/** Where clients reach a balancer. */
export interface BalancerAddress {
  /** Its public IPv4 and IPv6 addresses; empty while it has none, and if it has only a `hostname`. */
  readonly addresses: readonly string[];
  /** Its DNS name, if its addresses change. */
  readonly hostname?: string;
}

/** A machine as the balancer sees it. */
export interface TargetStatus extends Omit<Target, "id"> {
  /** The machine's name; the balancer's own id for a target that is no machine of the cluster. */
  readonly name: string;
}

/** The balancer of the cluster file as it is now. */
export type BalancerStatus =
  | (BalancerAddress & {
      readonly kind: "found";
      readonly name: string;
      readonly ports: readonly { readonly port: number; readonly to: number }[];
      /** Its targets, and as `out` the machines of its groups that it does not list. */
      readonly targets: readonly TargetStatus[];
      /** Its ports with their checks, and whether it sends PROXY headers. */
      readonly settings?: BalancerSettings;
      /** For HAProxy: its own machines. */
      readonly proxies?: readonly ProxyStatus[];
    })
  /** It was not created yet, or somebody has removed it. */
  | { readonly kind: "missing" }
  /** It could not be asked. */
  | { readonly kind: "unknown"; readonly why: string };

/** A balancer that has answered. */
export type FoundBalancer = Extract<BalancerStatus, { kind: "found" }>;

/** The machines of a listing that has just been made, if there is one. */
type Listed = ReadonlyMap<string, Machine> | undefined;

type Context = ResourceContext & Pick<ClusterContext, "vault">;

/** How long a balancer may take to describe itself and its targets, in milliseconds. */
const answerMs = 10_000;

/** The address of the file's balancer; `undefined` if it does not exist. @throws BeltError if it cannot be asked. */
export async function balancerAddress(
  context: Context,
  listed: Listed,
  signal: AbortSignal,
): Promise<BalancerAddress | undefined> {
  const at = await find(context, listed, signal);
  return at && addressOf(at.balancer);
}

/** Asks the file's balancer for its targets. Rejects only if `signal` aborts, or the cluster's keys cannot be unlocked. */
export async function balancerStatus(context: Context, listed: Listed, signal: AbortSignal): Promise<BalancerStatus> {
  const { spec, vault, sessions, deps } = context;
  const { groups = [], on } = spec.balancer ?? {};
  if (on !== undefined) await vault.unlock();
  const hosts = [...(listed?.values() ?? [])].filter(({ group }) => group === on);
  let targetsMs = 0;
  const late = { ms: answerMs, what: "no answer", patienceMs: () => Math.max(targetsMs, sessions.patienceMs(hosts)) };
  const ask = async (inner: AbortSignal): Promise<BalancerStatus> => {
    // One instance asks each machine only once.
    const haproxy =
      on === undefined ? undefined : new (await import("../resources/haproxy/driver.ts")).Haproxy(context, on);
    const at = await find(context, listed, inner, haproxy);
    if (!at) return { kind: "missing" };
    const { balancer, scope, driver } = at;
    targetsMs = driver.targetsMs ?? 0;
    const names = new Map(scope.machines.map(({ id, name }) => [id, name]));
    const known = await driver.targets(at, inner);
    const ids = new Set(known.map(({ id }) => id));
    const unlisted = scope.machines.filter(({ id, group }) => groups.includes(group) && !ids.has(id));
    const targets: readonly TargetStatus[] = [
      ...known.map(({ id, ...target }) => ({ name: names.get(id) ?? id, ...target })),
      ...unlisted.map(({ name }) => ({ name, state: "out", health: [] }) as const),
    ];
    return {
      kind: "found",
      name: balancer.name,
      ...addressOf(balancer),
      ports: balancer.ports.map(({ port, to }) => ({ port, to })),
      targets: targets.toSorted((left, right) => naturalCompare(left.name, right.name)),
      settings: { ports: balancer.ports, proxyProtocol: balancer.proxyProtocol },
      ...(haproxy && { proxies: await haproxy.statuses(scope, inner) }),
    };
  };
  return await withDeadline(late, deps.clock, signal, ask).catch((error: unknown) => {
    signal.throwIfAborted();
    return { kind: "unknown", why: visibleLine(messageOf(error)) };
  });
}

async function find(
  context: Context,
  listed: Listed,
  signal: AbortSignal,
  driver?: BalancerDriver,
): ReturnType<typeof findBalancer> {
  const machines = [...(listed ?? (await machinesByName(context, signal))).values()];
  return await findBalancer(context, { machines, service: new Map() }, signal, driver);
}

function addressOf({ addresses, hostname }: Balancer): BalancerAddress {
  return { addresses, ...(hostname && { hostname: hostname.name }) };
}

/** The host that a test client connects to. */
export function clientHost({ hostname, addresses }: BalancerAddress): string | undefined {
  return hostname ?? addresses.find((one) => isIPv4(one)) ?? addresses[0];
}

/** What is wrong with a balancer. A check without a result is no fault: some clouds report none. Pure. */
export function balancerFindings(
  { spec }: Pick<ClusterContext, "spec">,
  status: BalancerStatus,
  observed: Observed,
): readonly Finding[] {
  const name = "balancer";
  if (status.kind === "unknown")
    return [unknown("balancer.unknown", name, `the state of the balancer is unknown: ${status.why}`)];
  if (status.kind === "missing")
    return [problem("balancer.missing", name, "the balancer of the cluster file does not exist", belt("up"))];
  const lost = observed.machines
    .filter(({ group, machine }) => group === spec.balancer?.on && !machine)
    .map((view): ProxyStatus => ({ name: view.name, state: "off", ports: [] }));
  const ofProxies = [...(status.proxies ?? []), ...lost].flatMap((proxy) => proxyFinding(proxy, status.proxies) ?? []);
  if (status.proxies?.every(({ state }) => state !== "running")) return ofProxies;
  const serving = status.targets.filter(({ state }) => state === "in");
  const { machines, service } = standingIn(spec, observed);
  const taken = new Set(serving.map((target) => target.name));
  const leftOut = machines
    .filter((one) => spec.balancer?.groups.includes(one.group) && service.get(one.id) === "in" && !taken.has(one.name))
    .map((one) => one.name);
  const findings: Finding[] = [];
  const fix = leftOut.length > 0 ? belt("up") : belt("swarm status");
  if (serving.length === 0)
    findings.push(problem("balancer.no-targets", leftOut, "the balancer sends no traffic to any machine", fix));
  else if (leftOut.length > 0)
    findings.push(
      warning("balancer.left-out", leftOut, `the balancer sends no traffic to ${compressNames(leftOut)}`, fix),
    );
  const failing = status.ports.map(({ port }) => ({
    port,
    names: serving
      .filter(({ health }) => health.some((one) => one.port === port && one.status === "unhealthy"))
      .map((target) => target.name),
  }));
  for (const same of Map.groupBy(failing, ({ names }) => names.join()).values()) {
    const names = same[0]?.names ?? [];
    if (names.length === 0) continue;
    const isAll = names.length === serving.length;
    const ports = `${same.length === 1 ? "port" : "ports"} ${same.map(({ port }) => port).join(", ")}`;
    const what = `the balancer's check for ${ports} fails on ${isAll ? "every target" : compressNames(names)}`;
    findings.push(
      finding(isAll ? "problem" : "warning", "balancer.check-fails", names, what, belt("docker service ls")),
    );
  }
  return [...ofProxies, ...findings.map((one) => ({ ...one, subject: name }))];
}
