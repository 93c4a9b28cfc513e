import type { Connection } from "../../ssh/connection.ts";
import { connectAsOperator } from "../../ssh/openssh/connect-as-operator.ts";
import { readSshSettings } from "../../ssh/openssh/settings.ts";
import { operatorComment } from "../../ssh/public-key.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { hostProofFile } from "../hosts.ts";
import type { Machine, ProviderCluster, ProviderContext } from "../provider.ts";
import { type Marker, markerFile, readMarker, releasedFile } from "./marker.ts";
import type { Memory } from "./memory.ts";

/** What releasing hosts needs. */
export interface Releasing {
  readonly context: ProviderContext;
  readonly cluster: ProviderCluster;
  readonly memory: Memory;
}

/**
 * Releases a host: removes the added keys, including those of operators, then the marker. A host that no longer belongs to the
 * cluster, or is now another machine, is left alone. If the host refuses the cluster's key, the operator's own SSH is used.
 *
 * @throws BeltError `ssh.*` for a host that does not answer.
 */
export async function releaseHost(machine: Machine, releasing: Releasing, signal: AbortSignal): Promise<void> {
  const { memory } = releasing;
  const host = (await memory.list()).find(({ id }) => id === machine.id);
  if (!host) return;
  if (machine.given?.abandoned) return await memory.drop(machine.id);
  await using connection = await openFor(machine, releasing, signal);
  const marker = await readMarker(connection, signal);
  await memory.whilePending(host, async () => {
    if (marker?.id === machine.id) await undoMarker(connection, marker, signal);
    await memory.drop(machine.id);
  });
}

/** Removes the keys that a marker lists, and those of operators, then the marker. @throws BeltError `ssh.*` */
export async function undoMarker(connection: Connection, marker: Marker, signal: AbortSignal): Promise<void> {
  await undo(connection, marker, `${keysScript}${markerScript}`, signal);
}

/** Removes only the keys, from a user that belt no longer logs in as. @throws BeltError `ssh.*` */
export async function removeKeys(connection: Connection, marker: Marker, signal: AbortSignal): Promise<void> {
  await undo(connection, marker, keysScript, signal);
}

async function undo(connection: Connection, marker: Marker, script: string, signal: AbortSignal): Promise<void> {
  const argv = ["sh", "-s", "--", marker.user, ...marker.keys];
  const result = await connection.exec(argv, { signal, sudo: true, stdin: script });
  if (result.code === 0) return;
  throw new BeltError("ssh.command-failed", `could not release ${connection.name}: ${result.stderr.trim()}`, {
    hint: "Run the same command again.",
    retryable: true,
  });
}

/** A shared connection is not closed here; its owner does that. */
async function openFor(machine: Machine, { context, cluster }: Releasing, signal: AbortSignal): Promise<Connection> {
  try {
    return { ...(await cluster.connect(machine, signal)), [Symbol.asyncDispose]: async () => {} };
  } catch (error) {
    if (!isBeltError(error, "ssh.auth-refused", "ssh.host-key") || !machine.given) throw error;
    const { user } = await readSshSettings(machine.given.way, context, signal);
    const login = { name: machine.name, host: machine.given.way, user, hostKeys: "strict" } as const;
    return await connectAsOperator(login, context, signal);
  }
}

/** The file keeps its owner, mode and inode, and stays even if it becomes empty. */
const keysScript = `set -eu
user=$1; shift
home=$(getent passwd "$user" | cut -d: -f6)
file=$home/.ssh/authorized_keys
without() {
  grep -q "$@" "$file" || return 0
  rest=$(grep -v "$@" "$file" || :)
  if [ -n "$rest" ]; then printf '%s\\n' "$rest" >"$file.beltkit"; else : >"$file.beltkit"; fi
  cat "$file.beltkit" >"$file"
  rm -f "$file.beltkit"
}
if [ -e "$file" ]; then
  for key; do without -xF -- "$key"; done
  without -- ' ${operatorComment("[^ ]*")}$'
fi
`;

const markerScript = `rm -f ${markerFile} ${hostProofFile} ${releasedFile}
rmdir "$(dirname ${markerFile})" 2>/dev/null || :
`;
