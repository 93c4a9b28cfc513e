import { connectAsOperator } from "../../../ssh/openssh/connect-as-operator.ts";
import { readSshSettings } from "../../../ssh/openssh/settings.ts";
import type { Dependencies } from "../../../state/dependencies.ts";
import { overSsh } from "../../../swarm/api/dial.ts";
import type { SwarmNode, SwarmSettings } from "../../../swarm/engine.ts";
import { defaultDataPathPort } from "../../../swarm/ports.ts";
import { BeltError } from "../../../util/errors.ts";
import { isLoopback } from "../../../util/net/loopback.ts";
import { naturalCompare } from "../../../util/ranges/natural-compare.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { closedSwarm } from "../../plan/closed-swarm.ts";
import type { ListedHost } from "./host-arguments.ts";
import { hostsFileText, labelFrom } from "./hosts-file.ts";

/** A manager of an existing swarm, and the name for its cluster. */
export interface RunningSwarm {
  readonly manager: ListedHost;
  readonly jump: string | undefined;
  readonly name: string;
}

/**
 * Returns a cluster file for a swarm that beltkit did not create: its nodes as hosts, with their roles, labels, availability and
 * node IDs. What its reader must know is in comments that begin with `Warning:`. Asks a manager over the operator's own SSH; nothing is changed anywhere.
 *
 * @throws BeltError `ssh.*`, `engine.*`, `swarm.no-leader` if the host is not a manager.
 */
export async function swarmFileText(
  { manager, jump, name }: RunningSwarm,
  deps: Pick<Dependencies, "clock" | "env" | "run">,
  signal: AbortSignal,
): Promise<string> {
  const host = { address: manager.address, user: manager.user, port: manager.port, jump };
  const { user } = await readSshSettings(host, deps, signal);
  const login = { name: manager.address, host, user, hostKeys: "strict" } as const;
  await using connection = await connectAsOperator(login, deps, signal);
  const { openEngine } = await import("../../../swarm/api/client.ts");
  await using engine = openEngine({ name: manager.address, dial: overSsh(connection), clock: deps.clock });
  const { swarm } = await engine.info(signal);
  if (swarm.state !== "active" || !swarm.isManager) throw noManager(manager.address, swarm.managers);
  const nodes = await engine.nodes.list(signal);
  const own = swarmLines((await engine.swarm.inspect(signal)).settings);
  const hosts = nodes
    .toSorted((left, right) => naturalCompare(left.hostname, right.hostname))
    .map((node) => hostOf(node, node.id === swarm.nodeId ? manager : { ...manager, address: addressOf(node) }));
  const closed = closedSwarm(nodes, { nameOf: ({ hostname }) => labelFrom(hostname) });
  const warning = closed ? `# Warning: ${visibleLine(`${closed.message}. ${closed.hint}`)}\n` : "";
  return (
    header(manager.address) +
    warning +
    hostsFileText({ name, hosts: distinct(hosts), jump, settings: [...settings, ...own] })
  );
}

/** The settings that leave an engine's configuration unchanged. */
const settings = [
  "engine: { install: never, api: off }   # the engines stay as they are: no certificates, no restart",
  "protect: true",
];

/** The settings of a swarm in which it differs from one that was started without options. */
function swarmLines(settings: SwarmSettings): readonly string[] {
  const { dataPathPort, certExpiryHours, taskHistory, snapshotInterval, autolock, externalCas } = settings;
  const own = [
    ...(autolock ? ["autolock: true"] : []),
    ...(certExpiryHours === 2160 ? [] : [`certExpiry: ${durationText(certExpiryHours)}`]),
    ...(dataPathPort === defaultDataPathPort ? [] : [`dataPathPort: ${dataPathPort}`]),
    ...(snapshotInterval === 10_000 ? [] : [`snapshotInterval: ${snapshotInterval}`]),
    ...(taskHistory === 5 ? [] : [`taskHistory: ${taskHistory}`]),
  ];
  return [
    ...externalCas.map((url) => `# Its nodes' certificates are signed by ${JSON.stringify(url)}.`),
    ...(own.length === 0 ? [] : [`swarm: { ${own.join(", ")} }`]),
  ];
}

/** In hours, or in minutes if that is no whole number. */
function durationText(hours: number): string {
  return Number.isInteger(hours) ? `${hours}h` : `${Math.round(hours * 60)}m`;
}

function header(address: string): string {
  return `# The existing swarm that ${address} manages: belt plan shows no changes.\n`;
}

function hostOf(node: SwarmNode, { address, user, port }: ListedHost): ListedHost {
  const labels = Object.entries(node.labels).filter(([key]) => !key.startsWith("belt."));
  return {
    name: labelFrom(node.hostname) || undefined,
    address,
    user,
    port,
    role: node.role,
    node: node.id,
    ...(labels.length === 0 ? {} : { labels: Object.fromEntries(labels) }),
    ...(node.availability === "active" ? {} : { availability: node.availability }),
    privateAddress: addressOf(node) === address || isLoopback(addressOf(node)) ? undefined : addressOf(node),
  };
}

/** A manager may list its own address as 0.0.0.0: use the address at which the other managers reach it. */
function addressOf({ address, manager }: SwarmNode): string {
  const at = manager?.address.replace(/:\d+$/, "").replace(/^\[|\]$/g, "");
  return address === "" || address === "0.0.0.0" ? (at ?? address) : address;
}

/** Host names may repeat in a swarm: all but the first get another name. */
function distinct(hosts: readonly ListedHost[]): readonly ListedHost[] {
  const seen = new Set<string>();
  return hosts.map((host) => {
    const isFirst = host.name !== undefined && !seen.has(host.name);
    if (host.name !== undefined) seen.add(host.name);
    return isFirst ? host : { ...host, name: `node-${host.node?.slice(0, 8)}` };
  });
}

function noManager(address: string, managers: readonly string[]): BeltError {
  const known = managers.map((at) => at.replace(/:\d+$/, ""));
  return new BeltError("swarm.no-leader", `${address} is not a swarm manager`, {
    hint:
      known.length > 0
        ? `Name one of its managers instead: ${known.join(", ")}`
        : "Name a host on which docker node ls works.",
  });
}
