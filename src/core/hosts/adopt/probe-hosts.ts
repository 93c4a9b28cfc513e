import { type HostSpec, hostSpecFor } from "../../../config/schema/host-settings.ts";
import type { ClusterSpec, EngineSpec, MachineSpec, Role } from "../../../config/types.ts";
import type { Machine } from "../../../providers/provider.ts";
import { foreignMarker, markerFile, readMarker } from "../../../providers/ssh/marker.ts";
import { publicAddressOf } from "../../../providers/ssh/route.ts";
import type { Connection } from "../../../ssh/connection.ts";
import { connectAsOperator } from "../../../ssh/openssh/connect-as-operator.ts";
import type { LoginContext } from "../../../ssh/openssh/master.ts";
import type { OwnHost } from "../../../ssh/openssh/own-host.ts";
import { readSshSettings } from "../../../ssh/openssh/settings.ts";
import type { Dependencies } from "../../../state/dependencies.ts";
import type { EngineInfo } from "../../../swarm/engine.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { isBeltError } from "../../../util/errors.ts";
import { type Finding, type FindingReport, problem, problemOf, reportOf } from "../../../util/finding.ts";
import { parseRange } from "../../../util/ranges/ranges.ts";
import { CopiedHosts } from "../copied-hosts.ts";
import { engineInfo } from "../engine/engine-storage.ts";
import { bridgeClashes } from "../engine/misfits.ts";
import { remarks } from "../inspect/fitness.ts";
import { portFindings } from "../inspect/taken-ports.ts";
import { titleOf } from "../packages/systems.ts";
import { type Ahead, previewBootstrap } from "../preview.ts";
import type { InspectContext, Step } from "../steps/step.ts";
import { closedInput, isFiltered } from "../steps/swarm-ports.ts";
import { parseHostArguments } from "./host-arguments.ts";
import { joinObstacles, type SwarmToJoin } from "./swarm-to-join.ts";

/** A host to inspect over the operator's own SSH, and the settings that its cluster would apply. */
export interface ProbeTarget {
  readonly name: string;
  readonly host: OwnHost;
  readonly privateAddress: string | undefined;
  readonly engineSpec: EngineSpec;
  readonly hostSpec?: HostSpec | undefined;
  /** The UDP port of the swarm's overlay traffic, unless it is the usual one. */
  readonly dataPathPort?: number | undefined;
  readonly otherHosts?: InspectContext["otherHosts"];
  readonly surroundings?: InspectContext["surroundings"];
  /** Whether it is to be a node of the swarm; it is, unless given. */
  readonly isNode?: boolean;
  /** Its role and `swarm.advertise`, if a cluster file has them. */
  readonly role?: Role | undefined;
  readonly advertise?: string;
  /** The cluster that is to take it; without that, belonging to another one is no obstacle. */
  readonly clusterId?: string | undefined;
  /** The swarm that it is to join; what is in the way of that is told only if this is given. */
  readonly joins?: SwarmToJoin | undefined;
  /** `accept-new` adds host keys that are missing from the operator's known_hosts. */
  readonly hostKeys: "strict" | "accept-new";
}

type Probing = Pick<Dependencies, "clock" | "env" | "run"> & Pick<LoginContext, "onWaiting">;

/** The state of a host, and what bootstrapping it would change. */
export interface HostReport {
  readonly name: string;
  readonly address: string;
  readonly user: string;
  /** Type and `SHA256:…` of the host key that ssh verified. */
  readonly hostKey: string | undefined;
  readonly hostname: string;
  readonly system: string;
  readonly architecture: string;
  /** Shared only by copies of one host. */
  readonly machineId: string;
  /** The networks that it has routes to. */
  readonly networks: readonly string[];
  /** Whether a firewall of its own closes what it does not name, except published ports of containers. */
  readonly isFiltered: boolean;
  /** The engine's version. */
  readonly engine: string | undefined;
  readonly storageDriver: string | undefined;
  /** The swarm state that the engine reports: `inactive`, `active`, …; undefined if no engine answers. */
  readonly swarm: string | undefined;
  /** How many containers run; undefined if no engine answers. */
  readonly containers: number | undefined;
  /** The cluster and machine that it already belongs to. */
  readonly belongsTo: { readonly cluster: string; readonly machine: string } | undefined;
  /** What `up` or `bootstrap` would change, each as a phrase after "would". */
  readonly changes: readonly string[];
  /** Whether the engine would be restarted, and how many containers that stops. */
  readonly restart: { readonly stops: number } | undefined;
  /** Why it cannot be adopted as it is. */
  readonly obstacles: readonly FindingReport[];
  /** What may not work once it is adopted, each with a fix. */
  readonly warnings: readonly FindingReport[];
  readonly remarks: readonly string[];
}

