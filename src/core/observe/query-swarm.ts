import type { Machine } from "../../providers/provider.ts";
import type { Rebuilt } from "../../state/journal/state.ts";
import type { LocalSwarm, SwarmNode, SwarmObject } from "../../swarm/engine.ts";
import { machineOf, rebuiltLabel } from "../../swarm/identity.ts";
import { hasExpired } from "../../swarm/join/membership.ts";
import { isMember } from "../../swarm/members.ts";
import { hostIn } from "../../swarm/ports.ts";
import { majorityOf } from "../../swarm/quorum.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { waitLonger } from "../../util/async/patience.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { answerDeadlineMs, reach, type SwarmContext } from "../context.ts";
import type { Session } from "../sessions.ts";
import type { SwarmTrouble } from "./observed.ts";
import { learnFrom } from "./swarm-notes.ts";

/*
 * A manager passes every read on to the one that it takes for the leader, and waits up to 20 s for it, also for `GET /info`. A leader
 * answers from its own store without asking anybody: if it is cut off, it does so for up to half a minute, beside its successor.
 */

/** What a manager reported of its own membership and of its swarm. */
interface Report {
  readonly by: Session;
  readonly local: LocalSwarm;
  readonly nodes: readonly SwarmNode[];
  readonly swarm: SwarmObject;
  /** The time on its host, in milliseconds since the epoch. */
  readonly nowMs: number | undefined;
}

/** A report, and the machines among which its manager was found. */
export interface Answered extends Report {
  readonly kind: "answered";
  /** The time on the leader, which stamps the tasks; absent if others answered before it. */
  readonly leaderNowMs: number | undefined;
  readonly among: ReadonlyMap<string, Machine>;
}

/** The answer of a manager that is in touch with the leader, or why there is none. */
export type SwarmAnswer = Answered | { readonly kind: "none"; readonly why: string; readonly trouble: SwarmTrouble };

/** How long a command that only reads waits for a manager, in milliseconds. */
export const readingDeadlineMs = 4000;

/** How long a leader's answer waits for other managers to confirm it, in milliseconds: they may be unreachable only from here. */
const confirmMs = 1000;

/** After how long a manager's engine is asked whether it runs at all, and for how long it must then wait to count as leaderless. */
const stallMs = { check: 250, least: 500 };

/**
 * A manager that has not answered after this long may be far away, in milliseconds. Streams that open then save later requests a round
 * trip; for a nearer one, they would take more CPU time than that.
 */
const farMs = 80;

/** How long managers that answer may take to elect a leader, and how often they are asked. */
const election = { ms: 20_000, everyMs: 500, what: "no manager has answered for the swarm" };

/**
 * Asks all managers of the file for the swarm's nodes in parallel. If none of them runs, every machine is asked. If they turn out to
 * be workers, the managers that they know are asked: the file may be ahead of the swarm. If they know of none, its workers are asked.
 *
 * @param deadlineMs the deadline for each machine, for commands that only read. By default, it waits longer, including for an
 *   election.
 */
export async function querySwarm(
  context: SwarmContext,
  machines: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
  deadlineMs?: number,
): Promise<SwarmAnswer> {
  if (deadlineMs !== undefined) return await queryOnce(context, machines, signal, deadlineMs);
  let answer = nobodyRuns(machines);
  await poll(context.deps, election, signal, async () => {
    answer = await queryOnce(context, machines, signal, answerDeadlineMs);
    return answer.kind === "answered" || !["no-quorum", "slow"].includes(answer.trouble.kind);
  });
  return answer;
}

/** An existing host that cannot be asked is listed as failed, and may well be running. */
function nobodyRuns(machines: ReadonlyMap<string, Machine>): SwarmAnswer {
  const [reason] = machines
    .values()
    .flatMap(({ given, state }) =>
      given && state.kind === "failed" ? [withKeyAdvice(state.reason, state.error)] : [],
    );
  return { kind: "none", why: reason ?? "no machine is running", trouble: { kind: "silent" } };
}

/** A manager that refuses the key may be in good health, so no repair should come first. */
function withKeyAdvice(reason: string, error: unknown): string {
  const advice = "if the key was replaced or your access has ended, import a new export";
  return isBeltError(error, "ssh.auth-refused") ? `${reason}; ${advice}` : reason;
}

/** What is known of one machine that was asked. It fills up as the answers arrive. */
interface Probe {
  readonly machine: Machine;
  local?: LocalSwarm;
  report?: Report;
  /** `outdated`: it only has the swarm from before it was rebuilt. */
  fault?: "leaderless" | "outdated";
  isForeign?: boolean;
  error?: unknown;
}

interface Query {
  readonly context: SwarmContext;
  /** For one machine. */
  readonly deadlineMs: number;
  readonly rebuilt: Rebuilt | undefined;
  readonly probes: Probe[];
  /** Set if only a manager of this swarm may report. */
  readonly swarmId?: string;
}

