import { type ClusterContext, emit, machinesByName, reach } from "../../core/context.ts";
import { keptMounts } from "../../core/data/holdings.ts";
import { swarmAddresses } from "../../core/hosts/advertise.ts";
import { configureEngine } from "../../core/hosts/engine/configure-engine.ts";
import { requireRoomToRestart } from "../../core/hosts/engine/restart-room.ts";
import { keepFirewallsOf } from "../../core/hosts/firewall/host-firewall.ts";
import { inspectHost } from "../../core/hosts/inspect/inspect-host.ts";
import { newestSnapshot } from "../../core/hosts/load-state.ts";
import { type HostAtWork, runSteps } from "../../core/hosts/run-steps.ts";
import { certificates } from "../../core/hosts/steps/certificates.ts";
import type { Step } from "../../core/hosts/steps/step.ts";
import { readNodeKey, readSwarmState, restartEngine, stopForMove } from "../../core/hosts/swarm-state.ts";
import { readEvidence } from "../../core/observe/judge-services.ts";
import { type ObservedSwarm, observeSwarm } from "../../core/observe/observe.ts";
import type { Allowing } from "../../core/plan/known-bad.ts";
import { hasMoved } from "../../core/plan/moved-managers.ts";
import { canLead, until } from "../../core/run/node-wait.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode, SwarmService } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isAlive, isMember } from "../../swarm/members.ts";
import { unlockedNodeKey } from "../../swarm/node-key.ts";
import { hostIn } from "../../swarm/ports.ts";
import { holdOf } from "../../swarm/tasks/holds.ts";
import { slotOf } from "../../swarm/tasks/judge.ts";
import type { Hold } from "../../swarm/tasks/temporary-spec.ts";
import { forAll, mapBounded } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { noteRunning } from "../drain/bring-back.ts";
import { holdServices } from "../drain/held-services.ts";
import { markRebuilt } from "../membership/mark-rebuilt.ts";
import { rememberUnlockKey, unlockAgain } from "../membership/unlock.ts";
import { guardFullDisks } from "../rollout/full-disks.ts";
import { upgradeSender } from "../rollout/packages.ts";
import { readRaftPosition } from "./inspect.ts";
import type { Move, MovingNode } from "./plan-move.ts";
import { startAlone } from "./rebuild.ts";
import { renewAddress } from "./renew-address.ts";

/** A move that is under way. */
interface Moving extends Move, Allowing {
  readonly results: RunResults;
}

/** How many workers are restarted at a time. */
const atOnce = 32;

/**
 * Takes a swarm to its new addresses: one manager starts it alone, and all other nodes are restarted with that manager's address. So
 * are those that have not moved, whose overlay networks would keep looking for the former peers. Nodes keep their ids, and so their
 * labels and pins. Services with data stay held on their nodes until the caller releases them. Failures of workers go to the results.
 */
export async function moveSwarm(context: ClusterContext, moving: Moving, signal: AbortSignal): Promise<void> {
  const { lead, followers, results } = moving;
  const all = [...(lead ? [lead] : []), ...followers];
  const members = [...(await machinesByName(context, signal)).values()];
  await keepFirewallsOf(context, { members, hosts: members }, signal);
  if (!lead || (lead.node && !lead.isRenewing)) await protect(context, all, signal); // the swarm answers
  await forAll(all, (one) => results.phase(one.name, "inspect", () => requireRestartable(context, one, signal)));
  if (lead) await results.phase(lead.name, "join", () => moveLeader(context, lead, moving, signal));
  const swarm = await observeSwarm(context, signal);
  const follows = (one: MovingNode) => results.phase(one.name, "join", () => follow(context, one, swarm, signal));
  await mapBounded(
    followers.filter(({ isManager }) => !isManager),
    atOnce,
    follows,
  );
  signal.throwIfAborted();
  for (const one of followers.filter(({ isManager }) => isManager)) await follows(one);
  results.changed = true; // if not by this command, by the one that was interrupted
}

