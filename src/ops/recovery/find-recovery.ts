import { answerDeadlineMs, type LiveCluster } from "../../core/context.ts";
import { onMachines } from "../../core/hosts/on-machines.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { nodeName } from "../../core/plan/findings.ts";
import { refuseUnseen } from "../../core/plan/missing-machines.ts";
import { hasMoved } from "../../core/plan/moved-managers.ts";
import { howToStartSwarm } from "../../core/plan/no-swarm.ts";
import { isRebuild, refuseHalfRestored } from "../../core/run/interrupted.ts";
import { isAlive, membersOf, missedAfterMs } from "../../swarm/members.ts";
import { faultToleranceOf } from "../../swarm/quorum.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { belt } from "../../util/finding.ts";
import { secondSwarm } from "../membership/mark-rebuilt.ts";
import { inspectManagers, withDamage } from "./inspect.ts";
import {
  hasLostLog,
  isLocked,
  type ManagerProbe,
  type Recovery,
  recoverQuorum,
  requireManagers,
  withOutdated,
} from "./plan.ts";
import { type Move, planMove } from "./plan-move.ts";
import { desiredManagers, repairSwarm } from "./repair.ts";

/** A way back, and what it was found from. */
export interface Found {
  readonly recovery: Recovery;
  /** The managers, if the swarm has no leader. */
  readonly managers: readonly ManagerProbe[];
  /** Set if the swarm was renumbered. */
  readonly move?: Move;
  /** What it was planned from. */
  readonly observed: Observed;
}

/** How long managers that form a majority may take to elect a leader: on a busy host, almost a minute after a start. */
const electionMs = 120_000;

/**
 * Inspects what is left of a cluster and finds the way back. Changes nothing.
 *
 * @throws BeltError `usage.no-cluster` if there never was a swarm, `usage.invalid` if what was given up is no manager,
 *   `guard.unseen`, `swarm.no-leader`, `guard.quorum`.
 */