/**
 * Inspects a host over the operator's own SSH and reports what adopting it into a cluster would change. It changes nothing: no
 * file, no kernel module, no container.
 *
 * @throws BeltError `ssh.*`, `host.unsupported`.
 */
export async function probeHost(target: ProbeTarget, deps: Probing, signal: AbortSignal): Promise<HostReport> {
  const { name, host, hostKeys } = target;
  const settings = await readSshSettings(host, deps, signal);
  const { user } = settings;
  await using connection = await connectAsOperator({ name, host, user, hostKeys }, deps, signal);
  const { clusterId } = target;
  const { verified } = connection;
  const [marker, about] = await Promise.all([readMarker(connection, signal), aboutHost(connection, signal)]);
  const addresses = async (): Promise<Addresses> => ({
    publicAddress: publicAddressOf(settings),
    privateAddress: target.privateAddress ?? about.ownAddress,
  });
  const joins = marker ? undefined : target.joins;
  const examined = await examineHost(connection, { ...target, joins, addresses }, deps, signal);
  const { facts, changes, restarts, obstacles, warnings, engine } = examined;
  const inSwarm = !marker && !joins && target.isNode !== false && engine?.swarm.state === "active";
  const foreign = marker && clusterId && foreignMarker(marker, { name, clusterId, address: host.address });
  return {
    name,
    address: host.address,
    user,
    hostname: about.hostname,
    hostKey: verified && `${verified.type} ${verified.fingerprint}`,
    system: titleOf(facts),
    architecture: facts.architecture,
    machineId: facts.machineId,
    networks: facts.networks,
    isFiltered: isFiltered(facts),
    engine: facts.engineVersion,
    swarm: engine?.swarm.state,
    containers: engine?.containersRunning,
    storageDriver: engine?.storageDriver,
    belongsTo: marker && { cluster: marker.clusterName, machine: marker.machine },
    changes: [
      ...(marker ? [] : [`write ${markerFile}`, `add the cluster's public key to ~${user}/.ssh/authorized_keys`]),
      ...changes,
    ],
    restart: restarts ? { stops: engine?.containersRunning ?? 0 } : undefined,
    obstacles: [...(foreign ? [problemOf(name, foreign)] : []), ...obstacles].map(reportOf),
    warnings: warnings.map(reportOf),
    remarks: [...remarks(facts), ...noisyLogin(user, about.greeting), ...(inSwarm ? [alreadyInSwarm] : [])],
  };
}

/** A host that no cluster file lists is no problem yet. */
const alreadyInSwarm =
  "already belongs to a swarm, so it cannot join another; to manage that whole swarm: belt adopt --swarm MANAGER";

/** The addresses that a host will have as a machine. */
export type Addresses = Pick<Machine, "publicAddress" | "privateAddress">;

/** What a host is like, apart from whose it is. */
interface Examined extends Ahead {
  /** Absent if no engine answers. */
  readonly engine: EngineInfo | undefined;
  readonly warnings: readonly Finding[];
}

/**
 * Asks a host, over a connection that is there, all that decides whether it can be adopted; it changes nothing.
 *
 * @throws BeltError `ssh.*`, `host.unsupported`.
 */
