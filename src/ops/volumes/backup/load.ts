/** Feeds a dump to the load command of its service. */
import { emit, type LiveCluster } from "../../../core/context.ts";
import { backupLabels } from "../../../core/data/backup-names.ts";
import { guardLabelOf } from "../../../core/data/mounts.ts";
import { field } from "../../../core/hosts/steps/script.ts";
import { objectAt } from "../../../swarm/tasks/previous-spec.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { quoteArgument, quoteCommand } from "../../../util/process/shell.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { runJob } from "../job.ts";
import type { Mounter } from "../survey.ts";
import { serviceIdOf, type VolumeHost } from "../volume-host.ts";
import { dropsBlindly, lacksRows, rejectionsIn } from "./dump-content.ts";
import { type Trial, withSandbox } from "./sandbox.ts";
import { strictCommand } from "./strict-shell.ts";

/** How C libraries, runtimes and database clients say that another host cannot be found or reached. */
const unreachable =
  /network (?:is )?unreachable|name resolution|could not (?:resolve|translate) host|name does not resolve|service not known|unknown (?:mysql )?(?:server )?host|bad address '|no such host|server misbehaving|connect to .*(?:\(101\)|: try again)|EAI_AGAIN|ENOTFOUND|ENETUNREACH/i;

/** Whether a service has the label that reads its dumps. */
export function canLoad({ spec }: Mounter): boolean {
  return Boolean(guardLabelOf(spec, backupLabels.load));
}

/** The name of a container in which a service runs on a machine. @throws BeltError `volume.failed` */
export async function runningContainer(
  host: VolumeHost,
  { name, service }: Mounter,
  signal: AbortSignal,
): Promise<string> {
  const found = (await host.read(signal)).containers.find((one) => one.isRunning && serviceIdOf(one) === service.id);
  if (found) return found.name;
  throw new BeltError("volume.failed", `${name} has no task on ${host.name} that could load its dump`, {
    hint: `See why: belt ps ${name}`,
  });
}

interface Load extends Pick<Trial, "host" | "service"> {
  readonly container: string;
  readonly stage: string;
  /** How long the command may take to read more of the dump than pipes can hold, or to end. */
  readonly patienceMs?: number;
  /** Whether a statement that the database rejects fails the load, whatever the command exits with. */
  readonly isStrict?: boolean;
}

/** What the error of a strict load says. */
export const rejected = "the database rejected a part of the dump";

const pipedBytes = 8 * 2 ** 20;
const stalled = "the load command made no headway";

/**
 * Loads the dump of a stage in a container.
 *
 * @returns a doubt about a load that has exited with 0.
 * @throws BeltError `volume.failed`
 */
export async function loadDump(
  context: LiveCluster,
  { host, service, container, stage, patienceMs, isStrict }: Load,
  signal: AbortSignal,
): Promise<string | undefined> {
  const command = strictCommand(guardLabelOf(service.spec, backupLabels.load) ?? "");
  const seconds = Math.ceil((patienceMs ?? 0) / 1000);
  const dump = `${quoteArgument(stage)}/dump`;
  const text = `${lacksRows(dump)} && say empty yes
${dropsBlindly(dump)} && say drops yes
${quoteCommand(["docker", "exec", "-i", container, ...command])} <${dump} >/dev/null & load=$!
for second in $(seq ${seconds}); do
  sleep 1
  [ "$(sed -n 's/^pos:\\s*//p' /proc/$load/fdinfo/0)" -lt ${pipedBytes} ] || break
  [ $second != ${seconds} ] || { echo "${stalled} in $second s"; exit 1; }
done 2>/dev/null
wait $load`;
  const job = { title: `load the dump of ${service.name}`, text };
  const { fields, output } = await runJob(context, host.session.connection, job, signal);
  // psql, for one, exits with 0 after errors unless it is told otherwise.
  const lines = output.split("\n").filter(Boolean);
  const shown = (line: string): string => visibleLine(line.slice(0, 300));
  const rejections = rejectionsIn(lines, fields.has("drops"));
  const said = `the load command of ${service.name} exited with 0, but ${rejected}: ${[...new Set(rejections)].slice(0, 3).map(shown).join("; ")}`;
  if (rejections.length > 0 && isStrict)
    throw new BeltError("volume.failed", said, {
      hint: "Make the dump complete, as with pg_dumpall for roles. To restore what does load, give belt volume restore --allow-data-loss.",
    });
  const note = (message: string): void => emit(context, { event: "note", message });
  for (const line of lines.filter((one) => !one.endsWith(", skipping")).slice(-5))
    note(`${service.name}: ${shown(line)}`);
  const emptiness = fields.has("empty") ? `the dump of ${service.name} has no table with rows` : undefined;
  const doubt = rejections.length > 0 ? said : emptiness;
  if (doubt) note(`warning: ${doubt}`);
  return doubt;
}

/**
 * Loads the dump of a stage in a throwaway task. If the result `isKept`, the task is shut down in order, so that the stage has it all.
 *
 * @returns why this service cannot do that in isolation, which says nothing against the dump; for a rehearsal, also a doubt about the load.
 * @throws BeltError `volume.failed` if the load fails, `task.failed`
 */
export async function loadIsolated(
  context: LiveCluster,
  trial: Trial & Pick<Load, "isStrict" | "stage"> & { readonly timeoutMs: number; readonly isKept: boolean },
  signal: AbortSignal,
): Promise<string | undefined> {
  const { host, service, stage, timeoutMs, isKept } = trial;
  const shutDown = async (container: string): Promise<string | undefined> => {
    const grace = Number(objectAt(objectAt(service.spec, "TaskTemplate"), "ContainerSpec")["StopGracePeriod"] ?? 0);
    const seconds = Math.max(60, Math.ceil(grace / 1e9));
    const text = `set -e
docker stop -t ${seconds} ${container}
say code "$(docker inspect -f '{{.State.ExitCode}}' ${container})"
cd ${quoteArgument(stage)}
sync -f .
say file "$(find _data -type f -printf x -quit)"`;
    const job = { title: `stop the throwaway task of ${service.name}`, text };
    const { fields } = await runJob(context, host.session.connection, job, signal);
    const message = `${service.name} did not shut down within ${seconds} s of the load, and was killed. Check that it has all its data; if not, raise its stop_grace_period and restore again`;
    if (field(fields, "code") === "137") emit(context, { event: "note", message });
    return field(fields, "file") ? undefined : `${service.name} wrote nothing of the dump to its mount`;
  };
  return await withSandbox(
    context,
    trial,
    async ({ container, ready }) => {
      const start = await ready(timeoutMs);
      const failedStart = `in isolation and before the load, ${service.name} ${start.text}`;
      if (start.state === "exited") return failedStart;
      try {
        // A command that waits for another host would do so for ever.
        const doubt = await loadDump(context, { ...trial, container, patienceMs: Math.max(timeoutMs, 60_000) }, signal);
        if (!isKept) return doubt;
      } catch (error) {
        if (!isBeltError(error, "volume.failed")) throw error;
        if (unreachable.test(error.message)) return `the load command needs another host (${error.message})`;
        if (error.message.includes(stalled)) return `in isolation, ${stalled}`;
        if (start.state === "unready" && !isKept) return `${failedStart} (${error.message})`;
        throw error;
      }
      return await shutDown(container);
    },
    signal,
  );
}
