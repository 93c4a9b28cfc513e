import { isDeepStrictEqual } from "node:util";
import { variablesIn } from "../../config/read/variables.ts";
import { isNodeSpec } from "../../config/types.ts";
import {
  answerDeadlineMs,
  bootDeadlineMs,
  type ClusterContext,
  emit,
  machinesByName,
  reach,
} from "../../core/context.ts";
import { swarmAddresses } from "../../core/hosts/advertise.ts";
import { recordRunning } from "../../core/hosts/cluster-engine.ts";
import { readHostFacts } from "../../core/hosts/inspect/host-facts.ts";
import { editState } from "../../core/hosts/load-state.ts";
import { hasSecondEngine } from "../../core/hosts/second-engine.ts";
import { openNodeKey, putSwarmState, swarmTraces, usualRoot } from "../../core/hosts/swarm-state.ts";
import { leaderAmong } from "../../core/observe/leader.ts";
import { updateNotes } from "../../core/observe/swarm-notes.ts";
import type { Allowing } from "../../core/plan/known-bad.ts";
import { hasMoved } from "../../core/plan/moved-managers.ts";
import { isRestore } from "../../core/run/interrupted.ts";
import { canLead, until } from "../../core/run/node-wait.ts";
import { conclude } from "../../core/run/outcome.ts";
import { cautious } from "../../core/run/overrides.ts";
import { type PhaseResult, RunResults } from "../../core/run/results.ts";
import { stoppedInstead } from "../../core/run/stopped-instead.ts";
import type { Session } from "../../core/sessions.ts";
import { markAlertsRestored, withdrawShared } from "../../core/shared/record.ts";
import { shareRevision } from "../../core/shared/revision.ts";
import { noVariables } from "../../core/variables.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Backup } from "../../state/bundle.ts";
import type { Outcome } from "../../state/result.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { Engine } from "../../swarm/engine.ts";
import { clusterLabel } from "../../swarm/identity.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames, subject } from "../../util/ranges/ranges.ts";
import { Secret } from "../../util/secret.ts";
import { makeNamed } from "../apply/ad-hoc.ts";
import { applyFile } from "../apply/up.ts";
import { markRebuilt } from "../membership/mark-rebuilt.ts";
import { claimMachines } from "../recovery/claim.ts";
import { forgetLost } from "../recovery/complete-managers.ts";
import { leadWorkers, pointWorkers } from "../recovery/lead-workers.ts";
import { requireManagers } from "../recovery/plan.ts";
import { renewAddress } from "../recovery/renew-address.ts";
import { probeManager, type Watching, watchSwarm } from "../recovery/watch-swarm.ts";
import { upgradeSender } from "../rollout/packages.ts";
import { reportFailing } from "./after-restore.ts";
import { alsoGone, endLostOperators } from "./also-gone.ts";
import { followPins } from "./follow-pins.ts";
import { managersOf, noManagerLeft, possibleHolders } from "./managers.ts";
import { askMachines, haltWithoutData, mayHaveVolumeBackups, startWithData } from "./missing-data.ts";
import { followRotations, reportKeys } from "./rotated-keys.ts";

type SwarmBackup = Backup["swarm"];

/** A restore does not edit the cluster file. */
const save = async (): Promise<void> => {};

/** The backup, how the end is watched, and the command that resumes after an interruption. */
interface Restoring extends Allowing {
  readonly backup: Backup;
  readonly watching: Watching;
  readonly again: string;
  /** Managers that are off for good, as the user says: they are neither waited for nor brought up. */
  readonly lost: readonly string[];
}

/** How a restore ended. */
export interface RestoreOutcome extends Outcome {
  /** The services whose tasks keep failing since. */
  readonly failing?: readonly string[];
  /** The services that are stopped until their data is restored, and the command that restores it. */
  readonly waiting?: { readonly services: readonly string[]; readonly command: string };
  /** What else the cluster has lost, each as a sentence with its command. */
  readonly gone?: readonly string[];
}

/**
 * Brings back the swarm of a cluster that has no manager left: creates the missing machines, starts the swarm on one manager from
 * the backup, leads the workers that still run to it, and brings up the rest of the cluster as `up` does. Each run checks what is
 * left to do, so an interrupted restore continues with the same command.
 *
 * @throws BeltError `guard.quorum` before anything is done, if a manager may still have the swarm; `guard.lock` if somebody else
 *   restores it.
 */
