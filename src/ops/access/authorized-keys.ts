/** Reads and edits the `authorized_keys` of a machine's login user. */
import { type Fields, readResult, type Script, scriptSource } from "../../core/hosts/steps/script.ts";
import type { Connection } from "../../ssh/connection.ts";
import { operatorComment } from "../../ssh/public-key.ts";
import { BeltError } from "../../util/errors.ts";
import { inspecting } from "../../util/read-only.ts";
import { namePattern } from "../../util/text/names.ts";
import { never, type Operator, stampOf } from "./operators.ts";

/** A line that belt wrote for an operator. */
export interface Grant extends Pick<Operator, "key" | "name" | "until"> {
  readonly line: string;
}

/** A comment with the last change of an operator that reached a machine. It tells a key that was removed from one that never arrived. */
export interface Receipt extends Pick<Operator, "ended" | "name"> {
  readonly at: string;
  readonly line: string;
}

/** What a machine accepts. */
export interface AuthorizedKeys {
  readonly grants: readonly Grant[];
  readonly receipts: readonly Receipt[];
  /** All other lines with a key. */
  readonly others: readonly string[];
}

/** Lines to remove, and operators to write. */
export interface KeysEdit {
  readonly drop: readonly string[];
  readonly write: readonly Operator[];
}

/** With this mark, every version of belt removes receipts when it releases a host. */
const receiptMark = operatorComment("#");
const grantPattern = new RegExp(`^(?!#)(?:.*\\s)?([a-z0-9@.-]+ AAAA[\\w+/=]+) ${operatorComment("(\\S+)")}\\s*$`);
const receiptPattern = new RegExp(`^# (\\S+) (granted|ended) ([12]\\d{3}-[\\d:.T-]+Z) ${receiptMark}$`);

/** @throws BeltError `ssh.*` */
export async function readKeys(connection: Connection, signal: AbortSignal): Promise<AuthorizedKeys> {
  const fields = await inspecting(() => runAsUser(connection, reading, signal));
  const [grants, receipts, others]: [Grant[], Receipt[], string[]] = [[], [], []];
  for (const answer of fields.get("line") ?? []) {
    const [, seconds, line = ""] = /^(\d*) (.*)$/s.exec(answer) ?? [];
    const [, key, owner = ""] = grantPattern.exec(line) ?? [];
    const [, name, state, at = ""] = receiptPattern.exec(line) ?? [];
    const until = seconds ? new Date(Math.min(Number(seconds) * 1000, Date.parse(never))).toISOString() : never;
    if (key && namePattern.test(owner)) grants.push({ name: owner, key, until, line });
    else if (name && new Date(at).toJSON() === at) receipts.push({ name, ended: state === "ended", at, line });
    else if (/^\s*[^#\s]/.test(line)) others.push(line);
  }
  return { grants, receipts, others };
}

/** @throws BeltError `ssh.*` */
export async function editKeys(connection: Connection, { drop, write }: KeysEdit, signal: AbortSignal): Promise<void> {
  const added = write.flatMap((one) => {
    const expiry = one.until === never ? "" : String(Math.floor(Date.parse(one.until) / 1000));
    const receipt = ["", `# ${one.name} ${one.ended ? "ended" : "granted"} ${stampOf(one)} ${receiptMark}`];
    return one.ended ? receipt : [...receipt, expiry, `${one.key} ${operatorComment(one.name)}`];
  });
  await runAsUser(connection, { ...editing, args: [String(drop.length), ...drop, ...added] }, signal);
}

/** Root may have no rights in a home on NFS. */
async function runAsUser(connection: Connection, script: Script, signal: AbortSignal): Promise<Fields> {
  const argv = ["sh", "-s", "--", ...(script.args ?? [])];
  const { code, fields, output } = readResult(await connection.exec(argv, { stdin: scriptSource(script), signal }));
  if (code === 0) return fields;
  const { name, user } = connection;
  throw new BeltError(
    "ssh.command-failed",
    `${name}: cannot ${script.title} of ${user}: ${output.split("\n").at(-1)}`,
    {
      hint: `Check the folder's permissions: belt ssh ${name} -- ls -la .ssh`,
    },
  );
}

/** Reports each line after its expiry, in seconds since the epoch. sshd reads times in the host's own zone, so the host converts them. */
const reading: Script = {
  title: "read the authorized keys",
  text: `file=$HOME/.ssh/authorized_keys
[ -e "$file" ] || return 0
while IFS= read -r line || [ -n "$line" ]; do
  expiry=
  case $line in 'expiry-time="'??????????????'" '*)
    expiry=$(date +%s -d "$(printf %s "$line" | sed -E 's/^.{13}(....)(..)(..)(..)(..)(..).*/\\1-\\2-\\3 \\4:\\5:\\6/')") ;;
  esac
  say line "$expiry $line"
done <"$file"`,
};

/** Takes the number of lines to drop, those lines, then each new line after its expiry. The file is replaced at once: half of it would lock everyone out. */
const editing: Script = {
  title: "change the authorized keys",
  text: `set -eu
umask 077
mkdir -p "$HOME/.ssh"
file=$(readlink -f "$HOME/.ssh/authorized_keys") count=$1
shift
new=$file.beltkit old=/dev/null
trap 'rm -f "$new"' EXIT
if [ -e "$file" ]; then old=$file; cp -p "$old" "$new"; fi
awk -v n="$count" 'BEGIN { while (n) drop[ARGV[n--]]; ARGC = 1 } !($0 in drop)' "$@" <"$old" >"$new"
shift "$count"
while [ $# -gt 0 ]; do
  if [ -n "$1" ]; then expiry=$(date -d "@$1" +%Y%m%d%H%M%S); printf 'expiry-time="%s" ' "$expiry"; fi
  printf '%s\\n' "$2"
  shift 2
done >>"$new"
sync "$new" 2>/dev/null || sync
mv -f "$new" "$file"
if command -v restorecon >/dev/null 2>&1; then restorecon "$file" || :; fi`,
};
