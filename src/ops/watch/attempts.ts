import { answerDeadlineMs, type ClusterContext } from "../../core/context.ts";
import { probeContainer } from "../../core/hosts/probe-container.ts";
import type { Attempt, SharedRecord } from "../../core/shared/record.ts";
import { messageOf } from "../../util/errors.ts";
import type { FindingReport } from "../../util/finding.ts";
import { randomHex } from "../../util/random.ts";
import { type News, withFindings } from "./alerts.ts";
import { isUp } from "./bookkeeping.ts";
import { isOfSwarm, namesOf, type Repair, verbs, type Watched } from "./decide.ts";
import { proofOutside } from "./outside.ts";
import type { Timers } from "./timers.ts";

/*
 * An attempt is in the record from before its first change until its machine is seen to work, so any watcher can conclude what another
 * has begun, and only one does.
 */

/** A change of the record, with what it tells people. */
type Change = Partial<SharedRecord> & { readonly news: readonly News[] };

/** How long a machine may take to be ready, another watcher to conclude its attempt, and until a container is tried again; in milliseconds. */
const patienceMs = { ready: 90_000, other: 30_000, probe: 300_000 };

/** Whether an action requests a machine. */
export function isCreation(action: Attempt["action"]): boolean {
  return action === "create" || action === "add";
}

/** Counts a try, and opens an attempt on each of the repair's machines. Pure but for their ids. */
export function begun(
  { attempts, tries }: SharedRecord,
  repair: Repair,
  { by, faults }: { readonly by: string; readonly faults: readonly FindingReport[] },
): Change {
  const { action, reason, desired } = repair;
  const counted = (name: string) => {
    const own = tries[name] ?? { restarts: 0, creates: 0 };
    if (isCreation(action)) return { ...own, creates: own.creates + 1 };
    // A replacement that is refused needs another restart first, so it is not tried without end.
    return action === "replace" ? { ...own, restarted: undefined } : { ...own, restarts: own.restarts + 1 };
  };
  const opened = (name: string): Attempt => {
    const failures = attempts[name]?.action === action ? attempts[name].failures : 0;
    return { id: randomHex(4), action, by, reason, failures };
  };
  const each = <T>(of: (name: string) => T) => Object.fromEntries(namesOf(repair).map((name) => [name, of(name)]));
  // While the watcher acts, nobody else is asked to.
  const findings = faults.map(({ fix: _, ...finding }) => finding);
  const condition = withFindings(`${reason}; ${verbs[action].now}`, findings);
  const isScaling = action === "add" || action === "remove";
  return {
    attempts: { ...attempts, ...each(opened) },
    tries: { ...tries, ...(action !== "remove" && each(counted)) },
    news: isScaling ? [] : [{ key: `machine ${desired.name}: ${action}`, state: "begins", condition }],
  };
}

/** How an attempt has ended. With neither text, its machine is no longer the watcher's concern. */
export interface Conclusion {
  readonly name: string;
  readonly attempt: Attempt;
  readonly failure?: string | undefined;
  /** What was seen to work. */
  readonly proof?: string | undefined;
}

/** The record after an attempt has ended; nothing if another watcher has recorded that. Pure. */
export function concluded(record: SharedRecord, conclusion: Conclusion): Change | undefined {
  const { name, attempt, failure, proof } = conclusion;
  const { [name]: now, ...attempts } = record.attempts;
  if (now?.id !== attempt.id || now.failures !== attempt.failures) return undefined;
  const { action } = attempt;
  const text = conclusionText(conclusion);
  if (failure !== undefined) {
    const failed = { ...attempt, failure: failure.slice(0, 500), failures: attempt.failures + 1 };
    const key = `${action === "remove" ? "extra" : "machine"} ${name}: failed ${attempt.id} ${failed.failures}`;
    return {
      attempts: { ...attempts, [name]: failed },
      news: [{ key, state: "begins", event: "failed", condition: text }],
    };
  }
  if (proof === undefined || action === "replace") return { attempts, news: [] };
  if (action !== "add" && action !== "remove")
    return { attempts, news: [{ key: `machine ${name}`, state: "ends", condition: "", outcome: text }] };
  const event = action === "add" ? "added" : "removed";
  return { attempts, news: [{ key: `${event} ${name}`, state: "ends", event, condition: text }] };
}

