import { isIP } from "node:net";
import type { Action } from "../../core/run/approval.ts";
import type { Machine } from "../../providers/provider.ts";
import type { JournalState } from "../../state/journal/state.ts";
import type { LocalSwarm } from "../../swarm/engine.ts";
import { majorityOf } from "../../swarm/quorum.ts";
import { BeltError } from "../../util/errors.ts";
import type { FindingReport } from "../../util/finding.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames, subject } from "../../util/ranges/ranges.ts";

/** The end of a manager's log: a later term counts more than a higher index. */
export interface RaftPosition {
  readonly term: number;
  readonly index: number;
}

/** What an engine knows of its place in the swarm without a leader. */
export type Membership = Pick<LocalSwarm, "state" | "isManager" | "error" | "managers">;

/** One manager of a swarm that has no leader: what its provider and its own engine report. */
export interface ManagerProbe {
  readonly name: string;
  /** Absent if no provider lists it. */
  readonly machine: Machine | undefined;
  /** Whether it is a manager at an unknown address, which beltkit did not create. */
  readonly isUnmanaged: boolean;
  /** Whether its provider can switch it on and off. */
  readonly hasPower: boolean;
  /** Whether its host answers, even if its engine does not. */
  readonly answers: boolean;
  /** Why its host lets nobody in from here, though it runs. */
  readonly refusal?: string | undefined;
  /** What its engine reports; absent if it does not answer. */
  readonly swarm: Membership | undefined;
  /** Why its engine does not start, if that is because of its swarm state. */
  readonly damage?: string | undefined;
  /** Whether it has the swarm's state, but cannot start with it because its certificate has expired. */
  readonly isExpired?: boolean;
  /** Whether the last restart of its engine has not helped. */
  readonly wasRestarted?: boolean;
  /** Absent if it could not be read; zeros if there is none. */
  readonly log?: RaftPosition | undefined;
  /** Whether it only has the swarm from before it was rebuilt, and the manager with the current one still exists. */
  readonly isOutdated?: boolean;
}

/**
 * What `recover` does, in this order. `start` and `restart` are about a machine's power, or its engine. `unlock` gives a manager the unlock key.
 * `fence` makes sure that a lost manager cannot act for the swarm while it is rebuilt. `lead` makes a manager the only one, with
 * everything that it knows. `forget` removes a node whose machine is gone. `clear` removes a damaged swarm state from a machine.
 * `join` makes a machine of the file a manager again; it is created if it does not exist.
 */
export type RecoveryAction = "start" | "restart" | "unlock" | "fence" | "lead" | "forget" | "clear" | "join";

/** One step, as it is shown and agreed to. */
export interface RecoveryStep {
  readonly action: RecoveryAction;
  readonly name: string;
  /** The id of its machine, if that exists. */
  readonly id?: string;
  /** The details for the user. */
  readonly how: string;
}

/** What is wrong with a swarm, and the way back. */
export interface Recovery {
  /**
   * `off`: machines only have to be started, or managers unlocked. `rebuild`: the majority of the managers is lost. `repair`: the
   * swarm works, but some of its managers do not. `rebuilt`: it works since a recovery that was interrupted.
   */
  readonly situation: "healthy" | "off" | "rebuild" | "repair" | "rebuilt";
  /** The machines that have new addresses, or must learn those of the managers; absent unless the swarm was renumbered. */
  readonly moved?: readonly string[];
  /** What was lost, one line each. */
  readonly lost: readonly string[];
  readonly steps: readonly RecoveryStep[];
  /** What cannot be brought back, one line each. */
  readonly unsaved: readonly string[];
  /** What is left to other commands, one line each. */
  readonly others: readonly string[];
  /** What the diagnosis has found on the machines that fail; absent if there are none. */
  readonly findings?: readonly FindingReport[];
  /** About how long it takes, in seconds. */
  readonly seconds: number;
}

/** The managers of a swarm without a leader, those that the user gave up, and the managers that the file wants. */
export interface Evidence {
  readonly managers: readonly ManagerProbe[];
  readonly givenUp: ReadonlySet<string>;
  readonly desired: readonly string[];
  /** Whether the swarm from before a rebuild is to be used again, since the current one is given up. */
  readonly goesBack?: boolean;
}

/** Rough times in seconds, from machines with a baked image. */
const about = { power: 20, lead: 15, join: 20, verify: 10 } as const;

