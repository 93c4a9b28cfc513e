import { answerDeadlineMs, type ClusterContext, machinesByName, reach } from "../../core/context.ts";
import { swarmAddresses } from "../../core/hosts/advertise.ts";
import { requireRoomToRestart } from "../../core/hosts/engine/restart-room.ts";
import { removeStrayLinks } from "../../core/hosts/engine/stray-links.ts";
import { readHostFacts } from "../../core/hosts/inspect/host-facts.ts";
import { endRedirection, redirectManagers } from "../../core/hosts/redirect-managers.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import { findRoot, openNodeKey, restartOutsideSwarm } from "../../core/hosts/swarm-state.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { canLead, until } from "../../core/run/node-wait.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { ManagerAddresses } from "../../swarm/engine.ts";
import { hostIn } from "../../swarm/ports.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { expiredAs } from "../membership/expired.ts";
import { markRebuilt } from "../membership/mark-rebuilt.ts";
import { applyPower } from "../membership/power.ts";
import { restartIdleEngine } from "../membership/restart-idle.ts";
import { holdUnlockKey, unlockAgain } from "../membership/unlock.ts";
import { managerPortError } from "../membership/verify-ports.ts";
import type { Found } from "./find-recovery.ts";
import { readMembership } from "./inspect.ts";
import { pointWorkers } from "./lead-workers.ts";
import { fenceFor, isSurvivor } from "./plan.ts";

/** A recovery that is under way. */
export interface Work extends Omit<Found, "observed"> {
  readonly context: ClusterContext;
  readonly results: RunResults;
}

/**
 * Makes sure that no lost manager acts for the swarm, then starts it again from the best one; the other survivors follow.
 *
 * @returns what ends the workers' redirection to it, once they are back.
 */
export async function rebuildSwarm(work: Work, signal: AbortSignal): Promise<() => Promise<unknown>> {
  const { context, results, recovery, managers } = work;
  const lead = recovery.steps.find(({ action }) => action === "lead");
  const best = managers.find(({ name }) => name === lead?.name)?.machine;
  if (!best) throw new BeltError("internal", "there is no manager to start from");
  const lost = managers.filter((one) => !isSurvivor(one) && one.name !== best.name);
  for (const { machine } of lost.filter((one) => fenceFor(one) === "clear"))
    if (machine) await results.phase(machine.name, "leave", () => wipeSwarmState(context, machine, "keep", signal));
  const silent = lost.filter(({ swarm, damage }) => !swarm && !damage);
  const { connection } = await reach(context, best, signal);
  const addresses = swarmAddresses(
    context.spec.swarm,
    best,
    await readHostFacts(connection, context.deps.clock, signal),
  );
  const named = new Set(context.spec.machines.filter(({ role }) => role === "worker").map(({ name }) => name));
  const workers = [...(await machinesByName(context, signal)).values()].filter(
    ({ name, state }) => named.has(name) && state.kind === "running" && managers.every((one) => one.name !== name),
  );
  const pointing = { machines: workers, manager: addresses.listenAddress, timeoutMs: readingDeadlineMs };
  const release = await pointWorkers(context, pointing, signal);
  await keepOff(work, new Set(silent.map(({ name }) => name)), signal);
  await results.phase(best.name, "join", () => startAlone(context, best, addresses, signal));
  // Those that answered have lost its state; the others bring it back when they are switched on.
  const outdated = silent.flatMap(({ machine }) => machine ?? []);
  if (results.failures.length === 0 && outdated.length > 0)
    await markRebuilt(context, { machine: best, lost: outdated }, signal);
  const others = managers.filter((one) => isSurvivor(one) && one.name !== best.name);
  await Promise.allSettled(
    others.map(
      ({ name, machine }) =>
        machine && results.phase(name, "join", () => untilItFollows(context, { machine, leader: best }, signal)),
    ),
  );
  signal.throwIfAborted();
  return release;
}

/** How often machines are switched off that somebody else keeps switching on. */
const attempts = 5;

/** Switches machines off, until their provider lists none of them as running. */
async function keepOff({ context, results }: Work, names: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    const all = [...(await machinesByName(context, signal)).values()];
    const running = all.filter(({ name, state, given }) => names.has(name) && state.kind === "running" && !given);
    if (running.length === 0) return;
    if (attempt > attempts)
      throw new BeltError(
        "guard.quorum",
        `${compressNames(running.map(({ name }) => name))} must stay off during the recovery, but came back on after each of ${attempts} stops`,
        {
          hint: "Find and disable whatever restarts machines, then run the same command again.",
        },
      );
    for (const machine of running)
      await results.phase(machine.name, "power", () => applyPower(context, "stop", { machine }, signal));
  }
}