export async function restoreSwarm(
  cluster: ClusterContext,
  restoring: Restoring,
  signal: AbortSignal,
): Promise<RestoreOutcome> {
  const { backup: whole, again, allowBadEngine = false } = restoring;
  const { context, holders, givenUp, managers } = await withoutLost(cluster, restoring);
  const { swarm: backup } = whole;
  const running = (all: ReadonlyMap<string, Machine>) =>
    [...all.values()].filter(({ name, state }) => state.kind === "running" && !givenUp.has(name));
  const there = await machinesByName(context, signal);
  await using _ = await claimMachines(context, running(there), signal);
  const begun = await findBegun(context, { managers: present(holders, there), givenUp, again }, backup, signal);
  await rememberValues(context, whole);
  await context.journal.recordAssumed(); // what was learned of the lost swarm must not follow the new one's start
  const results = new RunResults(context);
  if (!begun?.hasOthers) await context.journal.intend("init", again); // stays open if the restore fails or is killed
  if (!begun) {
    await recordRunning(context.journal, backup.engineVersion); // the state needs that engine, and so may living workers
    const made = await makeNamed(context, managers, { size: undefined, bare: false, save, results }, signal);
    if (results.failures.length > 0) return conclude(context, results, made, again);
  }
  const machines = await machinesByName(context, signal);
  await using __ = await claimMachines(
    context,
    running(machines).filter(({ name }) => !there.has(name)),
    signal,
  );
  const outside = context.spec.machines.filter((one) => !isNodeSpec(one)).map(({ name }) => name);
  const notWorkers = new Set([...holders, ...outside]);
  const workers = running(machines).filter(({ name }) => !notWorkers.has(name));
  if (!begun?.hasOthers) {
    const machine = begun?.machine ?? choose(present(managers, machines), backup);
    const nodes = running(machines).filter(({ name }) => !outside.includes(name));
    const witnesses = mayHaveVolumeBackups(context, whole) && (await askMachines(context, nodes, signal));
    const halt = witnesses ? (engine: Engine) => haltWithoutData(context, { engine, witnesses }, signal) : undefined;
    await results.phase(machine.name, "join", () =>
      startFrom(context, { machine, workers, backup, halt, allowBadEngine }, signal),
    );
  }
  await context.journal.closeOpen(isRestore);
  return await bringUpRest(context, { machines, workers, results }, restoring, signal);
}

/** Throws what {@link restoreSwarm} refuses before its first change. */
export async function checkRestore(
  cluster: ClusterContext,
  restoring: Pick<Restoring, "again" | "backup" | "lost">,
  signal: AbortSignal,
): Promise<void> {
  const { context, holders, givenUp } = await withoutLost(cluster, restoring);
  const managers = present(holders, await machinesByName(context, signal));
  await findBegun(context, { managers, givenUp, again: restoring.again }, restoring.backup.swarm, signal);
}

/** The cluster without the managers that the user has given up. */
interface Remaining {
  readonly context: ClusterContext;
  /** All machines that may have the swarm's state. */
  readonly holders: readonly string[];
  readonly givenUp: ReadonlySet<string>;
  readonly managers: readonly string[];
}

async function withoutLost(
  cluster: ClusterContext,
  { backup: whole, lost }: Pick<Restoring, "backup" | "lost">,
): Promise<Remaining> {
  const holders = await possibleHolders(cluster, whole, cluster.id !== whole.id);
  const givenUp = new Set(lost);
  requireManagers(givenUp, holders);
  const context = {
    ...cluster,
    spec: { ...cluster.spec, machines: cluster.spec.machines.filter(({ name }) => !givenUp.has(name)) },
  };
  const managers = managersOf(context.spec);
  if (managers.length === 0) throw noManagerLeft();
  return { context, holders, givenUp, managers };
}

