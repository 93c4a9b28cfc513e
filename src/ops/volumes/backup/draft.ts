/** Writes one snapshot, which counts as a backup only once it is marked as whole. */

import { type ClusterContext, emit } from "../../../core/context.ts";
import { field } from "../../../core/hosts/steps/script.ts";
import { BeltError } from "../../../util/errors.ts";
import { quoteArgument, quoteCommand } from "../../../util/process/shell.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { architectureOf } from "../architecture.ts";
import { runJob } from "../job.ts";
import type { VolumeHost } from "../volume-host.ts";
import { headBytes, lacksRows } from "./dump-content.ts";
import { draftFlags, type Restic, type VolumeBackup } from "./restic.ts";
import type { Method } from "./select.ts";
import { pace } from "./stall.ts";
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
    architecture: await architectureOf(host, signal),
  };
  const backup = `restic backup ${readsAll && !first ? "--force" : ""} ${draftFlags(draft)}`;
  // A restore in place leaves these in a folder.
  const ofFiles = `${backup} --exclude '.belt-stage-*' --exclude '.belt.old-*'`;
  const script = dump
    ? dumpScript(backup, dump)
    : filesScript(ofFiles, hostPath ?? host.pathOf(volume), method !== "idle" && !first);
  const text = first ? `${pace.whileStopped}\n${script}` : script;
  const fields = await restic.run({ title: `back up ${visibleLine(volume)}`, text }, signal, first ? 0 : undefined);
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

/** How bzip2, xz, zstd and lz4 begin if they had no input, in hex. A machine need not have these programs. */
const emptyStreams = "^(425a68..177245385090|fd377a585a00.{12}00|28b52ffd.{4}010000|04224d18.{6}00000000)";

/**
 * Runs the command `backup` on the output of a dump, and reports the snapshot's `id` and `size`, and each `warning`. A dump that neither
 * prints nor writes files for `silenceSeconds` is ended, also inside its container, where it may hold locks of the database.
 */
export function dumpScript(
  backup: string,
  { container, command }: NonNullable<Method["dump"]>,
  silenceSeconds = 3600,
): string {
  // If restic fails, the job ends at once: a dump that is still silent would not notice.
  return `mkfifo "$job/printed" "$job/dump" || exit 1
docker exec -e "BELT_DUMP=$job" ${quoteCommand([container, ...strictCommand(command)])} >"$job/printed" 2>"$job/errors" & dump=$!
{ dd bs=1 count=${headBytes} of="$job/start" && exec cat "$job/start" -; } <"$job/printed" >"$job/dump" 2>/dev/null & relay=$!
dumpers() { grep -lszxF "BELT_DUMP=$job" /proc/[0-9]*/environ | cut -d / -f 3; }
(
  exec >/dev/null 2>&1 6>&-
  quiet=0 before=
  while [ $quiet -lt 20 ]; do
    sleep ${silenceSeconds / 20}
    now=$(wc -c "$job/start" "$job/errors"; grep wchar /proc/$relay/io
      for pid in $(dumpers); do cat /proc/$pid/io; done | awk '$1 == "wchar:" { sum += $2 } END { printf "%.0f", sum / 1048576 }')
    if [ "$now" = "$before" ]; then quiet=$((quiet + 1)); else quiet=0 before=$now; fi
  done
  kill -0 $dump && touch "$job/hung" && kill -KILL $dump $(dumpers)
) & guard=$!
${backup} --quiet --json --stdin --stdin-filename dump <"$job/dump" >"$job/out" 2>"$job/restic"
stored=$?
[ $stored = 0 ] || { sleep 2; kill -KILL $dump 2>/dev/null; }
wait $dump 2>/dev/null
code=$?
kill $guard 2>/dev/null
failed() { echo "the dump command $1"; grep -v '^${shellWarning}' "$job/errors" | tail -n 3; exit 1; }
[ ! -e "$job/hung" ] || failed "wrote nothing for ${silenceSeconds} s, and was ended"
case $stored:$code in
  0:0) wait $relay || failed "was not read to its end" ;;
  [!0]*:0 | [!0]*:137 | [!0]*:141) tail -n 2 "$job/restic"; exit 1 ;;
  *) failed "exited with code $code" ;;
esac
size=$(grep -o '"total_bytes_processed":[1-9][0-9]*' "$job/out") || failed "printed nothing"
if [ \${size##*:} -le 512 ] && gzip -t <"$job/start" && [ "$(gzip -dc <"$job/start" | wc -c)" = 0 ] ||
  { [ \${size##*:} -le 32 ] && od -An -v -tx1 "$job/start" | tr -d ' \\n' | grep -qE '${emptyStreams}'; }
then failed "printed a compressed file with nothing in it"; fi 2>/dev/null
line=$(grep -aiE -m 1 '(^|[ :])(error|fatal)( [0-9]+[^:]*)?:' "$job/errors") && say warning "it exited with 0, but printed: $(printf %.300s "$line")"
${lacksRows('"$job/start"')} && say warning "its output has no table with rows; is the database or schema the right one?"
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
