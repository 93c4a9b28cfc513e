import type { NodeSpec } from "../../config/types.ts";
import type { ClusterContext, SwarmChanger } from "../../core/context.ts";
import { advertiseAddress, swarmAddresses } from "../../core/hosts/advertise.ts";
import { requireRoom } from "../../core/hosts/disk-risks.ts";
import type { HostFacts } from "../../core/hosts/inspect/facts.ts";
import { hasStaleGossip } from "../../core/hosts/inspect/taken-ports.ts";
import { runScript } from "../../core/hosts/steps/script.ts";
import { predecessorOf } from "../../core/observe/former-node.ts";
import type { Leader } from "../../core/observe/leader.ts";
import { managersVia } from "../../core/observe/managers.ts";
import type { NetworksByMachine } from "../../core/plan/address-pools.ts";
import {
  availabilityLabel,
  availabilityToSet,
  cordonLabel,
  hostKeyLabel,
  inheritedLabels,
  keysToDrop,
  labelsFor,
  lostLabel,
  stoppedLabel,
} from "../../core/plan/owned-labels.ts";
import { canLead, until } from "../../core/run/node-wait.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Session } from "../../core/sessions.ts";
import { trafficOf } from "../../core/traffic/traffic-of.ts";
import type { LocalSwarm, ManagerAddresses } from "../../swarm/engine.ts";
import { clusterLabel, formerNodes, nameLabel } from "../../swarm/identity.ts";
import { initSwarm } from "../../swarm/join/init.ts";
import { type JoinResult, joinSwarm, removeFailedManager } from "../../swarm/join/join.ts";
import { applyNodeSettings, hasNodeSettings } from "../../swarm/join/label.ts";
import { hasExpired } from "../../swarm/join/membership.ts";
import type { ExpectedNode } from "../../swarm/join/verify.ts";
import { hostNameOf, machineNameOf } from "../../swarm/machine-name.ts";
import { election, throughElection } from "../../swarm/managers.ts";
import { hostAndPort, managementPort } from "../../swarm/ports.ts";
import type { Mutex } from "../../util/async/concurrency.ts";
import { retry } from "../../util/async/retry.ts";
import { poll } from "../../util/async/wait.ts";
import { untilMigrated } from "../drain/drain.ts";
import { restoreSpecsFor } from "../drain/service-specs.ts";
import type { LateImages } from "../images/late-images.ts";
import type { EarlierNodes } from "./earlier-nodes.ts";
import { expiredAs } from "./expired.ts";
import { forceLeave } from "./force-leave.ts";
import type { Formation } from "./formation.ts";
import { restartIdleEngine } from "./restart-idle.ts";
import { freeGossipPort } from "./stale-gossip.ts";
import { choosePools } from "./swarm-pools.ts";
import { giveKey, rememberUnlockKey, unlocked } from "./unlock.ts";

/** How long an engine that has joined may take to report to the managers. */
const reportDeadlineMs = 30_000;

/** One machine that joins the swarm, with the state that it shares with the others. */
export interface Entry {
  readonly context: SwarmChanger & Pick<ClusterContext, "beforeJoin" | "id">;
  readonly results: RunResults;
  readonly formation: Formation;
  readonly earlier: EarlierNodes;
  /** Managers join one at a time. */
  readonly managerJoins: Mutex;
  /** The networks of the machines that were inspected so far. */
  readonly networks: NetworksByMachine;
  /** The manager whose swarm the user chose for the cluster. */
  readonly adopt: string | undefined;
  /** Called before a machine joins as a manager. @throws BeltError `guard.bad-engine` */
  readonly guardManager: (name: string, swarm: Leader["managers"]) => Promise<void>;
  /** Absent in a swarm that this command starts. */
  readonly images: LateImages | undefined;
  readonly session: Session;
  readonly facts: HostFacts;
  readonly node: NodeSpec;
  /** The value of the node's settings label, for the settings that were just verified or applied. */
  readonly settings: string | undefined;
  readonly existed: boolean;
  /** Whether it is a manager that `belt recover` brings back if its swarm state is damaged. */
  readonly canRecover: boolean;
  /** The swarm state that an existing host reported when it was adopted, if it was in no swarm. */
  readonly before?: LocalSwarm | undefined;
}

