import { mustRunScript } from "../../core/hosts/steps/script.ts";
import type { KeyPair } from "../../providers/provider.ts";
import type { Connection } from "../../ssh/connection.ts";
import { parsePublicKey } from "../../ssh/public-key.ts";
import { quoteArgument } from "../../util/process/shell.ts";

/** One half of a rotation in the files of authorized keys. */
export interface KeyEdit {
  readonly how: "add" | "remove";
  readonly key: Pick<KeyPair, "publicKey">;
  readonly former: readonly Pick<KeyPair, "publicKey">[];
}

/**
 * `add` gives each line with a former key a twin with the new key, and the same options. `remove` drops those lines, and any other with the
 * new key's comment: a rotation in another copy of the cluster may have got that far. No other line changes.
 */
const program = `
function blobAt(  i, word) {
  if ($1 !~ /^#/) for (i = 2; i <= NF; i++) { word = $i; sub(/\\r$/, "", word); if (word in old || word == own[2]) return word }
  return ""
}
BEGIN { split(ENVIRON["line"], own, " "); count = split(ENVIRON["olds"], list, " "); while (count) old[list[count--]] }
{ blob = blobAt(); options = substr($0, 1, index($0, blob) - 1); sub(/[^ \\t]+[ \\t]+$/, "", options) }
blob == own[2] { has[options]; any = 1 }
blob in old { twins[++twinCount] = options }
ENVIRON["how"] == "remove" && blob != own[2] && (blob in old || ($1 !~ /^#/ && $NF == own[3])) { changed = 1; next }
{ print }
END {
  if (!twinCount && !any && ENVIRON["isLogin"] == "yes") twins[++twinCount] = ""
  if (ENVIRON["how"] == "add") for (i = 1; i <= twinCount; i++) if (!(twins[i] in has)) {
    print twins[i] ENVIRON["line"]; has[twins[i]]; changed = 1
  }
  exit changed ? 0 : 3
}`;

/** Edits the files of the user who runs it, whose home is `$1`. Each is replaced at once: half a file would lock everyone out. */
const editing = `umask 077
for file in "$1/.ssh/authorized_keys" "$1/.ssh/authorized_keys2"; do
  if [ -f "$file" ]; then
    [ ! -L "$file" ] || file=$(readlink -f "$file")
    text=$(awk "$program" "$file")
    case $? in
      0) { cp -p "$file" "$file.beltkit" && printf '%s\\n' "$text" >"$file.beltkit" && sync "$file.beltkit" && mv -f "$file.beltkit" "$file"; } ||
           { rm -f "$file.beltkit"; echo "cannot write $file" >&2; exit 1; }
         if command -v restorecon >/dev/null 2>&1; then restorecon "$file" || :; fi ;;
      3) ;;
      *) exit 1 ;;
    esac
  fi
  isLogin=no
done`;

function variables({ how, key, former }: KeyEdit): string {
  const olds = former.map(({ publicKey }) => parsePublicKey(publicKey)?.blob.toString("base64")).join(" ");
  const all = Object.entries({ how, line: key.publicKey, olds, program });
  return `export ${all.map(([name, value]) => `${name}=${quoteArgument(value)}`).join(" ")}`;
}

/** The script for a host on which belt is not root: it edits the files of the login user. */
export function ownEditScript(edit: KeyEdit): string {
  return `main() {\n${variables(edit)} isLogin=yes\n${editing}\n}\nmain "$HOME" </dev/null\n`;
}

/**
 * Edits the authorized keys of all users of a machine, since clouds give the key to several. Each file is edited as its user: root must not
 * follow their links, and may have no rights in a home on NFS.
 *
 * @throws BeltError `ssh.*`
 */
export async function editKeyLines(connection: Connection, edit: KeyEdit, signal: AbortSignal): Promise<void> {
  const text = `${variables(edit)}
editing=${quoteArgument(editing)}
cd /
{ getent passwd "$1"; grep -v "^$1:" /etc/passwd; } | while IFS=: read -r user _ uid gid _ home _; do
  if [ "$user" = "$1" ]; then export isLogin=yes
  elif [ -d "$home/.ssh" ] && [ "$(stat -Lc %u "$home/.ssh")" = "$uid" ]; then export isLogin=no
  else continue
  fi
  if [ "$uid" = 0 ]; then sh -c "$editing" sh "$home"
  else setpriv --reuid "$uid" --regid "$gid" --clear-groups sh -c "$editing" sh "$home"
  fi </dev/null || exit 1
done`;
  const title = edit.how === "add" ? "add the new SSH key" : "remove the old SSH key";
  await mustRunScript(connection, { title, text, args: [connection.user] }, signal);
}

/** Removes public keys from all users of a machine. @throws BeltError `ssh.*` */
export async function removeKeyLines(
  connection: Connection,
  keys: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const former = keys.map((publicKey) => ({ publicKey }));
  await editKeyLines(connection, { how: "remove", key: { publicKey: "" }, former }, signal);
}
