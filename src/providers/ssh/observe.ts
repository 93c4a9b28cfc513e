import type { Connection } from "../../ssh/connection.ts";
import { readSshSettings } from "../../ssh/openssh/settings.ts";
import { isTurnedAway, isUnroutable } from "../../ssh/unreachable.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import { engineUnits, type GivenHost, type HostEntry, hostAnswerMs } from "../hosts.ts";
import type { Machine, MachineState, ProviderCluster, ProviderContext } from "../provider.ts";
import { adoptedMachine, providerName } from "./machine.ts";
import { type Marker, parseMarker, printMarker, releasedFile } from "./marker.ts";
import type { AdoptedHost } from "./memory.ts";
import type { Releases } from "./released.ts";
import { publicAddressOf, wayTo } from "./route.ts";

/** What observing hosts needs. */
export interface Observer {
  readonly context: ProviderContext;
  readonly cluster: ProviderCluster;
  readonly releases?: Releases;
}

/**
 * The current state of an adopted host: running if it answers with our marker, with the addresses that it has now; failed, with the
 * reason, if it does not answer; `undefined` if its marker is missing or another cluster's, or if it is pending and lacks
 * the cluster's key. A host of the file that another folder has adopted since is the machine that its marker names.
 */
export async function observeAdopted(
  host: AdoptedHost,
  { context, cluster, releases }: Observer,
  signal: AbortSignal,
): Promise<Machine | undefined> {
  const entry = cluster.hosts.find(({ name }) => name === host.name);
  const machine = adoptedMachine(host, entry, { kind: "running" });
  await cluster.unlockKeys?.();
  const from = context.clock.elapsed();
  try {
    const deadline = {
      ms: hostAnswerMs,
      what: `${host.name} (${host.address}) did not answer`,
      code: "ssh.unreachable",
      patienceMs: () => cluster.patienceMs?.(machine) ?? 0,
    } as const;
    const found = await withDeadline(deadline, context.clock, signal, async (inner) => {
      const connection = await cluster.connect(machine, inner);
      return { ...(await readSelfReport(connection, host.privateAddress, inner)), hostKey: connection.hostKey };
    });
    const { marker, maskedUnits } = found;
    const isListed = entry !== undefined && marker?.clusterId === host.clusterId && marker.machine === host.name;
    if (!marker || (marker.id !== host.id && !isListed)) return undefined;
    releases?.learn(found.released ?? []);
    const seen = { ...machine, given: { ...machine.given, ...(maskedUnits && { maskedUnits }) } };
    if (marker.id !== host.id) {
      const { id, createdAt, specHash } = marker;
      const settings = await readSshSettings(seen.given.way, context, signal);
      return {
        ...seen,
        id,
        createdAt,
        specHash,
        hostKey: found.hostKey,
        publicAddress: publicAddressOf(settings),
        privateAddress: entry?.privateAddress ?? found.ownAddress,
        given: { ...seen.given, hostname: settings.hostname, jump: seen.given.way.jump ?? settings.proxyJump },
      };
    }
    const isElsewhere = found.hasMoved || (entry !== undefined && entry.address !== host.address);
    return isElsewhere ? await atPresent(seen, { host, entry, found }, context, signal) : seen;
  } catch (error) {
    signal.throwIfAborted();
    if (host.pending && isBeltError(error, "ssh.auth-refused")) return undefined;
    return { ...machine, state: unreachableState(error, context.clock.elapsed() - from) };
  }
}

/**
 * A host of the file that is not remembered here, if another copy of the cluster has adopted it: it then proves its host key, accepts
 * the cluster's key and has the marker. `usualUser` logs in if the file names nobody.
 */
export async function observeUnknown(
  entry: HostEntry,
  { clusterId, usualUser }: { readonly clusterId: string; readonly usualUser: string | undefined },
  observer: Observer,
  signal: AbortSignal,
): Promise<Machine | undefined> {
  const { name, group, address } = entry;
  const settings = await readSshSettings(wayTo(entry), observer.context, signal).catch(() => undefined);
  if (!settings) return undefined; // its adoption says why
  const { hostname, port } = settings;
  const supposed = {
    name,
    group,
    id: `unknown ${name}`,
    clusterId,
    clusterName: observer.cluster.name,
    createdAt: "",
    specHash: "",
    hostKey: "",
    address,
    hostname,
    port,
    user: usualUser ?? settings.user,
    publicAddress: hostname,
  };
  const machine = await observeAdopted(supposed, observer, signal);
  return machine?.id === supposed.id ? undefined : machine;
}

/** The state of a host that could not be asked. Only silence may be slowness. */
function unreachableState(error: unknown, waitedMs: number): MachineState {
  const isLate = isBeltError(error) && error.retryable && !isTurnedAway(error) && !isUnroutable(error);
  return { kind: "failed", reason: messageOf(error), error, ...(isLate && { waitedMs }) };
}