/** Leads the workers to the restored swarm, brings up the rest of the cluster, and watches it. */
async function bringUpRest(
  context: ClusterContext,
  {
    machines,
    workers,
    results,
  }: {
    readonly machines: ReadonlyMap<string, Machine>;
    readonly workers: readonly Machine[];
    readonly results: RunResults;
  },
  { backup, watching, again, lost, allowBadEngine = false }: Restoring,
  signal: AbortSignal,
): Promise<RestoreOutcome> {
  const { managers, address: manager, name: first } = await leaderAmong(context, machines, signal);
  const [machine] = present([first], machines);
  // Also without lost managers: a folder that knows of a rebuild after the backup would take this swarm for outdated.
  if (machine) await markRebuilt(context, { machine, lost: present(lost, machines), restored: true }, signal);
  const earlier = await managers.tasks.failed(signal);
  const { id: swarmId, root } = await managers.swarm.inspect(signal);
  await followRotations(context, { manager: managers, backup }, signal);
  await reportKeys(context, { manager: managers, backup }, signal);
  const ofAccess = await endLostOperators(context, signal);
  const swarm = {
    manager,
    swarmId,
    root,
    nodes: await managers.nodes.list(signal),
  };
  await leadWorkers(context, { machines: workers, results, swarm }, signal);
  // Else `up` would wait half a minute, until the swarm calls down what the provider no longer lists.
  await forgetLost(context, results, signal);
  // What failed so far may be put right now.
  const end = new RunResults(context, stoppedInstead(context, signal));
  const members = await applyFile(
    context,
    // Managers that were set up with the backup's CA restart once the folder has a newer one.
    { ...cautious, acceptPause: true, allowRemove: false, onlyAdds: true, allowBadEngine, save },
    end,
    signal,
  );
  if (results.changed) end.changed = true;
  const mayReturn = lost.filter((name) => machines.has(name));
  if (mayReturn.length > 0) {
    const message = `keep ${compressNames(mayReturn)} powered off until removed or wiped: a lost manager that starts again would run the old swarm beside the restored one`;
    emit(context, { event: "note", message });
  }
  const former = swarm.nodes;
  const isUp = end.failures.length === 0;
  const isCopy = context.id !== backup.id;
  if (isUp) await followPins(context, { former, manager: backup.swarm.machine, isCopy }, signal);
  if (isUp && isCopy && context.spec.watch)
    await shareRevision(context, { isWatched: true, passed: "whole" }, signal).catch(unlessNewer);
  const data = isUp && mayHaveVolumeBackups(context, backup) ? await startWithData(context, backup, signal) : undefined;
  // A copy has dropped these on purpose; see claim.
  const kept = backup.swarm.stored?.filter(({ name }) => !(isCopy && /^beltkit-(?:watch$|file-)/.test(name)));
  const watch = { ...watching, results: end, givenUp: new Set(lost), kept };
  if (end.failures.length === 0) await watchSwarm(context, watch, signal);
  const failing = end.failures.length === 0 ? await reportFailing(context, { earlier, results: end }, signal) : [];
  if (machine && end.failures.length === 0) await probeManager(context, { machine, results: end }, signal);
  const gone = isUp ? await alsoGone(context, { backup, former }, signal) : [];
  return {
    ...conclude(context, end, members, again),
    failing,
    gone: [...gone, ...ofAccess],
    ...(data?.next && { waiting: { services: data.waiting, command: data.next } }),
  };
}

/** Later commands read the file with the values of this one. What only the backup has allowed is not kept. */
async function rememberValues(context: ClusterContext, { references = [], credentials = {} }: Backup): Promise<void> {
  const { journal, given } = context;
  const before = journal.state.given ?? noVariables;
  const isCarried = (set: string) => references.includes(set) && variablesIn(set).some((name) => name in credentials);
  const lent = given.sets.filter((set) => isCarried(set) && !before.sets.includes(set));
  const now = { sets: given.sets.filter((set) => !lent.includes(set)), env: given.env, hidden: [...given.hidden] };
  if (!isDeepStrictEqual(before, now)) await journal.record({ kind: "given", ...now });
  if (lent.length === 0) return;
  const up = quoteCommand(["belt", "up", ...lent.flatMap((set) => ["--set", set])]);
  emit(context, {
    event: "note",
    message: `credentials are not stored; after the restore, set their variables and run: ${up}`,
  });
}

function present(names: readonly string[], machines: ReadonlyMap<string, Machine>): readonly Machine[] {
  return names.flatMap((name) => machines.get(name) ?? []);
}

/** A restore that was interrupted: where the swarm was started, and whether other managers have joined it since. */
interface Begun {
  readonly machine: Machine;
  readonly hasOthers: boolean;
}

