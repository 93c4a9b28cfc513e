import type { ClusterContext } from "../../core/context.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { openSwarm } from "../../core/observe/open-swarm.ts";
import { underLock, type Work } from "../../core/run/under-lock.ts";
import { LockHeld } from "../../state/lock/folder-lock.ts";
import type { Outcome } from "../../state/result.ts";
import type { ManagerApi } from "../../swarm/engine.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import { findingLine } from "../../util/finding.ts";
import { recordVerification, verificationFindings, verifiedIn, withVerification } from "../volumes/backup/verified.ts";
import {
  backupCommand,
  moveCommand,
  readVolumeRecord,
  updateVolumeRecord,
  type VolumeRecord,
} from "../volumes/record.ts";
import { abandonedIn } from "./abandoned-pauses.ts";
import type { Reporter } from "./reports.ts";
import { type Open, SideJob, withOwn } from "./side-job.ts";

const alertKey = "upkeep volumes";
/** The longest time until a backup that has failed is tried again, in milliseconds. Each try may stop services. */
const retryMs = 3_600_000;
/** The least time between two verifications, should the result of one not be recorded; in milliseconds. */
const verifyAgainMs = 300_000;

type Alerts = readonly (readonly [string, string])[];

/** The watcher's backups of volumes and their verification. They take turns, because removing old backups needs the store for itself. */
export class VolumeBackups {
  readonly job = new SideJob();
  readonly #id: string;
  readonly #reporter: Reporter;
  #record: VolumeRecord | undefined;
  #failure: { readonly atMs: number; readonly text: string } | undefined;
  #verifiedMs = Number.NEGATIVE_INFINITY;
  #wasBackupLast = false;
  #isConfigured = false;
  #isDue = false;
  /** Whether the record was read while no job could change it. */
  #isCurrent = false;

  constructor(id: string, reporter: Reporter) {
    this.#id = id;
    this.#reporter = reporter;
  }