export async function examineHost(
  connection: Connection,
  target: Omit<ProbeTarget, "hostKeys" | "privateAddress"> & {
    /** Not needed until the host has answered. */
    readonly addresses: () => Promise<Addresses>;
    readonly along?: readonly Step[];
  },
  deps: Pick<Dependencies, "clock">,
  signal: AbortSignal,
): Promise<Examined> {
  const { name, host, addresses, engineSpec, hostSpec, dataPathPort, otherHosts, isNode = true, joins } = target;
  const coming = addresses().then(({ publicAddress, privateAddress }) =>
    machineOf({ name, user: connection.user, publicAddress, privateAddress }, host, joins?.node),
  );
  const settings = { engineSpec, hostSpec, dataPathPort, otherHosts, surroundings: target.surroundings };
  const known = { ...settings, connection, isNode, clock: deps.clock };
  const [machine, ahead, engine] = await Promise.all([
    coming,
    previewBootstrap({ ...known, machine: coming, along: target.along }, signal),
    // Not before the host is known to be wanted: systemd starts a stopped engine for anybody who opens its socket.
    coming.then(() => engineInfo(known, ["engine.unreachable", "ssh.closed", "ssh.deadline"], signal)),
  ]);
  const context = { ...known, machine };
  const { facts, obstacles } = ahead;
  const ofSwarm = joins ? await joinObstacles({ machine, facts, local: engine?.swarm }, joins, signal) : [];
  const ofEngine = isNode && engine?.liveRestore ? staleLiveRestore(name, obstacles) : [];
  const ofPorts = portFindings(
    { ...context, facts },
    isNode ? (target.role ?? "undecided") : undefined,
    target.advertise,
  );
  const { problem: taken = [], warning: contested = [] } = Object.groupBy(ofPorts, ({ severity }) => severity);
  return {
    ...ahead,
    engine,
    warnings: [...closedInput({ ...context, facts }), ...bridgeClashes({ ...context, facts }), ...contested],
    obstacles: [...obstacles, ...ofEngine, ...ofSwarm, ...taken],
  };
}

interface About {
  readonly hostname: string;
  readonly ownAddress: string | undefined;
  /** What the login shell prints before every command. */
  readonly greeting: string | undefined;
}

async function aboutHost(connection: Connection, signal: AbortSignal): Promise<About> {
  const script = 'uname -n; printf "%s\\n" "$SSH_CONNECTION"';
  const { stdout, greeting } = await connection.exec(["sh", "-c", script], { signal });
  const [hostname = "", own = ""] = stdout.split("\n");
  return { hostname, ownAddress: own.split(" ")[2], greeting };
}

/** beltkit tells such text from a command's output; other programs take it for the answer. */
function noisyLogin(user: string, greeting: string | undefined): readonly string[] {
  if (greeting === undefined) return [];
  const [first = ""] = greeting.split("\n");
  const what = `the login shell of ${user} prints ${JSON.stringify(first.slice(0, 60))} before every command`;
  return [
    `${what}: this breaks scp, rsync and Docker over SSH on that host; print the text only in interactive shells`,
  ];
}

/** An engine may still run with live-restore after it was removed from its files. */
function staleLiveRestore(name: string, known: readonly Finding[]): readonly Finding[] {
  if (known.some(({ message }) => message.includes("live-restore"))) return [];
  const what = `${name}: the engine still runs with live-restore, which swarm mode does not support, although its configuration no longer sets it`;
  return [problem("host.live-restore", name, what, "restart Docker on that host: sudo systemctl restart docker")];
}

/** The host as a machine, with the fields that affect the engine's configuration. */
function machineOf(
  known: Pick<Machine, "name" | "user" | "privateAddress" | "publicAddress">,
  way: OwnHost,
  node: string | undefined,
): Machine {
  return {
    ...known,
    id: "",
    group: "",
    clusterId: "",
    clusterName: "",
    provider: "ssh",
    state: { kind: "running" },
    port: 22,
    size: "",
    region: "",
    image: "",
    hostKey: undefined,
    createdAt: "",
    specHash: "",
    given: { way, taken: false, node, hostname: way.address, jump: way.jump },
  };
}

/** How many hosts are inspected at a time. */
const concurrency = 8;