type Joined = JoinResult & PhaseResult & { readonly leader: Leader };

/**
 * Joins one machine to the swarm and sets its labels and availability. A machine that is already in the swarm is only checked.
 */
export async function enterSwarm(entry: Entry, signal: AbortSignal): Promise<ExpectedNode> {
  const { name, role } = entry.node;
  if (hasStaleGossip(entry.facts.ports))
    await entry.results.phase(name, "configure", async () =>
      (await freeGossipPort(entry.context, entry.session, signal))
        ? { effect: "changed", detail: "its engine was restarted" }
        : { effect: "unchanged", detail: "its engine needs no restart" },
    );
  const joined = role === "manager" ? await enterAsManager(entry, signal) : await enterAsWorker(entry, signal);
  await entry.results.phase(name, "label", () => label(entry, joined, signal));
  return { name, nodeId: joined.nodeId, role };
}

async function enterAsWorker(entry: Entry, signal: AbortSignal): Promise<Joined> {
  const swarm =
    entry.before ?? (await restartIfSwarmFailed(entry, (await entry.session.engine.info(signal)).swarm, signal));
  // The file may demote this manager: until then it can act for the swarm like any other.
  if (swarm.state === "active" && swarm.isManager)
    return await entry.results.phase(entry.node.name, "join", () => lead(entry, swarm, signal));
  // The wait for a leader is not this machine's own work: it stays outside its phase.
  const leader = await entry.formation.leader.catch(() => undefined);
  if (leader && swarm.state === "inactive") await entry.images?.bringTo(entry.session, leader);
  return await entry.results.phase(entry.node.name, "join", async () =>
    join(entry, await entry.formation.leader, signal, swarm),
  );
}

/** How long a running engine may take for a call that needs no leader, in milliseconds. */
const pingMs = 10_000;

/** Agrees on the API's version with an engine that is known to run, while its host is set up. A failure shows again at the join. */
export function greetEngine({ calls }: Session, signal: AbortSignal): void {
  calls.requireAnswer({ ms: pingMs }, signal).catch(() => {});
}

async function enterAsManager(entry: Entry, signal: AbortSignal): Promise<Joined> {
  const { formation, results, session, node } = entry;
  const patienceMs = (): number => entry.context.sessions.patienceMs([session.machine]);
  if (entry.existed && entry.facts.engineActive) await session.calls.requireAnswer({ ms: pingMs, patienceMs }, signal);
  await untilDemoted(entry, signal);
  if (!entry.before && wasRemoved(entry)) await giveKey(entry.context, session.engine, signal); // it may never find a leader
  const local =
    entry.before ?? (await restartIfSwarmFailed(entry, await unlocked(entry.context, session.engine, signal), signal));
  const swarm = await settledAfterMove(entry, local, signal);
  if (isNoLongerManager(entry, swarm)) {
    formation.failed(node.name); // it cannot act for its swarm
    return await enterAsWorker(entry, signal);
  }
  if (swarm.state !== "inactive")
    return await results.phase(node.name, "join", () => resumeAsManager(entry, swarm, signal));
  const decision = await formation.decide(node.name).catch((error: unknown) => ({ kind: "refused" as const, error }));
  // Like the wait for a leader, the wait for its turn is not this machine's own work: it stays outside its phase.
  if (decision.kind === "join") {
    await entry.images?.bringTo(session, decision.leader);
    return await entry.managerJoins.run(() =>
      results.phase(node.name, "join", () => join(entry, decision.leader, signal, swarm)),
    );
  }
  return await results.phase(node.name, "join", async () => {
    if (decision.kind === "refused") throw decision.error;
    return await entry.context.journal.around("init", node.name, () => lead(entry, swarm, signal));
  });
}

/**
 * Restarts an engine whose swarm state is `error`. Such an engine never retries by itself, even if the cause was temporary, such as an
 * address that was assigned late. It has no tasks and no vote, so the restart costs the swarm nothing.
 */
