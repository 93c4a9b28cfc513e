import { type ClusterSpec, isNodeSpec, type MachineSpec, type NodeSpec, type WatchSpec } from "../../config/types.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { looseNodes } from "../../core/plan/findings.ts";
import { lostLabel, stoppedLabel } from "../../core/plan/owned-labels.ts";
import type { Attempt, SharedRecord } from "../../core/shared/record.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { machineOf } from "../../swarm/identity.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isMember } from "../../swarm/members.ts";
import type { FindingReport } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { inNoSwarm } from "../doctor/ladder/fault.ts";
import { type Pulses, stateOutside } from "./outside.ts";
import type { Timers } from "./timers.ts";

/** One machine of the cluster file, as the watcher sees it. */
export interface Watched {
  readonly desired: MachineSpec;
  readonly machine: Machine | undefined;
  /** Its swarm node. For a machine that is gone or has not joined, the leftover node of that name. */
  readonly node: SwarmNode | undefined;
  /** `held` by an operator; `unclear` while the provider and the swarm disagree, or either does not know; `stalled` if its node is ready, but its runtime is stuck. */
  readonly state: "well" | "held" | "unclear" | "down" | "gone" | "unjoined" | "stalled";
}

/** Whether a machine belongs in the swarm. */
export function isOfSwarm({ desired }: Watched): boolean {
  return isNodeSpec(desired);
}

/** What the watcher does to one machine. `create` also completes a creation, and `add` creates extras. */
export interface Repair extends Watched {
  readonly action: Attempt["action"];
  /** Extras that are created with it. */
  readonly more?: readonly NodeSpec[];
  readonly reason: string;
}

/** The words for each action. */
export const verbs: Readonly<
  Record<Repair["action"], { readonly to: string; readonly now: string; readonly done: string }>
> = {
  start: { to: "start", now: "it is being started", done: "was started" },
  "restart-engine": {
    to: "restart the engine of",
    now: "its engine is being restarted",
    done: "had its engine restarted",
  },
  restart: { to: "restart", now: "it is being restarted", done: "was restarted" },
  replace: { to: "replace", now: "it is being replaced", done: "was destroyed, to be recreated next" },
  create: { to: "create", now: "it is being recreated", done: "was recreated" },
  add: { to: "create", now: "it is being added", done: "was added" },
  remove: { to: "remove", now: "it is being removed", done: "was removed" },
};

/** The machines of a repair. */
export function namesOf({ desired, more = [] }: Repair): readonly string[] {
  return [desired, ...more].map(({ name }) => name);
}

/** What a decision is made from. */
export interface Situation {
  readonly spec: ClusterSpec;
  readonly watch: WatchSpec;
  readonly observed: Observed;
  readonly record: SharedRecord;
  /** The names of the extras among the machines of `spec`. */
  readonly extras: ReadonlySet<string>;
  /** The machine that the watcher runs on. */
  readonly runsOn: string | undefined;
  /** How long a requested machine may be missing from its provider's list, in milliseconds. */
  readonly settleMs: number;
  /** Whether a node was seen without data, with all the tasks that it last ran. */
  readonly isEmpty: (node: SwarmNode) => boolean;
  /** What the diagnosis has last found on a machine. */
  readonly faultsOf: (name: string) => readonly FindingReport[];
  /** Whether a machine starts no container, for a reason that a restart can end. */
  readonly isStalled?: (name: string) => boolean;
  /** Absent while the machines outside the swarm are left alone. */
  readonly pulseOf?: Pulses["of"] | undefined;
  /** Sentences about the backups of a lost machine's volumes. */
  readonly backupsOf?: (name: string) => string;
}

/** What is due, and what people should know. */
export interface Decision {
  readonly watched: readonly Watched[];
  /** The repairs to make, ordered by fewest attempts, then workers before managers. */
  readonly due: readonly Repair[];
  /** Why the other unhealthy machines are not repaired yet. */
  readonly waits: readonly string[];
  /** The text of each condition to alert, by its subject and stage. */
  readonly alerts: ReadonlyMap<string, string>;
  /** The subjects that have no alert only because they have not lasted long enough. */
  readonly lasting: readonly string[];
}

/** The most attempts at one repair. */
const maxAttempts = 3;

/** The part of a group, rounded up, that may be unhealthy. With more, the cause is likely not in the machines. */
const maxUnhealthyShare = 0.2;