/**
 * The way back for a swarm without a leader. If enough managers are only off, locked or hang, they are started and unlocked, and
 * nothing else is touched. Otherwise the swarm is rebuilt from the manager with the latest log, once all lost ones are certain not to
 * act for it. Pure.
 *
 * @throws BeltError `swarm.no-leader` if no manager's state is left, `guard.quorum` if a lost manager may still run.
 */
export function recoverQuorum({ managers, givenUp, desired, goesBack = false }: Evidence): Recovery {
  const closed = managers.filter(({ name, refusal }) => refusal !== undefined && !givenUp.has(name));
  if (closed.length > 0) throw shutOut(closed);
  const alive = managers.filter(isSurvivor);
  const missing = managers.filter((one) => !isSurvivor(one));
  const votes = managers.filter(({ isOutdated }) => !isOutdated);
  const locked = alive.filter(isLocked).map(({ name }) => name);
  const lost = [...locked.map((name) => `${name} is locked`), ...missing.map(lossOf)];
  // An engine that answers, and is no manager any more, does not become one by a restart.
  const waited = missing.filter(({ name, isOutdated }) => !isOutdated && !givenUp.has(name));
  const powered = waited.filter(
    (one) => one.machine && !one.swarm && !one.damage && one.hasPower && !(one.answers && one.wasRestarted),
  );
  const isMajority = (some: readonly ManagerProbe[]) => alive.length + some.length >= majorityOf(votes.length);
  // With a majority, the others are repaired once it has a leader.
  const mayReturn = isMajority(powered)
    ? powered
    : waited.filter((one) => powered.includes(one) || needsEngineRestart(one));
  const isEnough = isMajority(mayReturn) && !goesBack;
  if (isEnough || (alive.length === 0 && mayReturn.length > 0)) {
    const outside = missing.flatMap((one) => (one.machine && one.swarm && !mayReturn.includes(one) ? [one.name] : []));
    const joining = outside.filter((name) => desired.includes(name) && !givenUp.has(name));
    return {
      situation: "off",
      lost,
      unsaved: [],
      others: [],
      seconds: about.power + about.join * joining.length + about.verify,
      steps: [...mayReturn.map(powerStep), ...locked.map(unlockStep), ...joining.map(joinStep)],
    };
  }
  // A manager with a valid certificate has run more recently than any without.
  const sources =
    alive.length > 0 ? alive : missing.filter((one) => one.isExpired && !hasLostLog(one) && !one.isOutdated);
  const [best] = sources.filter(({ name }) => !givenUp.has(name)).toSorted(byLog);
  if (!best && sources.length > 0) throw allGivenUp(sources);
  if (!best) throw nothingLeft(missing);
  const uncertain = missing.filter((one) => !givenUp.has(one.name) && fenceFor(one) === "trust");
  if (uncertain.length > 0) throw notCertain(uncertain, givenUp);
  const joining = desired.filter((name) => name !== best.name && !givenUp.has(name));
  const absent = desired.filter((name) => givenUp.has(name));
  const renewal = best.isExpired ? "gets a new certificate, " : "";
  return {
    situation: "rebuild",
    lost,
    steps: [
      ...missing.filter((one) => one !== best).map((one) => fenceStep(one)),
      {
        action: "lead",
        name: best.name,
        how: `${renewal}becomes the only manager, and keeps its copy of the swarm's state`,
      },
      ...missing.filter(({ machine, isUnmanaged }) => !machine && !isUnmanaged).map(({ name }) => forgetStep(name)),
      ...joining.map(joinStep),
    ],
    unsaved: ["changes to the swarm that only lost managers had seen, if there were any in their last moments"],
    others: [
      ...(best.isExpired
        ? ["Workers whose certificates have expired too join again, with their labels and new node ids."]
        : []),
      ...(absent.length === 0 ? [] : [laterText(absent)]),
    ],
    seconds: about.lead + about.join * Math.min(joining.length, 3) + about.verify,
  };
}

/**
 * Refuses to give up what is no manager. Addresses may be those of managers that beltkit did not create.
 *
 * @throws BeltError `usage.invalid`
 */