async function queryOnce(
  context: SwarmContext,
  machines: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
  deadlineMs: number,
): Promise<SwarmAnswer> {
  const running = [...machines.values()].filter((machine) => machine.state.kind === "running");
  if (running.length === 0) return nobodyRuns(machines);
  await context.sessions.unlockKeys();
  const named = new Set(context.spec.machines.filter(({ role }) => role === "manager").map(({ name }) => name));
  const managers = running.filter((machine) => named.has(machine.name));
  const candidates = managers.length > 0 ? managers : running;
  const marked = context.journal.state.rebuilt;
  const rebuilt = marked && machines.has(marked.machine) ? marked : undefined; // otherwise there is nothing newer
  const query: Query = { context, deadlineMs, rebuilt, probes: [] };
  const beganMs = context.deps.clock.elapsed();
  let report = await queryAll(query, candidates, signal);
  if (!report) {
    const isKnown = knownTo(query.probes);
    // New managers know nobody yet, and those that they are to replace are no longer in the file.
    const areNew = query.probes.every(({ local }) => local?.state === "inactive") && context.journal.state.swarmId;
    const listed = new Set([...context.spec.machines, ...(context.spec.extras ?? [])].map(({ name }) => name));
    const mayManage = (one: Machine) => isKnown(one) || (areNew && !listed.has(one.name));
    const others = running.filter((machine) => !candidates.includes(machine) && mayManage(machine));
    report = await queryAll(query, others, signal);
  }
  // A command that only reads has spent its time on managers that hang.
  const isSpent = deadlineMs < answerDeadlineMs && context.deps.clock.elapsed() - beganMs >= deadlineMs / 2;
  if (!isSpent || query.probes.some(({ local }) => local)) report ??= await queryPromoted(query, running, signal);
  if (report) {
    report = await newestBeside(query, report, running, signal);
    context.keyring.swarm = report.swarm;
    learnFrom(context, report, machines);
    const leaderId = leaderIdIn(report.nodes);
    const leaderNowMs = query.probes.find(({ local }) => local?.nodeId === leaderId)?.report?.nowMs;
    return { kind: "answered", among: machines, leaderNowMs, ...report };
  }
  const trouble = troubleOf(query);
  const isLate = [...machines.values()].some(
    ({ name, state }) => named.has(name) && state.kind === "failed" && state.waitedMs !== undefined,
  );
  const why =
    managers.length === 0 && named.size > 0
      ? `none of the managers named in the cluster file answers: ${compressNames([...named])}${isLate ? ` ${waitLonger}` : ""}`
      : whyOf(trouble, query.probes);
  return { kind: "none", why, trouble };
}

/** How many more machines are asked whether they have a restored swarm, or were promoted, and for how long, in milliseconds. */
const rivals = { most: 7, ms: 2000 };

/** Tells the machines that these workers take for managers. */
function knownTo(probes: readonly Probe[]): (machine: Machine) => boolean {
  const known = probes.flatMap(({ local }) => (isWorker(local) ? local.managers.map(hostIn) : []));
  return (one) => known.some((at) => at === one.privateAddress || at === one.publicAddress);
}

/** Whether a machine has shown that it is a manager, even if it cannot report. */
function isManaging({ local, fault }: Probe): boolean {
  return fault !== undefined || local?.isManager === true || local?.state === "locked";
}

/** Looks for managers among the file's workers: they may have been promoted, and be the only ones left. A few know them all. */
async function queryPromoted(
  query: Query,
  running: readonly Machine[],
  signal: AbortSignal,
): Promise<Report | undefined> {
  const { context, probes } = query;
  const { swarmId } = context.journal.state;
  // A key that the managers refuse would only earn more failed logins.
  if (!swarmId || probes.some((one) => isManaging(one) || isBeltError(one.error, "ssh.auth-refused"))) return undefined;
  const names = new Set(context.spec.machines.flatMap(({ name, role }) => (role === "worker" ? name : [])));
  const workers = running.filter((one) => names.has(one.name) && !probes.some(({ machine }) => machine === one));
  // If nothing has answered, the network may be down.
  const deadlineMs = Math.min(query.deadlineMs, probes.some(({ local }) => local) ? readingDeadlineMs : rivals.ms);
  const aside: Query = { ...query, deadlineMs, swarmId, probes: [] };
  const report =
    (await queryAll(aside, workers.slice(0, rivals.most), signal)) ??
    (await queryAll(aside, workers.slice(rivals.most).filter(knownTo(aside.probes)), signal));
  probes.push(...aside.probes.filter((one) => isManaging(one) && !one.isForeign));
  return report;
}

