import { hostSpecFor } from "../../../config/schema/host-settings.ts";
import type { MachineSpec } from "../../../config/types.ts";
import type { Connection } from "../../../ssh/connection.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { isBeltError } from "../../../util/errors.ts";
import { type Finding, type FindingReport, problemOf, refusal, reportOf } from "../../../util/finding.ts";
import type { ClusterContext } from "../../context.ts";
import type { Observed } from "../../observe/observed.ts";
import { poolsForNew } from "../../plan/address-pools.ts";
import { surroundingsOf } from "../../plan/bridge-pools.ts";
import { reportWaiting } from "../../sessions.ts";
import { CopiedHosts } from "../copied-hosts.ts";
import type { HostReading } from "../read-ahead.ts";
import { dataPathPortOf, otherHostsIn } from "../run-steps.ts";
import { firewall } from "../steps/firewall.ts";
import { type Addresses, examineHost, type HostReport, type ProbeTarget, probeHost } from "./probe-hosts.ts";
import type { SwarmToJoin } from "./swarm-to-join.ts";

/** How many hosts are inspected at a time. */
const concurrency = 16;

/** What existing hosts tell before `up` adopts them. */
export interface NewHosts {
  /** Why `up` could not adopt them, and what may not work if it does. */
  readonly findings: readonly FindingReport[];
  readonly filtered: NonNullable<Observed["filtered"]>;
  /** Those whose running engine would be restarted. */
  readonly restarting: readonly string[];
}

type Cluster = Pick<ClusterContext, "deps" | "id" | "journal" | "spec">;

/**
 * Asks existing hosts that `up` would adopt: logs in as the operator, and changes nothing. Hosts that get no engine are left out.
 *
 * @param nodes those of the cluster's swarm, if a manager answered.
 */
export async function probeNewHosts(
  context: Cluster,
  { machines, nodes }: { readonly machines: readonly MachineSpec[]; readonly nodes: Observed["nodes"] },
  signal: AbortSignal,
): Promise<NewHosts> {
  const hosts = machines.flatMap((machine) => newHost(context, machine, async () => nodes) ?? []);
  const deps = { ...context.deps, onWaiting: reportWaiting(context.deps) };
  const results = await mapBounded(
    hosts,
    concurrency,
    async (host) => await probeHost({ ...host, hostKeys: "strict" }, deps, signal),
  );
  signal.throwIfAborted();
  const reports = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  const ofHosts = results.flatMap((result, index): readonly FindingReport[] => {
    if (result.status === "fulfilled") return [...result.value.obstacles, ...result.value.warnings];
    if (!isBeltError(result.reason)) throw result.reason;
    return [reportOf(problemOf(hosts[index]?.name ?? "", result.reason))];
  });
  const copies = new CopiedHosts();
  const ofCopies = reports.flatMap(({ name, machineId }) => copies.note(name, machineId) ?? []);
  return {
    findings: [...ofHosts, ...[...poolProblems(context, reports), ...ofCopies].map(reportOf)],
    filtered: new Map(reports.map(({ name, isFiltered }) => [name, isFiltered])),
    restarting: reports.filter(({ restart }) => restart).map(({ name }) => name),
  };
}

/**
 * Refuses a host that cannot become a machine of the cluster as it is, before anything on it is changed. Bare hosts are taken as they
 * are. Resolves with what was read from the host.
 *
 * @param nodes asks for those of the cluster's swarm; undefined if no manager answers.
 * @throws BeltError `host.unfit` with all that is in the way, `host.unsupported`, `ssh.*`
 */
export async function requireFitting(
  context: Cluster,
  { connection, at: addresses, nodes, ...machine }: NewMachine & Reached,
  signal: AbortSignal,
): Promise<HostReading | undefined> {
  const host = newHost(context, machine, nodes);
  if (!host) return undefined;
  // The rules of a firewall depend on how belt's own connection arrives; without one, only leftovers are looked for.
  const along = context.spec.firewall ? [] : [firewall];
  const { facts, answers, engine, obstacles } = await examineHost(
    connection,
    { ...host, addresses, along },
    context.deps,
    signal,
  );
  const seen = { name: host.name, swarm: engine?.swarm.state, networks: facts.networks };
  const problems = [...obstacles, ...poolProblems(context, [seen])];
  const outside = engine?.swarm.state === "inactive" ? engine?.swarm : undefined;
  if (problems.length === 0) return { facts, answers, outside };
  throw refusal("host.unfit", problems);
}

type NewMachine = Pick<MachineSpec, "name" | "group" | "host"> & { readonly role?: MachineSpec["role"] | undefined };
type QueryNodes = SwarmToJoin["nodes"];

/** The connection to a host, and its addresses. */
interface Reached {
  readonly connection: Connection;
  readonly at: () => Promise<Addresses>;
  readonly nodes: QueryNodes;
}

/** What to compare a host of the file with; undefined for one that gets no engine. */
export function newHost(
  context: Omit<Cluster, "deps">,
  { name, role, group, host }: NewMachine,
  nodes: QueryNodes,
): Omit<ProbeTarget, "hostKeys"> | undefined {
  if (!host || role === "bare") return undefined;
  const { spec, journal, id: clusterId } = context;
  const { address, user, port, jump, privateAddress } = host;
  const isNode = role !== "none";
  const { swarmId } = journal.state;
  const named = spec.machines.flatMap((one) => one.host?.node ?? []);
  const isRunning = swarmId !== undefined || named.length > 0;
  return {
    name,
    host: { address, user, port, jump },
    privateAddress,
    isNode,
    role: isNode ? role : undefined,
    advertise: spec.swarm.advertise,
    clusterId,
    otherHosts: otherHostsIn(spec, name),
    surroundings: surroundingsOf(spec),
    engineSpec: spec.engine,
    hostSpec: hostSpecFor(spec, group),
    dataPathPort: dataPathPortOf(context),
    joins: isNode ? { addresses: spec.swarm, swarmId, isRunning, node: host.node, named, nodes } : undefined,
  };
}

/** The address pools of the file, if they are for a new swarm, must not overlap the networks of the hosts. */
function poolProblems(
  { spec, journal }: Cluster,
  reports: readonly Pick<HostReport, "name" | "swarm" | "networks">[],
): readonly Finding[] {
  const isNew = journal.state.swarmId === undefined && reports.every(({ swarm }) => swarm !== "active");
  if (!isNew || spec.swarm.addressPools.length === 0) return [];
  try {
    poolsForNew(spec, new Map(reports.map(({ name, networks }) => [name, networks])));
    return [];
  } catch (error) {
    if (isBeltError(error, "spec.invalid")) return [problemOf("swarm", error)];
    throw error;
  }
}
