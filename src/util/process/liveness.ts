import { readTextIfThere } from "../fs/files.ts";

/**
 * The start time of a process on this host, in clock ticks since boot, or `undefined` if it does not run. Together with the
 * process id it identifies a process uniquely, because ids are reused. Source: proc(5), field 22 of /proc/PID/stat.
 */
export async function processStartTime(pid: number): Promise<string | undefined> {
  const text = await readTextIfThere(`/proc/${pid}/stat`).catch(() => undefined);
  const fields = text?.slice(text.lastIndexOf(")") + 2).split(" ");
  // A zombie has ended, even if its parent has not noticed.
  return fields === undefined || fields[0] === "Z" ? undefined : fields[19];
}

/** The id of the host's current boot, to recognize records from before a reboot; empty if there is none. */
export async function bootId(): Promise<string> {
  return ((await readTextIfThere("/proc/sys/kernel/random/boot_id")) ?? "").trim();
}

/** How many files this process may have open; `undefined` if there is no limit, or the system does not tell. */
export async function mostOpenFiles(): Promise<number | undefined> {
  const limits = await readTextIfThere("/proc/self/limits").catch(() => undefined);
  return Number(/^Max open files +(\d+)/m.exec(limits ?? "")?.[1]) || undefined;
}
