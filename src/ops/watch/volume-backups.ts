import type { ClusterContext } from "../../core/context.ts";
import { underLock } from "../../core/run/under-lock.ts";
import { LockHeld } from "../../state/lock/folder-lock.ts";
import type { ManagerApi, SwarmService } from "../../swarm/engine.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { backupCommand, readVolumeRecord, type VolumeRecord } from "../volumes/record.ts";
import type { Reporter } from "./reports.ts";

const alertKey = "upkeep volumes";
/** The longest time until a backup that has failed is tried again, in milliseconds. Each try may stop services. */
const retryMs = 3_600_000;

/** The watcher's backups of volumes. They may take hours, so they run beside its rounds, on connections of their own. */
export class VolumeBackups implements AsyncDisposable {
  readonly #reporter: Reporter;
  #record: VolumeRecord | undefined;
  #running: { readonly ended: Promise<void>; readonly stop: AbortController } | undefined;
  #failure: { readonly atMs: number; readonly text: string } | undefined;
  #isDue = false;

  constructor(reporter: Reporter) {
    this.#reporter = reporter;
  }

  /** The alert about the last backup, if that has failed. */
  get failures(): readonly (readonly [string, string])[] {
    return this.#failure ? [[alertKey, this.#failure.text]] : [];
  }

  /** An alert of an earlier watcher lasts until a backup has passed. */
  get lasting(): readonly string[] {
    return this.#isDue ? [alertKey] : [];
  }

  /** Resolves when no backup runs. */
  get idle(): Promise<void> | undefined {
    return this.#running?.ended;
  }

  /** Reads what has been backed up, for a cluster that backs up volumes. */
  async read({ spec, deps }: ClusterContext, manager: ManagerApi, signal: AbortSignal): Promise<void> {
    const { volumes } = spec.backup ?? {};
    // Healing does not wait for this record. The check of the backups' age reports one that cannot be read.
    this.#record = volumes && (await readVolumeRecord(manager, signal).catch(() => this.#record));
    const ageMs = deps.clock.now() - Date.parse(this.#record?.backedUpAt ?? "1970");
    this.#isDue = this.#record !== undefined && volumes?.everyMs !== undefined && ageMs >= volumes.everyMs;
    if (!this.#isDue) this.#failure = undefined;
  }

  /** For the alert about a lost machine: its newest backups, and the command that restores them. Empty if volumes are not backed up. */
  advice(machine: string): string {
    if (!this.#record) return "";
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

  /** Starts a backup if one is due, or if a killed one has left services stopped. */
  startIfDue(
    { spec, deps }: ClusterContext,
    services: readonly SwarmService[],
    open: () => Promise<ClusterContext>,
  ): void {
    const waitMs = Math.min(spec.backup?.volumes?.everyMs ?? retryMs, retryMs);
    const isWanted = this.#isDue || services.some(({ goal }) => goal.haltedBy === backupCommand);
    if (this.#running || !isWanted || (this.#failure && deps.clock.elapsed() - this.#failure.atMs < waitMs)) return;
    const stop = new AbortController();
    const ended = this.#backUp(open, stop.signal)
      .catch((error: unknown) => {
        if (stop.signal.aborted || error instanceof LockHeld) return;
        this.#failure = { atMs: deps.clock.elapsed(), text: `cannot back up all volumes: ${messageOf(error)}` };
        this.#reporter.event("error", this.#failure.text);
      })
      .finally(() => {
        this.#running = undefined;
      });
    this.#running = { ended, stop };
  }

  /** Interrupts a backup, which starts the services that it has stopped. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#running?.stop.abort(new BeltError("interrupted", "the watcher has ended"));
    await this.idle;
  }

  async #backUp(open: () => Promise<ClusterContext>, signal: AbortSignal): Promise<void> {
    const { backUpVolumes } = await import("../volumes/backup/take.ts");
    const context = await open();
    await using _fleet = context.fleet;
    await using _sessions = context.sessions;
    const command = { command: "watch", machines: [], signal, takesAway: true };
    const { failures, store } = await underLock(context, command, (held) => backUpVolumes(held, []));
    if (failures.length > 0) throw new Error(failures.map(({ error }) => error.message).join("; "));
    [this.#failure, this.#isDue] = [undefined, false];
    this.#reporter.event("upkeep", `back up the volumes to ${store}: done`);
  }
}
