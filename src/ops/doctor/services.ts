import type { EngineContext } from "../../core/context.ts";
import { judgeServices } from "../../core/observe/judge-services.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { TaskRecord } from "../../swarm/engine.ts";
import { isShort, type Judged, unclearText, whyOverrun } from "../../swarm/tasks/judge.ts";
import { listingTimeMs } from "../../swarm/tasks/listing-time.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { messageOf } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { visibleLine } from "../../util/text/visible.ts";
import type { Condition } from "./condition.ts";

/** The services that do not run as they should, and the tasks that they were judged by. */
export async function serviceHealth(
  context: EngineContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<{ readonly conditions: readonly Condition[]; readonly history: readonly TaskRecord[] }> {
  const { deps, sessions } = context;
  const { timeoutMs = readingDeadlineMs, by = "", nodes = [] } = observed;
  const manager = machinesIn(observed).get(by);
  if (!manager) return { conditions: [], history: [] }; // that is a condition of the managers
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
    return { conditions: judged.flatMap(conditionOf), history: tasks };
  } catch (error) {
    signal.throwIfAborted();
    const what = `the state of the services is unknown: ${messageOf(error)}`;
    return { conditions: [{ kind: "unknown", name: "services", what, fix: "belt status" }], history: [] };
  }
}

function conditionOf(judged: Judged): readonly Condition[] {
  const { service, ready, desired, reason, unclear, down } = judged;
  const { name } = service;
  const details = quoteCommand(["belt", "docker", "service", "ps", "--no-trunc", name]);
  if (judged.state === "overrun") {
    const fix = quoteCommand(["belt", "docker", "service", "rm", name]);
    return [
      { kind: "problem", name: "services", what: visibleLine(`service ${name}: ${whyOverrun}`), fix, service: name },
    ];
  }
  if (!isShort(judged))
    return unclear.length > 0
      ? [{ kind: "unknown", name: "services", what: visibleLine(unclearText(name)), fix: details, service: name }]
      : [];
  const what = visibleLine(`service ${name} runs ${ready} of ${desired} tasks: ${reason}`);
  if (judged.isOverlooked)
    return [
      {
        kind: "problem",
        name: "services",
        what,
        fix: quoteCommand(["belt", "service", "restart", name]),
        service: name,
      },
    ];
  // A task that failed would fail again; one that was only stopped needs no more than a start.
  const isStopped = down.length > 0 && down.every(({ error }) => error === "");
  const mayLeaveData = service.constraints.length === 0 && service.mounts?.some(({ type }) => type === "volume");
  const start = quoteCommand(["belt", "docker", "service", "update", "--force", "--detach", name]);
  return [
    { kind: "problem", name: "services", what, fix: isStopped && !mayLeaveData ? start : details, service: name },
  ];
}
