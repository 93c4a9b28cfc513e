import type { ClusterContext } from "../../core/context.ts";
import type { Connection } from "../../ssh/connection.ts";
import { operatorComment } from "../../ssh/public-key.ts";
import { BeltError } from "../../util/errors.ts";
import { inspecting } from "../../util/read-only.ts";
import type { Operator } from "./operators.ts";
import { readOperators } from "./operators.ts";

/** The result on one machine. */
export interface KeysKept {
  /** Whether the file differs from what it should be, or did before it was written. */
  readonly differs: boolean;
  /** Operators whose access ended, but whose key is also in a line that beltkit did not write. */
  readonly left: readonly string[];
}

/**
 * Updates the authorized keys of a machine's login user: adds these operators until their access expires, and removes those whose
 * access ended. Lines without an operator's mark are left alone. With `look`, nothing is written.
 *
 * @throws BeltError `ssh.*`
 */
export async function keepKeys(
  connection: Connection,
  operators: readonly Operator[],
  how: "look" | "write",
  signal: AbortSignal,
): Promise<KeysKept> {
  const args = operators.flatMap(({ name, key, until, ended }) => [
    operatorComment(name),
    ended ? "" : String(Math.floor(Date.parse(until) / 1000)),
    key,
  ]);
  const run = () => connection.exec(["sh", "-s", "--", how, ...args], { stdin: script, signal });
  const { code, stdout, stderr } = await (how === "look" ? inspecting(run) : run());
  if (code !== 0)
    throw new BeltError(
      "ssh.command-failed",
      `${connection.name}: cannot change ~${connection.user}/.ssh/authorized_keys: ${stderr.trim().split("\n").at(-1)}`,
      { hint: `Check the folder's permissions: belt ssh ${connection.name} -- ls -la .ssh` },
    );
  const said = stdout.trim().split("\n");
  const left = operators.filter(({ name }) => said.includes(`left ${operatorComment(name)}`)).map(({ name }) => name);
  return { differs: said.includes("differs"), left };
}

/**
 * Takes three arguments for each operator: the mark at the end of the line, the expiry in seconds since the epoch (empty if
 * access ended) and the key. The new file replaces the old one atomically: half a file would lock everyone out. sshd reads times
 * in the host's own time zone, so the host formats them. The order of the lines is no difference, since each folder knows other
 * operators. Source: sshd(8), AUTHORIZED_KEYS FILE FORMAT.
 */
const script = `set -eu
export PATH="$PATH:/usr/sbin:/sbin:/usr/bin:/bin"
marks() { while [ $# -gt 0 ]; do printf ' %s' "$1"; shift 3; done; printf ' '; }
lines() {
  while [ $# -gt 0 ]; do
    [ -z "$2" ] || printf 'expiry-time="%s" %s %s\\n' "$(date -d "@$2" +%Y%m%d%H%M%S)" "$3" "$1"
    shift 3
  done
}
others() { awk -v marks="$(marks "$@")" 'index(marks, " " $NF " ") == 0' "$old"; }
sorted() { awk NF | LC_ALL=C sort; }
left() {
  while [ $# -gt 0 ]; do
    if [ -z "$2" ] && printf '%s\\n' "$wanted" | grep -qF -- "$3"; then echo "left $1"; fi
    shift 3
  done
}
main() {
  how=$1
  shift
  file=$HOME/.ssh/authorized_keys old=/dev/null
  if [ -e "$file" ]; then file=$(readlink -f "$file") old=$file; fi
  wanted=$(others "$@" && lines "$@")
  left "$@"
  if [ "$(printf '%s\\n' "$wanted" | sorted)" = "$(sorted <"$old")" ]; then return; fi
  echo differs
  [ "$how" = write ] || return 0
  umask 077
  mkdir -p "$HOME/.ssh"
  new=$file.beltkit
  trap 'rm -f "$new"' EXIT
  [ "$old" = /dev/null ] || cp -p "$old" "$new"
  { [ -z "$wanted" ] || printf '%s\\n' "$wanted"; } >"$new"
  sync "$new" 2>/dev/null || sync
  mv -f "$new" "$file"
  if command -v restorecon >/dev/null 2>&1; then restorecon "$file" || :; fi
}
main "$@" </dev/null
`;

/**
 * Updates the operators' keys on a machine that was created later, or that did not answer when access was given or ended. Does
 * not ask the machine if no operator was ever given access.
 *
 * @returns whether anything was changed.
 */
export async function letOperatorsIn(
  { folder, deps, journal }: Pick<ClusterContext, "deps" | "folder" | "journal">,
  connection: Connection,
  signal: AbortSignal,
): Promise<boolean> {
  const operators = await readOperators(folder, deps.clock.now());
  if (operators.length === 0 || !(await keepKeys(connection, operators, "look", signal)).differs) return false;
  await journal.around("grant", connection.name, () => keepKeys(connection, operators, "write", signal));
  return true;
}