/** Decides what to repair. It depends only on the situation, and on how long its parts have lasted. */
export function decide(situation: Situation, timers: Timers): Decision {
  const watched = watchedIn(situation);
  const verdicts = [...Map.groupBy(watched, ({ desired }) => desired.group)].flatMap(([group, all]) => {
    const ill = all.filter(({ state }) => ["down", "gone", "unjoined", "stalled"].includes(state));
    const unexplained = ill.filter((one) => !hasLeft(one, situation));
    const isHeld = unexplained.length > Math.ceil(all.length * maxUnhealthyShare);
    const down = unexplained.filter(
      ({ state, machine }) => isHeld && (state === "down" || state === "stalled") && machine?.state.kind !== "stopped",
    );
    const names = compressNames(down.map(({ desired }) => desired.name));
    const hold = `${unexplained.length} of the ${all.length} machines in group ${group} are unhealthy, which is too many to repair automatically, so the watcher does not restart ${names}. Find the cause: belt doctor`;
    const key = `${all.some(isOfSwarm) ? "hold" : "group"} ${group}`; // a hold also stops the scaling
    return [
      ...(down.length > 0 ? [{ key, wait: hold, alert: hold }] : []),
      ...ill.filter((one) => !down.includes(one)).map((one) => judge(one, { ...situation, isHeld }, timers)),
    ];
  });
  const rank = ({ desired: { name, role } }: Repair): number => {
    const { restarts = 0, creates = 0 } = situation.record.tries[name] ?? {};
    return 2 * (restarts + creates) + Number(role === "manager");
  };
  const due = verdicts.flatMap(({ repair }: Verdict) => repair ?? []).sort((a, b) => rank(a) - rank(b));
  const drained = situation.record.lostData.map((name) => {
    const text = `${name} was lost and may have held data, so its replacement is kept drained.${situation.backupsOf?.(name) ?? ""} Restore the data, then: belt swarm activate ${name}`;
    return [`data ${name}`, text] as const;
  });
  return {
    watched,
    due,
    lasting: watched.flatMap((one) => (one.state === "well" || one.state === "held" ? [] : alertKey(one))),
    waits: verdicts.flatMap(({ wait }) => wait ?? []),
    alerts: new Map([...verdicts.flatMap(({ key, alert }) => (alert ? [[key, alert] as const] : [])), ...drained]),
  };
}

/** All watchers share the alerts of a `machine`, but each finds a stalled node at its own time. */
export function alertKey({ desired, state }: Watched): string {
  return `${state === "stalled" ? "unfit" : "machine"} ${desired.name}`;
}

function watchedIn({ spec, observed, record, pulseOf, isStalled }: Situation): readonly Watched[] {
  const views = new Map(observed.machines.map((view) => [view.name, view]));
  const left = new Map(looseNodes(observed).flatMap((node) => (machineOf(node) ? [[machineNameOf(node), node]] : [])));
  const isDropped = ({ name }: MachineSpec) => record.withheld?.without.includes(name);
  // The file does not say how to bring back a node that was joined by hand.
  const isOutside = ({ name }: MachineSpec) => !views.get(name)?.node && !left.has(name);
  return spec.machines
    .filter((one) => isNodeSpec(one) || (pulseOf && isOutside(one)))
    .filter((one) => !isDropped(one))
    .map((desired) => {
      const { machine, node: own } = views.get(desired.name) ?? {};
      const node = own ?? left.get(desired.name);
      const state = (): Watched["state"] => {
        if (!isNodeSpec(desired))
          return stateOutside(machine, record.outside[desired.name], pulseOf?.(desired.name, machine));
        // The watcher itself drains a lost node, and its successor until the data is back.
        const isOwn = node && (lostLabel in node.labels || (record.lostData.includes(desired.name) && isDead(node)));
        const isDrained = node && node.availability !== desired.availability && !isOwn;
        if (node && (isDrained || stoppedLabel in node.labels)) return "held";
        // A machine that the provider does not list counts as gone only once the swarm has lost its node too.
        if (!machine) return !node || isDead(node) ? "gone" : "unclear";
        if (machine.state.kind === "removing") return "unclear";
        if (!own || machineOf(own) !== machine.id) return own && machine.given ? "unclear" : "unjoined";
        if (isDead(own)) return "down";
        if (own.status !== "ready") return "unclear";
        return isStalled?.(desired.name) ? "stalled" : "well";
      };
      return { desired, machine, node, state: state() };
    });
}

function isDead(node: SwarmNode): boolean {
  return node.status === "down" || (isMember(node) && node.manager.reachability === "unreachable");
}

/** Whether somebody has taken a machine out of the swarm, which no restart undoes. */
export function hasLeft({ desired, state }: Watched, { faultsOf, record, extras }: Situation): boolean {
  const { name } = desired;
  if (!isNodeSpec(desired) || record.tries[name]?.creates || extras.has(name)) return false;
  return state === "unjoined" || (state === "down" && faultsOf(name).some(({ cause }) => cause === inNoSwarm));
}

/** The least disruptive action that can fix the faults; `undefined` for a verified cause that no restart fixes. */
function remedyFor(
  { desired, machine }: Watched,
  { faultsOf, record, watch }: Situation,
): Repair["action"] | undefined {
  if (machine?.state.kind === "stopped") return "start";
  const own = faultsOf(desired.name).filter(({ kind }) => kind === "problem");
  if (own.some(({ rung, cause, byUp }) => cause && !byUp && (rung === "paths" || rung === "membership")))
    return undefined;
  // Only a restart leads to a replacement.
  const mayReplace = watch.heal[desired.group] === "replace" && !desired.host;
  if (!mayReplace && own.some(({ code }) => code === "engine.damaged")) return undefined;
  const isEngine = own.some(({ rung, byHand }) => !byHand && (rung === "engine" || rung === "membership"));
  return machine?.given || (isEngine && !record.tries[desired.name]?.restarts) ? "restart-engine" : "restart";
}