export function requireManagers(givenUp: ReadonlySet<string>, managers: readonly string[]): void {
  const others = [...givenUp].filter((name) => !isIP(name) && !managers.includes(name));
  if (others.length === 0) return;
  throw new BeltError("usage.invalid", `not managers of this swarm: ${compressNames(others)}`, {
    reason: "not-applicable",
    hint: `--lost takes only managers. The managers are: ${compressNames(new Set(managers))}`,
  });
}

/** The step that makes a machine of the file a manager again. */
export function joinStep(name: string): RecoveryStep {
  return { action: "join", name, how: "becomes a manager again; created if it does not exist" };
}

/** The step that removes a node whose machine is gone. */
export function forgetStep(name: string): RecoveryStep {
  return { action: "forget", name, how: "its machine is gone; its node is removed" };
}

/** Steps as the actions of an approval. One without a machine goes by its name. */
export function actionsOf(steps: readonly RecoveryStep[]): readonly Action[] {
  return steps.map(({ action, name, id = name }) => ({ action, name, id }));
}

/**
 * Whether an engine has the swarm's state and runs as a manager, or does so once it is unlocked. After a restart without a leader it is
 * `pending`.
 */
export function isSurvivor(probe: ManagerProbe): boolean {
  return (probe.swarm?.isManager === true || isLocked(probe)) && !hasLostLog(probe) && !probe.isOutdated;
}

/** Whether a manager has no Raft log any more. Its engine starts without, and waits for the others. */
export function hasLostLog({ log }: ManagerProbe): boolean {
  return log?.index === 0;
}

/** Whether a manager only waits for the unlock key. */
export function isLocked({ swarm, isExpired }: ManagerProbe): boolean {
  return swarm?.state === "locked" && !isExpired;
}

/**
 * How a lost manager is kept from acting for the swarm. `none`: it cannot. `clear`: its swarm state is set aside. `trust`: only the
 * user can say that it is off.
 */
export function fenceFor({ machine, isUnmanaged, hasPower, answers, swarm, damage, isExpired }: ManagerProbe): Fence {
  if (isUnmanaged) return "trust";
  if (isExpired) return "clear";
  if (!machine || machine.state.kind === "stopped" || swarm?.state === "inactive") return "none";
  if (swarm || damage) return "clear";
  return hasPower ? "switch-off" : answers ? "clear" : "trust";
}

type Fence = "none" | "clear" | "switch-off" | "trust";

/** Orders managers, the one with the latest log first. */
export function byLog({ log: left }: Pick<ManagerProbe, "log">, { log: right }: Pick<ManagerProbe, "log">): number {
  return (right?.term ?? 0) - (left?.term ?? 0) || (right?.index ?? 0) - (left?.index ?? 0);
}

function lossOf({
  name,
  machine,
  isUnmanaged,
  answers,
  swarm,
  damage,
  log,
  isOutdated,
  isExpired,
}: ManagerProbe): string {
  if (isUnmanaged) return `a manager at ${name}, which beltkit did not create, does not answer`;
  if (!machine) return `${name} no longer exists`;
  if (isOutdated) return `${name} has only the old swarm state, from before the swarm was rebuilt`;
  if (log?.index === 0) return `${name} has lost its Raft log`;
  if (isExpired) return `the swarm certificate of ${name} has expired`;
  if (machine.state.kind === "stopped") return `${name} is off`;
  if (machine.state.kind === "failed") return `${name} has failed: ${machine.state.reason}`;
  if (swarm)
    return `${name} is not a manager any more (its engine is ${swarm.state}${swarm.error && `: ${swarm.error}`})`;
  if (damage) return `${name} cannot use its swarm state: ${damage}`;
  return answers ? `${name} is up, but its engine does not answer` : `${name} is running, but unreachable`;
}

/** Whether a host answers whose engine does not run, hangs, or has failed to start its swarm part: nothing says yet that its state is lost. */
export function needsEngineRestart({ answers, swarm, damage, isExpired, wasRestarted }: ManagerProbe): boolean {
  return answers && !damage && !isExpired && !wasRestarted && (!swarm || swarm.state === "error");
}

function powerStep(probe: ManagerProbe): RecoveryStep {
  const { name, machine } = probe;
  if (needsEngineRestart(probe)) return engineRestartStep(name);
  if (machine?.state.kind === "stopped") return { action: "start", name, how: "is started" };
  return { action: "restart", name, how: "does not answer, and is restarted" };
}

