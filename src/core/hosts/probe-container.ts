import type { Connection } from "../../ssh/connection.ts";
import { BeltError } from "../../util/errors.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { imageOfPrograms } from "./shell-image.ts";
import { field, runScript } from "./steps/script.ts";

/**
 * Runs a container on a machine, with the engine's default log driver and runtime. Its image is the host's own shell with its
 * libraries, so no registry is needed; image and container are removed afterwards. Resolves with `false` if the machine has no
 * `docker` command to try it with.
 *
 * @throws BeltError `engine.unfit` with the engine's message if the container does not run.
 */
export async function probeContainer(connection: Connection, signal: AbortSignal): Promise<boolean> {
  const script = { title: "run a container", text: probeScript, deadlineMs: 90_000 };
  const { code, fields, output } = await runScript(connection, script, signal);
  if (code === 0) return field(fields, "client") !== "none";
  const why = output.split("\n").find((line) => /error|cannot/i.test(line)) ?? (output || `code ${code}`);
  const message = `no container runs on ${connection.name}: ${visibleLine(why.replace(/^docker: /, ""))}`;
  throw new BeltError("engine.unfit", message, {
    hint: `See the engine's log: belt ssh ${connection.name} --sudo -- journalctl -u docker`,
  });
}

/** The names are fixed, so that a probe also removes what one before it left when its machine lost power. */
const probeScript = `
command -v docker >/dev/null || { say client none; return 0; }
engine() { timeout 25 docker -H unix:///var/run/docker.sock "$@"; }
clean() { engine rm -f beltkit-probe; engine rmi -f beltkit-probe; } >/dev/null 2>&1
trap clean EXIT
trap 'exit 1' HUP PIPE TERM
clean
${imageOfPrograms("/bin/sh")} | engine import - beltkit-probe >/dev/null || exit 1
engine run --name beltkit-probe --pull never --network none beltkit-probe /bin/sh -c 'echo ran' >/dev/null`;