/** Throws what the configuration would refuse. */
const checkConfiguration: Step = {
  ...configureEngine,
  run: async (context, signal) => ({
    effect: "unchanged",
    detail: (await configureEngine.look(context, signal)).detail,
  }),
};

/** No engine is stopped before it is known that all can come back. */
async function requireRestartable(
  context: ClusterContext,
  { machine, isManager, rootFolder }: MovingNode,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const host = await hostOf(context, machine, signal);
  if (isManager)
    await unlockedNodeKey(
      await readNodeKey(host.session.connection, rootFolder, signal),
      await context.unlockKeys.read(),
    );
  if (hasMoved(machine)) await runSteps(context, host, [inspectHost, checkConfiguration], signal);
  return { effect: "unchanged", detail: "can be restarted" };
}

async function hostOf(context: ClusterContext, machine: Machine, signal: AbortSignal): Promise<HostAtWork> {
  return {
    session: await reach(context, machine, signal),
    operation: "bootstrap",
    isNew: false,
    isNode: true,
    swarmAddresses: (facts) => swarmAddresses(context.spec.swarm, machine, facts),
  };
}

/** Starts a stopped engine, with its present address in its certificate, at its TLS endpoint and in the swarm. */
async function startEngine(context: ClusterContext, machine: Machine, signal: AbortSignal): Promise<void> {
  const host = await hostOf(context, machine, signal);
  if (hasMoved(machine)) await runSteps(context, host, [inspectHost, certificates, configureEngine], signal);
  else await restartEngine(host.session.connection, signal);
}

async function moveLeader(
  context: ClusterContext,
  { name, machine, rootFolder, facts, isRenewing }: MovingNode,
  { followers, lost, allowBadEngine }: Moving,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const session = await reach(context, machine, signal);
  const { connection, engine } = session;
  const addresses = swarmAddresses(context.spec.swarm, machine, facts);
  let former = machine.given?.formerAddress ?? addresses.advertiseAddress;
  if (!isRenewing) {
    await requireRoomToRestart(connection, signal);
    const others = followers.filter(({ isManager }) => isManager);
    await guardFullDisks(context, { machines: others.map((one) => one.machine), onlyWarns: true }, signal);
    context.lock.leaveSwarm();
    // The other managers must neither elect a leader nor join before their turn.
    await forAll(others, async (one) =>
      stopForMove((await reach(context, one.machine, signal)).connection, {}, signal),
    );
    await stopForMove(connection, { without: "docker-state.json" }, signal);
    await startEngine(context, machine, signal);
    if ((await readRaftPosition(connection, signal))?.index === 0)
      throw new BeltError(
        "engine.unfit",
        `the engine on ${name} no longer uses ${rootFolder}, which has the swarm's state`,
        {
          hint: "Put its former data-root back, in the cluster file and in daemon.json, then run belt recover.",
        },
      );
    if (!allowBadEngine && (await newestSnapshot(connection, signal)).bytes > 0)
      await upgradeSender(context, session, Buffer.from(await readSwarmState(connection, rootFolder, signal)), signal);
    await startAlone(context, machine, addresses, signal);
    await until(context, `${name} did not become the swarm's leader`, signal, (inner) => canLead(engine, inner));
    if (lost.length > 0) await markRebuilt(context, { machine, lost }, signal);
    const { nodes } = await protect(context, followers, signal);
    former = hostIn(nodes.find(isMember)?.manager.address ?? former);
  }
  await renewAddress(context, { session, rootFolder, addresses, former }, signal);
  return { effect: "changed", detail: `leads the swarm at ${addresses.advertiseAddress}` };
}

