import type { Connection } from "../../../ssh/connection.ts";
import { mustRunScript, secondsFor } from "../steps/script.ts";

/**
 * Lines of a script that set and report `containerd` if that does not work: `off`, `paused` or `silent`. dockerd keeps its node ready
 * without it. One that dockerd has started itself is not asked, because dockerd restarts it.
 */
export const containerdLines = (seconds: number): string => `
containerd=
socket=$(systemctl show --value -p ExecStart docker.service 2>/dev/null | sed -n 's/.*--containerd[= ]\\([^ ;]*\\).*/\\1/p')
runtime=$(systemctl show --value -p MainPID containerd.service 2>/dev/null)
if [ -z "$socket" ]; then :
elif [ ! -S "$socket" ]; then containerd=off
elif grep -qs '^State:[[:space:]]*T' "/proc/$runtime/status"; then containerd=paused
else
  timeout ${seconds} ctr --address "$socket" --connect-timeout ${2 * seconds}s version >/dev/null 2>&1
  case $?:$runtime in 1:0 | 124:0) containerd=off ;; 124:*) containerd=silent ;; esac
fi
[ -z "$containerd" ] || say containerd "$containerd"`;

/** A command that ends a pause of containerd and its shims. */
export const resumeContainerd = "systemctl kill -s CONT containerd";

/** A command that restarts containerd without waiting for it to stop. Containers keep running, because their shims do. */
export const restartContainerd =
  "systemctl thaw containerd 2>/dev/null; systemctl kill --kill-who=main -s KILL containerd; systemctl restart containerd";

/** Brings containerd back if it does not answer; until then, no task can stop and no engine can start. @throws BeltError `ssh.*` */
export async function reviveContainerd(connection: Connection, signal: AbortSignal): Promise<void> {
  const text = `
${resumeContainerd} 2>/dev/null
${containerdLines(secondsFor(5, connection))}
[ -z "$containerd" ] || { systemctl reset-failed containerd; ${restartContainerd}; }`;
  await mustRunScript(connection, { title: "bring containerd back", text, deadlineMs: 180_000 }, signal);
}
