import { z } from "zod";
import type { ClusterContext } from "../../core/context.ts";
import { dataOf } from "../../core/data/backup-names.ts";
import type { Managers } from "../../core/observe/managers.ts";
import { swarmHolder } from "../../core/run/lock-state.ts";
import { findLease } from "../../core/run/stack-lease.ts";
import { messageOf } from "../../util/errors.ts";
import { endPause, leaseOf, type Paused, pausedServices } from "../volumes/backup/pause.ts";
import { backupCommand, updateVolumeRecord, type VolumeRecord } from "../volumes/record.ts";
import type { Reporter } from "./reports.ts";
import { Timers } from "./timers.ts";

/**
 * For how long a lease must also be seen unchanged, in milliseconds. After an outage of the managers, or a step of their clock, that of
 * a living backup looks expired until its next renewal.
 */
const confirmMs = 30_000;

/** Starts the services that a killed or frozen backup has left stopped. That needs neither the lock nor the store. */
export class AbandonedPauses {
  /** Whether a backup, dead or alive, had a service stopped at the last look. */
  isAnyStopped = true;
  readonly #reporter: Reporter;
  readonly #confirmMs: number;
  readonly #timers = new Timers();
  #error = "";

  /** @param looksOnce whether the lease alone must decide. */
  constructor(reporter: Reporter, looksOnce: boolean) {
    this.#reporter = reporter;
    this.#confirmMs = looksOnce ? 0 : confirmMs;
  }

  /** Never rejects: the next look tries again. */
  async look(context: ClusterContext, managers: Managers, signal: AbortSignal): Promise<void> {
    this.#timers.advance(context.deps.clock.elapsed());
    const paused = await pausedServices(managers, signal).catch(() => undefined); // the rounds report an outage
    this.isAnyStopped = paused?.length !== 0;
    for (const one of paused ?? [])
      try {
        if (await this.#isAbandoned(context, managers, one, signal)) await this.#end(context, managers, one, signal);
      } catch (thrown) {
        const error = `cannot end the pause of ${one.name} for its backup: ${messageOf(thrown)}`;
        if (error !== this.#error && !signal.aborted) this.#reporter.event("error", error);
        this.#error = error;
      }
  }

  async #isAbandoned(context: ClusterContext, managers: Managers, one: Paused, signal: AbortSignal): Promise<boolean> {
    const { isAlive, renewal } = await (one.halt.lease === undefined
      ? lockOfBackup(context, managers, signal)
      : leaseOf(context, managers, one, signal));
    return this.#timers.ageMs(`${one.id} ${one.halt.lease} ${renewal}`) >= this.#confirmMs && !isAlive;
  }

  async #end({ deps }: ClusterContext, managers: Managers, one: Paused, signal: AbortSignal): Promise<void> {
    const { name: service, halt, spec } = one;
    if (!(await endPause(managers, one, signal))) return;
    this.#reporter.event("repairs", `start ${service} again: the backup that stopped it no longer responds`);
    const volumes = dataOf(spec).map(({ name }) => name);
    const entry = { service, volumes, at: new Date(deps.clock.now()).toISOString() };
    await updateVolumeRecord(
      managers,
      (record) => ({ abandoned: [...abandonedIn(record).filter((other) => other.service !== service), entry] }),
      signal,
    );
    const lease = halt.lease && (await findLease(managers, halt.lease, signal));
    if (lease) await managers.configs.remove(lease.id, signal);
  }
}

/** A backup of belt 0.3 has no lease: it holds the cluster's lock during its pause. */
async function lockOfBackup(
  context: ClusterContext,
  managers: Managers,
  signal: AbortSignal,
): ReturnType<typeof leaseOf> {
  const holder = await swarmHolder(context, managers, signal);
  return holder && [backupCommand, "belt watch"].includes(holder.command)
    ? { isAlive: !holder.expired, renewal: `${holder.owner} ${holder.beatMs}` }
    : { isAlive: false, renewal: "" };
}

const abandonedSchema = z.array(z.object({ service: z.string(), volumes: z.array(z.string()), at: z.string() }));

/** The services that a watcher had to start again, and whose data has had no backup since. */
export function abandonedIn(record: VolumeRecord): z.infer<typeof abandonedSchema> {
  const { backups, backedUpAt = "" } = record;
  return (abandonedSchema.safeParse(record["abandoned"]).data ?? []).filter(
    ({ volumes, at }) => backedUpAt < at && !backups.some((one) => volumes.includes(one.volume) && one.at >= at),
  );
}
