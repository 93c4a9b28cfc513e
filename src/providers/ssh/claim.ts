import type { Connection } from "../../ssh/connection.ts";
import { commandArguments } from "../../ssh/exec.ts";
import { notWritten, writeCommand } from "../../ssh/write-file.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { foreignMarker, type Marker, markerFile, markerText, readMarker } from "./marker.ts";
import { undoMarker } from "./release.ts";

/** What makes a host a machine of the cluster. */
interface Claim {
  readonly marker: Marker;
  /** The marker that the host has already. */
  readonly before: Marker | undefined;
  /** The public keys that its login user lacks. */
  readonly keys: readonly string[];
}

/**
 * Writes a host's marker as root, then authorizes the keys as the login user, in one session. If the keys cannot be added, a new
 * marker is removed again.
 *
 * @throws BeltError `provider.refused` if somebody else has claimed the host since it was surveyed; `ssh.*`.
 */
export async function claimHost(
  connection: Connection,
  { marker, before, keys }: Claim,
  signal: AbortSignal,
): Promise<void> {
  const content = markerText(marker);
  if (before && content === markerText(before) && keys.length === 0) return;
  const { argv, stdin } = writeCommand({ path: markerFile, content, mode: 0o644, isNew: !before });
  const words = ["sh", "-c", scriptFor(keys), "sh", ...commandArguments(connection, argv, true)];
  const result = await connection.exec(words, { signal, stdin });
  if (result.code === 0) return;
  const { name, user, address } = connection;
  if (!result.stdout.includes("marked")) {
    const winner = before ? undefined : await readMarker(connection, signal);
    throw winner ? claimedMeanwhile(winner, marker, connection) : notWritten(name, markerFile, result);
  }
  if (!before) await undoMarker(connection, marker, signal);
  throw new BeltError(
    "ssh.command-failed",
    `${name}: cannot add the cluster's key to ~${user}/.ssh/authorized_keys: ${result.stderr.trim().split("\n").at(-1)}`,
    { hint: `Check that the home folder there is writable: ssh ${address}` },
  );
}

function claimedMeanwhile(winner: Marker, { clusterId }: Marker, { name, address }: Connection): BeltError {
  return (
    foreignMarker(winner, { name, clusterId, address }) ??
    new BeltError("provider.refused", `${name} (${address}) was just adopted by another operator of this cluster`, {
      hint: "Run the same command again when theirs has ended.",
    })
  );
}

/** Runs its arguments as a command, then appends the keys to the user's own file, without duplicates. */
function scriptFor(keys: readonly string[]): string {
  return `set -eu
"$@"
echo marked
${quoteCommand(["set", "--", ...keys])}
[ $# -gt 0 ] || exit 0
umask 077
[ -d "$HOME/.ssh" ] || mkdir -p "$HOME/.ssh"
file=$HOME/.ssh/authorized_keys
: >>"$file"
if [ -n "$(tail -c 1 "$file")" ]; then echo >>"$file"; fi
for key; do grep -qxF -- "$key" "$file" || printf '%s\\n' "$key" >>"$file"; done
if command -v restorecon >/dev/null 2>&1; then restorecon -R "$HOME/.ssh" || :; fi`;
}