/** The step that restarts a manager's engine, and not its machine. */
export function engineRestartStep(name: string): RecoveryStep {
  return { action: "restart", name, how: "only its engine is restarted" };
}

/** The step that gives a manager the unlock key. */
export function unlockStep(name: string): RecoveryStep {
  return { action: "unlock", name, how: "is unlocked with the cluster's unlock key" };
}

const fenceText: Readonly<Record<Fence, string>> = {
  none: "cannot interfere with the recovery: it is off, gone, or has left the swarm",
  clear: "its swarm state is set aside",
  "switch-off": "is switched off until the swarm is rebuilt",
  trust: "is assumed to be off, because --lost names it",
};

function fenceStep(probe: ManagerProbe): RecoveryStep {
  return { action: "fence", name: probe.name, how: fenceText[fenceFor(probe)] };
}

/** What brings back managers that were given up. */
export function laterText(names: readonly string[]): string {
  const range = compressNames(names);
  const replace = quoteCommand(["belt", "rm", range, "--no-file"]);
  const it = names.length === 1 ? "it" : "them";
  return `${range}: to bring ${it} back: belt recover; to replace ${it}: ${replace}, then belt up`;
}

/** Managers that run and let nobody in may be a healthy swarm: whoever cannot look must not act. */
function shutOut(closed: readonly ManagerProbe[]): BeltError {
  const names = compressNames(closed.map(({ name }) => name));
  const why = closed[0]?.refusal;
  return new BeltError(
    "ssh.auth-refused",
    `beltkit cannot log in to ${names}, so it cannot tell whether the swarm needs recovery: ${why}`,
    {
      hint: "Nothing was changed. Use the folder that the cluster was created in, or import the cluster's keys: belt import FILE",
    },
  );
}

function nothingLeft(missing: readonly ManagerProbe[]): BeltError {
  const current = missing.filter(({ isOutdated }) => !isOutdated).map(({ name }) => name);
  if (current.length < missing.length) {
    const names = compressNames(current);
    return new BeltError(
      "swarm.no-leader",
      `no manager with the current swarm state (${names}) is available: ${missing.map(lossOf).join("; ")}`,
      {
        hint: `Bring ${names} back. If that is impossible, fall back to the older state from before the swarm was rebuilt: ${quoteCommand(["belt", "recover", "--lost", names])}`,
      },
    );
  }
  return new BeltError("swarm.no-leader", `no manager is left to recover from: ${missing.map(lossOf).join("; ")}`, {
    hint: "If any of these managers can be repaired, do that first. Otherwise restore a backup: belt restore BACKUP",
  });
}

function allGivenUp(alive: readonly ManagerProbe[]): BeltError {
  const names = alive.map(({ name }) => name);
  const message = `${subject(names, "is running and holds", "are running and hold")} the swarm's state, but --lost declares ${names.length === 1 ? "it" : "them"} lost`;
  return new BeltError("usage.invalid", message, {
    reason: "conflict",
    hint: "Pass only managers that are really lost to --lost.",
  });
}

function notCertain(uncertain: readonly ManagerProbe[], givenUp: ReadonlySet<string>): BeltError {
  const lost = [...new Set([...givenUp, ...uncertain.map(({ name }) => name)])];
  const range = [...lost.filter(isIP), compressNames(lost.filter((name) => !isIP(name)))].filter(Boolean).join(",");
  return new BeltError(
    "guard.quorum",
    `${uncertain.map(lossOf).join("; ")}. Managers that still run somewhere would form a second swarm, and beltkit cannot switch them off`,
    {
      hint: `Bring them back, or switch them off yourself, and then: ${quoteCommand(["belt", "recover", "--lost", range])}`,
    },
  );
}

/**
 * Marks the managers that were lost when the swarm was rebuilt. They count again if the manager with the current swarm is gone or
 * given up.
 */
export function withOutdated(
  managers: readonly ManagerProbe[],
  { rebuilt }: Pick<JournalState, "rebuilt">,
  givenUp: ReadonlySet<string>,
): readonly ManagerProbe[] {
  const current = managers.find(({ name }) => name === rebuilt?.machine);
  if (!rebuilt || !current?.machine || givenUp.has(current.name)) return managers;
  return managers.map((one) => (rebuilt.outdated.has(one.name) ? { ...one, isOutdated: true } : one));
}