async function restartIfSwarmFailed(
  { context, session, results, existed }: Entry,
  local: LocalSwarm,
  signal: AbortSignal,
): Promise<LocalSwarm> {
  const { name } = session.machine;
  const isJoining = context.journal.state.open.some(({ operation, on }) => operation === "join" && on === name);
  if (local.state !== "error" || hasExpired(local) || !existed || isJoining) return local;
  await results.phase(name, "configure", async () => {
    await restartIdleEngine(context, session, ', whose swarm state is "error"', signal);
    return { effect: "changed", detail: "its engine was restarted" };
  });
  return await unlocked(context, session.engine, signal);
}

/**
 * If an interrupted command has just demoted this manager, waits until its engine has noticed, so that no machine joins through it.
 */
async function untilDemoted({ context, node, session: { engine } }: Entry, signal: AbortSignal): Promise<void> {
  if (!context.journal.state.open.some(({ operation, on }) => operation === "update" && on === node.name)) return;
  const hasNoticed = async (inner: AbortSignal): Promise<boolean> => {
    const { swarm } = await engine.info(inner);
    const nodes = swarm.isManager ? await engine.nodes.list(inner).catch(() => []) : [];
    return nodes.every(({ id, role }) => id !== swarm.nodeId || role === "manager");
  };
  const what = `${node.name} was demoted, but its engine still reports that it is a manager`;
  await until(context, what, signal, hasNoticed).catch(() => signal.throwIfAborted());
}

/** The engine's swarm state once it has settled. A manager whose address changed was demoted, and notices that seconds after it starts. */
async function settledAfterMove(
  { context, node, session: { engine, machine } }: Entry,
  local: LocalSwarm,
  signal: AbortSignal,
): Promise<LocalSwarm> {
  if (machine.given?.formerAddress === undefined) return local;
  const hasSettled = async (inner: AbortSignal): Promise<boolean> => {
    const { state, isManager } = (await engine.info(inner)).swarm;
    return state === "inactive" || (state === "active" && !isManager) || (await canLead(engine, inner));
  };
  await until(context, `${node.name} did not return to the swarm from its new address`, signal, hasSettled);
  return (await engine.info(signal)).swarm;
}

/** Whether an engine is no longer a manager: it says so itself, or it was off while it was removed from the swarm. */
function isNoLongerManager(entry: Entry, { state, isManager }: LocalSwarm): boolean {
  return state === "active" ? !isManager : state === "pending" && wasRemoved(entry);
}

/** Whether this machine's removal from the swarm was started or completed, and it has not joined again. */
function wasRemoved({ context, node }: Entry): boolean {
  const { left, open } = context.journal.state;
  return left.has(node.name) || open.some(({ operation, on }) => operation === "leave" && on === node.name);
}

/**
 * Resumes with a manager that is already in a swarm. Falls back to joining through another manager if this one turns out to have been
 * demoted, or removed from the node list, in which case its engine would look for a leader forever.
 */
async function resumeAsManager(entry: Entry, local: LocalSwarm, signal: AbortSignal): Promise<Joined> {
  try {
    return await lead(entry, local, signal);
  } catch (error) {
    signal.throwIfAborted();
    const { swarm } = await entry.session.engine.info(signal);
    if (swarm.state === "active" && swarm.isManager) throw error;
    entry.formation.failed(entry.node.name);
    const leader = await entry.formation.leader.catch(() => undefined);
    const isDropped = async ({ managers }: Leader) =>
      (await managers.nodes.list(signal)).every(({ id }) => id !== swarm.nodeId);
    if (!leader || !(swarm.state === "active" || (await isDropped(leader)))) throw error;
    return await join(entry, leader, signal);
  }
}

