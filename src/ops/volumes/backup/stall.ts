/** Ends a restic that waits without end, as it does for a store that accepts connections and answers nothing. */

/** For how long restic may make no progress, in seconds. */
export const patienceSeconds = { usual: 120, whileStopped: 30 } as const;

/** What a job prints when its restic is ended for that. */
export const stalled = "restic made no progress";

/**
 * Defines the shell function `restic`, which is killed after `$patience` seconds without progress, or `$limit` seconds in all.
 *
 * Progress is reading, writing or computing beyond what keep-alives take; bytes that the store acknowledges while a slow link drains its
 * buffers; a pulse from belt; or waiting for a dump on standard input, which may be silent for long.
 */
export const boundedRestic = `exec 6>&1
watch_restic() {
  set +e
  quiet=0 before='0 0' acked=
  while sleep 1 6>&-; do
    pids=$(pgrep -g 0 '^(restic.*|ssh)$') || continue
    read -r uptime _ </proc/uptime
    set -- $before $(for pid in $pids; do cat /proc/$pid/io /proc/$pid/stat; done |
      awk '/^([rw]char|read_bytes):/ { bytes += $2 } NF > 20 { ticks += $14 + $15 } END { printf "%.0f %.0f", bytes, ticks }')
    before="$3 $4" moved=
    if [ $(($3 - $1)) -ge 512 ] || [ $(($4 - $2)) -ge 8 ] || rm "$job/pulse"; then moved=yes; fi
    for pid in $pids; do
      if grep -qs pipe_read /proc/$pid/task/*/wchan || grep -qsE '^(0|3|63) 0x0 ' /proc/$pid/task/*/syscall; then moved=yes; fi
    done
    if [ -z "$moved" ] && [ $((quiet % 3)) = 2 ]; then
      sent=$(ss -tinp | grep -A 1 -E "pid=($(echo $pids | tr ' ' '|'))," | grep -o 'bytes_acked:[0-9]*' |
        awk -F : '{ sum += $2 } END { printf "%.0f", sum }')
      [ $((sent - \${acked:-$sent})) -lt 8192 ] || moved=yes
      acked=$sent
    fi
    if [ -n "$moved" ] || [ -z "$since" ]; then quiet=0 acked= since=\${uptime%.*}; else quiet=$((quiet + 1)); fi
    [ $((\${uptime%.*} - since)) -ge $patience ] || continue
    echo "${stalled} for $patience s" >&6
    kill -KILL $pids
    return
  done
}
patience=${patienceSeconds.usual}
restic() {
  (exec >/dev/null 2>&1; watch_restic) &
  timeout --foreground -k 5 \${limit:-0} restic \${option:+-o "$option"} "$@" 6>&- && set -- 0 || set -- $?
  kill $! 2>/dev/null || :
  [ $1 != 124 ] || echo "no answer within $limit s" >&2
  return $1
}`;
