import type { EngineContext } from "../../core/context.ts";
import { judgeServices } from "../../core/observe/judge-services.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { TaskRecord } from "../../swarm/engine.ts";
import { isShort, type Judged, unclearText, whyOverrun } from "../../swarm/tasks/judge.ts";
import { listingTimeMs } from "../../swarm/tasks/listing-time.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { messageOf } from "../../util/errors.ts";
import { belt, type Finding, problem, unknown } from "../../util/finding.ts";
import { visibleLine } from "../../util/text/visible.ts";

/** The services that do not run as they should, and the tasks that they were judged by. */
export async function serviceHealth(
  context: EngineContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<{ readonly findings: readonly Finding[]; readonly history: readonly TaskRecord[] }> {
  const { deps, sessions } = context;
  const { timeoutMs = readingDeadlineMs, by = "", nodes = [] } = observed;
  const manager = machinesIn(observed).get(by);
  if (!manager) return { findings: [], history: [] }; // that is a condition of the managers
  let count = 0;
  try {
    const late = {
      ms: readingDeadlineMs,
      what: `${by} did not list the services`,
      patienceMs: () => Math.max(readingDeadlineMs, sessions.patienceMs([manager])) + listingTimeMs(count),
    };
    const { services, tasks } = await withDeadline(late, deps.clock, signal, async (inner) => {
      const { engine } = await sessions.open(manager, timeoutMs, inner);
      const services = await engine.services.list(inner);
      count = services.reduce((sum, { desired }) => sum + desired, 0);
      return { services, tasks: services.length === 0 ? [] : await engine.tasks.history(inner) };
    });
    const judged = await judgeServices(context, { services, tasks, nodes, machines: () => observed }, signal);
    return { findings: judged.flatMap(findingsOf), history: tasks };
  } catch (error) {
    signal.throwIfAborted();
    const what = `the state of the services is unknown: ${messageOf(error)}`;
    return { findings: [unknown("services.unknown", "services", what, belt("status"))], history: [] };
  }
}

function findingsOf(judged: Judged): readonly Finding[] {
  const { service, ready, desired, reason, unclear, down } = judged;
  const { name } = service;
  const details = belt("docker service ps --no-trunc", name);
  if (judged.state === "overrun") {
    const fix = belt("docker service rm", name);
    return [problem("services.overrun", name, visibleLine(`service ${name}: ${whyOverrun}`), fix)];
  }
  if (!isShort(judged))
    return unclear.length > 0 ? [unknown("services.unclear", name, visibleLine(unclearText(name)), details)] : [];
  const what = visibleLine(`service ${name} runs ${ready} of ${desired} tasks: ${reason}`);
  if (judged.isOverlooked) return [problem("services.not-scheduled", name, what, belt("service restart", name))];
  // A task that failed would fail again; one that was only stopped needs no more than a start.
  const isStopped = down.length > 0 && down.every(({ error }) => error === "");
  const mayLeaveData = service.constraints.length === 0 && service.mounts?.some(({ type }) => type === "volume");
  const start = belt("docker service update --force --detach", name);
  return [problem("services.short", name, what, isStopped && !mayLeaveData ? start : details)];
}
