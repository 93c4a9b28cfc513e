import { type Fields, field } from "../steps/script.ts";

/**
 * Shell lines that report whether updates by apt wait for a reboot, for {@link needsRebootIn}. Not every system notes that a new kernel
 * does, so they also look for one that was installed since the last boot. Containers have none.
 */
export const rebootLines = `
new_kernel() {
  ! systemd-detect-virt -qc &&
    find /boot -maxdepth 1 -name 'vmlinuz-*' -newerct "@$(sed -n 's/^btime //p' /proc/stat)" | grep -q .
}
if command -v apt-get >/dev/null && { [ -e /run/reboot-required ] || new_kernel; }; then say reboot yes; fi`;

/** Whether {@link rebootLines} found that a reboot is due. */
export function needsRebootIn(fields: Fields): boolean {
  return field(fields, "reboot") === "yes";
}