interface Moved {
  readonly host: AdoptedHost;
  readonly entry: HostEntry | undefined;
  readonly found: SelfReport;
}

/** A host that has other addresses than when it was last brought up, or another one in the file. */
async function atPresent(
  machine: Machine & Required<Pick<Machine, "given">>,
  { host, entry, found: { hasMoved, ownAddress } }: Moved,
  context: ProviderContext,
  signal: AbortSignal,
): Promise<Machine> {
  const { way } = machine.given;
  const settings = await readSshSettings(way, context, signal);
  const { hostname, proxyJump } = settings;
  return {
    ...machine,
    publicAddress: publicAddressOf(settings) ?? (hasMoved ? undefined : host.publicAddress),
    privateAddress: entry?.privateAddress ?? (hasMoved ? ownAddress : host.privateAddress),
    given: {
      ...machine.given,
      hostname,
      jump: way.jump ?? proxyJump,
      ...(hasMoved && { formerAddress: host.privateAddress }),
    },
  };
}

/**
 * A host that is already a node and has nothing of ours on it. It is reached over the operator's own SSH, and identified by the
 * node's id. Nothing on it is changed.
 */
export async function observeLinked(
  entry: HostEntry & { readonly node: string },
  clusterId: string,
  { context, cluster }: Observer,
  signal: AbortSignal,
): Promise<Machine> {
  const way = wayTo(entry);
  const settings = await readSshSettings(way, context, signal);
  const publicAddress = publicAddressOf(settings);
  const machine = {
    id: `node-${entry.node}`,
    name: entry.name,
    group: entry.group,
    clusterId,
    clusterName: cluster.name,
    provider: providerName,
    size: "",
    region: "",
    image: "",
    createdAt: "",
    specHash: "",
    hostKey: undefined,
    user: settings.user,
    port: settings.port,
    publicAddress,
    privateAddress: entry.privateAddress,
    state: { kind: "running" },
    given: { way, taken: false, node: entry.node, hostname: settings.hostname, jump: way.jump ?? settings.proxyJump },
  } satisfies Machine;
  const from = context.clock.elapsed();
  try {
    const connection = await cluster.connect(machine, signal);
    const { ownAddress, maskedUnits } = await readSelfReport(connection, undefined, signal);
    const given = { ...machine.given, ...(maskedUnits && { maskedUnits }) };
    return { ...machine, privateAddress: machine.privateAddress ?? ownAddress, given };
  } catch (error) {
    signal.throwIfAborted();
    return { ...machine, state: unreachableState(error, context.clock.elapsed() - from) };
  }
}

/** What a host says of itself. */
export interface SelfReport extends Pick<GivenHost, "maskedUnits"> {
  readonly marker: Marker | undefined;
  /** Its own address that this connection reached. */
  readonly ownAddress: string | undefined;
  /** Whether it no longer has the address that it was asked for. */
  readonly hasMoved: boolean;
  /** The ids of the hosts that were released from its cluster, if any. */
  readonly released?: readonly string[];
}

/** Prints a line for each answer, then the marker. */
const script = [
  "PATH=$PATH:/usr/sbin:/sbin; former=$1; set -- $SSH_CONNECTION",
  `released=; [ ! -r ${releasedFile} ] || read -r released <${releasedFile}; echo "$3 $released"`,
  "case $(ip -o address show 2>/dev/null) in *\" $former/\"*|'') echo here ;; *) echo moved ;; esac",
  `masked=; for unit in ${engineUnits.join(" ")}`,
  'do [ ! "/etc/systemd/system/$unit" -ef /dev/null ] || masked="$masked $unit"; done; echo "$masked"',
  printMarker,
].join("; ");

/**
 * Asks a host whose it is, where, and whether its engine can start, in one command. Changes nothing.
 *
 * @throws BeltError `ssh.*`, `state.*`
 */
export async function readSelfReport(
  connection: Connection,
  known: string | undefined,
  signal: AbortSignal,
): Promise<SelfReport> {
  const { stdout } = await connection.exec(["sh", "-c", script, "sh", known ?? ""], { signal });
  const [first = "", presence, masked = "", ...marker] = stdout.split("\n");
  const [ownAddress = "", ...released] = first.trimEnd().split(" ");
  const maskedUnits = masked.split(" ").filter((unit) => unit !== "");
  return {
    marker: parseMarker(connection.name, marker.join("\n")),
    ownAddress: ownAddress === "" ? undefined : ownAddress,
    hasMoved: known !== undefined && presence === "moved",
    ...(released.length > 0 && { released }),
    ...(maskedUnits.length > 0 && { maskedUnits }),
  };
}
