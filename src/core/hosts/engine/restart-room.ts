import type { Connection } from "../../../ssh/connection.ts";
import { BeltError } from "../../../util/errors.ts";
import { mustRunScript } from "../steps/script.ts";
import { findRoot } from "../swarm-state.ts";

/** Free space does not tell: root may still write to the blocks that are reserved for it. */
const writeScript = `systemctl -q is-active docker.service || return 0
${findRoot}
dd if=/dev/zero of="$root/beltkit-probe" bs=64k count=1 conv=fsync 2>&1 | grep -q 'No space' && say full "$root"
rm -f "$root/beltkit-probe" || :`;

/** Refuses to restart an engine on a full disk, where it keeps running but cannot start. @throws BeltError `disk.full`, `ssh.*` */
export async function requireRoomToRestart(connection: Connection, signal: AbortSignal): Promise<void> {
  const { name } = connection;
  const script = { title: "try a write to the engine's disk", readOnly: true, text: writeScript, deadlineMs: 30_000 };
  const [root] = (await mustRunScript(connection, script, signal)).get("full") ?? [];
  if (root === undefined) return;
  throw new BeltError("disk.full", `${root} on ${name} is full, so its engine might not come back from a restart`, {
    hint: `Free some space, then run the same command again. What Docker uses: belt ssh ${name} --sudo -- docker system df`,
  });
}
