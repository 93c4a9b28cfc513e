import { type ClusterContext, emit, machinesByName, providerNames } from "../../core/context.ts";
import type { HostReading } from "../../core/hosts/read-ahead.ts";
import { settingsDrift, withRestarts } from "../../core/hosts/settings-drift.ts";
import { inspectShared } from "../../core/machines/provider-resources.ts";
import { queryDoubtful } from "../../core/observe/identity.ts";
import { leaderAmong } from "../../core/observe/leader.ts";
import { observe, observedFrom } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { isDead, looseNodes } from "../../core/plan/findings.ts";
import { destructive } from "../../core/plan/plan.ts";
import { disruptionsIn, type Proposal, propose, type Selection } from "../../core/plan/proposal.ts";
import { type Approval, requireApproved } from "../../core/run/approval.ts";
import { checkSwarmLock } from "../../core/run/check-swarm-lock.ts";
import { conclude, upCommand } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import { stoppedInstead } from "../../core/run/stopped-instead.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Outcome, Saving } from "../../state/result.ts";
import { machineOf } from "../../swarm/identity.ts";
import { mayPass } from "../../swarm/managers.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { learnSwarm } from "../membership/swarm-settings.ts";
import { wayBackAfter } from "../rollout/history.ts";
import { diagnoseFailures } from "./diagnose-failures.ts";
import { execute } from "./execute.ts";
import { enforcePreflight } from "./preflight.ts";

/** What a plan read a moment ago. It serves a run without changes; no change is ever planned from it. */
export interface RecentReads {
  readonly machines?: ReadonlyMap<string, Machine>;
  /** What the hosts answered, by machine id. */
  readonly readings: ReadonlyMap<string, HostReading> | undefined;
}

/** What `up` gets under the lock. */
interface Applying extends Approval, Selection, Saving {
  readonly recent?: RecentReads | undefined;
}

/**
 * Applies the cluster file, or the selected part of it.
 *
 * @throws BeltError before anything is done: `guard.changed` if more would change than was approved, and whatever the preflight
 *   checks refuse.
 */
export async function up(context: ClusterContext, options: Applying, signal: AbortSignal): Promise<Outcome> {
  const results = new RunResults(context, stoppedInstead(context, signal));
  const machines = await applyFile(context, options, results, signal);
  await diagnoseFailures(context, results, signal);
  const { journal } = context;
  const isRolling = journal.state.rollouts.last?.fence !== journal.earlierRollouts.last?.fence;
  const whole = `${upCommand(context)}${options.allowRemove && !options.only ? " --allow-remove" : ""}`;
  const outcome = conclude(context, results, machines, options.only && isRolling ? "belt rollout resume" : whole);
  return { ...outcome, back: wayBackAfter(outcome.failures, journal) };
}

/** Does the work of {@link up} as a part of another command. Resolves with the machines that were brought up. */
export async function applyFile(
  context: ClusterContext,
  { only, onlyAdds, recent, save, ...approval }: Applying,
  results: RunResults,
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const { proposal, readings } = await observeAndPlan(context, { only, onlyAdds, recent, approval }, signal);
  const { actions, guard } = disruptionsIn(context.spec, proposal);
  requireApproved(approval, actions, guard);
  await enforcePreflight({ ...proposal, context, approval }, signal);
  await requireGone(context, proposal, signal);
  return (await execute(context, proposal, { approval, results, readings, only, save }, signal)).running;
}

/** How long the swarm may take to see that a node is down, in milliseconds: three heartbeats, and twice that after an election. */
const downWithinMs = 45_000;