/** Starts the swarm on this manager, or finds it there; all other machines then join it. */
async function lead(entry: Entry, local: LocalSwarm, signal: AbortSignal): Promise<Joined> {
  const { context, session, node } = entry;
  const address = addressOf(entry);
  const { advertise: _, dataPathAddr: __, ...settings } = context.spec.swarm;
  const addressPools = local.state === "inactive" ? choosePools(context, entry.networks) : [];
  const request = {
    ...settings,
    addressPools,
    ...addressesOf(entry),
    labels: { [clusterLabel]: context.id },
  };
  const swarmId = await knownSwarm(entry, local, signal);
  const { clock, random } = context.deps;
  const init = { request, swarmId, canRecover: entry.canRecover, clock, emit: context.deps.emit };
  // For the calls of all who join. Other users than root would pay a process for each stream.
  if (local.state === "inactive" && session.connection.user === "root")
    session.calls.prepare(context.spec.machines.length + 1, signal);
  // Managers that just started take a few seconds to elect a leader.
  const result = await retry(election, { clock, random }, signal, (attempt) =>
    initSwarm(session.engine, attempt === 1 ? { ...init, local } : init, signal),
  );
  await context.journal.recordAssumed(); // the id may only have been seen so far
  if (context.journal.state.swarmId !== result.swarmId)
    await context.journal.record({ kind: "swarm", swarmId: result.swarmId });
  const managers = managersVia(context, { by: session });
  await context.lock.meet(managers, signal, result.swarm);
  if (result.effect === "changed" && settings.autolock) await rememberUnlockKey(context, session.engine, signal);
  const leader: Leader = {
    name: node.name,
    engine: session.engine,
    managers,
    address: hostAndPort(address, managementPort),
  };
  entry.formation.offer(leader);
  return { effect: result.effect, detail: "manager", nodeId: result.nodeId, leader };
}

/** The id that this manager's swarm must have, if anything other than the swarm's own label determines it. */
async function knownSwarm(entry: Entry, local: LocalSwarm, signal: AbortSignal): Promise<string | undefined> {
  const { state } = entry.context.journal;
  if (state.swarmId !== undefined && entry.adopt === undefined) return state.swarmId;
  const begunHere = state.open.some(({ operation, on }) => operation === "init" && on === entry.node.name);
  const isNamed = local.nodeId !== "" && entry.node.host?.node === local.nodeId; // the file was written from this swarm
  if (local.state !== "active" || !(begunHere || isNamed || entry.adopt === entry.node.name)) return undefined;
  const { engine } = entry.session;
  return (await throughElection(entry.context.deps.clock, signal, () => engine.swarm.inspect(signal))).id;
}

/**
 * Joins the machine to the leader's swarm.
 *
 * @param before the engine's swarm state before the wait for a leader. It is read again unless it was `active` or `inactive`, which
 *   only this command may change.
 */
async function join(entry: Entry, leader: Leader, signal: AbortSignal, before?: LocalSwarm): Promise<Joined> {
  const { context, session, node } = entry;
  const { state } = context.journal;
  const begun = state.open.some(({ operation, on }) => operation === "join" && on === node.name);
  const isSettled = before?.state === "active" || before?.state === "inactive";
  const local = isSettled ? before : (await session.engine.info(signal)).swarm;
  if (node.role === "manager" && local.state === "inactive") requireRoom(node.name, entry.facts.freeDiskMiB);
  if (node.role === "manager" && local.state !== "active") await entry.guardManager(node.name, leader.managers);
  // The successor of a lost, drained node joins drained, or tasks would start on it before it inherits that availability.
  const nodes =
    context.spec.watch && local.state === "inactive" ? await entry.earlier.of(leader.managers, session, signal) : [];
  const isAfterLoss = nodes.some(
    (one) => machineNameOf(one) === node.name && lostLabel in one.labels && one.availability === "drain",
  );
  if (local.state !== "active") await context.beforeJoin?.(node, session, signal);
  // The token is read while the journal takes the lock.
  const swarm = local.state === "inactive" ? leader.managers.swarm.inspect(signal) : undefined;
  swarm?.catch(() => {});
  const enter = () =>
    joinSwarm(
      {
        engine: session.engine,
        local,
        swarm,
        managers: leader.managers,
        role: node.role,
        request: {
          ...addressesOf(entry),
          managers: [leader.address],
          ...(isAfterLoss && { availability: "drain" }),
        },
        swarmId: state.swarmId,
        canRecover: entry.canRecover,
        isExpiredWorker: async () => (await expiredAs(context, session.machine, signal)) === "worker",
        why: (inner) => joinProgress(entry, leader, inner),
        repair: begun || !entry.existed || wasRemoved(entry),
        leave: async () => {
          await forceLeave(context, session, signal);
          await freeGossipPort(context, session, signal);
        },
        clock: context.deps.clock,
        emit: context.deps.emit,
      },
      signal,
    );
  try {
    const result = local.state === "inactive" ? await context.journal.around("join", node.name, enter) : await enter();
    return { ...result, detail: node.role, leader };
  } catch (error) {
    if (node.role === "manager" && local.state === "inactive")
      await removeFailedManager(session.engine, leader.managers, signal).catch(() => signal.throwIfAborted());
    throw error;
  }
}

