import { mustRunScript } from "../../core/hosts/steps/script.ts";
import { findRoot } from "../../core/hosts/swarm-state.ts";
import type { Connection } from "../../ssh/connection.ts";

/** Like a node that leaves, the engine then removes the containers of its tasks. Their volumes stay. */
const script = `${findRoot}
systemctl stop docker.socket docker.service
systemctl reset-failed docker.socket docker.service 2>/dev/null
cd "$root" || exit 1
if [ "$1" = remove ]; then rm -rf swarm || exit 1
elif [ -d swarm ]; then mv swarm "swarm.aside-$(date +%s)" || exit 1; fi
systemctl start docker.socket
systemctl start docker.service || exit 1
docker ps -aq --filter label=com.docker.swarm.node.id | xargs -r docker rm -f >/dev/null 2>&1
true`;

/**
 * Takes the swarm's state away from an engine, and starts the engine again outside of any swarm.
 *
 * @param how `keep` leaves the state beside its folder: it may be the only copy of what other managers lost. `remove` frees its 125
 *   MB, without which a full disk has no room to join again.
 * @throws BeltError `ssh.command-failed`
 */
export async function wipeSwarmState(
  connection: Connection,
  how: "keep" | "remove",
  signal: AbortSignal,
): Promise<void> {
  const title = "take the swarm's state away";
  await mustRunScript(connection, { title, text: script, args: [how], deadlineMs: 180_000 }, signal);
}
