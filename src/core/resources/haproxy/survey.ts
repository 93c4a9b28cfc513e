/** What the machines of a balancer tell, taken together. */
import { hostSpecFor } from "../../../config/schema/host-settings.ts";
import type { ClusterSpec } from "../../../config/types.ts";
import type { Machine } from "../../../providers/provider.ts";
import type { BalancerSettings, Target } from "../../../providers/resources/balancer.ts";
import type { ResourceProblem } from "../../../providers/resources/resource.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { messageOf } from "../../../util/errors.ts";
import type { ClusterContext } from "../../context.ts";
import { requireKnownRecords, type Server, type Setup, sectionName, serverName } from "./config.ts";
import { isEditedByHand, type ProxyHost } from "./host.ts";
import { readHaproxy } from "./reading.ts";

/** The machines of a balancer at one moment. */
export interface Survey {
  readonly hosts: readonly ProxyHost[];
  /** Those that are off, or did not answer; the latter have an `error`. */
  readonly silent: readonly { readonly machine: Machine; readonly error?: unknown }[];
}

/** How many machines are worked on at a time. */
export const concurrency = 16;

/** How long to wait for a machine's login, in milliseconds: less than `belt status` waits for the whole balancer. */
export const loginMs = 7000;

/** Asks all machines at once, each in one round trip. @throws BeltError `state.newer` */
export async function survey(
  { sessions }: Pick<ClusterContext, "sessions">,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<Survey> {
  const sorted = machines.toSorted((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  const results = await mapBounded(sorted, concurrency, async (machine) => {
    if (machine.state.kind !== "running") return undefined;
    const silence = sessions.lastSilence(machine);
    if (silence) throw silence;
    const connection = await sessions.connect(machine, loginMs, signal);
    return { machine, connection, reading: await readHaproxy(connection, signal) };
  });
  signal.throwIfAborted();
  const hosts = results.flatMap((result) => (result.status === "fulfilled" && result.value) || []);
  for (const { machine, reading } of hosts) requireKnownRecords(reading.text ?? "", machine.name);
  return {
    hosts,
    silent: sorted.flatMap((machine, index) => {
      const result = results[index];
      if (result?.status === "rejected") return [{ machine, error: result.reason }];
      return result?.value ? [] : [{ machine }];
    }),
  };
}

/** The setup of the machine that has seen the latest change. */
export function newestSetup({ hosts }: Survey): Setup | undefined {
  return hosts.flatMap(({ reading }) => reading.setup ?? []).toSorted((a, b) => b.revision - a.revision)[0];
}

/** A machine of a balancer that is HAProxy. */
export interface ProxyStatus {
  readonly name: string;
  /** HAProxy is `running`, `stopped`, or `blocked` by a program that has its port. Or the machine is `off`, or `silent`. */
  readonly state: "running" | "stopped" | "blocked" | "off" | "silent";
  /** The ports on which it has a healthy target. */
  readonly ports: readonly number[];
  /** Why it is blocked or silent. */
  readonly why?: string;
  /** The systemd service that blocks it, if that is known. */
  readonly unit?: string;
  /** Set if its configuration was edited by hand. */
  readonly isEdited?: true;
}

/** The state of each machine. */
export function proxiesIn(found: Survey): readonly ProxyStatus[] {
  const ports = (newestSetup(found)?.ports ?? []).map(({ port }) => port);
  const answering = found.hosts.map(({ machine: { name }, reading }): ProxyStatus => {
    if (reading.running !== undefined) {
      const healthy = [...reading.servers].flatMap(([key, { status }]) => (status === "healthy" ? key : []));
      const served = ports.filter((port) => healthy.some((key) => key.startsWith(`${sectionName(port)}/`)));
      return { name, state: "running", ports: served, ...(isEditedByHand(reading) && { isEdited: true }) };
    }
    const taken = ports.find((port) => reading.listeners.has(port));
    if (taken === undefined) return { name, state: "stopped", ports: [] };
    const [program, unit] = [reading.listeners.get(taken) || "another program", reading.units.get(taken)];
    return { name, state: "blocked", ports: [], why: `${program} listens on port ${taken}`, ...(unit && { unit }) };
  });
  const others = found.silent.map(({ machine: { name, state }, error }): ProxyStatus => {
    // An existing host that cannot be reached is listed as failed, and may well be serving.
    const cause = error ?? (state.kind === "failed" ? state.error : undefined);
    return cause === undefined
      ? { name, state: "off", ports: [] }
      : { name, state: "silent", ports: [], why: messageOf(cause) };
  });
  return [...answering, ...others];
}

/** The targets. One is `in` while any machine would send to it, and healthy once all that run find it so. */
export function targetsIn(found: Survey): readonly Target[] {
  const { ports = [], servers = [] } = newestSetup(found) ?? {};
  const running = found.hosts.flatMap(({ reading }) => (reading.running === undefined ? [] : reading));
  return servers.map((server): Target => {
    const statuses = (port: number) =>
      running.map((one) => one.servers.get(`${sectionName(port)}/${serverName(server)}`));
    const health = ports.map(({ port }): Target["health"][number] => {
      const all = statuses(port);
      const failed = all.find((one) => one?.status === "unhealthy");
      if (failed) return { port, status: "unhealthy", detail: failed.detail ?? "" };
      if (all.length === 0) return { port, status: "unknown", detail: "HAProxy does not run" };
      return { port, status: all.every((one) => one?.status === "healthy") ? "healthy" : "unknown" };
    });
    const peers = [...new Set(ports.map(({ to }) => `${server.address}:${to}`))];
    const counts = running.flatMap((one) => peers.map((peer) => one.connections.get(peer) ?? 0));
    const connections = counts.reduce((sum, count) => sum + count, 0);
    const all = ports.flatMap(({ port }) => statuses(port));
    const isIn = all.length === 0 ? !server.isDrained : all.some((one) => one?.isIn ?? !server.isDrained);
    return { id: server.id, state: isIn ? "in" : connections > 0 ? "draining" : "out", health, connections };
  });
}

/**
 * A machine as a server: at its private address if all machines of the balancer reach that, and the firewalls know them by theirs.
 * `undefined` while it has no address.
 */
export function serverFor(
  { swarm }: Pick<ClusterSpec, "swarm">,
  proxies: readonly Machine[],
  { id, name, provider, privateAddress, publicAddress }: Machine,
): Omit<Server, "isDrained"> | undefined {
  const isBeside = (proxy: Machine): boolean =>
    proxy.provider === provider && (proxy.privateAddress !== undefined || proxy.publicAddress === undefined);
  const isPrivate = swarm.advertise !== "public" && proxies.every(isBeside);
  const address = isPrivate ? (privateAddress ?? publicAddress) : (publicAddress ?? privateAddress);
  return address === undefined ? undefined : { id, name, address };
}

/** Why a machine cannot run HAProxy with these settings. */
export function problemsOf(
  spec: ClusterSpec,
  { machine: { name, group }, reading }: ProxyHost,
  { ports }: BalancerSettings,
): readonly ResourceProblem[] {
  const key = ["balancer", "on"];
  if (reading.isForeign) {
    const hint = `Use another machine, or turn that HAProxy off: belt ssh ${name} -- sudo systemctl disable --now haproxy`;
    return [{ key, message: `${name} already has an HAProxy that belt did not set up`, hint }];
  }
  const taken = ports.flatMap(({ port }) => {
    const program = reading.listeners.get(port);
    if (program === undefined) return [];
    const message = `${program || "another program"} already listens on port ${port} of ${name}`;
    return [{ key: ["balancer", "ports"], message, hint: "Stop that program, or choose another port." }];
  });
  const listed = hostSpecFor(spec, group)?.packages ?? [];
  const lacking = reading.missing.filter((one) => !reading.hasApt || !listed.includes(one));
  if (lacking.length === 0 || (reading.hasApt && spec.engine.install !== "never")) return taken;
  const why = reading.hasApt ? "engine.install is never" : "has no apt";
  const hint = `Install ${lacking.join(", ")} on ${name}${reading.hasApt ? ", or list that in host.packages of its group" : ""}.`;
  return [...taken, { key, message: `${name} lacks ${lacking.join(", ")}, and ${why}`, hint }];
}
