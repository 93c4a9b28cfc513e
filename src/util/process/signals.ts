import { hasErrno } from "../errors.ts";

/** Sends a signal to a process on this host, by number or name; does nothing if the process is gone. */
export function sendSignal(pid: number, signal: number | NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if (!hasErrno(error, "ESRCH")) throw error;
  }
}
