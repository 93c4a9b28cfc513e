import { type ClusterSpec, isNodeSpec, type MachineSpec } from "../../config/types.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { isMember, membersOf } from "../../swarm/members.ts";
import {
  faultToleranceOf,
  judge,
  type ManagerChange,
  type ManagerState,
  majorityOf,
  removalOrder,
} from "../../swarm/quorum.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { MachineView, Observed } from "../observe/observed.ts";
import { nodeName } from "./findings.ts";
import type { GuardReport } from "./planned.ts";

/** A change to machines that can affect the quorum. */
export type GuardedChange = ManagerChange["kind"];

/** What a user may have judged beforehand. Machines may already have the new size, or be out of the swarm. */
export type JudgedChange =
  | Exclude<GuardedChange, "resize">
  | "leave"
  | "restart-at-once"
  /** Without `size`: to any size that they do not have. */
  | { readonly kind: "resize"; readonly size?: string };

/** The state that is expected when the change begins. */
export interface Foreseen extends Observed {
  /** Machines of the file that do not exist yet and are brought up first. */
  readonly joining?: readonly MachineSpec[];
  /** Whether workers are restarted at the same time, and with their tasks. */
  readonly together?: boolean;
  /** Whether the machines are changed one at a time even if they are all: the swarm is to last. */
  readonly inTurn?: boolean;
}

/** The changes after which there is a swarm in any case. */
const staying: ReadonlySet<GuardedChange> = new Set(["demote", "promote", "upgrade"] as const);

/** Judges a change to several machines: what it means for the managers, and whether every service stops. */
export function judgeChange(kind: GuardedChange, targets: readonly MachineView[], observed: Foreseen): GuardReport {
  const managers = judgeManagers(kind, targets, observed);
  const outage = outageBy(kind, targets, observed);
  if (outage === undefined || managers.verdict === "refused") return managers;
  return withOutage(managers, outage);
}

/** Why every service stops where the machines that stay take no tasks. */
export const stopsAll = "no other node can run tasks: this stops all services";

/** The verdict on a change that stops every service, for this reason. */
export function withOutage(report: GuardReport, why: string): GuardReport {
  return { ...report, verdict: "ask", reasons: [why, ...report.reasons], isOutage: true };
}

/**
 * Judges what a change means for the managers: one at a time, in the order in which they would be changed, each with the managers
 * that remain by then. There is no quorum left to lose with the whole cluster: it can always be removed.
 */
export function judgeManagers(kind: GuardedChange, targets: readonly MachineView[], observed: Foreseen): GuardReport {
  if (!staying.has(kind) && !observed.inTurn && isWhole(targets, observed))
    return { verdict: "allowed", reasons: [], offer: undefined };
  if (observed.nodes === undefined) return judgeBlindly(kind, targets, observed);
  const all = managerStates(observed);
  if (kind === "promote") return judgeRolling(kind, all, targets.flatMap(comingMember));
  const ids = new Set(targets.flatMap(({ node, former = [] }) => [node?.id, ...former.map(({ id }) => id)]));
  return judgeRolling(kind, all, removalOrder(all.filter(({ id }) => ids.has(id))));
}

function isWhole(targets: readonly MachineView[], { machines, joining = [] }: Foreseen): boolean {
  const named = new Set(targets.map(({ name }) => name));
  return [...machines.filter(({ machine }) => machine !== undefined), ...joining].every(({ name }) => named.has(name));
}

/** Why every service stops, if that is so. Machines that are restarted or resized in turn take each other's tasks. */
function outageBy(kind: GuardedChange, targets: readonly MachineView[], observed: Foreseen): string | undefined {
  const { nodes } = observed;
  if (!nodes || (kind !== "restart" && kind !== "stop" && kind !== "resize")) return undefined;
  if (kind !== "resize" && isWhole(targets, observed))
    return {
      restart: "this restarts the whole cluster: every service stops until its machines are back",
      stop: "this stops the whole cluster with all its services",
    }[kind];
  const named = new Set(targets.map(({ node }) => node?.id));
  const open = nodes.filter(isOpen);
  const [first] = open;
  if (!first || !open.every(({ id }) => named.has(id))) return undefined;
  if (kind === "stop") return stopsAll;
  if (kind === "restart" && observed.together && !open.some(isMember))
    return `only ${compressNames(open.map((node) => nodeName(node, observed)))} can run tasks: every service stops until the restart is over`;
  if (open.length > 1) return undefined;
  return `only ${nodeName(first, observed)} can run tasks: every service stops until that machine is back`;
}

/** Judges a change to one node of the swarm, with or without a machine. */
export function judgeNode(kind: GuardedChange, node: SwarmNode, observed: Observed): GuardReport {
  const manager = { id: node.id, name: nodeName(node, observed) };
  if (observed.nodes === undefined) return unknown(kind, [manager.name]);
  return judgeRolling(kind, managerStates(observed), [manager]);
}

/**
 * Refuses a change that would lose the quorum, and one after which no manager may fail unless that was accepted.
 *
 * @throws BeltError `guard.quorum`, `guard.no-spare`.
 */
export function enforce(report: GuardReport, acceptNoSpare: boolean): void {
  if (report.verdict === "allowed" || (report.verdict === "ask" && acceptNoSpare)) return;
  const code = report.verdict === "ask" ? "guard.no-spare" : "guard.quorum";
  throw new BeltError(code, report.reasons.join("; "), report.offer === undefined ? {} : { hint: report.offer });
}