/** Makes a manager the only one of its swarm. The same machine may have another address than before. */
export async function startAlone(
  context: ClusterContext,
  machine: Machine,
  addresses: ManagerAddresses,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const session = await reach(context, machine, signal);
  const { connection, engine } = session;
  const unlockKeys = await context.unlockKeys.read();
  const { rootFolder, swarm } = await readMembership(session, signal);
  const isExpired = async (inner: AbortSignal) => (await expiredAs(context, machine, inner)) !== undefined;
  const renews = !swarm.isManager && (await isExpired(signal));
  if (renews) await requireRoomToRestart(connection, signal);
  await context.journal.around("init", machine.name, async () => {
    const isLocked = unlockKeys.length > 0 && (await openNodeKey(connection, { rootFolder, unlockKeys }, signal));
    if (renews) await restartOutsideSwarm(connection, signal);
    // A locked engine cannot start the swarm alone, and being unlocked would not end without other managers.
    else if (swarm.state === "locked") await restartIdleEngine(context, session, ", which is locked", signal);
    await engine.swarm.startAlone({ ...addresses, autolock: context.spec.swarm.autolock ?? isLocked }, signal);
    if (renews)
      await until(
        context,
        `${machine.name} got no new certificate`,
        signal,
        async (inner) => !(await isExpired(inner)),
      );
    if (swarm.state === "locked" || swarm.state === "pending") await restartIfDeaf(context, machine, signal);
  });
  return { effect: "changed", detail: "is the only manager now" };
}

/** An engine that started without a leader may not set up gossip when it becomes one. It ran no tasks until now. */
async function restartIfDeaf(context: ClusterContext, machine: Machine, signal: AbortSignal): Promise<void> {
  // The rebuild goes on without an answer: the manager's last check asks again.
  const error = await managerPortError(context, machine, signal).catch(() => signal.throwIfAborted());
  if (!error) return;
  const { connection, engine } = await reach(context, machine, signal);
  await holdUnlockKey(context, { machine }, signal);
  await restartIdleEngine(context, { connection, engine }, `: ${error.message}`, signal);
  await unlockAgain(context, engine, signal);
  await until(context, `${machine.name} did not become the leader again`, signal, (inner) => canLead(engine, inner));
}

/** How long a manager may take to learn that the swarm was rebuilt, and to join it, in milliseconds. */
const followMs = 120_000;

/**
 * Waits until a manager that survived has joined the rebuilt swarm. The leader tells it that it was removed, and it joins again by
 * itself. With autolock, it is locked in between, even if it was not before.
 */
export async function untilItFollows(
  context: ClusterContext,
  { machine, leader }: { readonly machine: Machine; readonly leader: Machine },
  signal: AbortSignal,
): Promise<PhaseResult> {
  const { connection, engine } = await reach(context, machine, signal);
  let isLed = false;
  const follows = async (inner: AbortSignal): Promise<boolean> => {
    await unlockAgain(context, engine, inner);
    if (await canLead(engine, inner)) return true;
    // It only tries the manager that it once joined through. If that one is lost, the engine gives up.
    if (isLed || (await engine.info(inner)).swarm.state !== "error") return false;
    const former = await lostAddresses(context, leader, inner);
    await redirectManagers(connection, { former: former.lost, to: former.leader }, inner);
    isLed = true;
    return false;
  };
  try {
    await until(context, `${machine.name} did not join the rebuilt swarm`, signal, follows, { ms: followMs });
  } finally {
    if (isLed) await endRedirection(connection, signal);
  }
  return { effect: "changed", detail: "joined the rebuilt swarm" };
}

/** The addresses of the leader and of all managers without a vote. */
async function lostAddresses(
  context: ClusterContext,
  machine: Machine,
  signal: AbortSignal,
): Promise<{ readonly leader: string; readonly lost: readonly string[] }> {
  const { engine } = await reach(context, machine, signal);
  const { swarm } = await engine.info(signal);
  const managers = (await engine.nodes.list(signal)).filter(({ role }) => role === "manager");
  const own = managers.find(({ id }) => id === swarm.nodeId);
  const lost = managers.filter(({ manager }) => manager === undefined).map(({ address }) => address);
  return { leader: hostIn(own?.manager?.address ?? ""), lost };
}

/** Like a node that leaves, the engine then removes the containers of its tasks. Their volumes stay. */
const wipeScript = `${findRoot}
systemctl stop docker.socket docker.service
systemctl reset-failed docker.socket docker.service 2>/dev/null
cd "$root" || exit 1
if [ "$1" = remove ]; then rm -rf swarm || exit 1
elif [ -d swarm ]; then mv swarm "swarm.aside-$(date +%s)" || exit 1; fi
${removeStrayLinks}
systemctl start docker.socket
systemctl start docker.service || exit 1
docker ps -aq --filter label=com.docker.swarm.node.id | xargs -r docker rm -f >/dev/null 2>&1
true`;

/**
 * Takes the swarm's state away from an engine, and starts the engine again outside of any swarm.
 *
 * @param how `keep` leaves the state beside its folder: it may be the only copy of what other managers lost. `remove` frees its 125
 *   MB, without which a full disk has no room to join again.
 * @throws BeltError `ssh.command-failed`
 */
export async function wipeSwarmState(
  context: ClusterContext,
  machine: Machine,
  how: "keep" | "remove",
  signal: AbortSignal,
): Promise<PhaseResult> {
  const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
  const script = { title: "take the swarm's state away", text: wipeScript, args: [how], deadlineMs: 180_000 };
  await context.journal.around("leave", machine.name, () => mustRunScript(connection, script, signal));
  return { effect: "changed", detail: `its swarm state was ${how === "keep" ? "set aside" : "removed"}` };
}
