/** Asks the swarm who should have access, and the machines whom they accept. Changes nothing. */
import { type ClusterContext, type LiveCluster, machinesByName } from "../../core/context.ts";
import { type Managers, managersVia } from "../../core/observe/managers.ts";
import { querySwarm, readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { Machine } from "../../providers/provider.ts";
import { readMarker } from "../../providers/ssh/marker.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { belt, type Finding, warning } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { inspecting } from "../../util/read-only.ts";
import { readKeys } from "./authorized-keys.ts";
import { isActive, isConfirmed, knownOperators, mergeOperators, type Operator } from "./operators.ts";
import { describeKey, editFor, type HostKeys, partOf, settle } from "./settle.ts";

export type AccessContext = LiveCluster & Pick<ClusterContext, "folder">;

/** How many machines are asked or changed at a time. */
export const concurrency = 64;

/** Who has access, by the record and by the machines. */
export interface Survey {
  readonly operators: readonly Operator[];
  /** Those that machines are to follow now: without the swarm's record, only ends. */
  readonly enforced: readonly Operator[];
  readonly hosts: readonly (HostKeys & { readonly machine: Machine })[];
  readonly silent: readonly { readonly machine: Machine; readonly error: unknown }[];
  /** Why the swarm's record could not be read. */
  readonly unread: string | undefined;
  readonly nowMs: number;
}

interface Surveying {
  readonly machines: ReadonlyMap<string, Machine>;
  /** Whether a manager has just answered. */
  readonly hasSwarm: boolean;
  /** The names of machines that were just made, and so say nothing about the past. */
  readonly fresh?: ReadonlySet<string> | undefined;
  /** Changes that are not in the record yet. */
  readonly edits?: readonly Operator[];
  readonly deadlineMs?: (machine: Machine) => number;
}

/** A host of the file that was not adopted yet has nothing of ours on it. */
export function isOurs({ given }: Machine): boolean {
  return given === undefined || given.taken;
}

/** The keys of a machine. @throws BeltError `ssh.*`, `machine.stopped` */
export async function keysOn(
  { sessions, deps }: Pick<ClusterContext, "deps" | "sessions">,
  machine: Machine,
  { operators, ms }: { readonly operators: readonly Operator[]; readonly ms: number },
  signal: AbortSignal,
): Promise<HostKeys> {
  const connection = await sessions.connect(machine, ms, signal);
  const deadline = { ms, what: `${machine.name} did not answer`, patienceMs: () => sessions.patienceMs([machine]) };
  return await withDeadline(deadline, deps.clock, signal, async (inner) => {
    const keys = await readKeys(connection, inner);
    // The other lines of an existing host may be its owner's only way in.
    const isDue = machine.given && operators.some((one) => one.source && partOf(keys, one).others.length > 0);
    const marker = isDue ? await inspecting(() => readMarker(connection, inner)) : undefined;
    return { ...keys, seeded: machine.given ? (marker?.keys ?? []) : keys.others };
  });
}

/** Surveys the machines of an observation. */
export async function surveyAccess(
  context: AccessContext,
  { machines, hasSwarm, fresh, edits = [], deadlineMs = () => readingDeadlineMs }: Surveying,
  signal: AbortSignal,
): Promise<Survey> {
  const { operators: recorded, error } = await knownOperators(context);
  const known = mergeOperators([...recorded, ...edits]);
  const asked = [...machines.values()].filter(isOurs);
  const answers = await mapBounded(asked, concurrency, async (machine) => ({
    ...(await keysOn(context, machine, { operators: known, ms: deadlineMs(machine) }, signal)),
    machine,
  }));
  signal.throwIfAborted();
  const hosts = answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
  const silent = asked.flatMap((machine, index) => {
    const answer = answers[index];
    return answer?.status === "rejected" ? { machine, error: answer.reason } : [];
  });
  const isOld = ({ machine }: { readonly machine: Machine }): boolean => !fresh?.has(machine.name);
  const nowMs = context.deps.clock.now();
  const unread = !hasSwarm && expectsSwarm(context) ? "no manager answers" : error?.message;
  const operators = settle(known, { hosts: hosts.filter(isOld), isComplete: !unread && !silent.some(isOld), nowMs });
  const enforced = operators.filter((one) => one.ended || (isConfirmed(one) && !unread));
  return { operators, enforced, hosts, silent, unread, nowMs };
}

/** Whether the cluster has a swarm to hold its record, or is about to get one, perhaps from a backup. */
function expectsSwarm({ journal, spec }: Pick<ClusterContext, "journal" | "spec">): boolean {
  return journal.state.swarmId !== undefined || spec.machines.some(({ role }) => role === "manager");
}

/** Lists the machines and asks their swarm, for {@link surveyAccess}. A command under the lock learns of other commands here. */
export async function findRecord(
  context: AccessContext,
  signal: AbortSignal,
  deadlineMs?: number,
): Promise<Surveying & { readonly managers: Managers | undefined }> {
  const machines = await machinesByName(context, signal);
  await context.sessions.unlockKeys();
  const answer = expectsSwarm(context) ? await querySwarm(context, machines, signal, deadlineMs) : undefined;
  if (answer?.kind !== "answered") return { machines, hasSwarm: false, managers: undefined };
  const managers = managersVia(context, answer);
  await context.lock.meet(managers, signal, answer.swarm);
  return { machines, hasSwarm: true, managers };
}

/** The names of the machines that accept a key of an operator. */
export function accepting({ hosts, nowMs }: Survey, operator: Operator): readonly string[] {
  return hosts.flatMap((host) => {
    const { grants, others } = partOf(host, operator);
    return others.length > 0 || grants.some(({ until }) => Date.parse(until) > nowMs) ? host.machine.name : [];
  });
}

/** Where the machines differ from the record. */
export function accessFindings(survey: Survey): readonly Finding[] {
  const { operators, hosts, unread, nowMs } = survey;
  const found = operators.flatMap((operator): readonly Finding[] => {
    const names = accepting(survey, operator);
    const where = `${describeKey(operator)} opens ${compressNames(names)}`;
    const end = belt("access rm", operator.name);
    if (names.length === 0) return [];
    if (operator.ended) {
      const byUp = hosts.some((host) => editFor(host, [operator]).changes.length > 0);
      const message = `${where}, although that access has ended${byUp ? "" : "; the line is not from the cluster's record"}`;
      return [{ ...warning("access.ended", "access", message, end), machines: names, byUp }];
    }
    if (isConfirmed(operator) || unread) return [];
    const message = `${where}, but neither the cluster's record nor all machines confirm that access, so no other machine gets it`;
    const fix = end.explained(`Give it again with ${belt("access add", operator.name)}, or end it: `);
    return [{ ...warning("access.unconfirmed", "access", message, fix), machines: names }];
  });
  if (!unread || !operators.some((one) => isActive(one, nowMs))) return found;
  const message = `no operator's key is added until the cluster's record of access can be read: ${unread}`;
  return [...found, warning("access.unread", "access", message)];
}
