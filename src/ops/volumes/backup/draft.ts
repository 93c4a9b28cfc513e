/** Writes one snapshot, which counts as a backup only once it is marked as whole. */
import { type ClusterContext, emit } from "../../../core/context.ts";
import { field } from "../../../core/hosts/steps/script.ts";
import { BeltError } from "../../../util/errors.ts";
import { quoteArgument, quoteCommand } from "../../../util/process/shell.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { runJob } from "../job.ts";
import type { VolumeHost } from "../volume-host.ts";
import { draftFlags, type Restic, type VolumeBackup } from "./restic.ts";
import type { Method } from "./select.ts";
import { patienceSeconds } from "./stall.ts";
import { shellWarning, strictCommand } from "./strict-shell.ts";

/** What the snapshots of one run on one machine share. */
export interface Drafting {
  readonly context: ClusterContext;
  readonly signal: AbortSignal;
  readonly restic: Restic;
  readonly at: string;
  /** Whether files are read even if an earlier backup has them. */
  readonly readsAll: boolean;
  readonly warn: (message: string) => void;
}

/** @param first the draft that was written while its services still ran, if they are stopped now. */
export async function writeDraft(
  { context, restic, at, signal, readsAll, warn }: Drafting,
  { dump, warning, ...source }: Method,
  first?: VolumeBackup,
): Promise<VolumeBackup> {
  const { host } = restic;
  const { volume, method, hostPath } = source;
  if (warning) emit(context, { event: "note", message: warning });
  const bytes = first?.bytes ?? (await sizeOnDisk(context, host, source, signal));
  const draft = {
    ...source,
    bytes,
    at,
    cluster: context.spec.name,
    node: host.name,
    machineId: host.session.machine.id,
  };
  const backup = `restic backup ${readsAll && !first ? "--force" : ""} ${draftFlags(draft)}`;
  // A restore in place leaves these in a folder.
  const ofFiles = `${backup} --exclude '.belt-stage-*' --exclude '.belt.old-*'`;
  const script = dump
    ? dumpScript(backup, dump)
    : filesScript(ofFiles, hostPath ?? host.pathOf(volume), method !== "idle" && !first);
  const text = first ? `patience=${patienceSeconds.whileStopped}\n${script}` : script;
  const fields = await restic.run({ title: `back up ${visibleLine(volume)}`, text }, signal);
  for (const line of fields.get("warning") ?? [])
    warn(visibleLine(`check the dump command of ${source.service}: ${line}`));
  const id = field(fields, "id");
  if (!/^[0-9a-f]{8,}$/.test(id))
    throw new BeltError("volume.failed", `${host.name}: restic has made no snapshot of ${volume}`);
  const [, size, unit = "B"] = /^([\d.]+) ([BKMGT])/.exec(field(fields, "size")) ?? [];
  return { ...draft, id, storedBytes: size ? Math.round(Number(size) * 1024 ** "BKMGT".indexOf(unit)) : undefined };
}

async function sizeOnDisk(
  context: ClusterContext,
  host: VolumeHost,
  { volume, hostPath }: Method,
  signal: AbortSignal,
): Promise<number> {
  if (hostPath === undefined) return (await host.measure([volume], signal)).bytes;
  const text = `say kiB "$(du -skD --exclude '.belt[.-]*' ${quoteArgument(hostPath)} 2>/dev/null | cut -f 1)"`;
  const { fields } = await runJob(context, host.session.connection, { title: "measure a bind mount", text }, signal);
  return Number(field(fields, "kiB")) * 1024;
}

function dumpScript(backup: string, { container, command }: NonNullable<Method["dump"]>): string {
  // If restic fails, the job ends at once: a dump that is still silent would not notice.
  return `mkfifo "$job/dump" || exit 1
${quoteCommand(["docker", "exec", container, ...strictCommand(command)])} >"$job/dump" 2>"$job/errors" & dump=$!
${backup} --quiet --json --stdin --stdin-filename dump <"$job/dump" >"$job/out" 2>"$job/restic"
stored=$?
[ $stored = 0 ] || { sleep 2; kill -KILL $dump 2>/dev/null; }
wait $dump 2>/dev/null
code=$?
case $stored:$code in
  0:0) ;;
  [!0]*:0 | [!0]*:137 | [!0]*:141) tail -n 2 "$job/restic"; exit 1 ;;
  *) echo "the dump command exited with code $code"; tail -n 3 "$job/errors"; exit 1 ;;
esac
size=$(grep -o '"total_bytes_processed":[1-9][0-9]*' "$job/out") || { echo "the dump command printed nothing"; exit 1; }
say size "\${size##*:} B"
sed -n 's/^${shellWarning}//p' "$job/errors" | sort -u | head -n 3 | while read -r line; do say warning "$line"; done
id=$(grep -o '"snapshot_id":"[0-9a-f]*' "$job/out") && say id "\${id##*\\"}"`;
}

/**
 * Runs the command `backup` on a folder, and reports the snapshot's `id` and `size`. restic ends with 3 if a file could not be read, also if that has
 * only vanished. Only its plain text tells which: from 0.16.3 to 0.17.0, its JSON leaves out the cause.
 */
export function filesScript(backup: string, folder: string, isLive: boolean): string {
  // The cause ends the line, so that no file's name can pass for it.
  const vanished = "^error: .*: no such file or directory$";
  const harmless =
    "^Warning: (at least one source file could not be read|failed to read all source data during backup)$|^can not obtain extended attribute .*:$";
  const forgive = `if [ $code = 3 ] && grep -q '${vanished}' "$job/errors"; then
  sed -i -E '/^error: .*tree [0-9a-f]+ could not be loaded/b; /${vanished}|${harmless}/d' "$job/errors" && [ ! -s "$job/errors" ] && code=0
fi`;
  return `folder=$(readlink -e ${quoteArgument(folder)}) && cd "\${folder%/*}/" && sync -f "$folder" || { echo "its folder is missing"; exit 1; }
inode=$(stat -c %i "$folder")
${backup} -- "\${folder##*/}" >"$job/out" 2>"$job/errors"
code=$?
${isLive ? forgive : ""}
[ $code = 0 ] || { tail -n 4 "$job/errors"; exit 1; }
[ "$inode" = "$(stat -c %i "$folder")" ] || { echo "it was moved or replaced meanwhile"; exit 1; }
say size "$(sed -n 's/^processed [0-9]* files, \\(.*\\) in .*/\\1/p' "$job/out")"
say id "$(sed -n 's/^snapshot \\([0-9a-f]*\\) saved$/\\1/p' "$job/out")"`;
}
