import { type ClusterContext, emit, machinesByName, providerNames } from "../../core/context.ts";
import type { HostReading } from "../../core/hosts/read-ahead.ts";
import { settingsDrift, withRestarts } from "../../core/hosts/settings-drift.ts";
import { queryDoubtful } from "../../core/observe/identity.ts";
import { leaderAmong } from "../../core/observe/leader.ts";
import { observe, observedFrom } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { isDead, looseNodes } from "../../core/plan/findings.ts";
import { destructive } from "../../core/plan/plan.ts";
import { disruptionsIn, type Proposal, propose, resourceKeys, type Selection } from "../../core/plan/proposal.ts";
import { type Approval, requireApproved } from "../../core/run/approval.ts";
import { checkSwarmLock } from "../../core/run/check-swarm-lock.ts";
import { conclude, upCommand } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import { stoppedInstead } from "../../core/run/stopped-instead.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Outcome, Saving } from "../../state/result.ts";
import { machineOf } from "../../swarm/identity.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isTransient } from "../../swarm/managers.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { recordFileEdits } from "../access/file-keys.ts";
import { editsKeys } from "../access/plan-access.ts";
import { learnSwarm } from "../membership/swarm-settings.ts";
import { wayBackAfter } from "../rollout/history.ts";
import { diagnoseFailures } from "./diagnose-failures.ts";
import { execute } from "./execute.ts";
import { driftWithFileSystems } from "./file-systems.ts";
import { lossIn } from "./lost-data.ts";
import { enforcePreflight } from "./preflight.ts";

/** The reads of a plan that was just shown. A run without changes reuses them; a run with changes observes again. */
export interface RecentReads {
  readonly machines?: ReadonlyMap<string, Machine>;
  /** The result of inspecting each host, by machine id. */
  readonly readings: ReadonlyMap<string, HostReading> | undefined;
}

/** The options of `up`, which runs while the cluster's lock is held. */
interface UpOptions extends Approval, Selection, Saving {
  readonly recent?: RecentReads | undefined;
  /** Whether services wait for data that was lost with a machine. A watcher and a restore see to that themselves. */
  readonly guardsLostData?: boolean;
  /** Whether edits of `ssh.authorizedKeys` are applied. A watcher's folder has none. */
  readonly appliesKeys?: boolean;
}

/**
 * Applies the cluster file, or the selected part of it.
 *
 * @throws BeltError before anything is done: `guard.changed` if more would change than was approved, and whatever the preflight
 *   checks refuse.
 */
export async function up(context: ClusterContext, options: UpOptions, signal: AbortSignal): Promise<Outcome> {
  const results = new RunResults(context, stoppedInstead(context, signal));
  const machines = await applyFile(context, { ...options, guardsLostData: true }, results, signal);
  await diagnoseFailures(context, results, signal);
  const { journal } = context;
  const isRolling = journal.state.rollouts.last?.fence !== journal.earlierRollouts.last?.fence;
  const upAgain = `${upCommand(context)}${options.allowRemove && !options.only ? " --allow-remove" : ""}`;
  const outcome = conclude(context, results, machines, options.only && isRolling ? "belt rollout resume" : upAgain);
  return { ...outcome, back: wayBackAfter(outcome.failures, journal) };
}

/** Does the work of {@link up} as a part of another command. Resolves with the machines that were brought up. */
export async function applyFile(
  context: ClusterContext,
  { only, onlyAdds, recent, save: saveFile, guardsLostData, appliesKeys, ...approval }: UpOptions,
  results: RunResults,
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const { proposal, readings } = await observeAndPlan(context, { only, onlyAdds, recent, approval }, signal);
  const { actions, guard } = disruptionsIn(context.spec, proposal);
  requireApproved(approval, actions, guard);
  await enforcePreflight({ ...proposal, context, approval }, signal);
  await requireNodesDown(context, proposal, signal);
  await requireAuthority(context, proposal, !only && !onlyAdds);
  const loss = guardsLostData ? await lossIn(context, proposal, signal) : undefined;
  await loss?.halt();
  const save = async (): Promise<void> => {
    await saveFile();
    const { nodes, swarmKnown } = proposal.observed;
    if (appliesKeys && editsKeys({ only })) await recordFileEdits(context, nodes !== undefined || !swarmKnown);
  };
  const { running } = await execute(context, proposal, { approval, results, readings, only, save }, signal);
  if (loss) emit(context, { event: "note", message: `${loss.message}. To go on: ${loss.command}` });
  return running;
}

