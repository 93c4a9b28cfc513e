import type { LiveCluster } from "../../core/context.ts";
import { judgeServices, readEvidence } from "../../core/observe/judge-services.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { TaskAges } from "../../swarm/tasks/ages.ts";
import { watchMsOf } from "../../swarm/tasks/crash-loop.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { type Judged, slotOf } from "../../swarm/tasks/judge.ts";
import { poll } from "../../util/async/wait.ts";

/** A wait for services that a change had broken. */
interface Wait {
  readonly serviceIds: readonly string[];
  /** How long they may take to start their tasks, in milliseconds. */
  readonly ms: number;
  /** How long a task that follows a failed one must stay up, if that is longer than its service asks, in milliseconds. */
  readonly holdMs: number;
  readonly what: () => string;
  readonly areWell: (services: readonly Judged[]) => boolean;
}

/**
 * Whether services are well again. A task that follows a failed one counts only once it has stayed up, and is waited for: in a
 * crash loop, each one runs for a moment.
 */
export async function areSteady(context: LiveCluster, wait: Wait, signal: AbortSignal): Promise<boolean> {
  const { clock } = context.deps;
  const manager = await managerNow(context, signal);
  const machines = () => observe(context, true, signal, readingDeadlineMs);
  const { leaderNowMs } = await machines();
  const beganMs = clock.elapsed();
  const ages = new TaskAges();
  const proofMs = ({ service }: Judged): number => Math.max(watchMsOf(service.goal), wait.holdMs);
  let [isWell, provingMs] = [false, 0];
  const isDecided = async (): Promise<boolean> => {
    const waitedMs = clock.elapsed() - beganMs;
    const all = await judgeServices(context, { ...(await readEvidence(manager, signal)), machines }, signal);
    const services = all.filter(({ service }) => wait.serviceIds.includes(service.id));
    const ageMs = (task: TaskDetails): number => ages.of(task, leaderNowMs && leaderNowMs + waitedMs, waitedMs);
    const steady = services.map((one) => withoutUnproven(one, (task) => ageMs(task) >= proofMs(one)));
    isWell = wait.areWell(steady);
    provingMs = Math.max(0, ...services.map(proofMs));
    return isWell || (waitedMs >= wait.ms && steady.every((one, index) => one.ready === services[index]?.ready));
  };
  if (!(await isDecided()))
    await poll(context.deps, { ms: wait.ms + provingMs + 1000, everyMs: 1000, what: wait.what }, signal, isDecided);
  return isWell;
}

function withoutUnproven(judged: Judged, hasStayedUp: (task: TaskDetails) => boolean): Judged {
  const failed = new Set(judged.failures.map(slotOf));
  const good = judged.good.filter((task) => task.state !== "running" || !failed.has(slotOf(task)) || hasStayedUp(task));
  const unproven = judged.good.length - good.length;
  return { ...judged, good, running: judged.running - unproven, ready: judged.ready - unproven };
}
