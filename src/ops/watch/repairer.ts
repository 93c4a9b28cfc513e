import { type ClusterSpec, isNodeSpec } from "../../config/types.ts";
import type { ClusterContext } from "../../core/context.ts";
import { type ObservedSwarm, observeSwarm } from "../../core/observe/observe.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import { underLock } from "../../core/run/under-lock.ts";
import { readRecord, type SharedRecord } from "../../core/shared/record.ts";
import { LockHeld } from "../../state/lock/folder-lock.ts";
import type { ManagerApi } from "../../swarm/engine.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import type { FindingReport } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { begun, type Conclusion, concluded, conclusionText } from "./attempts.ts";
import { namesOf, type Repair, verbs } from "./decide.ts";
import type { Outbox } from "./outbox.ts";
import { removeExtra } from "./remove-extra.ts";
import { makeRepair } from "./repair.ts";
import type { Reporter } from "./reports.ts";
import type { Workload } from "./scale.ts";

/** What a round hands over with the repairs that are due. */
export interface Turn {
  readonly context: ClusterContext;
  readonly manager: ManagerApi;
  readonly faultsOf: (name: string) => readonly FindingReport[];
  /** Decides anew, on what is seen under the lock. */
  readonly decideAgain: (observed: ObservedSwarm, record: SharedRecord, signal: AbortSignal) => Promise<Again>;
}

/** A decision under the lock. */
export interface Again {
  readonly due: readonly Repair[];
  readonly workload: Workload;
  /** The cluster with the extras that exist or come. */
  readonly spec: ClusterSpec;
}

/** How often in a row a repair may not even begin before that counts as a failed try. */
const mostMisses = 3;

/** Makes one repair at a time, and records how each ends. */
export class Repairer {
  readonly #id: string;
  readonly #reporter: Reporter;
  readonly #outbox: Outbox;
  /** How often each due repair could not begin, by {@link keyOf}. */
  #misses = new Map<string, number>();

  constructor(id: string, reporter: Reporter, outbox: Outbox) {
    [this.#id, this.#reporter, this.#outbox] = [id, reporter, outbox];
  }

  /** The repair to make now. One that could not begin lets the others go first. */
  next(due: readonly Repair[]): Repair | undefined {
    this.#misses = new Map(due.map((one) => [keyOf(one), this.#misses.get(keyOf(one)) ?? 0]));
    const missesOf = (one: Repair): number => this.#misses.get(keyOf(one)) ?? 0;
    return due.toSorted((a, b) => missesOf(a) - missesOf(b))[0];
  }

  /** Takes the lock, decides again, and acts. Whether the machine works then is seen by the next rounds. */
  async attempt(decided: Repair, turn: Turn, outer: AbortSignal): Promise<void> {
    const names = namesOf(decided);
    const isUnjudged = decided.action !== "remove";
    const command = { command: "watch", machines: names, signal: outer, takesAway: true, isFenced: true, isUnjudged };
    let { manager } = turn;
    let opened: SharedRecord | undefined;
    let kept: string | undefined;
    let delivering: Promise<void> | undefined;
    const open = async (repair: Repair, signal: AbortSignal): Promise<SharedRecord> => {
      const by = { by: this.#id, faults: turn.faultsOf(repair.desired.name) };
      opened = await this.#outbox.note(turn.context, manager, (before) => begun(before, repair, by), signal);
      this.#reporter.event("repairs", textOf(repair));
      delivering = this.#outbox.deliver(turn.context, { manager, record: opened }, outer).catch(() => {});
      return opened;
    };
    const [ended] = await Promise.allSettled([
      underLock(turn.context, command, async ({ context, signal }) => {
        const results = new RunResults(context);
        const observed = await observeSwarm(context, signal);
        manager = observed.leader.managers;
        await context.lock.assertHeld();
        const { due, workload, spec } = await turn.decideAgain(observed, await readRecord(manager, signal), signal);
        const repair = due.find((one) => keyOf(one) === keyOf(decided));
        if (repair) {
          const record = await open(repair, signal);
          const { action, desired, machine, node } = repair;
          await context.lock.assertHeld();
          if (action === "remove" && machine && node && isNodeSpec(desired))
            kept = await removeExtra(
              { ...context, spec },
              { manager, desired, machine, node, workload },
              results,
              signal,
            );
          else await makeRepair({ ...context, spec }, { repair, observed, workload, record, results }, signal);
        }
        return conclude(context, results, [], "belt watch");
      }),
    ]);
    await delivering;
    outer.throwIfAborted();
    // Upkeep takes the lock for moments, which is no fault of the repair.
    if (
      !opened &&
      ended.status === "rejected" &&
      ended.reason instanceof LockHeld &&
      ended.reason.holder.command === "belt watch"
    )
      return;
    const thrown = ended.status === "rejected" ? messageOf(ended.reason) : undefined;
    const isMiss = !opened && (ended.status === "fulfilled" || isBeltError(ended.reason, "guard.lock"));
    const misses = (this.#misses.get(keyOf(decided)) ?? 0) + 1;
    this.#misses.set(keyOf(decided), isMiss ? misses % mostMisses : 0);
    if (isMiss && misses < mostMisses) return;

    const failures = ended.status === "fulfilled" ? ended.value.failures : [];
    const common =
      thrown ?? (isMiss ? "the final check before the repair keeps showing that it is not needed" : undefined);
    // A failure on another machine, such as the manager that is to verify the join, is one of all.
    const other = failures.find(({ machine }) => !names.includes(machine));
    const { attempts } = opened ?? (await open(decided, outer));
    await delivering;
    const takesAway = decided.action === "remove" || decided.action === "replace";
    const conclusions = names.flatMap((name): readonly Conclusion[] => {
      const attempt = attempts[name];
      const failure = common ?? (failures.find(({ machine }) => machine === name) ?? other)?.error.message;
      return attempt && (failure !== undefined || takesAway)
        ? [{ name, attempt, failure, proof: kept ? undefined : "" }]
        : [];
    });
    if (kept) this.#reporter.event("waits", kept);
    await this.conclude({ context: turn.context, manager }, conclusions, outer);
  }

  /** Records how attempts have ended, and reports those that no other watcher has. */
  async conclude(
    { context, manager }: Pick<Turn, "context" | "manager">,
    conclusions: readonly Conclusion[],
    signal: AbortSignal,
  ): Promise<void> {
    for (const conclusion of conclusions) {
      const { name, attempt, failure, proof } = conclusion;
      const isBack = failure === undefined && proof !== undefined && attempt.action === "create";
      const hadWatcher = isBack && context.spec.watch?.machines?.includes(name);
      let isOurs = true;
      const change = (before: SharedRecord) => {
        const after = concluded(before, conclusion);
        isOurs = after !== undefined;
        return { ...after, ...(after && hadWatcher && { reinstall: [...new Set([...before.reinstall, name])] }) };
      };
      try {
        await this.#outbox.note(context, manager, change, signal);
      } finally {
        if (isOurs && (failure ?? proof) !== undefined)
          this.#reporter.event(failure === undefined ? "repaired" : "error", conclusionText(conclusion));
      }
    }
  }
}

/** The same for two decisions that lead to the same repair. */
function keyOf(repair: Repair): string {
  return [repair.action, ...namesOf(repair), repair.machine?.id].join(" ");
}

/** A repair and its reason. */
export function textOf(repair: Repair): string {
  return `${verbs[repair.action].to} ${compressNames(namesOf(repair))}: ${repair.reason}`;
}
