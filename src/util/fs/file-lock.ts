import { spawn } from "node:child_process";
import { once } from "node:events";
import { BeltError } from "../errors.ts";
import { sendSignal } from "../process/signals.ts";
import { guardWrite } from "../read-only.ts";
import { readTextIfThere } from "./files.ts";

/**
 * The helper process that holds the lock as long as our end of its standard input is open. When this process ends, for whatever
 * reason, the kernel closes that end and releases the lock. The holder may remove the file as its last step; a waiting process
 * then notices that it has locked a file without a name, and starts again.
 */
const holder = `
umask 077
tries=0
while :; do
  mkdir -p "\${1%/*}" || exit 1
  # The last holder may take the folder away, too.
  command exec 9>>"$1" || { tries=$((tries + 1)); [ "$tries" -lt 9 ] || exit 1; continue; }
  chmod 600 /proc/self/fd/9 || exit 1 # whoever may open the file may hold the lock
  flock 9 || exit 1
  [ "$1" -ef /proc/self/fd/9 ] && break
done
echo "$2" >"$1"
echo locked
read -r _`;

/** How long to wait before reporting who holds the lock, in milliseconds. */
const quietMs = 2000;

/**
 * Takes a lock shared by all processes on this host, and waits for it without a limit. Disposing releases it. If its folder does
 * not exist, it is created with access for us only.
 *
 * @param onWait called once with the lock's holder, such as `belt up (process 1234)`, if the wait exceeds two seconds and the holder
 * is another process than this one.
 * @throws BeltError `internal` if the file cannot be locked at all; the signal's reason when it aborts. Source: flock(1) and
 * flock(2).
 */
export async function lockFile(
  file: string,
  signal: AbortSignal,
  onWait: (holder: string) => void = () => {},
): Promise<AsyncDisposable> {
  guardWrite(file);
  signal.throwIfAborted();
  const child = spawn("sh", ["-c", holder, "belt-lock", file, String(process.pid)], {
    stdio: ["pipe", "pipe", "pipe"],
    // In its own group, so that an interrupt from the terminal does not take the lock from a command that is cleaning up.
    detached: true,
  });
  const ended = once(child, "close");
  ended.catch(() => {}); // handled below
  const errors: Buffer[] = [];
  child.stderr.on("data", (chunk: Buffer) => errors.push(chunk));
  child.stdin.on("error", () => {}); // it may have ended already
  const onAbort = (): void => {
    if (child.pid !== undefined) sendSignal(-child.pid, "SIGKILL"); // its whole group: the shell may be waiting for flock
  };
  signal.addEventListener("abort", onAbort, { once: true });
  const reporting = setInterval(async () => {
    const other = await holderOf(file);
    if (other === undefined) return;
    clearInterval(reporting);
    onWait(other);
  }, quietMs);
  try {
    const outcome = await Promise.race([once(child.stdout, "data").then(() => "locked"), ended.then(() => "ended")]);
    signal.throwIfAborted();
    if (outcome === "locked") return { [Symbol.asyncDispose]: () => release(child.stdin, ended) };
    throw new Error(Buffer.concat(errors).toString().trim() || "the process that takes the lock exited");
  } catch (cause) {
    signal.throwIfAborted();
    throw new BeltError("internal", `cannot lock ${file}`, { cause });
  } finally {
    clearInterval(reporting);
    signal.removeEventListener("abort", onAbort);
  }
}

/**
 * The process that wrote its id to the lock file, unless it is this one; only the command of its command line is shown. Source: proc(5),
 * cmdline.
 */
async function holderOf(file: string): Promise<string | undefined> {
  const read = (from: string): Promise<string> =>
    readTextIfThere(from).then(
      (text = "") => text.trim(),
      () => "",
    );
  const pid = await read(file);
  if (pid === String(process.pid)) return undefined;
  if (!/^\d+$/.test(pid)) return "another process";
  const argv = (await read(`/proc/${pid}/cmdline`)).split("\0");
  const program = argv.findIndex((word) => /(?:^|\/)(?:bin\.[jt]s|belt)$/.test(word));
  const command = program < 0 ? undefined : argv.slice(program + 1).find((word) => /^[a-z][a-z-]*$/.test(word));
  return command === undefined ? `process ${pid}` : `belt ${command} (process ${pid})`;
}

async function release(stdin: NodeJS.WritableStream, ended: Promise<unknown>): Promise<void> {
  stdin.end();
  await ended;
}
