import { BeltError } from "../util/errors.ts";
import { guardChange } from "../util/read-only.ts";
import type { Connection, ExecResult } from "./connection.ts";

/**
 * The script on the machine. It creates the file next to its target, sets its mode before writing the content, and replaces the
 * target only when every byte has arrived: a lost connection ends the input early, which the byte count reveals. Nobody reads the
 * error message then, and writing it must not kill the shell before it has cleaned up.
 */
const SCRIPT = `set -eu
target=$1 mode=$2 size=$3 only=\${4-}
folder=\${target%/*}
if [ -d "$target" ]; then echo "it is a folder" >&2; exit 1; fi
[ -d "\${folder:-/}" ] || mkdir -p -- "$folder"
umask 077
new=$(mktemp -- "$folder/.belt.XXXXXXXXXX")
trap 'rm -f -- "$new"' EXIT
trap 'exit 129' HUP INT TERM
trap '' PIPE
chmod -- "$mode" "$new"
cat >"$new"
came=$(wc -c <"$new")
if [ "$came" -ne "$size" ]; then echo "only $came of $size bytes came" >&2; exit 1; fi
sync -- "$new" 2>/dev/null || sync
if [ "$only" = new ]; then
  [ ! -f "$target" ] || [ -s "$target" ] || rm -f -- "$target"
  ln -- "$new" "$target"
  exit
fi
mv -f -- "$new" "$target"
trap - EXIT
`;

/** A file and its permissions. */
export interface FileToWrite {
  /** An absolute path on the machine. */
  readonly path: string;
  readonly content: string | Uint8Array;
  /** The permission bits, such as `0o600`. */
  readonly mode: number;
  /** Whether to fail if the file exists and is not empty. Of several writers at once, exactly one succeeds. */
  readonly isNew?: boolean;
}

/**
 * Writes a file as root, atomically.
 *
 * @throws BeltError `ssh.command-failed` with the machine's message, `ssh.closed`, `ssh.deadline`.
 */
export async function writeFile(
  host: Pick<Connection, "name" | "exec">,
  file: FileToWrite,
  signal: AbortSignal,
): Promise<void> {
  guardChange(`write ${file.path} on ${host.name}`);
  const { argv, stdin } = writeCommand(file);
  const deadlineMs = 60_000 + stdin.length / 50; // enough for a slow line of 50 kB/s
  const result = await host.exec(argv, { signal, sudo: true, stdin, deadlineMs });
  if (result.code !== 0) throw notWritten(host.name, file.path, result);
}

/** The command of {@link writeFile} and its input, for a script that does more in the same session. It needs root. */
export function writeCommand(file: FileToWrite): { readonly argv: readonly string[]; readonly stdin: Buffer } {
  if (!file.path.startsWith("/") || file.path.endsWith("/"))
    throw new BeltError("internal", `${file.path} is not an absolute file path`);
  const stdin = Buffer.from(file.content);
  const mode = (file.mode & 0o7777).toString(8).padStart(4, "0");
  const args = [file.path, mode, String(stdin.length), ...(file.isNew ? ["new"] : [])];
  return { argv: ["sh", "-c", SCRIPT, "belt-write", ...args], stdin };
}

/** `ssh.command-failed`: {@link writeCommand} failed on the machine of this name. */
export function notWritten(name: string, path: string, result: ExecResult): BeltError {
  const said = result.stderr.trim().split("\n").at(-1) || `exit code ${result.code}`;
  return new BeltError("ssh.command-failed", `${name}: cannot write ${path}: ${said}`, {
    hint: `Check whether the disk of ${name} is full or read-only: belt ssh ${name} -- df`,
  });
}
