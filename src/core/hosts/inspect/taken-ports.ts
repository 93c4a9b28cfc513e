import type { EngineSpec, Role } from "../../../config/types.ts";
import type { Machine } from "../../../providers/provider.ts";
import { defaultDataPathPort, engineTlsPort, gossipPort, hostIn, managementPort } from "../../../swarm/ports.ts";
import { belt, type Command, type Finding, finding } from "../../../util/finding.ts";
import { advertiseAddress } from "../advertise.ts";
import { tlsAddress } from "../engine/configuration.ts";
import type { InspectContext } from "../steps/step.ts";
import type { Binding, HostPorts } from "./port-holders.ts";

/** What decides which ports a machine needs. */
export interface PortNeeds {
  readonly machine: Machine;
  readonly engineSpec: EngineSpec;
  /** Absent if it is not to be a node. */
  readonly role: Role | undefined;
  readonly dataPathPort?: number | undefined;
  /** The address with which it would join. */
  readonly address?: string | undefined;
}

/** A node whose inspection did not show that it can use overlay networks. */
export interface Doubtful extends PortNeeds {
  readonly seemsToLackPort: boolean;
  readonly isGossipUnknown: boolean;
}

const purposes = {
  api: "the engine's API needs",
  management: "a manager needs",
  overlay: "overlay networks need",
  ingress: "the ingress network usually needs with that id",
};

/** A port that a machine needs, and something else has. */
export interface TakenPort extends Binding {
  readonly use: keyof typeof purposes;
  readonly who: string;
}

/** The ports that the engine cannot get. The same port at another address is no obstacle. Pure. */
export function takenPorts(ports: HostPorts | undefined, needs: PortNeeds): readonly TakenPort[] {
  if (!ports?.holders.length) return [];
  const { role, dataPathPort = defaultDataPathPort } = needs;
  const { listenAddress } = ports;
  const address = listenAddress ? hostIn(listenAddress) : (needs.address ?? "");
  const managerPort = Number(listenAddress?.split(":").at(-1) ?? managementPort);
  const api = tlsAddress(needs);
  const check = (use: TakenPort["use"], protocol: string, at: string, port: number): readonly TakenPort[] =>
    ports.holders
      .filter((one) => one.protocol === protocol && one.port === port && overlap(one.address, at))
      .map((one) => ({ ...one, use: one.onlyIngress ? "ingress" : use }));
  return [
    ...(api ? check("api", "tcp", api, engineTlsPort) : []),
    ...(role === "manager" ? check("management", "tcp", address, managerPort) : []),
    ...(role ? ["tcp", "udp"].flatMap((protocol) => check("overlay", protocol, address, gossipPort)) : []),
    ...(role ? check("overlay", "udp", everyAddressLike(address), dataPathPort) : []),
  ];
}

function everyAddressLike(address: string): string {
  return address.includes(":") ? "::" : "0.0.0.0";
}

function overlap(held: string, needed: string): boolean {
  return ["*", needed, everyAddressLike(needed)].includes(held) || needed === everyAddressLike(held);
}

/** Whether an engine that is in a swarm does not listen for that swarm's gossip. It tries only when it starts or joins. */
export function lacksGossip(ports: HostPorts | undefined): boolean {
  if (ports?.listenAddress === undefined) return false;
  return ports.blocksItself === true || ports.own.every(({ port }) => port !== gossipPort);
}

/** Whether the host leaves open if its engine gossips: it cannot list its sockets, or no log shows that the present swarm got the port. */
export function isGossipUnknown(ports: HostPorts | undefined): boolean {
  if (!ports) return true;
  const listens = ports.listenAddress !== undefined && ports.own.some(({ port }) => port === gossipPort);
  return listens && ports.blocksItself !== false;
}

/** What an engine does that has kept the gossip port. */
export const keepsGossipPort = `still holds ${gossipPort}/tcp for a swarm that it has left`;

/** Whether an engine that is in no swarm listens for gossip. */
export function hasStaleGossip(ports: HostPorts | undefined): boolean {
  if (!ports || ports.listenAddress !== undefined) return false;
  return ports.own.some(({ protocol, port }) => protocol === "tcp" && port === gossipPort);
}

/** Such as `serf (pid 812, unit serf.service) holds 7946/tcp and 7946/udp, which overlay networks need`. */
export function takenText(taken: readonly TakenPort[]): string {
  const texts = taken.map(({ who, use }) => {
    const same = taken.filter((one) => one.who === who && one.use === use);
    const ports = new Set(same.map(({ port, protocol }) => `${port}/${protocol}`));
    return `${who} holds ${[...ports].join(" and ")}, which ${purposes[use]}`;
  });
  return [...new Set(texts)].join("; ");
}

/** The command after which a node uses ports that have become free. */
export function bindAgain(name: string): Command {
  return belt("restart --engine", name).and(belt("up"));
}

/** How to free ports. It is advice, because only the owner knows whether the other program may stop. */
export function freeingAdvice(name: string, taken: readonly TakenPort[], needsRestart: boolean): string {
  const holders = [
    ...new Set(taken.map(({ who }) => who.replace(/ \(.*/, "").replace(/^docker-proxy$/, "that container"))),
  ];
  const move = holders.length === 1 ? "move it to another port" : "move them to other ports";
  const off = taken.every(({ use }) => use === "api") ? ' (or set "engine.api: off")' : "";
  return `disable ${holders.join(" and ")} on ${name}, or ${move}${off}; then run ${needsRestart ? bindAgain(name) : belt("up")}`;
}

type Host = Pick<InspectContext, "dataPathPort" | "engineSpec" | "facts" | "hostSpec" | "machine">;

/**
 * The taken ports of a host that is about to be set up: a problem if that cannot succeed, otherwise a warning. Pure.
 *
 * @param role `undecided` for a host that may become a manager or a worker.
 */
export function portFindings(
  host: Host,
  role: Role | "undecided" | undefined,
  advertise = "private",
): readonly Finding[] {
  const { machine, facts, hostSpec } = host;
  const address = joiningAddress(advertise, host);
  const taken = takenPorts(facts.ports, { ...host, address, role: role === "undecided" ? "manager" : role });
  // A node that has joined still votes and takes changes; it fails when the swarm is verified.
  const stops = { api: true, management: role === "manager", overlay: !facts.swarmState, ingress: false };
  const mayBeFreed = !facts.swarmState && Object.values(hostSpec?.hooks ?? {}).some(Boolean);
  const bySeverity = Map.groupBy(taken, ({ use }) => (stops[use] && !mayBeFreed ? "problem" : "warning"));
  return [...bySeverity].map(([severity, some]) => {
    const needsRestart = facts.swarmState && some.some(({ use }) => use === "overlay" || use === "ingress");
    const fix = freeingAdvice(machine.name, some, needsRestart);
    return finding(severity, "host.port-taken", machine.name, `${machine.name}: ${takenText(some)}`, fix);
  });
}

function joiningAddress(advertise: string, { machine, facts }: Host): string | undefined {
  try {
    return advertiseAddress(advertise, machine, facts);
  } catch {
    return undefined; // it may come later, and the join reports it if not
  }
}