export async function findRecovery(
  context: LiveCluster,
  givenUp: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<Found> {
  const { state } = context.journal;
  refuseHalfRestored(state, context.spec.name);
  const { plugin } = await context.fleet.open(context.spec.provider);
  const ofFile = names(context, new Set());
  let observed = await observe(context, false, signal);
  refuseUnseen(context.spec, state, { listed: machinesIn(observed).size, plugin });

  const inspect = async (): Promise<readonly ManagerProbe[]> => {
    const managers = withOutdated(
      await inspectManagers(context, machinesIn(observed), signal),
      context.journal.state,
      givenUp,
    );
    requireManagers(givenUp, [...ofFile, ...managers.flatMap(({ name, isUnmanaged }) => (isUnmanaged ? [] : [name]))]);
    return managers;
  };
  const found = (recovery: Recovery, managers: readonly ManagerProbe[]): Found => {
    const ids = new Map([...machinesIn(observed)].map(([name, { id }]) => [name, { id }]));
    return {
      managers,
      observed,
      recovery: { ...recovery, steps: recovery.steps.map((step) => ({ ...step, ...ids.get(step.name) })) },
    };
  };
  const withoutQuorum = async (probes: readonly ManagerProbe[]): Promise<Found> => {
    const managers = await withDamage(context, probes, signal);
    return found(recoverQuorum({ managers, givenUp, desired: ofFile }), managers);
  };

  // The swarm is not asked what the provider has told: the question would wait for the dead leader, and hold up the survivor.
  if (isMostlyOff(context, observed)) {
    const managers = await inspect();
    if (votersIn(managers).length > 0 && !canElect(managers) && !isStarting(managers))
      return await withoutQuorum(managers);
  }
  let managers: readonly ManagerProbe[] = [];
  let unsettled: Found | undefined;
  const { clock } = context.deps;
  let missedSinceMs: number | undefined;
  const wait = { ms: electionMs, everyMs: 1000, what: "the managers' state is still changing" };
  const settled = await poll(context.deps, wait, signal, async () => {
    // A reading does not get to promoted workers while the file's managers hang.
    const hasPromoted = canElect(managers) && votersIn(managers).every(({ name }) => !ofFile.includes(name));
    observed = await observe(context, true, signal, hasPromoted ? undefined : readingDeadlineMs);
    unsettled = undefined;
    const moving = await planMove(context, observed, givenUp, signal);
    if (moving) {
      requireManagers(givenUp, [...ofFile, ...managersIn(observed)]);
      return { ...found(moving.recovery, []), move: moving.move };
    }
    // A leader that has just lost the majority still answers, for some seconds.
    if (observed.nodes && faultToleranceOf(membersOf(observed.nodes)) >= 0) {
      requireManagers(givenUp, [...ofFile, ...managersIn(observed)]);
      const machines = observed.machines.filter(({ name }) => !givenUp.has(name));
      const refusal = await secondSwarm(context, { ...observed, machines }, signal);
      if (refusal) throw refusal;
      const probes = await inspectDesired(context, observed, givenUp, signal);
      unsettled = found(repairOf(context, observed, { givenUp, probes }), []);
      // A manager that has just started votes some seconds before its node is ready.
      missedSinceMs = probes.some((probe) => isMissed(observed, probe))
        ? (missedSinceMs ?? clock.elapsed())
        : undefined;
      if (missedSinceMs !== undefined && clock.elapsed() - missedSinceMs < missedAfterMs) return false;
      // The others call a manager reachable for some seconds after its engine has stopped.
      return !probes.some((probe) => hasStopped(probe) && isListed(observed, probe.name)) && unsettled;
    }
    if (observed.swarmKnown !== true)
      throw new BeltError("usage.no-cluster", `${context.spec.name} has no swarm to recover`, {
        hint: howToStartSwarm(observed),
      });
    managers = await inspect();
    if (observed.trouble?.kind === "outdated" && givenUp.has(observed.trouble.current))
      return found(recoverQuorum({ managers, givenUp, desired: ofFile, goesBack: true }), managers);
    return !canElect(managers) && !isStarting(managers) && (await withoutQuorum(managers));
  });
  const result = settled ?? unsettled;
  if (result) return result;
  if (!canElect(managers)) return await withoutQuorum(managers);
  const missed = managers.find((probe) => isMissed(observed, probe));
  throw missed ? voteNeeded(missed) : cutOff(votersIn(managers));
}

/** Whether the provider lists too few of the file's managers as running for a majority, in a swarm that is not being rebuilt. */
function isMostlyOff({ journal: { state } }: LiveCluster, { machines, swarmKnown }: Observed): boolean {
  if (!swarmKnown || state.open.some(isRebuild) || (state.rebuilt?.outdated.size ?? 0) > 0) return false;
  const managers = machines.filter(({ role }) => role === "manager");
  if (managers.some(({ machine }) => hasMoved(machine))) return false;
  return managers.filter(({ machine }) => machine?.state.kind === "running").length * 2 <= managers.length;
}

/** The managers that run with the current swarm's log. */
function votersIn(managers: readonly ManagerProbe[]): readonly ManagerProbe[] {
  return managers.filter((one) => !one.isOutdated && one.swarm?.isManager && !hasLostLog(one));
}

function canElect(managers: readonly ManagerProbe[]): boolean {
  return votersIn(managers).length * 2 > managers.filter(({ isOutdated }) => !isOutdated).length;
}

/** An engine that has just started does not know yet that it is a manager. */
function isStarting(managers: readonly ManagerProbe[]): boolean {
  return managers.some(({ swarm }) => swarm?.state === "pending" && !swarm.isManager);
}

/** What the desired managers report of themselves. */
async function inspectDesired(
  context: LiveCluster,
  observed: Observed,
  givenUp: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<readonly ManagerProbe[]> {
  const desired = new Set(names(context, givenUp));
  const machines = [...machinesIn(observed)].filter(([name]) => desired.has(name));
  if (machines.length === 0) return [];
  // Nothing is restarted for its silence here, so one that the leader does not reach either gets only the usual time to answer.
  const asked = await Promise.all(
    machines.map(async ([name, machine]) => {
      if (machine.state.kind !== "running" || isListed(observed, name)) return [[name, machine] as const];
      const connection = await context.sessions.connect(machine, answerDeadlineMs, signal).catch(() => undefined);
      return connection ? [[name, machine] as const] : [];
    }),
  );
  signal.throwIfAborted();
  return await inspectManagers(context, new Map(asked.flat()), signal);
}

/** Whether the others list a machine as a manager that they reach. */
function isListed({ machines }: Observed, name: string): boolean {
  return machines.some((view) => view.name === name && view.node !== undefined && isAlive(view.node));
}

/** Whether a manager works and votes, although its node is listed as down. */
function isMissed({ machines }: Observed, probe: ManagerProbe): boolean {
  const node = machines.find(({ name }) => name === probe.name)?.node;
  const votes = probe.swarm?.state === "active" && node?.manager?.reachability === "reachable";
  return votes && node.status === "down" && damageOf(probe) === undefined;
}

function repairOf(
  context: LiveCluster,
  observed: Observed,
  { givenUp, probes }: { readonly givenUp: ReadonlySet<string>; readonly probes: readonly ManagerProbe[] },
): Recovery {
  const unwell = probes.filter(({ name }) => !isListed(observed, name));
  const damaged = unwell.flatMap((probe) => {
    const why = damageOf(probe);
    return why === undefined ? [] : [[probe.name, why] as const];
  });
  const locked = unwell.filter(isLocked).map(({ name }) => name);
  const missed = unwell.filter((probe) => isMissed(observed, probe)).map(({ name }) => name);
  const isRebuilt = context.journal.state.open.some(isRebuild);
  return repairSwarm(context.spec, observed, { givenUp, damaged: new Map(damaged), locked, missed, isRebuilt });
}

/** What is wrong with a manager's swarm state. An engine may report it; with a damaged Raft log it does not even start. */
function damageOf(probe: ManagerProbe): string | undefined {
  const { swarm } = probe;
  if (hasLostLog(probe)) return "has lost its Raft log";
  if (probe.isExpired) return "has an expired swarm certificate";
  if (probe.damage) return `cannot use its swarm state: ${probe.damage}`;
  if (swarm?.state === "error") return `cannot use its swarm state: ${swarm.error}`;
  return hasStopped(probe) ? "is up, but its Docker Engine is not running" : undefined;
}

/** Whether a host runs without its engine. */
function hasStopped({ answers, swarm }: ManagerProbe): boolean {
  return answers && !swarm;
}

function names({ spec }: LiveCluster, givenUp: ReadonlySet<string>): readonly string[] {
  return desiredManagers(spec, givenUp).map(({ name }) => name);
}

/** The names of the nodes that are managers, or were before the swarm was rebuilt. */
function managersIn(observed: Observed): readonly string[] {
  const { nodes = [] } = observed;
  return nodes.filter(({ role }) => role === "manager").map((node) => nodeName(node, observed));
}

function voteNeeded({ name }: ManagerProbe): BeltError {
  const fix = onMachines([name], "systemctl", "restart", "docker").and(belt("recover"));
  const message = `the managers list ${name} as down although it votes, and a restart of its engine would interrupt the quorum`;
  return new BeltError("swarm.no-leader", message, {
    hint: `If the swarm may be without a leader until that engine is back: ${fix}`,
  });
}

function cutOff(alive: readonly ManagerProbe[]): BeltError {
  const who = alive.map(({ name }) => name).join(", ");
  return new BeltError("swarm.no-leader", `the managers ${who} are running, but cannot elect a leader`, {
    hint: "They probably cannot reach each other. Check the network between them, and TCP port 2377; then run the same command again.",
  });
}
