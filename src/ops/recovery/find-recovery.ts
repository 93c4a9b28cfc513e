import type { LiveCluster } from "../../core/context.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { nodeName } from "../../core/plan/findings.ts";
import { refuseUnseen } from "../../core/plan/missing-machines.ts";
import { howToStartSwarm } from "../../core/plan/no-swarm.ts";
import { isRebuild, refuseHalfRestored } from "../../core/run/interrupted.ts";
import { isAlive, membersOf } from "../../swarm/members.ts";
import { faultToleranceOf } from "../../swarm/quorum.ts";
import { BeltError } from "../../util/errors.ts";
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
import { desiredManagers, repairSwarm } from "./repair.ts";

/** A way back, and what it was found from. */
export interface Found {
  readonly recovery: Recovery;
  /** The managers, if the swarm has no leader. */
  readonly managers: readonly ManagerProbe[];
}

/** How long managers that form a majority may take to elect a leader: on a busy host, almost a minute after a start. */
const electionMs = 120_000;

/**
 * Looks at what is left of a cluster and finds the way back. Changes nothing.
 *
 * @throws BeltError `usage.no-cluster` if there never was a swarm, `usage.invalid` if what was given up is no manager,
 *   `guard.unseen`, `swarm.no-leader`, `guard.quorum`.
 */
export async function findRecovery(
  context: LiveCluster,
  givenUp: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<Found> {
  const { clock } = context.deps;
  refuseHalfRestored(context.journal.state, context.spec.name);
  const { plugin } = await context.fleet.open(context.spec.provider);
  const ofFile = names(context, new Set());
  for (const end = clock.elapsed() + electionMs; ; await clock.sleep(1000, signal)) {
    const observed = await observe(context, true, signal, readingDeadlineMs);
    refuseUnseen(context.spec, context.journal.state, { listed: machinesIn(observed).size, plugin });
    // A leader that has just lost the majority still answers, for some seconds.
    if (observed.nodes && faultToleranceOf(membersOf(observed.nodes)) >= 0) {
      requireManagers(givenUp, [...ofFile, ...managersIn(observed)]);
      const sights = await inspectDesired(context, observed, givenUp, signal);
      const isLate = sights.some((sight) => hasStopped(sight) && isListed(observed, sight.name));
      if (isLate && clock.elapsed() < end) continue; // the others call it reachable for some seconds more
      return { recovery: repairOf(context, observed, { givenUp, sights }), managers: [] };
    }
    if (observed.swarmKnown !== true)
      throw new BeltError("usage.no-cluster", `${context.spec.name} has no swarm to recover`, {
        hint: howToStartSwarm(observed),
      });
    const seen = await inspectManagers(context, machinesIn(observed), signal);
    const managers = withOutdated(seen, context.journal.state, givenUp);
    requireManagers(givenUp, [...ofFile, ...managers.flatMap(({ name, isStranger }) => (isStranger ? [] : [name]))]);
    if (observed.trouble?.kind === "outdated" && givenUp.has(observed.trouble.current))
      return { managers, recovery: recoverQuorum({ managers, givenUp, wanted: ofFile, goesBack: true }) };
    const votes = managers.filter(({ isOutdated }) => !isOutdated);
    const alive = votes.filter((one) => one.swarm?.isManager && !hasLostLog(one));
    // An engine that has just started does not know yet that it is a manager.
    const isStarting = managers.some(({ swarm }) => swarm?.state === "pending" && !swarm.isManager);
    if (alive.length * 2 <= votes.length && !(isStarting && clock.elapsed() < end))
      return fromSound(await withDamage(context, managers, signal), givenUp, ofFile);
    if (clock.elapsed() >= end) throw cutOff(alive);
  }
}

function fromSound(managers: readonly ManagerProbe[], givenUp: ReadonlySet<string>, wanted: readonly string[]): Found {
  return { managers, recovery: recoverQuorum({ managers, givenUp, wanted }) };
}

/** What the managers that are wanted say of themselves. */
async function inspectDesired(
  context: LiveCluster,
  observed: Observed,
  givenUp: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<readonly ManagerProbe[]> {
  const wanted = new Set(names(context, givenUp));
  const machines = [...machinesIn(observed)].filter(([name]) => wanted.has(name));
  return machines.length === 0 ? [] : await inspectManagers(context, new Map(machines), signal);
}

/** Whether the others list a machine as a manager that they reach. */
function isListed({ machines }: Observed, name: string): boolean {
  return machines.some((view) => view.name === name && view.node !== undefined && isAlive(view.node));
}

function repairOf(
  context: LiveCluster,
  observed: Observed,
  { givenUp, sights }: { readonly givenUp: ReadonlySet<string>; readonly sights: readonly ManagerProbe[] },
): Recovery {
  const unwell = sights.filter(({ name }) => !isListed(observed, name));
  const damaged = unwell.flatMap((sight) => {
    const why = damageOf(sight);
    return why === undefined ? [] : [[sight.name, why] as const];
  });
  const locked = unwell.filter(isLocked).map(({ name }) => name);
  const isRebuilt = context.journal.state.open.some(isRebuild);
  return repairSwarm(context.spec, observed, { givenUp, damaged: new Map(damaged), locked, isRebuilt });
}

/** What is wrong with a manager's swarm state. An engine may report it; with a damaged Raft log it does not even start. */
function damageOf(sight: ManagerProbe): string | undefined {
  const { swarm } = sight;
  if (hasLostLog(sight)) return "has lost its Raft log";
  if (sight.isExpired) return "has an expired swarm certificate";
  if (sight.damage) return `cannot use its swarm state: ${sight.damage}`;
  if (swarm?.state === "error") return `cannot use its swarm state: ${swarm.error}`;
  return hasStopped(sight) ? "runs, but its engine does not" : undefined;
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

function cutOff(alive: readonly ManagerProbe[]): BeltError {
  const who = alive.map(({ name }) => name).join(", ");
  return new BeltError("swarm.no-leader", `${who} run, but cannot agree on a leader`, {
    hint: "They probably cannot reach each other. Check the network between them, and TCP port 2377; then run the same command again.",
  });
}