/** Refuses more machines than the cluster file allows, including those that are removed later. @throws BeltError `guard.limit` */
export function guardCount(
  spec: ClusterSpec,
  existing: ReadonlyMap<string, Machine>,
  desired: readonly string[],
): void {
  const why = desired.length <= spec.limits.maxMachines ? `, including the ${existing.size} that exist now,` : "";
  guardSize(spec, new Set([...existing.keys(), ...desired]).size, why);
}

/** {@link guardCount} for a number of machines, before they have names. @throws BeltError `guard.limit` */
export function guardSize({ limits: { maxMachines } }: ClusterSpec, count: number, why = ""): void {
  if (count <= maxMachines) return;
  const message = `${count} machines${why} are more than limits.maxMachines allows (${maxMachines})`;
  throw new BeltError("guard.limit", message, {
    hint: "Raise limits.maxMachines in the cluster file if this is intended.",
  });
}

/** Without an answer from the swarm, no manager of the file is changed, nor a machine without a role: it may be a manager. */
function judgeBlindly(kind: GuardedChange, targets: readonly MachineView[], { swarmless }: Foreseen): GuardReport {
  const managers = targets.filter(({ role }) => role === "manager" || (role === undefined && !swarmless));
  if (managers.length === 0) return { verdict: "allowed", reasons: [], offer: undefined };
  return unknown(
    kind,
    managers.map(({ name }) => name),
  );
}

function unknown(kind: GuardedChange, names: readonly string[]): GuardReport {
  const reason = `no manager answers, so belt cannot check whether it is safe for the quorum to ${kind} ${compressNames(names)}`;
  return { verdict: "refused", reasons: [reason], offer: "Bring the managers back first; `belt status` shows them." };
}

type Manager = ManagerChange["manager"];

/** A worker that is being promoted. */
function comingMember({ name, node }: MachineView): readonly Manager[] {
  return node && !isMember(node) ? [{ id: node.id, name }] : [];
}

function judgeRolling(kind: GuardedChange, all: readonly ManagerState[], order: readonly Manager[]): GuardReport {
  let managers = all;
  let report: GuardReport = { verdict: "allowed", reasons: [], offer: undefined };
  for (const manager of order) {
    const judgement = judge(managers, { kind, manager });
    const offer = judgement.kind === "allowed" ? report.offer : (judgement.offer ?? report.offer);
    if (judgement.kind === "refused" && kind === "stop" && manager !== order[0]) return tooManyStopped(all, order);
    if (judgement.kind === "refused")
      return { verdict: "refused", reasons: [...report.reasons, judgement.reason], offer };
    report = {
      verdict: judgement.kind === "ask" ? "ask" : report.verdict,
      reasons: [...report.reasons, judgement.reason],
      offer,
    };
    managers = afterwards(managers, { kind, manager });
  }
  const shrinks = (kind === "remove" || kind === "demote") && order.length > 1 && all.every((one) => one.reachable);
  return shrinks && report.verdict === "ask" ? { ...report, offer: "Keep three managers." } : report;
}

/** The refusal to stop several managers. It speaks of all at once: those that would be stopped first still answer. */
function tooManyStopped(all: readonly ManagerState[], order: readonly Manager[]): GuardReport {
  const left = all.filter(({ id, reachable }) => reachable && order.every((one) => one.id !== id));
  const names = compressNames(order.map(({ name }) => name));
  const reason = `with ${names} stopped the swarm loses its quorum: ${left.length} of ${all.length} managers would answer, ${majorityOf(all.length)} are needed`;
  const tolerance = faultToleranceOf(all);
  const advice =
    tolerance > 0 ? `Stop at most ${tolerance} of the reachable managers` : "Keep every reachable manager running";
  return { verdict: "refused", reasons: [reason], offer: `${advice}, or stop all machines of the cluster.` };
}

/** The changes after which a manager comes back before the next one is changed. */
const passing: ReadonlySet<GuardedChange> = new Set([
  "restart",
  "restart-engine",
  "pause-engine",
  "resize",
  "upgrade",
] as const);

/** The managers after the change. */
function afterwards(managers: readonly ManagerState[], { kind, manager }: ManagerChange): readonly ManagerState[] {
  if (passing.has(kind)) return managers;
  if (kind === "stop") return managers.map((one) => (one.id === manager.id ? { ...one, reachable: false } : one));
  const others = managers.filter(({ id }) => id !== manager.id);
  return kind === "promote" ? [...others, { ...manager, reachable: true, leader: false }] : others;
}

/** The current Raft members, by machine name, and the managers that join first. */
function managerStates(observed: Foreseen): readonly ManagerState[] {
  const { nodes = [], joining = [] } = observed;
  const now = membersOf(nodes, (node) => nodeName(node, observed)).map((manager) =>
    manager.reachable ? manager : { ...manager, wayBack: wayBack(manager.id, observed) },
  );
  const known = new Set(now.map(({ name }) => name));
  const soon = joining.filter(
    (machine) => isNodeSpec(machine) && machine.role === "manager" && !known.has(machine.name),
  );
  return [...now, ...soon.map(({ name }) => ({ id: `joining ${name}`, name, reachable: true, leader: false }))];
}

/** A machine that is on is not started: its engine or network has failed. Hosts that exist are never listed as stopped. */
function wayBack(nodeId: string, { machines }: Foreseen): string | undefined {
  const view = machines.find(({ node }) => node?.id === nodeId);
  switch (view?.machine?.state.kind) {
    case "stopped":
      return `belt start ${view.name}`;
    case "running":
      return "`belt status` says why";
    case "failed":
      return `its host failed: ${view.machine.state.reason}`;
    default:
      return undefined;
  }
}
