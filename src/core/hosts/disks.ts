import type { Connection } from "../../ssh/connection.ts";
import { type Finding, finding, problem, unknown } from "../../util/finding.ts";
import { quoteArgument } from "../../util/process/shell.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import { readingDeadlineMs } from "../observe/query-swarm.ts";
import { checkFileSystem, explainLoss, type Loss, mountFunctions } from "./lost-disks.ts";
import { onMachines } from "./on-machines.ts";
import { diskDropInPrefix } from "./steps/paths.ts";
import { type Fields, mustRunScript, type Script, secondsFor } from "./steps/script.ts";
import { findRoot } from "./swarm-state.ts";

/** A file system that an engine or its host writes to. */
export interface Disk {
  readonly mount: string;
  readonly usedBytes: number;
  /** Without the part that is reserved for root, as `df` counts. */
  readonly freeBytes: number;
  /** 0 where the file system has no fixed number. */
  readonly inodes: number;
  readonly freeInodes: number;
  /** Set for a data disk on which the engine keeps nothing of its own. */
  readonly isData?: true;
  /** Set for a data disk that cannot be used; its numbers are 0 then. */
  readonly loss?: Loss;
  /** Set for a data disk whose file system has recorded errors since its last check. */
  readonly hasErrors?: true;
}

/** Lines of a script that report the disks, for {@link disksIn}; `seconds` is for each. They write nothing. A root that is read-only is always full. */
export const diskLines = (seconds: number): string => `${findRoot}${mountFunctions}
usage() { timeout ${seconds} df -k --output=used,avail,itotal,iavail,target "$1" 2>/dev/null | tail -n +2; }
for folder in "$root" "$root/volumes" "$root/containers" /var/lib/containerd /var/log /; do
  [ -w "$folder" ] || [ "$folder" = "$root" ] || continue
  say disk "$(usage "$folder")"
done
for folder in $(sed -n 's/^RequiresMountsFor=//p' ${diskDropInPrefix}*.conf 2>/dev/null); do
  loss=$(loss_of "$folder")
  if [ -n "$loss" ]; then say "$loss"Disk "0 0 0 0 $folder"
  elif has_errors "$folder"; then say faultyDisk "0 0 0 0 $folder"
  else say dataDisk "$(usage "$folder")"; fi
done`;

/** How long one disk may take: a part of the host's time, so that a mount that hangs leaves time for the others. */
export function diskSeconds(connection: Connection): number {
  return Math.ceil(secondsFor(12, connection) / 6);
}

/** The disks that {@link diskLines} reported, each once; none if they could not be read. */
export function disksIn(fields: Fields): readonly Disk[] {
  const read = (key: string): readonly Disk[] =>
    (fields.get(key) ?? []).flatMap((line) => {
      const [, used, free, inodes, freeInodes, mount] = /^ *(\d+) +(\d+) +(\S+) +(\S+) +(.+)$/.exec(line) ?? [];
      if (mount === undefined) return [];
      const bytes = { usedBytes: Number(used) * 1024, freeBytes: Number(free) * 1024 };
      return [{ mount, ...bytes, inodes: Number(inodes) || 0, freeInodes: Number(freeInodes) || 0 }];
    });
  const lost = (["missing", "unmounted", "stale"] as const).flatMap((loss) =>
    read(`${loss}Disk`).map((disk) => ({ ...disk, loss })),
  );
  const faulty = read("faultyDisk").map((disk): Disk => ({ ...disk, hasErrors: true }));
  const disks = [
    ...[...read("dataDisk"), ...lost, ...faulty].map((disk): Disk => ({ ...disk, isData: true })),
    ...read("disk"),
  ];
  return [...new Map(disks.map((disk) => [disk.mount, disk])).values()];
}

/** The script that reports a machine's disks, followed by `more` lines. */
export function diskScript(connection: Connection, more = ""): Script {
  return { title: "read the disks", text: diskLines(diskSeconds(connection)) + more, deadlineMs: readingDeadlineMs };
}

/** Reads a machine's disks in one round trip. @throws BeltError `ssh.*` */
export async function readDisks(connection: Connection, signal: AbortSignal): Promise<readonly Disk[]> {
  return disksIn(await mustRunScript(connection, diskScript(connection), signal));
}

/** A disk is full or nearly full if both its free share and what is free are below these: a tenth of a large disk is plenty. */
const limits = [
  { kind: "problem", share: 0.02, bytes: 256 * 1024 ** 2, inodes: 1000 },
  { kind: "warning", share: 0.1, bytes: 10 * 1024 ** 3, inodes: 500_000 },
] as const;

/** The disks of a machine that are lost, or full or nearly full by space or by inodes. Pure. */
export function judgeDisks(machine: string, disks: readonly Disk[]): readonly Finding[] {
  if (disks.length === 0) {
    const what = `the disks of ${machine} cannot be read`;
    return [unknown("disks.unknown", [machine], what, onMachines([machine], "df", "-h"))];
  }
  return disks.flatMap(({ mount, usedBytes, freeBytes, inodes, freeInodes, isData, loss, hasErrors }) => {
    if (hasErrors) {
      const what = `on ${machine}, the file system of ${mount} has recorded errors, so writes there may fail; its check stops the engine`;
      return [problem("disks.unavailable", [machine], what, checkFileSystem(machine, mount))];
    }
    if (loss) {
      const { cause, fix } = explainLoss(machine, mount, loss);
      return [problem("disks.unavailable", [machine], `on ${machine}, ${cause}`, fix)];
    }
    const measures = [
      { unit: "bytes", free: freeBytes, all: usedBytes + freeBytes, left: bytesText(freeBytes), flag: "-h" },
      { unit: "inodes", free: freeInodes, all: inodes, left: `${freeInodes} inodes`, flag: "--inodes" },
    ] as const;
    return measures.flatMap(({ unit, free, all, left, flag }): readonly Finding[] => {
      const kind = limits.find((limit) => free < all * limit.share && free < limit[unit])?.kind;
      if (kind === undefined) return [];
      const state = kind === "problem" ? "full, so tasks fail there" : "nearly full";
      const used = `${Math.floor(100 * (1 - free / all))}% used, ${left} free`;
      const enlarge = isData ? "raise its size in the cluster file and run belt up" : "enlarge the disk";
      const what = `${mount} on ${machine} is ${state} (${used}): ${enlarge}, or free space in its largest folders`;
      const largest = `du -x ${flag} -d 3 ${quoteArgument(mount)} | sort -h | tail -n 20`;
      const fix = onMachines([machine], largest);
      return [finding(kind, kind === "problem" ? "disks.full" : "disks.nearly-full", [machine], what, fix)];
    });
  });
}