  /** The alerts about backups and verifications that have failed, by their keys. */
  failures(context: ClusterContext): Alerts {
    const record = this.#record;
    const abandoned: Alerts = (record ? abandonedIn(record) : []).map(({ service }) => [
      `volumes of ${service}`,
      `the backup of ${service} failed: belt stopped responding while it had the service stopped, so the watcher has started ${service} again. To back it up: ${backupCommand}`,
    ]);
    const unverified: Alerts = (record ? verificationFindings(context, record) : [])
      .filter(({ code }) => code === "backup.verify-failed")
      .map((one) => ["upkeep verify", findingLine(one)]);
    return [...(this.#failure ? [[alertKey, this.#failure.text] as const] : []), ...abandoned, ...unverified];
  }

  /** The alerts about moves that have not finished, for a cluster that no operator is changing. */
  unfinishedMoves({ machines }: Observed): Alerts {
    const ids = new Set(machines.flatMap(({ machine }) => machine?.id ?? []));
    return (this.#record?.moves ?? [])
      .filter(({ stage, from, to, machineIds }) =>
        (stage === "copying" ? [from] : [from, to]).some((name) => ids.has(machineIds[name] ?? "")),
      )
      .map((move) => [
        `move of ${move.volumes[0]}`,
        `the move of ${move.volumes.join(", ")} from ${move.from} to ${move.to} has not finished. To finish it: ${moveCommand(move)}`,
      ]);
  }

  /** An alert of an earlier watcher lasts until a backup has passed. */
  get lasting(): readonly string[] {
    return this.#isDue ? [alertKey] : [];
  }

  /** Reads the record of volumes. */
  async read({ spec, deps }: ClusterContext, manager: ManagerApi, signal: AbortSignal): Promise<void> {
    const { volumes } = spec.backup ?? {};
    [this.#isConfigured, this.#isCurrent] = [volumes !== undefined, !this.job.ended];
    // Healing does not wait for this record. The check of the backups' age reports one that cannot be read.
    this.#record = await readVolumeRecord(manager, signal).catch(() => this.#record);
    const ageMs = deps.clock.now() - Date.parse(this.#record?.backedUpAt ?? "1970");
    this.#isDue = this.#record !== undefined && volumes?.everyMs !== undefined && ageMs >= volumes.everyMs;
    if (!this.#isDue) this.#failure = undefined;
  }

  /** For the alert about a lost machine: its newest backups, and the command that restores them. Empty if volumes are not backed up. */
  advice(machine: string): string {
    if (!this.#record || !this.#isConfigured) return "";
    const own = this.#record.backups.filter(({ node }) => node === machine);
    const runs = Map.groupBy(
      own.filter(({ machineId }) => machineId === own[0]?.machineId),
      ({ at }) => at,
    );
    const texts = [...runs].slice(0, 3).map(([at, some]) => {
      const volumes = some.map(({ volume }) => volume);
      const command = `belt volume restore ${volumes.join(" ")} --backup ${some[0]?.id} --node ${machine} --replace`;
      return ` The newest backup of ${volumes.join(", ")} is from ${at.slice(0, 19)}Z; to restore it: ${command}.`;
    });
    return texts.join("") || " None of its volumes has a backup.";
  }

  /** Tells the other watchers that its job has ended. */
  async signOff(manager: ManagerApi, signal: AbortSignal): Promise<void> {
    if (this.job.ended || this.#record?.["atWork"] !== this.#id) return;
    const change = ({ atWork }: VolumeRecord) => (atWork === this.#id ? { atWork: undefined } : {});
    await updateVolumeRecord(manager, change, signal).catch(() => {}); // the next round tries again
  }

  /** Starts a backup or a verification, if one is due. `living` has the ids of the watchers. */
  startIfDue(
    context: ClusterContext,
    {
      manager,
      living,
      open,
    }: { readonly manager: ManagerApi; readonly living: readonly string[]; readonly open: Open },
  ): void {
    // The upkeep may have passed to this watcher in the middle of another's backup.
    if (!this.#isCurrent || living.some((id) => id !== this.#id && id === this.#record?.["atWork"])) return;
    const { clock } = context.deps;
    const waitMs = Math.min(context.spec.backup?.volumes?.everyMs ?? retryMs, retryMs);
    const backsUp = this.#isDue && !(this.#failure && clock.elapsed() - this.#failure.atMs < waitMs);
    // Backups that take longer than their interval are always due.
    const verifies = this.#isVerificationDue(context) && (!backsUp || this.#wasBackupLast);
    if (!backsUp && !verifies) return;
    this.#wasBackupLast = !verifies;
    this.job.start(async (signal) => {
      try {
        await updateVolumeRecord(manager, () => ({ atWork: this.#id }), signal);
        await withOwn(open, (own) => (verifies ? this.#verify(own, signal) : this.#backUp(own, signal)));
      } catch (error) {
        if (signal.aborted || error instanceof LockHeld) return;
        const text = `cannot ${verifies ? "verify the backups of" : "back up all"} volumes: ${messageOf(error)}`;
        if (verifies) this.#verifiedMs = clock.elapsed();
        else this.#failure = { atMs: clock.elapsed(), text };
        this.#reporter.event("error", text);
      }
    });
  }

  /** After a failure, the next backup is verified at once. */
  #isVerificationDue({ spec, deps: { clock } }: ClusterContext): boolean {
    const [record, everyMs] = [this.#record, spec.backup?.volumes?.verifyEveryMs];
    if (everyMs === undefined || !record?.backups.length || clock.elapsed() - this.#verifiedMs < verifyAgainMs)
      return false;
    const { at = "1970", failure } = verifiedIn(record);
    return clock.now() - Date.parse(at) >= everyMs || (failure !== undefined && (record.backedUpAt ?? "") > failure.at);
  }

  async #backUp(context: ClusterContext, signal: AbortSignal): Promise<void> {
    const { backUpVolumes } = await import("../volumes/backup/take.ts");
    const outcome = await run(context, signal, (held) => backUpVolumes(held, []));
    requirePassed(outcome);
    [this.#failure, this.#isDue] = [undefined, false];
    const { store, warnings = [] } = outcome;
    const ending = warnings.length > 0 ? `ended with warnings: ${warnings.join("; ")}` : "done";
    this.#reporter.event("upkeep", `back up the volumes to ${store}: ${ending}`);
  }

  async #verify(context: ClusterContext, signal: AbortSignal): Promise<void> {
    const { verifyBackups } = await import("../volumes/backup/catalog.ts");
    const verifying = run(context, signal, async (held) => {
      await held.unlock();
      return await recordVerification(held, {}, await verifyBackups(held, {}));
    });
    const outcome = await verifying.catch(async (error: unknown) => {
      if (signal.aborted || isBeltError(error, "guard.lock")) throw error;
      const found = { atMs: context.deps.clock.now(), named: [], passed: [], errors: [messageOf(error)] };
      await updateVolumeRecord(await openSwarm(context, signal), (record) => withVerification(record, found), signal);
      throw error;
    });
    requirePassed(outcome);
    this.#reporter.event("upkeep", "verify the backups of volumes: done");
  }
}

/** It gets no verdict, which would wait under the lock: the rounds see what is wrong. */
function run<Result extends Outcome>(
  context: ClusterContext,
  signal: AbortSignal,
  work: Work<Result>,
): Promise<Result> {
  return underLock(context, { command: "watch", machines: [], signal, takesAway: true, isUnjudged: true }, work);
}

function requirePassed({ failures }: Outcome): void {
  if (failures.length > 0) throw new Error(failures.map(({ error }) => error.message).join("; "));
}