/** What to compare the hosts with. */
export interface ProbeOptions {
  /** The cluster whose machines can be named; without one, beltkit's default engine settings apply. */
  readonly spec: ClusterSpec | undefined;
  /** What a plan compares a host of that cluster with; undefined for one that gets no engine. */
  readonly planned?: ((machine: MachineSpec) => Omit<ProbeTarget, "hostKeys"> | undefined) | undefined;
  readonly jump: string | undefined;
  readonly hostKeys: "strict" | "accept-new";
}

/** One inspected host, or why it could not be inspected. */
type ProbeResult =
  | { readonly kind: "seen"; readonly name: string; readonly report: HostReport }
  | { readonly kind: "failed"; readonly name: string; readonly error: unknown };

/**
 * Inspects hosts, named as typed by the user or by their machine names in a cluster file. It changes nothing.
 *
 * @throws BeltError `usage.invalid` for a word that is not a host.
 */
export async function probeHosts(
  args: readonly string[],
  options: ProbeOptions,
  deps: Probing,
  signal: AbortSignal,
): Promise<readonly ProbeResult[]> {
  const targets = args.flatMap((argument) => targetsOf(argument, options));
  const results = await mapBounded(targets, concurrency, (target) => probeHost(target, deps, signal));
  signal.throwIfAborted();
  const copies = new CopiedHosts();
  return targets.map(({ name }, index): ProbeResult => {
    const result = results[index];
    if (result?.status === "fulfilled") {
      const { machineId, warnings } = result.value;
      const copy = copies.note(name, machineId);
      return {
        kind: "seen",
        name,
        report: { ...result.value, warnings: [...warnings, ...(copy ? [reportOf(copy)] : [])] },
      };
    }
    return { kind: "failed", name, error: result?.reason };
  });
}

function targetsOf(argument: string, { spec, planned, jump, hostKeys }: ProbeOptions): readonly ProbeTarget[] {
  const common = { engineSpec: spec?.engine ?? asUsual, dataPathPort: spec?.swarm.dataPathPort, hostKeys };
  const ofFile = (machine: MachineSpec, host: NonNullable<MachineSpec["host"]>): ProbeTarget => ({
    ...common,
    name: machine.name,
    hostSpec: spec && hostSpecFor(spec, machine.group),
    privateAddress: host.privateAddress,
    ...planned?.(machine),
    host: { address: host.address, user: host.user, port: host.port, jump: jump ?? host.jump },
  });
  const named = machinesNamed(argument, spec);
  if (named.length > 0) return named.map((machine) => ofFile(machine, machine.host));
  return parseHostArguments([argument]).map(({ name, address, user, port }) => {
    const [same, ...more] = hostsIn(spec).filter(
      ({ host }) => host.address === address && (port === undefined || (host.port ?? 22) === port),
    );
    if (same && more.length === 0 && (name ?? same.name) === same.name)
      return ofFile(same, { ...same.host, user: user ?? same.host.user });
    const host = { address, user: user ?? spec?.ssh.user, port, jump: jump ?? spec?.ssh.jump };
    return { ...common, name: name ?? address, hostSpec: spec?.host, privateAddress: undefined, host };
  });
}

/** The hosts of the file that a range names; none unless all of them are in the file. */
function machinesNamed(argument: string, spec: ClusterSpec | undefined) {
  const hosts = new Map(hostsIn(spec).map((machine) => [machine.name, machine]));
  const names = rangeOf(argument);
  return names.every((name) => hosts.has(name)) ? names.flatMap((name) => hosts.get(name) ?? []) : [];
}

function hostsIn(spec: ClusterSpec | undefined) {
  return (spec?.machines ?? []).flatMap(({ host, ...machine }) => (host ? [{ ...machine, host }] : []));
}

function rangeOf(argument: string): readonly string[] {
  try {
    return parseRange(argument);
  } catch (error) {
    if (isBeltError(error, "usage.invalid")) return [];
    throw error;
  }
}

/** The settings of a cluster file without `engine`. */
const asUsual: EngineSpec = { version: undefined, install: "auto", api: "members", daemon: {}, mirrors: [] };