async function follow(
  context: ClusterContext,
  { name, machine, isManager }: MovingNode,
  swarm: ObservedSwarm,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const { connection, engine } = await reach(context, machine, signal);
  const [node] = nodesOf(swarm, [name]);
  const managers = swarm.nodes
    .filter(isMember)
    .filter(isAlive)
    .map(({ id, manager }) => ({ id, address: manager.address }));
  // Without a log, a manager joins Raft anew under its node's id. One that has a vote needs its log.
  const joins = isManager && !(node && isMember(node));
  await requireRoomToRestart(connection, signal);
  await stopForMove(connection, { managers, ...(joins && { without: "raft" }) }, signal);
  await startEngine(context, machine, signal);
  const what = `${name} did not reach the managers at ${managers.map(({ address }) => address).join(", ")}`;
  await until(context, what, signal, async (inner) => {
    await unlockAgain(context, engine, inner);
    if (node?.role === "manager") return await canLead(engine, inner);
    return (await engine.info(inner)).swarm.state === "active";
  });
  return { effect: "changed", detail: "is back in the swarm" };
}

/** An engine that cannot start as its node does not report that node's id. */
function nodesOf({ machines }: ObservedSwarm, names: readonly string[]): readonly SwarmNode[] {
  return machines.flatMap(({ name, node, former }) => (names.includes(name) ? (node ?? former?.[0] ?? []) : []));
}

/** Keeps what the restarts of these nodes could lose: the unlock key, each service's place at its data, and which tasks ran. */
async function protect(
  context: ClusterContext,
  restarting: readonly MovingNode[],
  signal: AbortSignal,
): Promise<ObservedSwarm> {
  const swarm = await observeSwarm(context, signal);
  const { managers: manager } = swarm.leader;
  const nodes = nodesOf(
    swarm,
    restarting.map(({ name }) => name),
  );
  if (swarm.nodes.length > 1)
    await holdServices(context, { manager, holds: await holdsIn(context, swarm, nodes, signal) }, signal);
  await rememberUnlockKey(context, manager, signal);
  await noteRunning(context, { manager, nodes }, signal);
  return swarm;
}

/** The places of the services with data. A task that the swarm gave up with a node that now returns counts before its replacement. */
async function holdsIn(
  context: ClusterContext,
  { leader, nodes }: ObservedSwarm,
  returning: readonly SwarmNode[],
  signal: AbortSignal,
): Promise<ReadonlyMap<SwarmService, Hold>> {
  const { services, tasks: history } = await readEvidence(leader.managers, signal);
  const cutOff = new Set(returning.flatMap(({ id, status }) => (status === "ready" ? [] : id)));
  const placesOf = (some: typeof history) =>
    compressNames(nodes.filter(({ id }) => some.some(({ nodeId }) => nodeId === id)).map(machineNameOf));
  const note = (message: string): void => emit(context, { event: "note", message });
  const holds = new Map<SwarmService, Hold>();
  for (const service of services.filter((one) => one.isReplicated && !one.waitsFor && keptMounts(one).length > 0)) {
    const ran = history.filter(
      (one) => one.serviceId === service.id && one.containerId !== "" && one.desiredState !== "remove",
    );
    const homes = [...Map.groupBy(ran, slotOf).values()].flatMap(
      (slot) => slot.findLast(({ nodeId, state }) => state === "running" && cutOff.has(nodeId)) ?? slot.slice(-1),
    );
    const hold = holdOf({ nodes, tasks: homes.map((one) => ({ ...one, isEnding: false })) }, service);
    const strays = ran.filter(({ isEnding, nodeId }) => !isEnding && homes.every((one) => one.nodeId !== nodeId));
    if (hold) holds.set(service, hold);
    else if (placesOf(homes))
      note(
        `no constraint can keep each task of ${service.name} with its data on ${placesOf(homes)}. Check afterwards: belt ps ${service.name}`,
      );
    if (hold && strays.length > 0)
      note(
        `the swarm had started ${service.name} on ${placesOf(strays)}, without its data; what it wrote there stays on that machine`,
      );
  }
  return holds;
}