/** Replaces a lost CA only in a run over all machines, which leaves no engine behind with it. @throws BeltError `state.lost` */
async function requireAuthority(context: ClusterContext, { changes }: Proposal, isWhole: boolean): Promise<void> {
  if (isWhole && (await context.keyring.replaceLostAuthority()))
    emit(context, { event: "note", message: "the CA was missing, so belt made a new one; old clients stop working" });
  const lost = await context.keyring.lostAuthority();
  if (lost && (isWhole || changes.some(({ action }) => action === "create"))) throw lost;
}

/** How long the swarm may take to mark a node as down, in milliseconds: three heartbeats, and twice that after an election. */
const downWithinMs = 45_000;

/**
 * Refuses to recreate a machine while its node is still ready: a provider's list can omit a machine that is running.
 *
 * @throws BeltError `guard.unseen`
 */
async function requireNodesDown(
  context: ClusterContext,
  { changes, observed }: Proposal,
  signal: AbortSignal,
): Promise<void> {
  const toCreate = new Set(
    changes.flatMap(({ action, adopts, machine }) => (action === "create" && !adopts ? machine : [])),
  );
  let stillReady = looseNodes(observed).filter(
    (node) =>
      toCreate.has(machineNameOf(node)) && machineOf(node) && node.status === "ready" && !isDead(node, observed),
  );
  if (stillReady.length === 0) return;
  const names = () => compressNames(stillReady.map(machineNameOf));
  emit(context, {
    event: "note",
    message: `the provider does not list ${names()}; waiting for the swarm to report the same machines as down`,
  });
  const { managers } = await leaderAmong(context, machinesIn(observed), signal);
  const wait = {
    ms: downWithinMs,
    everyMs: 500,
    what: () => `the swarm still lists ${names()} as ready`,
    retryIf: isTransient,
  };
  const isDown = await poll(context.deps, wait, signal, async (inner) => {
    const ready = new Set(
      (await managers.nodes.list(inner)).flatMap(({ id, status }) => (status === "ready" ? id : [])),
    );
    stillReady = stillReady.filter(({ id }) => ready.has(id));
    return stillReady.length === 0;
  });
  if (isDown) return;
  throw new BeltError(
    "guard.unseen",
    `the provider does not list ${names()}, but the swarm still reports ${stillReady.length === 1 ? "that node" : "those nodes"} as ready; nothing was done`,
    {
      hint: `Check the provider account and region, and try again later. To create a second machine anyway: belt docker node rm --force ${stillReady.map(({ id }) => id).join(" ")}`,
    },
  );
}

interface PlanOptions extends Selection, Pick<UpOptions, "recent"> {
  readonly approval: Approval;
  /** Whether to wait for a leader election to finish. */
  readonly waits?: boolean;
}

/** Observes the cluster and plans the changes. Starts with a quick observation, and repeats it in full if the changes require that. */
async function observeAndPlan(
  context: ClusterContext,
  planning: PlanOptions,
  signal: AbortSignal,
): Promise<{ readonly proposal: Proposal; readonly readings: RecentReads["readings"] }> {
  const { only, recent, approval, waits = only !== undefined } = planning;
  const seen = waits ? await observe(context, true, signal) : await observeBriefly(context, recent, signal);
  const owners = [...providerNames(context.spec), ...resourceKeys];
  const hasResources = only?.some(({ machine }) => owners.includes(machine)) ?? true;
  // A network and its like are created with the first machine, so an empty cluster has none to inspect.
  const withCommon = seen.machines.some(({ machine }) => machine);
  // Some engine restarts are found only by inspecting hosts, so they are taken from the approved plan.
  const approved = (approval.actions ?? []).flatMap(({ action, name, id }) =>
    action === "restart-engine" && machinesIn(seen).get(name)?.id === id ? [[name, "engine"] as const] : [],
  );
  const observed: Observed = {
    ...seen,
    settings: withRestarts(await settingsDrift(context, seen), approved),
    ...(hasResources ? await driftWithFileSystems(context, seen, { withCommon }, signal) : { shared: [] }),
    // The providers' requirements were already checked and shown with the approved plan.
    ...(approval.actions && { requirements: [] }),
  };
  const proposal = propose(context.spec, observed, planning);
  if (recent && (proposal.changes.length > 0 || seen.trouble))
    return await observeAndPlan(context, { ...planning, recent: undefined }, signal);
  // The data guard needs a manager to tell whether tasks keep data on the machines to remove.
  if (!waits && !seen.nodes && approval.allowRemove && destructive(proposal.changes).length > 0)
    return await observeAndPlan(context, { ...planning, waits: true }, signal);
  return { proposal, readings: recent?.readings };
}

/** Observes with a short timeout for the managers, because this run may be what repairs them. A new cluster has no managers to query. */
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
