import type { Connection } from "../../ssh/connection.ts";
import { noRegistry } from "../../swarm/image-reference.ts";
import { BeltError } from "../../util/errors.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { imageOfPrograms } from "./shell-image.ts";
import { field, runScript, secondsFor } from "./steps/script.ts";

/**
 * Runs a container on a machine, with the engine's default log driver and runtime. Its image is the host's own shell with its
 * libraries, so no registry is needed; image and container are removed afterwards. Resolves with `false` if the machine has no
 * `docker` command to try it with.
 *
 * @throws BeltError `engine.unfit` with the engine's message if the container does not run.
 */
export async function probeContainer(connection: Connection, signal: AbortSignal): Promise<boolean> {
  const seconds = secondsFor(25, connection);
  const script = { title: "run a container", text: probeScript(seconds), deadlineMs: (3 * seconds + 15) * 1000 };
  const { code, fields, output } = await runScript(connection, script, signal);
  if (code === 0) return field(fields, "client") !== "none";
  const why =
    code === 124 ? late : (output.split("\n").find((line) => /error|cannot/i.test(line)) ?? (output || `code ${code}`));
  const message = `no container runs on ${connection.name}: ${visibleLine(why.replace(/^docker: |\.$/g, ""))}`;
  throw new BeltError("engine.unfit", message, {
    hint: `See the engine's log: belt ssh ${connection.name} --sudo -- journalctl -u docker`,
  });
}

const late = "the engine did not start a test container in time";

/** Whether the reason why no container runs is one that a restart can end. With a bad setting or disk, it would only stop what still runs. */
export function isRuntimeStuck(why: string): boolean {
  if (/logging|no space|read-only|OCI runtime/i.test(why)) return false;
  return why.includes(late) || /containerd\.sock|ttrpc|grpc|deadline exceeded/.test(why);
}

/** Under this name, a prune leaves the image alone. */
const image = `${noRegistry}beltkit-probe`;

/**
 * Two watchers and a command may probe one machine at once, so the names end in the script's process id. What has no process any more
 * was left by a probe that was killed or lost power. Its image goes last, and so leads to its container.
 */
const probeScript = (seconds: number): string => `
command -v docker >/dev/null || { say client none; return 0; }
engine() { timeout ${seconds} docker -H unix:///var/run/docker.sock "$@"; }
clean() { engine rm -f "beltkit-probe-$1"; [ $? != 124 ] || return 124; engine rmi "${image}:$1"; } >/dev/null 2>&1
others=$(engine images --format '{{.Tag}}' ${image} 2>/dev/null); [ $? != 124 ] || exit 124
for pid in $others; do
  [ "$pid" != $$ ] && [ -d "/proc/$pid" ] && continue
  clean "$pid"; [ $? != 124 ] || exit 124
done
trap 'clean $$' EXIT
trap 'exit 1' HUP PIPE TERM
${imageOfPrograms("/bin/sh")} | engine import - ${image}:$$ >/dev/null || exit
engine run --name beltkit-probe-$$ --sig-proxy=false --pull never --network none ${image}:$$ /bin/sh -c 'echo ran' >/dev/null`;
