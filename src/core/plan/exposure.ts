import { type ClusterSpec, isNodeSpec, type MachineSpec } from "../../config/types.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmSettings } from "../../swarm/engine.ts";
import { defaultDataPathPort } from "../../swarm/ports.ts";
import type { Observed } from "../observe/observed.ts";

/** The ports of a machine without a firewall that are reachable from outside. */
export interface Exposure {
  readonly name: string;
  /** `open to anyone who reaches the host: 22/tcp, 4789,7946/udp`: the same words for hosts of the same kind. */
  readonly what: string;
}

/** The fix for every exposure. */
export function closingThem({ firewall }: Pick<ClusterSpec, "firewall">): string {
  if (!firewall) return "add a firewall block to the cluster file";
  return "close these ports on the host yourself: beltkit manages no firewall on a host that was adopted as part of a running swarm";
}

interface Seen extends Pick<Observed, "filtered"> {
  readonly swarm?: Pick<SwarmSettings, "dataPathPort"> | undefined;
}

/** How to reach a host: from the provider or, before the host is adopted, from the cluster file. */
type Way = Pick<Machine, "publicAddress" | "privateAddress" | "port" | "given">;

/**
 * The open ports on the hosts of a file without a firewall, and on those that do not get it because they were adopted as nodes; none
 * for machines of other providers.
 * The engine and the swarm's managers listen on the configured address; the overlay's port is open on all addresses. A host's
 * own firewall is believed if the host was asked, and mentioned if not; published ports of containers pass ufw and firewalld. Pure.
 *
 * @param walled the providers on whose hosts beltkit would keep the firewall.
 * @param observed the settings of the running swarm, if there is one, and the hosts that have a firewall of their own.
 */
export function exposuresOf(
  spec: ClusterSpec,
  machines: ReadonlyMap<string, Way>,
  walled: ReadonlySet<string>,
  observed: Seen = {},
): readonly Exposure[] {
  return spec.machines
    .filter(({ provider }) => walled.has(provider))
    .filter(({ name }) => !spec.firewall || machines.get(name)?.given?.taken === false)
    .flatMap((desired) => {
      const way = machines.get(desired.name) ?? wayInFile(desired);
      const { dataPathPort = defaultDataPathPort } = observed.swarm ?? spec.swarm;
      const isFiltered = desired.host ? observed.filtered?.get(desired.name) : false;
      return way ? exposed(spec, desired, { ...way, dataPathPort, isFiltered }) : [];
    });
}

function wayInFile({ host }: MachineSpec): Way | undefined {
  return host && { publicAddress: host.address, privateAddress: host.privateAddress, port: host.port ?? 22 };
}

interface Reached extends Way {
  readonly dataPathPort: number;
  /** Whether the host's own firewall closes what it does not name; undefined if the host was not asked. */
  readonly isFiltered: boolean | undefined;
}

function exposed(spec: ClusterSpec, desired: MachineSpec, way: Reached): readonly Exposure[] {
  const { publicAddress, privateAddress } = way;
  const addresses = [...new Set([publicAddress, privateAddress])].filter((address) => address !== undefined);
  const everywhere = everywhereOpen(spec, desired, way);
  const parts = addresses.flatMap((address, index) => {
    const here = !way.isFiltered && isAdvertised(spec, way, address) ? advertisedOpen(spec, desired) : [];
    const ports = index === 0 ? [...everywhere, ...here] : here;
    if (ports.length === 0) return [];
    const which = address === publicAddress ? "public" : "private";
    return [`${addresses.length === 1 ? "the host" : `its ${which} address`}: ${listed(ports)}`];
  });
  const unless = way.isFiltered === undefined ? ", unless its own firewall closes them" : "";
  return parts.length === 0
    ? []
    : [{ name: desired.name, what: `open to anyone who reaches ${parts.join("; or ")}${unless}` }];
}

/** What listens on every address of a host. */
function everywhereOpen(
  { engine }: ClusterSpec,
  desired: MachineSpec,
  { port, dataPathPort, isFiltered }: Reached,
): readonly string[] {
  if (isFiltered) return desired.role === "bare" ? [] : ["published container ports"];
  if (desired.role === "bare") return [`${port}/tcp`, "all other listening ports"];
  return [
    `${port}/tcp`,
    ...(engine.api === "operators" ? ["2376/tcp"] : []),
    ...(isNodeSpec(desired) ? [`${dataPathPort}/udp`] : []),
    "published container ports",
  ];
}

/** What listens on the address that the machine advertises. Managers are named, so that workers can be told the same. */
function advertisedOpen({ engine, machines }: ClusterSpec, desired: MachineSpec): readonly string[] {
  if (desired.role === "bare") return [];
  return [
    ...(engine.api === "members" ? ["2376/tcp"] : []),
    ...(isNodeSpec(desired) && machines.some(({ role }) => role === "manager") ? ["2377/tcp on managers"] : []),
    ...(isNodeSpec(desired) ? ["7946/tcp", "7946/udp"] : []),
  ];
}

function isAdvertised({ swarm }: ClusterSpec, { publicAddress, privateAddress }: Way, address: string): boolean {
  if (swarm.advertise === "public") return address === publicAddress;
  return address === (privateAddress ?? publicAddress);
}

/** `22,2376/tcp, 4789/udp`, then everything else. */
function listed(open: readonly string[]): string {
  const of = (protocol: string): readonly string[] => {
    const ports = open.filter((one) => one.endsWith(`/${protocol}`)).map((one) => Number.parseInt(one, 10));
    return ports.length === 0 ? [] : [`${ports.toSorted((a, b) => a - b).join(",")}/${protocol}`];
  };
  return [...of("tcp"), ...of("udp"), ...open.filter((one) => !/\/(tcp|udp)$/.test(one))].join(", ");
}