/** The machines that may have the swarm. */
interface Holders {
  readonly managers: readonly Machine[];
  readonly givenUp: ReadonlySet<string>;
  readonly again: string;
}

/**
 * Looks for what an interrupted restore of this backup has done. A manager that was given up is asked, too, if it answers.
 *
 * @throws BeltError `guard.quorum` if a manager may have the swarm that was not restored: there would be two.
 */
async function findBegun(
  context: ClusterContext,
  { managers, givenUp, again }: Holders,
  { at }: SwarmBackup,
  signal: AbortSignal,
): Promise<Begun | undefined> {
  const off = managers.filter(({ name, state }) => state.kind !== "running" && !givenUp.has(name));
  if (off.length > 0) throw mayHaveSwarm(context, off, again);
  const inspect = async (machine: Machine) => {
    const isLost = givenUp.has(machine.name);
    try {
      const connection = await context.sessions.connect(machine, isLost ? answerDeadlineMs : bootDeadlineMs, signal);
      return [{ machine, ...(await swarmTraces(connection, signal)) }];
    } catch (error) {
      if (!isBeltError(error, "timeout", "ssh.unreachable", "ssh.closed", "ssh.deadline")) throw error;
      if (isLost) return [];
      throw mayHaveSwarm(context, [machine], again);
    }
  };
  const inspected = (await Promise.all(managers.filter(({ state }) => state.kind === "running").map(inspect))).flat();
  const back = inspected.filter(({ machine, isIn }) => isIn && givenUp.has(machine.name));
  // Such a one is not among those that joined the restored swarm.
  const ours = back.length > 0 ? undefined : inspected.find(({ restoredFrom }) => restoredFrom === at);
  const others = inspected.filter((one) => one !== ours && one.isIn).map(({ machine }) => machine.name);
  if (ours) return { machine: ours.machine, hasOthers: others.length > 0 };
  if (others.length === 0) return undefined;
  const message = `${subject(others, "is still", "are still")} in a swarm; a restore would start a second swarm`;
  const first = managers.some(hasMoved)
    ? "The swarm needs no backup to move to its new addresses: belt recover"
    : "See what is wrong with belt status";
  throw new BeltError("guard.quorum", message, {
    hint: `${first}. To try the backup beside this cluster: belt restore FILE --as NAME`,
  });
}

function mayHaveSwarm({ spec }: Pick<ClusterContext, "spec">, off: readonly Machine[], again: string): BeltError {
  const all = off.map(({ name }) => name);
  const names = compressNames(all);
  const [it, itIs, itStays] = all.length === 1 ? ["it", "it is", "it stays"] : ["them", "they are", "they stay"];
  // An adopted host has no provider that could start it.
  const canStart = off.every(({ given, state }) => !given && state.kind !== "running");
  const start = canStart ? `Start ${it}: ${quoteCommand(["belt", "start", names])}.` : `Switch ${it} on.`;
  const lost = quoteCommand(["--lost", names]);
  const giveUp = managersOf(spec).some((name) => !all.includes(name))
    ? `then run: ${again} ${lost}`
    : `add a manager with a new name to the cluster file, and repeat this command with ${lost}`;
  const onto =
    off.every(({ given }) => given) && managersOf(spec).every((name) => all.includes(name))
      ? ". If every host is lost, write new ones into the cluster file, and run this in a folder without .belt: belt restore BACKUP --onto FILE"
      : "";
  return new BeltError(
    "guard.quorum",
    `${subject(all, "is", "are")} off or unreachable, and may still hold the swarm's state`,
    {
      hint: `${start} If ${itIs} lost for good, make sure that ${itStays} off, ${giveUp}${onto}`,
    },
  );
}

/** The machine with the address of the backup's manager, else the one with its name, else the first. */
function choose(managers: readonly Machine[], { address, machine: name }: SwarmBackup): Machine {
  const at = managers.find((one) => one.privateAddress === address || one.publicAddress === address);
  const chosen = at ?? managers.find((one) => one.name === name) ?? managers[0];
  if (chosen) return chosen;
  throw noManagerLeft();
}