/**
 * The report of the swarm that was rebuilt last. Managers that another folder gave up in a restore confirm one another, but have lost
 * their workers, and do not know their successors.
 */
async function newestBeside(
  query: Query,
  report: Report,
  running: readonly Machine[],
  signal: AbortSignal,
): Promise<Report> {
  if (!report.nodes.some(({ role, status }) => role === "worker" && status === "ready")) {
    const known = new Set(report.nodes.flatMap((node) => [machineOf(node), node.id]));
    const others = new Set(query.context.spec.machines.flatMap(({ role, group }) => (role === "manager" ? [] : group)));
    const probes = running
      .filter((one) => !known.has(one.given?.node ?? one.id) && !others.has(one.group))
      .filter((one) => !query.probes.some(({ machine, report, error }) => machine === one && (report || error)))
      .slice(0, rivals.most)
      .map((machine): Probe => ({ machine }));
    query.probes.push(...probes);
    await Promise.all(probes.map((probe) => queryOne({ ...query, deadlineMs: rivals.ms }, probe, signal)));
    signal.throwIfAborted();
  }
  const markOf = ({ swarm }: Report): string => (swarm.id === report.swarm.id && swarm.labels[rebuiltLabel]) || "";
  return query.probes.reduce((best, { report: one }) => (one && markOf(one) > markOf(best) ? one : best), report);
}

/** Resolves as soon as a majority of the managers confirms a report; failing that, with the best one that they do not contradict. */
async function queryAll(query: Query, machines: readonly Machine[], signal: AbortSignal): Promise<Report | undefined> {
  const probes = machines.map((machine): Probe => ({ machine }));
  query.probes.push(...probes);
  const enough = Promise.withResolvers<void>();
  const over = new AbortController();
  const asked = probes.map(async (probe) => {
    await queryOne(query, probe, signal);
    if (!probe.report) return;
    if (votesFor(probe.report, probes).isConfirmed) enough.resolve();
    else query.context.deps.clock.sleep(confirmMs, over.signal).then(enough.resolve, () => {});
  });
  await Promise.race([Promise.all(asked), enough.promise]);
  over.abort();
  signal.throwIfAborted();
  const judged = probes.flatMap((probe) => (probe.report ? [{ probe, ...votesFor(probe.report, probes) }] : []));
  const best = judged.find(({ isConfirmed }) => isConfirmed) ?? judged.find(({ isRefuted }) => !isRefuted);
  if (!best) for (const { probe } of judged) Object.assign(probe, { fault: "leaderless", error: cutOff(probe) });
  return best?.probe.report;
}

/** Whether a majority of the managers follows the leader of a report, and whether so many do not that it cannot have one. */
function votesFor({ nodes }: Report, probes: readonly Probe[]): { isConfirmed: boolean; isRefuted: boolean } {
  const members = nodes.filter(isMember);
  const leader = leaderIdIn(nodes);
  const votes = members.map(({ id }) => {
    if (id === leader) return true;
    const own = probes.find(({ local }) => local?.nodeId === id);
    return own?.report ? leaderIdIn(own.report.nodes) === leader : own?.fault === "leaderless" ? false : undefined;
  });
  return {
    isConfirmed: isMajority(votes.filter((vote) => vote === true).length, members.length),
    isRefuted: !isMajority(votes.filter((vote) => vote !== false).length, members.length),
  };
}

function leaderIdIn(nodes: readonly SwarmNode[]): string | undefined {
  return nodes.find(({ manager }) => manager?.leader)?.id;
}

function isMajority(count: number, all: number): boolean {
  return count >= Math.min(majorityOf(all), all);
}

