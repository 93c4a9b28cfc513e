import { onMachines } from "../../core/hosts/on-machines.ts";
import type { Finding } from "../../core/plan/planned.ts";
import type { Connection } from "../../ssh/connection.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { exchange, type Probe } from "./exchange.ts";
import type { MachineReading } from "./read-machine.ts";

/** A node whose engine runs. */
export interface Peer extends Pick<MachineReading, "name" | "listening" | "filters"> {
  /** Its own number in this examination. */
  readonly index: number;
  readonly connection: Connection;
  /** Its addresses for the swarm's own traffic, and for that of overlays. */
  readonly address: string;
  readonly dataPath: string;
  /** Absent for a worker. */
  readonly managerPort: number | undefined;
}

/** One port, from one machine to another. */
export interface Path {
  readonly from: Pick<Peer, "name" | "address" | "filters">;
  readonly to: Pick<Peer, "name" | "filters">;
  readonly use: keyof typeof consequences;
  readonly protocol: "tcp" | "udp";
  readonly port: number;
  readonly isOpen: boolean;
}

/** TCP and UDP: nodes tell each other where containers are. */
export const gossipPort = 7946;

const consequences = {
  management: "so nodes lose that manager",
  gossip: "so nodes miss where containers are",
  data: "so overlay networks carry nothing there",
};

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
    ].filter(({ to, protocol, port }) => to !== from && (protocol === "udp" || to.listening.includes(port))),
  );
  type Wanted = (typeof wanted)[number];
  const labelOf = ({ from, to, protocol, port }: Wanted): string => `${from.index}>${to.index}-${protocol}${port}`;
  const probeOf = (path: Wanted): Probe => {
    const { from, to, use, protocol, port } = path;
    const target = { label: labelOf(path), address: use === "data" ? to.dataPath : to.address, port };
    if (protocol === "tcp") return { kind: "tcp", ...target };
    return { kind: "udp", ...target, size: 64, awaits: labelOf({ ...path, from: to, to: from }) };
  };
  const parties = group.map((peer) => ({ ...peer, probes: wanted.filter(({ from }) => from === peer).map(probeOf) }));
  const { proven, unable } = await exchange(parties, [1.6, 1.6], signal);
  const paths = wanted
    .filter(({ from, to, protocol }) => !unable.has(from.name) && (protocol === "tcp" || !unable.has(to.name)))
    .map((path) => ({
      ...path,
      from: path.use === "data" ? { ...path.from, address: path.from.dataPath } : path.from,
      isOpen: proven.has(labelOf(path)),
    }));
  return { paths, unable };
}

/** One finding for each port and receiver that packets do not reach. `hasFirewall` if the cluster file has one. Pure. */
export function judgePorts(paths: readonly Path[], hasFirewall: boolean): readonly Finding[] {
  const closed = paths.filter(({ isOpen }) => !isOpen);
  const alike = Map.groupBy(closed, ({ to, port, protocol }) => `${to.name} ${port}/${protocol}`);
  return [...alike.values()].flatMap((some): readonly Finding[] => {
    const [first] = some;
    if (!first) return [];
    const { to, use, port, protocol } = first;
    const senders = some.map(({ from }) => from.name);
    const { cause, fix } = remedyOf(first, some, hasFirewall);
    const what = `${port}/${protocol} does not reach ${to.name} from ${compressNames(senders)}, ${consequences[use]}; ${cause}`;
    return [{ kind: "problem", name: "ports", machines: [to.name, ...senders], what, fix }];
  });
}

/** Opens the port to these senders only: overlay traffic is not authenticated. */
function remedyOf({ to, protocol, port }: Path, paths: readonly Path[], hasFirewall: boolean) {
  const sources = paths.map(({ from }) => from.address);
  const senders = paths.map(({ from }) => from.name);
  const accept = ["-p", protocol, "--dport", String(port), "-j", "ACCEPT"];
  const opening = ([program = "", ...place]: readonly string[]): readonly (readonly string[])[] => {
    if (program === "ufw")
      return sources.map((source) =>
        `ufw prepend allow from ${source} to any port ${port} proto ${protocol}`.split(" "),
      );
    if (program === "firewalld") {
      const rules = sources.map(
        (source) =>
          `--add-rich-rule=rule family=ipv4 source address=${source} port port=${port} protocol=${protocol} accept`,
      );
      return [[], ["--permanent"]].map((when) => ["firewall-cmd", ...when, `--zone=${place[0]}`, ...rules]);
    }
    if (program !== "nft") return [[program, "-I", "INPUT", "-s", sources.join(), ...accept]];
    const match = ["ip", "saddr", `{ ${sources.join(", ")} }`, protocol, "dport", String(port)];
    return [["nft", "insert", "rule", ...place, ...match, "accept"]];
  };
  const inbound = to.filters.filter((filter) => !filter.endsWith(" OUTPUT")).map((filter) => filter.split(" "));
  // ufw and firewalld write the other rules themselves.
  const front = inbound.find(([program]) => program === "ufw" || program === "firewalld");
  const atBoot = "(change what loads them at boot, too)";
  if (inbound.length > 0) {
    const filters = front ? [front] : inbound;
    const programs = [...new Set(filters.map(([program]) => program))].join(" and ");
    return {
      cause: `${to.name} has ${programs} rules that drop packets${front ? "" : ` ${atBoot}`}`,
      fix: onMachines([to.name], filters.flatMap(opening).map(quoteCommand).join(" && ")),
    };
  }
  const outbound = ["iptables", "iptables-legacy"].find((program) =>
    paths.every(({ from }) => from.filters.includes(`${program} OUTPUT`)),
  );
  if (outbound)
    return {
      cause: `${outbound} rules on ${compressNames(senders)} drop outgoing packets ${atBoot}`,
      fix: onMachines(senders, outbound, "-I", "OUTPUT", ...accept),
    };
  if (hasFirewall) return { cause: "the cluster's firewall may have been changed", fix: "belt up" };
  return {
    cause: "no rule for that was found on the machines",
    fix: `Allow ${port}/${protocol} from ${sources.join(", ")} to ${to.name} in the network between them, such as a security group`,
  };
}