function factOf({ desired, state }: Watched, { spec, record }: Situation): string {
  if (state === "down") return "is down";
  if (state === "stalled") return "is ready, but starts no container";
  if (isNodeSpec(desired)) return state === "gone" ? "is gone" : "is not in the swarm";
  if (state !== "gone") return "is not set up";
  const mayHaveKept = record.outside[desired.name]?.id && !desired.host && spec.balancer?.on !== desired.group;
  return mayHaveKept ? "is gone, with any data on its system disk" : "is gone";
}

interface Verdict {
  readonly key: string;
  readonly repair?: Repair;
  readonly wait?: string;
  readonly alert?: string;
}

/** @param situation `isHeld` while too much of the machine's group is unhealthy. */
function judge(subject: Watched, situation: Situation & { readonly isHeld: boolean }, timers: Timers): Verdict {
  const { desired, machine, node, state } = subject;
  const { name, group, host } = desired;
  const { watch, record, settleMs } = situation;
  const { restarts = 0, creates = 0, restarted } = record.tries[name] ?? {};
  const heal = watch.heal[group] ?? "restart";
  const key = alertKey(subject);
  const fact = `${name} ${factOf(subject, situation)}`;
  const isCertain = state === "gone" && node !== undefined;
  const isLasting = timers.ageMs(`ill ${name}`) >= watch.restartAfterMs || isCertain || restarts + creates > 0;
  // Each attempt, including another watcher's, restarts the timer.
  const ageMs = timers.ageMs(`${name} ${restarts} ${creates}`);
  const leave = (why: string): Verdict => ({
    key,
    wait: `${fact}; ${why}`,
    ...(isLasting && { alert: `${fact}; ${why}` }),
  });
  const after = (ms: number, action: Repair["action"]): Verdict =>
    ageMs >= ms
      ? { key, repair: { ...subject, action, reason: fact } }
      : leave(`${verbs[action].now.replace("is being", "will be")} if that lasts ${Math.round(ms / 1000)} s`);
  const backOff = (tries: number): number => watch.restartAfterMs * Math.min(2 ** Math.max(0, tries - 1), 6);
  const givenUp = (): Verdict => ({
    ...leave(
      `the watcher gave up after ${maxAttempts} repair attempts. Find the cause with belt doctor, then: belt watch resume`,
    ),
    key: `${key}: given up`,
  });

  if (name === situation.runsOn) return leave("this watcher cannot repair the machine that it runs on");
  if (heal === "off") return leave(`automatic repair is off for the group ${group} (heal: off)`);
  const attempt = record.attempts[name];
  if (attempt && attempt.failure === undefined) return { key, wait: `${fact}; ${verbs[attempt.action].now}` };
  // Its tasks may still serve, so the machine is never rebooted or replaced.
  if (state === "stalled") return restarts >= maxAttempts ? givenUp() : after(backOff(restarts), "restart-engine");
  if (hasLeft(subject, situation)) {
    const left = `${name} ${node ? "has left" : "is not in"} the swarm; to bring it back: belt up`;
    return { key: `${key}: left`, wait: left, ...(isLasting && { alert: left }) };
  }
  const isOutside = situation.faultsOf(name).some(({ cause }) => cause === inNoSwarm);
  if (state !== "down" || isOutside) {
    if (host) return leave("to bring it back: belt up");
    if (creates >= maxAttempts) return givenUp();
    return after(isCertain && creates === 0 ? 0 : Math.max(backOff(creates), settleMs), "create");
  }
  const mayWork = machine?.state.kind === "running" && situation.pulseOf?.(name, machine) !== "dead";
  if (!isOfSwarm(subject) && (host || mayWork))
    return leave("the watcher does not restart it, because only its SSH is known to fail. Find the cause: belt doctor");
  const remedy = remedyFor(subject, situation);
  if (!remedy)
    return {
      ...leave("the watcher does not restart it, because a restart would not fix the cause"),
      key: `${key}: not restarted`,
    };
  const mayReplace = heal === "replace" && !host && restarted === machine?.id && !situation.isHeld;
  const isEmpty = node !== undefined && situation.isEmpty(node);
  if (mayReplace && isEmpty) return creates >= maxAttempts ? givenUp() : after(watch.replaceAfterMs, "replace");
  if (restarts >= maxAttempts) return givenUp();
  const verdict = after(backOff(restarts), remedy);
  const kept = `${fact} after a restart; the watcher will not replace it, because it may hold data`;
  return mayReplace ? { ...verdict, key: `${key}: kept`, alert: kept } : verdict;
}