/** What became of an attempt, as a sentence. */
export function conclusionText({ name, attempt, failure, proof }: Conclusion): string {
  const { action, reason } = attempt;
  const { to, done } = verbs[action];
  if (failure !== undefined) return `the attempt to ${to} ${name} failed: ${failure}`;
  if (action === "add" || action === "remove") return `${name} ${done}: ${reason}`;
  return [attempt.failure === undefined ? `${name} ${done}` : `${name} is back`, proof].filter(Boolean).join(", and ");
}

/** What a round has seen of the machines that attempts were made on. */
interface Seen {
  readonly record: SharedRecord;
  readonly watched: readonly Watched[];
  readonly faultsOf: (name: string) => readonly FindingReport[];
  readonly watcherId: string;
  readonly timers: Timers;
  /** Whether a command holds the lock. Nothing is concluded then. */
  readonly isBusy: boolean;
}

/** Looks at what became of the attempts. A machine is repaired once its node is ready and a container has run on it. */
export async function conclusionsOf(
  context: Pick<ClusterContext, "sessions" | "spec">,
  { record, watched, faultsOf, watcherId, timers, isBusy }: Seen,
  signal: AbortSignal,
): Promise<readonly Conclusion[]> {
  if (isBusy) {
    // Or a deploy every few minutes would put the next test container off for good.
    timers.carryOver((key) => key.startsWith("probe "));
    return [];
  }
  const found = Object.entries(record.attempts).map(async ([name, attempt]): Promise<Conclusion | undefined> => {
    const { id, action, by, failure } = attempt;
    const subject = watched.find(({ desired }) => desired.name === name);
    const takesAway = action === "remove" || action === "replace";
    const waitMs = by === watcherId ? 0 : patienceMs.other;
    const openMs = failure === undefined ? timers.ageMs(`attempt ${id}`) : -1;
    const isOverdue = openMs >= patienceMs.ready + waitMs;
    if (!subject) return { name, attempt, proof: action === "remove" ? "" : undefined };
    if (takesAway && !subject.machine) return { name, attempt, proof: "" };
    // Removing and joining are done under the lock, which is free by now: the other watcher has not finished.
    const isCut = action === "remove" || (by !== watcherId && subject.state === "unjoined" && isCreation(action));
    if (isCut) return openMs >= patienceMs.other ? { name, attempt, failure: "it was interrupted" } : undefined;
    if (!subject.machine || !isUp(subject)) {
      if (subject.state === "held") return { name, attempt };
      const unready = isOfSwarm(subject) ? "its node is not ready" : "it is not ready";
      const lack = subject.state === "stalled" ? "it still starts no container" : unready;
      return isOverdue ? { name, attempt, failure: withFindings(lack, faultsOf(name)) } : undefined;
    }
    const wasProbed = failure?.startsWith(`no container runs on ${name}`);
    if (timers.ageMs(`probe ${id}`) < waitMs + (wasProbed ? patienceMs.probe : 0)) return undefined;
    timers.forget(`probe ${id}`);
    try {
      if (!isOfSwarm(subject)) return { name, attempt, proof: await proofOutside(context, subject.machine, signal) };
      const connection = await context.sessions.connect(subject.machine, answerDeadlineMs, signal);
      const hasRun = await probeContainer(connection, signal);
      const proof = hasRun
        ? "a test container ran on it"
        : "its node is ready; no test container was run, because the machine has no docker client";
      return { name, attempt, proof };
    } catch (error) {
      signal.throwIfAborted();
      if (!isOfSwarm(subject) && !isOverdue) return undefined; // HAProxy starts after sshd
      const why = messageOf(error);
      const isNews = failure === undefined || (!wasProbed && why.startsWith("no container runs"));
      return isNews ? { name, attempt, failure: why } : undefined;
    }
  });
  return (await Promise.all(found)).filter((one) => one !== undefined);
}
