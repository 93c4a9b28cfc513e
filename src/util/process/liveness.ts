import { hasErrno } from "../errors.ts";
import { inodeOf } from "../fs/file-contents.ts";
import { readTextIfThere } from "../fs/files.ts";

/** A process of this host, as a record names it. What its writer could not find out is empty or absent. */
interface RecordedProcess {
  readonly pid: number;
  readonly startTime?: string;
  readonly boot?: string;
}

/**
 * Whether a process of this host is known to have ended. Where /proc is missing, as on macOS, or hides other users' processes, only
 * its id can be checked: a process whose id is in use again then counts as running.
 */
export async function processHasEnded({ pid, startTime = "", boot = "" }: RecordedProcess): Promise<boolean> {
  const differs = (then: string, now: string): boolean => then !== "" && now !== "" && then !== now;
  if (differs(boot, await bootId())) return true;
  const stat = await readStat(pid);
  return stat ? stat.isZombie || differs(startTime, stat.startTime) : isUnused(pid);
}

/**
 * The start time of a process on this host, in clock ticks since boot; `undefined` if it does not run, or /proc does not show it.
 * Together with the process id it identifies a process uniquely, because ids are reused.
 */
export async function processStartTime(pid: number): Promise<string | undefined> {
  const stat = await readStat(pid);
  return stat?.isZombie ? undefined : stat?.startTime;
}

/** A zombie has ended, even if its parent has not noticed. Source: proc(5), fields 3 and 22 of /proc/PID/stat. */
async function readStat(pid: number): Promise<{ readonly isZombie: boolean; readonly startTime: string } | undefined> {
  const text = await readTextIfThere(`/proc/${pid}/stat`).catch(() => undefined);
  const fields = text?.slice(text.lastIndexOf(")") + 2).split(" ");
  return fields?.[19] === undefined ? undefined : { isZombie: fields[0] === "Z", startTime: fields[19] };
}

/** Signal 0 is not delivered: it only asks whether the process exists. */
function isUnused(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch (error) {
    return hasErrno(error, "ESRCH");
  }
}

/** The id of the host's current boot, to recognize records from before a reboot; empty if it is unknown. */
export async function bootId(): Promise<string> {
  return ((await readTextIfThere("/proc/sys/kernel/random/boot_id").catch(() => undefined)) ?? "").trim();
}

/** How many files this process may have open; `undefined` if there is no limit, or the system does not tell. */
export async function mostOpenFiles(): Promise<number | undefined> {
  const limits = await readTextIfThere("/proc/self/limits").catch(() => undefined);
  return Number(/^Max open files +(\d+)/m.exec(limits ?? "")?.[1]) || undefined;
}

/** What tells containers on one kernel apart, whose process ids mean nothing to each other; `undefined` if it is unknown. */
export async function pidNamespace(): Promise<string | undefined> {
  return await inodeOf("/proc/self/ns/pid").catch(() => undefined);
}

/** Whether a process that a swarm names can be checked from here. A host name does not tell: runners of pipelines share theirs. */
export async function isProcessHere(
  other: { readonly host: string; readonly boot: string; readonly pidNamespace?: string | undefined },
  hostname: string,
): Promise<boolean> {
  if (other.host !== hostname || other.boot !== (await bootId())) return false;
  return other.pidNamespace === undefined || other.pidNamespace === (await pidNamespace());
}