/** How far a slow join has got, judging by the machine's connections to the manager. */
async function joinProgress({ session }: Entry, { name, address }: Leader, signal: AbortSignal): Promise<string> {
  const script = { title: "look at the join", text: 'ss -Htn dst "$1"', args: [address], readOnly: true };
  const { output } = await runScript(session.connection, script, signal);
  const manager = `${name} at ${address}`;
  if (/^ESTAB/m.test(output)) return `it is connected to ${manager}, which has not admitted it`;
  return /^SYN-SENT/m.test(output)
    ? `its TCP connection to ${manager} gets no reply`
    : `it must reach ${manager} over TCP`;
}

async function label(
  entry: Entry,
  { leader, nodeId, node: listed }: Joined,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const { node, session, context } = entry;
  const wait = { ms: reportDeadlineMs, what: `the managers did not list the node ${nodeId}` };
  const [present, nodes] = await Promise.all([
    // An engine that has just joined may not have reported to the managers yet.
    listed ?? poll(context.deps, wait, signal, () => leader.managers.nodes.get(nodeId, signal)),
    entry.earlier.of(leader.managers, { machine: session.machine, except: nodeId }, signal),
  ]);
  const { id: machineId, privateAddress, publicAddress } = session.machine;
  const former = formerNodes(nodes, { machineId, nodeId, addresses: [privateAddress, publicAddress] });
  const before = present && predecessorOf(context, { node: present, machine: session.machine }, nodes);
  const availability = before
    ? (availabilityToSet(node, before) ?? before.availability)
    : present && availabilityToSet(node, present);
  // Restore the services first: activating the node would stop tasks that an interrupted command was still moving.
  if (availability === "active" && present?.availability !== "active")
    await restoreSpecsFor(
      context,
      { manager: leader.managers, node: { id: nodeId, hostname: "", machineName: node.name } },
      signal,
    );
  // A node without our label has just joined, and has served nobody.
  if (availability === "drain" && present?.availability !== "drain" && present?.labels[availabilityLabel]) {
    await untilMigrated(context, { manager: leader.managers, nodes: [present] }, signal);
    await trafficOf(context)?.takeOut({ of: [session.machine], reason: "drain" }, signal);
  }
  const { zone } = session.machine;
  const inherited = before && { ...inheritedLabels(before), ...present?.labels };
  const hostKey = context.spec.watch && { [hostKeyLabel]: session.connection.hostKey };
  const pushed = entry.images?.labelsOf(node.name);
  const labels = {
    ...inherited,
    ...hostKey,
    ...pushed,
    ...labelsFor(node, present, { zone, settings: entry.settings }),
  };
  const ownedLabelKeys = present ? [...keysToDrop(node, present), cordonLabel, stoppedLabel] : [];
  const settings = { machineId, labels, ownedLabelKeys, availability, known: present };
  // The name alone is no reason for an update: the nodes of earlier versions lack it, and are up to date.
  const needsName = present?.hostname !== hostNameOf(node.name) || nameLabel in present.labels;
  const named = needsName ? { ...settings, labels: { ...labels, [nameLabel]: node.name } } : settings;
  const apply = () => applyNodeSettings(leader.managers, nodeId, named, signal);
  const isUpToDate = present !== undefined && hasNodeSettings(present, settings);
  const effect = isUpToDate ? "unchanged" : await context.journal.around("update", node.name, apply);
  // The former nodes are removed last: until the new node has their labels, they hold the only copy.
  for (const { id } of former)
    await context.journal.around("update", node.name, () => leader.managers.nodes.remove(id, true, signal));
  return { effect: former.length > 0 ? "changed" : effect, detail: node.availability };
}

function addressOf({ context, session, facts }: Entry): string {
  return advertiseAddress(context.spec.swarm.advertise, session.machine, facts);
}

function addressesOf({ context, session, facts }: Entry): ManagerAddresses {
  return swarmAddresses(context.spec.swarm, session.machine, facts);
}
