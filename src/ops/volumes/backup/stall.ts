/** Ends a restic that waits without end, as it does for a store that accepts connections and answers nothing. */

/** The lines of a job that say how many bytes restic must move in how many seconds. */
export const pace = {
  usual: `patience=120 least=${64 * 1024}`,
  whileStopped: `patience=30 least=${256 * 1024}`,
} as const;

/** What a job prints when its restic is ended for that. */
export const stalled = "restic made no progress";

/**
 * Defines the shell function `restic`, which is killed after `$patience` seconds without progress, or `$limit` seconds in all.
 *
 * Progress is computing; `$least` bytes that are read, written, or acknowledged by the store while a slow link drains its buffers; a pulse
 * from belt; or waiting for a dump on standard input, which has its own limit. A request that fails again takes back all progress since its
 * first failure, provided that standard error is a file.
 */
export const boundedRestic = `exec 6>&1
watch_restic() {
  set +e
  quiet=0 before='0 0' acked= failure= failures=
  while sleep 1 6>&-; do
    pids=$(pgrep -g 0 '^(restic.*|ssh)$') || continue
    read -r uptime _ </proc/uptime
    set -- $before $(for pid in $pids; do cat /proc/$pid/io /proc/$pid/stat; done |
      awk '/^([rw]char|read_bytes):/ { bytes += $2 } NF > 20 { ticks += $14 + $15 } END { printf "%.0f %.0f", bytes, ticks }')
    before="$(($3 < $1 ? $3 : $1)) $4" moved= latest=$failure
    if [ $(($3 - $1)) -ge $least ] || [ $(($4 - $2)) -ge 8 ] || rm "$job/pulse"; then moved=yes; fi
    for pid in $pids; do
      if grep -qs pipe_read /proc/$pid/task/*/wchan || grep -qsE '^(0|3|63) 0x0 ' /proc/$pid/task/*/syscall; then moved=yes; fi
      [ -f /proc/$pid/fd/2 ] && line=$(tail -n 20 /proc/$pid/fd/2 | grep ' returned error, retrying ' | tail -n 1) && latest=\${line:-$latest}
    done
    if [ -z "$moved" ] && [ $((quiet % 3)) = 2 ]; then
      sent=$(ss -tinp | grep -A 1 -E "pid=($(echo $pids | tr ' ' '|'))," | grep -o 'bytes_acked:[0-9]*' |
        awk -F : '{ sum += $2 } END { printf "%.0f", sum }')
      [ $((sent - \${acked:-$sent})) -lt $least ] || moved=yes
      [ $sent -gt \${acked:-$sent} ] || acked=$sent
    fi
    if [ -n "$moved" ] || [ -z "$since" ]; then quiet=0 before="$3 $4" acked= cause= since=\${uptime%.*}; else quiet=$((quiet + 1)); fi
    if [ "$latest" != "$failure" ]; then
      failure=$latest request=\${latest%% returned error*} cause=": \${latest#*retrying after *: }"
      failures="$failures \${uptime%.*}=$request"
      first=\${failures%%="$request"*}
      [ $since -le \${first##* } ] || since=\${first##* }
    fi
    [ $((\${uptime%.*} - since)) -ge $patience ] || continue
    echo "${stalled} for $patience s$cause" >&6
    kill -KILL $pids
    return
  done
}
${pace.usual}
restic() {
  (exec >/dev/null 2>&1; watch_restic) &
  timeout --foreground -k 5 \${limit:-0} restic \${option:+-o "$option"} "$@" 6>&- && set -- 0 || set -- $?
  kill $! 2>/dev/null || :
  [ $1 != 124 ] || echo "no answer within $limit s" >&2
  [ $1 = 0 ] || [ $1 = 3 ] || grep -sE -m 2 '^(ssh|subsystem|kex|Load key|Host key v|Connection)|Permission denied' "$job/ssh" >&2 || :
  return $1
}`;
