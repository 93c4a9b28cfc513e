import type { Connection } from "../../ssh/connection.ts";
import { gossipPort } from "../../swarm/ports.ts";
import { exchange, type Probe } from "./exchange.ts";
import type { Call } from "./ladder/trace.ts";
import type { MachineReading } from "./read-machine.ts";

/** A node whose engine runs. */
export interface Peer extends Pick<MachineReading, "name" | "listening" | "ports"> {
  /** Its own number in this examination. */
  readonly index: number;
  readonly connection: Connection;
  /** Its addresses for the swarm's own traffic, and for that of overlays. */
  readonly address: string;
  readonly dataPath: string;
  /** What is unusual about that address, for a finding about closed paths to it. */
  readonly remark?: string | undefined;
  /** Absent for a worker. */
  readonly managerPort: number | undefined;
}

/** One port, from one machine to another. */
export interface Path extends Call {
  readonly use: "management" | "gossip" | "data";
  readonly isOpen: boolean;
  /** The share of its packets that were lost, if that was measured. */
  readonly lost?: number | undefined;
}

/** Whether its engine listens on a TCP port. Another program may have the same port at another address. */
function listens({ listening, ports }: Peer, port: number): boolean {
  const isOn = (one: { readonly port: number }): boolean => one.port === port;
  return listening.includes(port) && (!ports?.holders.some(isOn) || ports.own.some(isOn));
}

/** Tries every port between all machines of a group, and from each of them to every manager. */
export async function tryPorts(
  group: readonly Peer[],
  { managers, dataPathPort }: { readonly managers: readonly Peer[]; readonly dataPathPort: number },
  signal: AbortSignal,
): Promise<{ readonly paths: readonly Path[]; readonly unable: ReadonlyMap<string, string> }> {
  const wanted = group.flatMap((from) =>
    [
      ...managers.map((to) => ({ from, to, use: "management", protocol: "tcp", port: to.managerPort ?? 0 }) as const),
      ...group.flatMap((to) => [
        { from, to, use: "gossip", protocol: "tcp", port: gossipPort } as const,
        { from, to, use: "gossip", protocol: "udp", port: gossipPort } as const,
        { from, to, use: "data", protocol: "udp", port: dataPathPort } as const,
      ]),
    ].filter(({ to, protocol, port }) => to !== from && (protocol === "udp" || listens(to, port))),
  );
  type Wanted = (typeof wanted)[number];
  const labelOf = ({ from, to, protocol, port }: Wanted): string => `${from.index}>${to.index}-${protocol}${port}`;
  const probeOf = (path: Wanted): Probe => {
    const { from, to, use, protocol, port } = path;
    const target = { label: labelOf(path), address: use === "data" ? to.dataPath : to.address, port };
    if (protocol === "tcp") return { kind: "tcp", ...target };
    // The engine would log each strange packet at its gossip port.
    const burst = use === "data" ? 32 : 1;
    return { kind: "udp", ...target, size: 64, burst, awaits: labelOf({ ...path, from: to, to: from }) };
  };
  const parties = group.map((peer) => ({ ...peer, probes: wanted.filter(({ from }) => from === peer).map(probeOf) }));
  const { proven, lost, unable } = await exchange(parties, [1.6, 1.6], signal);
  const paths = wanted
    .filter(({ from, to, protocol }) => !unable.has(from.name) && (protocol === "tcp" || !unable.has(to.name)))
    .map((path) => ({
      ...path,
      from: path.from.name,
      to: path.to.name,
      source: path.use === "data" ? path.from.dataPath : path.from.address,
      address: path.use === "data" ? path.to.dataPath : path.to.address,
      lost: lost.get(labelOf(path)),
      isOpen: proven.has(labelOf(path)),
    }));
  return { paths, unable };
}
