import type { ClusterSpec } from "../../config/types.ts";
import type { Connection } from "../../ssh/connection.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { field, mustRunScript } from "./steps/script.ts";

/** Where the installed watcher of a cluster lies on a machine. A cluster's name needs no quotes in a shell. */
export function watcherFiles(cluster: string) {
  const unit = `belt-watch-${cluster}.service`;
  return {
    unit,
    unitFile: `/etc/systemd/system/${unit}`,
    /** One folder for each build of the program. */
    programs: `/opt/belt-watch-${cluster}`,
    /** The keys, the credentials and the journal; only root may enter. */
    state: `/var/lib/belt-watch-${cluster}`,
    /** The user's own variables, which belt never writes or removes. */
    ownVariables: `/etc/beltkit/watch-${cluster}.env`,
  };
}

/** How the watcher that is installed on a machine signs its heartbeat. */
export function installedAs(machine: string): string {
  return `root on ${machine}`;
}

/** Stops a machine's watcher, and removes its unit, program and keys. Resolves with whether there was any of them. */
export async function removeWatcher(connection: Connection, cluster: string, signal: AbortSignal): Promise<boolean> {
  const { unit, unitFile, programs, state } = watcherFiles(cluster);
  const text = `
if [ -e ${unitFile} ]; then
  say found yes
  systemctl disable --now ${unit} && rm -f ${unitFile} && systemctl daemon-reload || return 1
  systemctl reset-failed ${unit} 2>/dev/null
fi
if [ -e ${state} ] || [ -e ${programs} ]; then say found yes; rm -rf ${state} ${programs} && sync -f /var/lib; fi`;
  const fields = await mustRunScript(connection, { title: "remove the watcher", text, deadlineMs: 120_000 }, signal);
  return field(fields, "found") === "yes";
}

/** The way out of a refusal of tasks beside a watcher on a manager. */
export const acceptingTasks = "To accept that risk on managers, set watch.onActiveManagers: true in the cluster file";

/** The machines with an installed watcher that must run no tasks. */
export function tasklessWatchers({ watch, machines }: Pick<ClusterSpec, "machines" | "watch">): readonly string[] {
  const isManager = (name: string): boolean => machines.some((one) => one.name === name && one.role === "manager");
  return (watch?.machines ?? []).filter((name) => !(watch?.onActiveManagers && isManager(name)));
}

/** @throws BeltError `guard.watcher` if one of these machines, which are about to get tasks, is among {@link tasklessWatchers}. */
export function refuseTasksOnWatchers(spec: ClusterSpec, names: readonly string[]): void {
  const watching = compressNames(names.filter((name) => tasklessWatchers(spec).includes(name)));
  if (watching === "") return;
  throw new BeltError(
    "guard.watcher",
    `refusing to allow tasks on ${watching}: a task could read the credentials of the watcher installed there`,
    {
      hint: `${spec.watch?.onActiveManagers ? "Uninstall" : `${acceptingTasks}. Or uninstall`} the watcher first: ${quoteCommand(["belt", "watch", "uninstall", watching])}`,
    },
  );
}
