import { belt, type Command } from "../../util/finding.ts";
import { quoteArgument } from "../../util/process/shell.ts";
import { onMachines } from "./on-machines.ts";

/** Why a data disk's files are not at its mount point. A `stale` mount has outlived its device, and stays dead if the disk returns. */
export type Loss = "missing" | "unmounted" | "stale";

/** Shell functions of a mount point: its unit, its device, its {@link Loss}, and whether ext4 has recorded errors. They do not touch the disk, which may hang. */
export const mountFunctions = `
unit_of() { systemd-escape --path --suffix=mount "$1"; }
device_of() { sed -n 's/^What=//p' "/etc/systemd/system/$(unit_of "$1")" 2>/dev/null; }
loss_of() {
  number=$(awk -v mount="$1" '$5 == mount { number = $3 } END { print number }' /proc/self/mountinfo)
  case $number in
    '') if [ -b "$(device_of "$1")" ]; then echo unmounted; else echo missing; fi ;;
    [1-9]*) [ -e "/sys/dev/block/$number" ] || [ ! -d /sys/dev/block ] || echo stale ;;
  esac
}
has_errors() { grep -qs '^[1-9]' "/sys/fs/ext4/$(basename "$(readlink -f "$(device_of "$1")")")/errors_count"; }`;

const phrases: Readonly<Record<Loss, string>> = {
  missing: "is missing: the machine has no such device",
  unmounted: "is attached, but not mounted",
  stale: "vanished while it was mounted, and writes there fail",
};

/** What has happened to a data disk, and the fix. Pure. */
export function explainLoss(
  machine: string,
  mount: string,
  loss: Loss,
): { readonly cause: string; readonly fix: Command; readonly byUp?: true } {
  const cause = `the data disk for ${mount} ${phrases[loss]}`;
  if (loss !== "stale") return { cause, fix: belt("up"), byUp: true };
  // Containers would keep the dead mount.
  const stop = onMachines([machine], "systemctl", "stop", "docker.socket", "docker");
  return { cause, fix: stop.and(onMachines([machine], "umount", "--lazy", mount)).and(belt("up")) };
}

/** Stops the engine, makes the repairs that cannot lose data, and mounts the disk again. */
export function checkFileSystem(machine: string, mount: string): Command {
  const steps = [
    `device=$(findmnt -no SOURCE ${quoteArgument(mount)})`,
    "systemctl stop docker.socket docker",
    'umount "$device"',
    '{ e2fsck -fp "$device" || [ $? = 1 ]; }',
  ];
  return onMachines([machine], steps.join(" && ")).and(belt("up"));
}
