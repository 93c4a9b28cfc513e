import type { Connection } from "../../ssh/connection.ts";
import { isAlive } from "../../swarm/members.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import type { ClusterContext } from "../context.ts";
import type { Observed } from "../observe/observed.ts";
import { readingDeadlineMs } from "../observe/query-swarm.ts";
import { readOnce } from "../observe/shared-reads.ts";
import { needsRebootIn, rebootLines } from "./packages/reboot.ts";
import { field, mustRunScript } from "./steps/script.ts";
import { findRoot } from "./swarm-state.ts";

/** A manager with less space than this is warned of, in MiB: it fails once it cannot write the swarm's changes. */
const leastMiB = 1024;

/**
 * A manager whose disk takes longer to keep 4 KiB is warned of, in milliseconds. The authors of Raft's log want 10 where heartbeats
 * come every 100 ms; those of a swarm come every second. Source: etcd.io, hardware recommendations.
 */
const mostMs = 100;

/** How many writes are timed, and for how long at most, in seconds. */
const probe = { writes: 20, seconds: 5 };

/** Writes as the manager does: beside its log, and each write waits until it is on the disk. */
const script = `${rebootLines}
${findRoot}
root=\${1:-$root}
df -Pk "$root" | { read -r _; read -r _ _ _ free _; say freeKiB "$free"; }
file=$root/swarm/beltkit-probe
if [ "$2" = yes ] && [ -d "$root/swarm" ]; then
  trap 'rm -f "$file"' EXIT
  said=$(timeout ${probe.seconds} dd if=/dev/zero of="$file" bs=4k count=${probe.writes} oflag=dsync 2>&1)
  if [ $? -eq 124 ]; then say seconds ${probe.seconds}; fi
  say seconds "$(echo "$said" | sed -n 's/^${probe.writes * 4096} bytes.* copied, \\([0-9.e-]*\\) s.*/\\1/p')"
fi`;

/** A manager's disk: its free space, and how long one write takes if that was measured, in milliseconds. */
export interface DiskProbe {
  readonly freeMiB: number;
  readonly writeMs: number | undefined;
}

/**
 * Looks at the disk with an engine's data: without `rootFolder`, where the host's configuration says. Measuring writes 80 KiB, and
 * ends after 5 seconds at the latest. The same round trip tells whether a reboot is due.
 */
export async function inspectDisk(
  connection: Connection,
  { rootFolder = "", measures }: { readonly rootFolder?: string; readonly measures: boolean },
  signal: AbortSignal,
): Promise<DiskProbe & { readonly needsReboot: boolean }> {
  const deadlineMs = readingDeadlineMs + (measures ? probe.seconds * 1000 : 0);
  const args = [rootFolder, measures ? "yes" : "no"];
  const found = await mustRunScript(
    connection,
    { title: "check the disk", readOnly: true, text: script, args, deadlineMs },
    signal,
  );
  const seconds = field(found, "seconds");
  return {
    needsReboot: needsRebootIn(found),
    freeMiB: Math.floor(Number(field(found, "freeKiB")) / 1024),
    writeMs: seconds === "" ? undefined : Math.round((Number(seconds) * 1000) / probe.writes),
  };
}

/**
 * What is wrong with the managers' disks, as text: little space left, and slow writes if they are to be measured. Managers that do
 * not answer are left out.
 */
export async function diskRisks(
  context: Pick<ClusterContext, "sessions">,
  observed: Observed,
  measures: boolean,
  signal: AbortSignal,
): Promise<readonly string[]> {
  return (await readManagerHosts(context, observed, measures, signal)).flatMap((one) => risksOf(one.name, one));
}

/** {@link inspectDisk} on the managers that answer; unless it measures, once for each report. */
export async function readManagerHosts(
  context: Pick<ClusterContext, "sessions">,
  observed: Observed,
  measures: boolean,
  signal: AbortSignal,
): Promise<readonly (DiskProbe & { readonly name: string; readonly needsReboot: boolean })[]> {
  const { machines, timeoutMs = readingDeadlineMs } = observed;
  const managers = machines.flatMap(({ machine, node }) => (machine && node && isAlive(node) ? [machine] : []));
  const ask = () =>
    mapBounded(managers, managers.length, async (machine) => {
      const connection = await context.sessions.connect(machine, timeoutMs, signal);
      return { name: machine.name, ...(await inspectDisk(connection, { measures }, signal)) };
    });
  const results = await (measures ? ask() : readOnce(observed, "disks", ask));
  signal.throwIfAborted();
  return results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
}

/** What a manager needs at once for its log, in MiB: two files of 64 MB, and the swarm's state. */
const leastToJoinMiB = 200;

/**
 * Refuses to make a manager of a machine without room for the swarm's log. It would fail only once the others count its vote, and two
 * managers of three that lose one so cannot decide any more.
 *
 * @throws BeltError `disk.full`
 */
export function requireRoom(name: string, freeMiB: number): void {
  if (freeMiB >= leastToJoinMiB) return;
  const message = `${name} has only ${freeMiB} MiB free on its disk, and a manager needs ${leastToJoinMiB} MiB for the swarm's log`;
  throw new BeltError("disk.full", message, {
    hint: `Free some space, then run the same command again. What Docker uses: belt ssh ${name} --sudo -- docker system df`,
  });
}

/** What a disk means for a manager, as text. Pure. */
export function risksOf(name: string, { freeMiB, writeMs = 0 }: DiskProbe): readonly string[] {
  return [
    ...(freeMiB < leastMiB ? [`the manager ${name} has only ${freeMiB} MiB of disk space left for Docker`] : []),
    ...(writeMs > mostMs
      ? [
          `${name} takes ${writeMs} ms for each write to its disk, which can delay every change to the swarm: use a faster disk`,
        ]
      : []),
  ];
}
