import type { EngineSpec } from "../../../config/types.ts";
import { advice, type Finding, warning } from "../../../util/finding.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { cutOffBy, freeBridgeSubnet } from "../../plan/bridge-pools.ts";
import { isAtLeast } from "../../plan/engine-versions.ts";
import type { Fields } from "../steps/script.ts";
import { type DaemonKeys, mtuOption, reportedKeys } from "./daemon-json.ts";
import {
  destinationsOf,
  type Fitted,
  firstWithNetworkDefaults,
  keptFit,
  logRotation,
  mtusOf,
  usualMtu,
} from "./engine-fit.ts";
import { gatewayCommand, gatewayName } from "./gateway-bridge.ts";

/** How well an engine fits its host, once it has the settings of the cluster file. */
export interface Fitness {
  readonly name: string;
  /** Absent if it is no node. */
  readonly overlay: OverlayMtu | undefined;
  readonly hasEndlessLogs: boolean;
  /** Its bridges that cut something off. */
  readonly clashes: readonly Finding[];
}

/** In bytes. */
interface OverlayMtu {
  /** What the link carries. */
  readonly link: number;
  /** What the engine takes it to carry; absent if it cannot be told. */
  readonly assumed: number | undefined;
}

/** The fitness of an engine, from its host's facts and configuration. */
export function fitnessOf(context: Fitted, fields: Fields): Fitness {
  const { machine, engineSpec, facts } = context;
  const keys = { ...reportedKeys(machine.name, fields, "daemonJson"), ...engineSpec.daemon };
  const hasLogFlags = facts.engineFlags.some(({ name }) => name.startsWith("log-") && name !== "log-level");
  const isEndless = (keys["log-driver"] ?? "json-file") === "json-file" && !("log-opts" in keys) && !hasLogFlags;
  const assumed = assumedMtu(keys, facts.engineVersion ?? "", usualMtu);
  return {
    name: machine.name,
    overlay: facts.swarmState ? { link: mtusOf(context).mtu, assumed } : undefined,
    hasEndlessLogs: isEndless && engineSpec.install !== "never" && keptFit(fields) === undefined,
    clashes: bridgeClashes(context),
  };
}

/** The fitness of a node whose label tells for which MTU its engine was fitted. */
export function fitnessByLabel(
  { name, link, engineVersion }: { readonly name: string; readonly link: number; readonly engineVersion: string },
  { daemon }: EngineSpec,
): Fitness {
  const overlay = { link, assumed: assumedMtu(daemon, engineVersion, link) };
  return { name, overlay, hasEndlessLogs: false, clashes: [] };
}

function assumedMtu(keys: DaemonKeys, engineVersion: string, otherwise: number): number | undefined {
  if (!isAtLeast(engineVersion, firstWithNetworkDefaults)) return undefined;
  if (!("default-network-opts" in keys)) return otherwise;
  return Number(Object(Object(keys["default-network-opts"])["overlay"])[mtuOption]) || usualMtu;
}

/** The bridges of a host that cut off something that it must reach. */
export function bridgeClashes(context: Fitted): readonly Finding[] {
  const { name } = context.machine;
  const destinations = destinationsOf(context);
  const bridges = context.facts.network?.bridges ?? [];
  const taken = bridges.map(({ network }) => network);
  return bridges.flatMap((bridge): readonly Finding[] => {
    const clash = cutOffBy(bridge.network, destinations);
    if (clash === undefined) return [];
    const subnet = freeBridgeSubnet(destinations, taken);
    if (subnet) taken.push(subnet);
    const fix = subnet
      ? moveOf(context, bridge.name, subnet)
      : "move the bridge to a subnet that your network does not use";
    const message = `Docker's bridge ${bridge.name} on ${name} hides addresses that the host must reach: ${clash}`;
    return [warning("host.bridge-overlap", name, message, fix)];
  });
}

/** An engine never moves a bridge by itself, except docker0. */
function moveOf(context: Fitted, bridge: string, subnet: string): string {
  if (bridge === "docker0") return `set bip: ${subnet.replace(".0/", ".1/")} in engine.daemon, then run belt up`;
  if (bridge !== gatewayName)
    return `recreate the Docker network ${bridge.slice(3)} on that host, with --subnet ${subnet}`;
  const commands = [
    `docker network disconnect -f ${gatewayName} gateway_ingress-sbox`,
    `docker network rm ${gatewayName} && ${gatewayCommand({ mtu: mtusOf(context).bridgeMtu, subnet })}`,
    "systemctl reset-failed docker",
    "systemctl restart docker",
  ];
  return `once the node has no tasks and all other nodes are ready, run on it as root: ${commands.join("; ")}`;
}

/** What is wrong with a cluster's engines, or at risk. Pure. */
export function misfitsOf(engines: readonly Fitness[]): readonly Finding[] {
  const namesOf = (isMeant: (engine: Fitness) => boolean | undefined): string =>
    compressNames(engines.filter(isMeant).map(({ name }) => name));
  const mtu = engines.reduce((least, { overlay }) => Math.min(least, overlay?.link ?? least), usualMtu);
  const narrow = `the network of ${namesOf(({ overlay }) => overlay?.link === mtu)} has an MTU of ${mtu}`;
  const tooWide = namesOf(({ overlay }) => mtu < usualMtu && (overlay?.assumed ?? 0) > mtu);
  const tooOld = namesOf(({ overlay }) => mtu < usualMtu && overlay && overlay.assumed === undefined);
  const endless = namesOf(({ hasEndlessLogs }) => hasEndlessLogs);
  const toSet = (keys: DaemonKeys): string =>
    `set ${JSON.stringify(keys).slice(1, -1).replaceAll('":', '": ').replaceAll(",", ", ")} in engine.daemon, then run belt up, which restarts the engines`;
  const options = { [mtuOption]: String(mtu) };
  const findings: readonly (Finding | "")[] = [
    tooWide &&
      warning(
        "engines.mtu-too-large",
        "mtu",
        `${narrow}, but overlay networks on ${tooWide} use a larger MTU: transfers can hang`,
        toSet({ mtu, "default-network-opts": { overlay: options, bridge: options } }),
      ),
    tooOld &&
      warning(
        "engines.no-default-mtu",
        "mtu",
        `${narrow}, but ${tooOld} cannot set a default MTU for overlay networks (that needs Docker Engine ${firstWithNetworkDefaults}): transfers can hang`,
        `create every overlay network, also ingress, with --opt ${mtuOption}=${mtu}`,
      ),
    endless &&
      advice(
        "engines.unrotated-logs",
        "docker",
        `the logs of containers on ${endless} are not rotated, and can fill the disk`,
        toSet({ "log-opts": logRotation }),
      ),
  ];
  return [...engines.flatMap(({ clashes }) => clashes), ...findings.filter((finding) => finding !== "")];
}
