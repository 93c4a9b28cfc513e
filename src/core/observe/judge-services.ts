import type { Machine } from "../../providers/provider.ts";
import type { Engine } from "../../swarm/engine.ts";
import { type Ending, notedEndings } from "../../swarm/tasks/endings.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { inDoubt, type Judgeable, type Judged, judgeAll, type Workload } from "../../swarm/tasks/judge.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { type EngineContext, reach } from "../context.ts";
import { field, mustRunScript } from "../hosts/steps/script.ts";
import type { Observed } from "./observed.ts";
import { readingDeadlineMs } from "./query-swarm.ts";

/** A container that exits by itself after running for longer may as well be a server that has quit. */
const longestOneShotMs = 3_600_000;
const maxAtOnce = 16;

/** Gives the machines with their nodes; only called if one must be asked. */
export type Machines = () => Promise<Pick<Observed, "machines">> | Pick<Observed, "machines">;

/** How the names of the services begin in which backups are loaded or tried. */
export const trialPrefix = "belt-trial-";

/** Such a service may fail, and only the command that has made it judges that. */
function withoutTrials<Service extends Judgeable>(services: readonly Service[]): readonly Service[] {
  return services.filter(({ name, goal }) => goal.kind !== "run" || !name.startsWith(trialPrefix));
}

/** Reads what services are judged by. */
export async function readEvidence(
  manager: Pick<Engine, "nodes" | "services"> & { readonly tasks: Pick<Engine["tasks"], "history"> },
  signal: AbortSignal,
): Promise<Workload> {
  const [services, tasks, nodes] = await Promise.all([
    manager.services.list(signal),
    manager.tasks.history(signal),
    manager.nodes.list(signal),
  ]);
  return { services: withoutTrials(services), tasks, nodes };
}

/**
 * Judges services. If a verdict depends on how a task ended, and its node has no note of that, the machine is asked. One that does not
 * answer leaves the verdict unclear.
 *
 * @param work its `found` gets the answers, and spares a caller that polls from asking twice.
 */
export async function judgeServices<Service extends Judgeable>(
  context: EngineContext,
  work: Workload<Service> & { readonly machines: Machines },
  signal: AbortSignal,
): Promise<readonly Judged<Service>[]> {
  const { found = new Map<string, Ending>() } = work;
  const services = withoutTrials(work.services);
  const verdicts = judgeAll({ ...work, services });
  const noted = notedEndings(work.nodes);
  const open = verdicts.flatMap(inDoubt).filter(({ id }) => !noted.has(id) && !found.has(id));
  if (open.length === 0) return verdicts;
  const { machines } = await work.machines();
  await mapBounded([...Map.groupBy(open, ({ nodeId }) => nodeId)], maxAtOnce, async ([nodeId, tasks]) => {
    const { machine, node } = machines.find((view) => view.node?.id === nodeId) ?? {};
    if (machine?.state.kind !== "running" || node?.status === "down") return;
    const late = {
      ms: 2 * readingDeadlineMs,
      what: `${machine.name} did not answer`,
      patienceMs: () => context.sessions.patienceMs([machine]),
    };
    const ask = (inner: AbortSignal) => readEndings(context, machine, tasks, inner);
    for (const [id, ending] of await withDeadline(late, context.deps.clock, signal, ask)) found.set(id, ending);
  });
  signal.throwIfAborted();
  return judgeAll({ ...work, services, found });
}

/** The engine records that it was told to stop a container, but its API does not show that. */
const script = `cd "$1/containers" || exit 1
shift
for id; do
  say "$id" "$(grep -soE '"(StartedAt|FinishedAt)":"[0-9][^"]*"|"HasBeenManuallyStopped":(true|false)|"ExitCode":0,"Error"' "$id/config.v2.json" | tr '\\n' ' ')"
done`;

async function readEndings(
  context: EngineContext,
  machine: Machine,
  tasks: readonly TaskDetails[],
  signal: AbortSignal,
): Promise<readonly (readonly [string, Ending])[]> {
  const { connection, engine } = await reach(context, machine, signal, readingDeadlineMs);
  const { rootFolder = "/var/lib/docker" } = await engine.info(signal);
  const args = [rootFolder, ...tasks.map(({ containerId }) => containerId).filter((id) => /^[\w-]+$/.test(id))];
  const fields = await mustRunScript(
    connection,
    { title: "read how containers ended", readOnly: true, text: script, args },
    signal,
  );
  return tasks.map(({ id, containerId, state }) => [id, endingIn(field(fields, containerId), state)]);
}

function endingIn(record: string, state: string): Ending {
  if (record.includes('"HasBeenManuallyStopped":true')) return "stopped";
  const timeOf = (key: string): number => Date.parse(new RegExp(`"${key}":"(.*?)"`).exec(record)?.[1] ?? "");
  const isBrief = timeOf("FinishedAt") - timeOf("StartedAt") <= longestOneShotMs;
  const hasSucceeded = timeOf("FinishedAt") > 0 && record.includes('"ExitCode":0,');
  return (state === "complete" ? isBrief : hasSucceeded) && record.includes('"HasBeenManuallyStopped":false')
    ? "finished"
    : "unknown";
}