/** A provider's list may lack a machine that runs. None is made anew while its node answers. @throws BeltError `guard.unseen` */
async function requireGone(
  context: ClusterContext,
  { changes, observed }: Proposal,
  signal: AbortSignal,
): Promise<void> {
  const made = new Set(
    changes.flatMap(({ action, adopts, machine }) => (action === "create" && !adopts ? machine : [])),
  );
  let alive = looseNodes(observed).filter(
    (node) => made.has(node.hostname) && machineOf(node) && node.status === "ready" && !isDead(node, observed),
  );
  if (alive.length === 0) return;
  const names = () => compressNames(alive.map(({ hostname }) => hostname));
  emit(context, {
    event: "note",
    message: `the provider does not list ${names()}; waiting until the swarm sees that too`,
  });
  const { engine } = await leaderAmong(context, machinesIn(observed), signal);
  const wait = { ms: downWithinMs, everyMs: 500, what: "no manager has answered", retryIf: mayPass };
  const isDown = await poll(context.deps, wait, signal, async (inner) => {
    const ready = new Set((await engine.nodes.list(inner)).flatMap(({ id, status }) => (status === "ready" ? id : [])));
    alive = alive.filter(({ id }) => ready.has(id));
    return alive.length === 0;
  });
  if (isDown) return;
  throw new BeltError(
    "guard.unseen",
    `the provider does not list ${names()}, but the swarm still hears from there; nothing was done`,
    {
      hint: `Check the account and region, and try again later. To make a second machine anyway: belt docker node rm --force ${alive.map(({ id }) => id).join(" ")}`,
    },
  );
}

interface Planning extends Selection, Pick<Applying, "recent"> {
  readonly approval: Approval;
  /** Whether to wait for a manager through an election. */
  readonly waits?: boolean;
}

/** Plans from the state under the lock. It takes the cheapest observation that is good enough for the changes that it finds. */
async function observeAndPlan(
  context: ClusterContext,
  planning: Planning,
  signal: AbortSignal,
): Promise<{ readonly proposal: Proposal; readonly readings: RecentReads["readings"] }> {
  const { only, recent, approval, waits = only !== undefined } = planning;
  const seen = waits ? await observe(context, true, signal) : await observeBriefly(context, recent, signal);
  const hasShared = only?.some(({ machine }) => providerNames(context.spec).includes(machine)) ?? true;
  // An approved plan also has the restarts that only an inspection finds.
  const approved = (approval.actions ?? []).flatMap(({ action, name, id }) =>
    action === "restart-engine" && machinesIn(seen).get(name)?.id === id ? [[name, "engine"] as const] : [],
  );
  const observed: Observed = {
    ...seen,
    settings: withRestarts(await settingsDrift(context, seen), approved),
    // The first machine brings the shared resources with it.
    shared: hasShared && seen.machines.some(({ machine }) => machine) ? await inspectShared(context, signal) : [],
    // Whoever approved a plan has seen the requirements with it.
    ...(approval.actions && { requirements: [] }),
  };
  const proposal = propose(context.spec, observed, planning);
  if (recent && (proposal.changes.length > 0 || seen.trouble))
    return await observeAndPlan(context, { ...planning, recent: undefined }, signal);
  // Only a manager can tell whether tasks keep data on machines that are to go.
  if (!waits && !seen.nodes && approval.allowRemove && destructive(proposal.changes).length > 0)
    return await observeAndPlan(context, { ...planning, waits: true }, signal);
  return { proposal, readings: recent?.readings };
}

/** Gives the managers only a few seconds, because this run may be what repairs them. A new cluster's are not asked at all. */
async function observeBriefly(
  context: ClusterContext,
  recent: RecentReads | undefined,
  signal: AbortSignal,
): Promise<Observed> {
  const machines = recent?.machines ?? (await machinesByName(context, signal));
  const answer = await checkSwarmLock(context, machines, signal);
  const swarm = await learnSwarm(context, { machines, answer }, signal);
  const nodes = answer?.kind === "answered" ? answer.nodes : undefined;
  const words = nodes && (await queryDoubtful(context, [...machines.values()], nodes, signal));
  return {
    ...(await observedFrom(context, machines, { nodes, words })),
    ...(answer?.kind === "none" && { swarmError: answer.why, trouble: answer.trouble }),
    swarm,
    swarmKnown: context.journal.state.swarmId !== undefined,
  };
}