/** Asks one machine, and notes in its probe what comes of it. */
async function queryOne(query: Query, probe: Probe, signal: AbortSignal): Promise<void> {
  const { context, deadlineMs, rebuilt } = query;
  const { machine } = probe;
  const { clock } = context.deps;
  const answered = new AbortController();
  let waitsSince = Number.POSITIVE_INFINITY;
  const from = clock.elapsed();
  // A slow host takes long for every answer, also with a leader.
  const stalledAt = (): number =>
    answered.signal.aborted
      ? Number.POSITIVE_INFINITY
      : waitsSince + Math.max(stallMs.least, context.sessions.patienceMs([machine]) / 4);
  const patienceMs = (): number => Math.min(context.sessions.patienceMs([machine]), stalledAt() - from);
  const ask = async (inner: AbortSignal): Promise<Report> => {
    using _ = context.sessions.expectRequests([machine.name]);
    const by = await reach(context, machine, inner, deadlineMs);
    // All at once, for managers that are far away. A worker refuses all but the first.
    const [info, listed, inspected] = [
      by.engine.info(inner),
      by.engine.nodes.list(inner),
      by.engine.swarm.inspect(inner),
    ];
    const asSwarm = Promise.all([listed, inspected]);
    asSwarm.catch(() => {});
    // Inspecting takes no time in a swarm of any size, and the version needs no leader.
    inspected.finally(() => answered.abort()).catch(() => {});
    const unanswered = AbortSignal.any([inner, answered.signal]);
    clock
      .sleep(farMs, unanswered)
      .then(() => by.connection.user === "root" && by.calls.prepare(Number.POSITIVE_INFINITY, signal))
      .catch(() => {});
    clock
      .sleep(stallMs.check, unanswered)
      .then(() => by.engine.version(inner))
      .then(
        () => {
          waitsSince = clock.elapsed();
        },
        () => {},
      );
    const { swarm: local, nowMs } = await info;
    probe.local = local;
    if (hasExpired(local)) throw noLeader(`the swarm certificate of ${machine.name} has expired`);
    if (local.state !== "active" || !local.isManager) throw noLeader(`${machine.name} is not a swarm manager`);
    const [nodes, swarm] = await asSwarm.catch((error: unknown) => {
      if (isBeltError(error, "swarm.no-leader")) probe.fault = "leaderless";
      throw error;
    });
    probe.isForeign = swarm.id !== (query.swarmId ?? swarm.id);
    if (probe.isForeign) throw noLeader(`${machine.name} manages another swarm`);
    // Managers that were lost when the swarm was rebuilt can be the majority of the former one, and would speak for that.
    if (rebuilt && (swarm.labels[rebuiltLabel] ?? "") < rebuilt.mark) probe.fault = "outdated";
    else if (!reachesMajority(nodes)) probe.fault = "leaderless";
    if (probe.fault) throw cutOff(probe);
    return { by, local, nodes, swarm, nowMs };
  };
  try {
    probe.report = await withDeadline(
      { ms: deadlineMs, what: `${machine.name} did not answer`, patienceMs },
      clock,
      signal,
      ask,
    );
  } catch (error) {
    const isStalled = clock.elapsed() >= stalledAt() - 1; // timers round to milliseconds
    if (isStalled) probe.fault = "leaderless";
    probe.error = isStalled ? cutOff(probe) : error;
  }
}

/** A leader that is cut off lists the others as unreachable after three seconds, long before it steps down. */
function reachesMajority(nodes: readonly SwarmNode[]): boolean {
  const members = nodes.filter(isMember);
  return isMajority(members.filter(({ manager }) => manager.reachability === "reachable").length, members.length);
}

function noLeader(message: string): BeltError {
  return new BeltError("swarm.no-leader", message);
}

function cutOff({ machine }: Probe): BeltError {
  return noLeader(`${machine.name} cannot reach a majority of the managers`);
}

function isWorker(local: LocalSwarm | undefined): local is LocalSwarm {
  return local?.state === "active" && !local.isManager;
}

function whyOf(trouble: SwarmTrouble, [first]: readonly Probe[]): string {
  if (trouble.kind !== "outdated") return withKeyAdvice(messageOf(first?.error), first?.error);
  const have = trouble.machines.length === 1 ? "has" : "have";
  return `${compressNames(trouble.machines)} ${have} outdated state from before the swarm was rebuilt; the current state is on ${trouble.current}`;
}

function troubleOf({ context, probes, rebuilt }: Query): SwarmTrouble {
  const names = (which: (probe: Probe) => boolean | undefined): readonly string[] =>
    probes.flatMap((probe) => (which(probe) ? [probe.machine.name] : [])).sort(naturalCompare);
  const outdated = names(({ fault }) => fault === "outdated");
  if (rebuilt && outdated.length > 0) return { kind: "outdated", machines: outdated, current: rebuilt.machine };
  const locked = names(({ local }) => local?.state === "locked");
  if (locked.length > 0) return { kind: "locked", machines: locked };
  const managers = names(
    ({ local, fault }) => fault === "leaderless" || (local?.state === "active" && local.isManager),
  );
  const count = Math.max(0, ...probes.map(({ local }) => local?.managers.length ?? 0));
  if (probes.some(({ fault }) => fault === "leaderless")) {
    // Engines that wait for a leader do not even say which managers they know.
    const all = count || context.spec.machines.filter(({ role }) => role === "manager").length;
    return { kind: "no-quorum", machines: managers, managers: Math.max(all, managers.length) };
  }
  if (managers.length > 0) return { kind: "slow" };
  const expired = names(({ local }) => local && hasExpired(local));
  if (expired.length > 0) return { kind: "expired", machines: expired };
  const refusing = names(({ error }) => isBeltError(error, "ssh.auth-refused"));
  if (refusing.length > 0 && !probes.some(({ local }) => local)) return { kind: "silent", refusing };
  return probes.some(({ local }) => local) && count === 0 ? { kind: "absent" } : { kind: "silent" };
}