/** What to start a swarm from, and the workers that will look for it. */
interface Start extends Allowing {
  readonly machine: Machine;
  readonly workers: readonly Machine[];
  readonly backup: SwarmBackup;
  /** Halts the services that must not start, and tells whether there are any. */
  readonly halt: ((engine: Engine) => Promise<boolean>) | undefined;
}

/** Starts the swarm from the backup on one manager, at its own address. */
async function startFrom(
  context: ClusterContext,
  { machine, workers, backup, halt, allowBadEngine }: Start,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const session = await reach(context, machine, signal);
  const { connection, engine } = session;
  const { rootFolder = usualRoot } = await engine.info(signal);
  const addresses = swarmAddresses(
    context.spec.swarm,
    machine,
    await readHostFacts(connection, context.deps.clock, signal),
  );
  const unlockKeys = backup.unlockKey === undefined ? [] : [new Secret(backup.unlockKey)];
  let haltsLate = false;
  // The halts are in the state before a real engine sees it, so that no task comes first, even if belt is killed.
  const withHalts = async (archive: Buffer): Promise<Buffer> => {
    try {
      const loading = { archive, unlockKeys, clock: context.deps.clock };
      return (halt && (await editState(connection, loading, halt, signal))) ?? archive;
    } catch (error) {
      if (signal.aborted || !isBeltError(error, "ssh.command-failed")) throw error;
      const message = `services whose data is missing may run for a moment before belt stops them: ${error.message}`;
      emit(context, { event: "note", message });
      haltsLate = true;
      return archive;
    }
  };
  const work = async (): Promise<void> => {
    const isMoving = await hasSecondEngine(connection, rootFolder, signal);
    if (!isMoving && !(await leads(session, signal))) {
      if ((await engine.info(signal)).swarm.state === "inactive") {
        const archive = await withHalts(Buffer.from(backup.archive, "base64"));
        const isMoved = backup.address !== addresses.advertiseAddress; // then it sends its snapshot to a second engine
        if (isMoved && !allowBadEngine) await upgradeSender(context, session, archive, signal);
        await putSwarmState(connection, { rootFolder, archive, at: backup.at }, signal);
      }
      const autolock = unlockKeys.length > 0;
      if (autolock) await openNodeKey(connection, { rootFolder, unlockKeys }, signal);
      await engine.swarm.startAlone({ ...addresses, autolock }, signal);
      if (haltsLate) await halt?.(engine);
    }
    if (!isMoving) {
      const what = `${machine.name}: the restored manager did not become the swarm's leader`;
      await until(context, what, signal, (inner) => canLead(engine, inner));
      await updateNotes(context, engine, () => ({ restoring: backup.at, rebuilt: undefined, stops: [] }), signal);
    }
    await renewAddress(context, { session, rootFolder, addresses, former: backup.address }, signal);
    await claim(context, session, signal);
    await markAlertsRestored(engine, signal).catch(unlessUnreadable);
  };
  await pointWorkers(context, { machines: workers, manager: addresses.listenAddress }, signal);
  await context.journal.around("init", machine.name, work);
  return { effect: "changed", detail: `restored from ${backup.at}` };
}

/** Whether a manager can act for its swarm. */
async function leads({ engine }: Session, signal: AbortSignal): Promise<boolean> {
  const { swarm } = await engine.info(signal);
  if (!swarm.isManager) return false;
  return await engine.nodes.list(signal).then(
    () => true,
    () => {
      signal.throwIfAborted();
      return false;
    },
  );
}

/** The copy of a cluster has another id than the cluster that its swarm was copied from. */
async function claim({ id }: ClusterContext, { engine }: Session, signal: AbortSignal): Promise<void> {
  await despiteConflicts(async () => {
    const { labels, version } = await engine.swarm.inspect(signal);
    if (labels[clusterLabel] === id) return;
    // The watchers and their alerts are the original's, and only its id opens the applied file.
    await withdrawShared(engine, signal).catch(unlessNewer);
    await engine.swarm.setLabels({ ...labels, [clusterLabel]: id }, version, signal);
  });
}

/** A watchers' record that this belt cannot read does not stop a restore. */
function unlessUnreadable(error: unknown): void {
  if (!isBeltError(error, "state.damaged")) unlessNewer(error);
}

/** What a newer belt has stored for its watchers stays, and does not stop a restore. */
function unlessNewer(error: unknown): void {
  if (!isBeltError(error, "state.newer")) throw error;
}
