import type { ClusterContext } from "../../core/context.ts";
import { settingsDrift } from "../../core/hosts/settings-drift.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { judgeChange } from "../../core/plan/guards.ts";
import { actionsOn } from "../../core/run/approval.ts";
import { cautious } from "../../core/run/overrides.ts";
import { underLock } from "../../core/run/under-lock.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { Secret } from "../../util/secret.ts";
import { up } from "../apply/up.ts";
import { parseKeep, superfluous } from "../backup/retention.ts";
import { type BackupPlace, backupsIn } from "../backup/store.ts";
import { takeBackup } from "../backup/take-backup.ts";
import { closedWindow } from "../rollout/order.ts";
import type { Reporter } from "./reports.ts";

/** What upkeep goes by. */
interface Keeping {
  readonly observed: Observed;
  /** Whether all nodes and services are well. */
  readonly isWell: boolean;
  readonly place: (context: ClusterContext) => BackupPlace;
  readonly reporter: Reporter;
}

/** Does what is due, and reports it. Backups are made whenever a manager answers; engines restart only in a cluster that is well. */
export async function keepUp(
  context: ClusterContext,
  { observed, isWell, place, reporter }: Keeping,
  signal: AbortSignal,
): Promise<void> {
  const finders = [
    () => dueBackup(context, place(context), signal),
    ...(isWell ? [() => dueRenewal(context, observed)] : []),
  ];
  for (const find of finders) {
    let what = "look for upkeep";
    try {
      const chore = await find();
      if (!chore) continue;
      what = chore.what;
      await chore.run(signal);
      reporter.event("upkeep", `${what}: done`);
    } catch (error) {
      signal.throwIfAborted();
      reporter.state("error", [`cannot ${what}: ${messageOf(error)}`]);
    }
  }
}

interface Chore {
  readonly what: string;
  /** @throws BeltError */
  run(signal: AbortSignal): Promise<void>;
}

/** The backup, if the newest is as old as `backup.every`. Old ones are pruned after it. */
async function dueBackup(context: ClusterContext, place: BackupPlace, outer: AbortSignal): Promise<Chore | undefined> {
  const { spec, deps } = context;
  const { everyMs, keep, recipients = [] } = spec.backup ?? {};
  if (everyMs === undefined) return undefined;
  const [newest] = await backupsIn(place, spec.name, outer);
  if (newest && deps.clock.now() - newest.at < everyMs) return undefined;
  const run = async (signal: AbortSignal): Promise<void> => {
    const passphrase = deps.env["BELT_PASSPHRASE"] ?? "";
    if (recipients.length === 0 && passphrase === "")
      throw new BeltError(
        "usage.invalid",
        "it needs backup.recipients in the file, or BELT_PASSPHRASE set for the watcher",
      );
    const readers = recipients.length > 0 ? { recipients } : { passphrase: new Secret(passphrase) };
    await takeBackup(context, { place, readers, acceptPause: true }, signal);
    const old = keep === undefined ? [] : superfluous(await backupsIn(place, spec.name, signal), parseKeep(keep));
    for (const { name } of old) await place.remove(name, signal);
  };
  return { what: `back up to ${place.name}`, run };
}

/**
 * The renewal of one engine's certificate, inside the rollout window. An engine with other changes pending is left to `up`, and so is a
 * manager that the swarm cannot spare.
 */
async function dueRenewal(context: ClusterContext, observed: Observed): Promise<Chore | undefined> {
  const { spec, deps } = context;
  const drift = await settingsDrift(context, observed);
  const view = observed.machines.findLast(
    (one) =>
      drift.get(one.name)?.join() === "certificates" &&
      !closedWindow(one.group, { spec, atMs: deps.clock.now() }, cautious) &&
      judgeChange("restart-engine", [one], observed).verdict === "allowed",
  );
  if (!view) return undefined;
  const { name } = view;
  const run = async (outer: AbortSignal): Promise<void> => {
    const command = { command: "watch", machines: [name], signal: outer, takesAway: true };
    const only = [{ machine: name, action: "restart-engine" } as const];
    const options = { ...cautious, actions: actionsOn("restart-engine", [view]), only, save: async () => {} };
    const [failure] = (await underLock(context, command, ({ signal }) => up(context, options, signal))).failures;
    if (failure) throw failure.error;
  };
  return { what: `renew the certificate of ${name}`, run };
}
