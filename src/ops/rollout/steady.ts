import type { LiveCluster } from "../../core/context.ts";
import { judgeServices, readEvidence } from "../../core/observe/judge-services.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { watchMsOf } from "../../swarm/tasks/crash-loop.ts";
import { type Judged, slotOf } from "../../swarm/tasks/judge.ts";
import { poll } from "../../util/async/wait.ts";

/** A wait for services that a change had broken. */
interface Wait {
  readonly serviceIds: readonly string[];
  /** How long they may take to start their tasks, in milliseconds. */
  readonly ms: number;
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
  const { leaderNowMs = clock.now() } = await machines();
  const beganMs = clock.elapsed();
  let [isWell, provingMs] = [false, 0];
  const isDecided = async (): Promise<boolean> => {
    const waitedMs = clock.elapsed() - beganMs;
    const all = await judgeServices(context, { ...(await readEvidence(manager, signal)), machines }, signal);
    const services = all.filter(({ service }) => wait.serviceIds.includes(service.id));
    const steady = services.map((one) => withoutUnproven(one, leaderNowMs + waitedMs));
    isWell = wait.areWell(steady);
    provingMs = Math.max(0, ...services.map(({ service }) => watchMsOf(service.goal)));
    return isWell || (waitedMs >= wait.ms && steady.every((one, index) => one.ready === services[index]?.ready));
  };
  if (!(await isDecided()))
    await poll(context.deps, { ms: wait.ms + provingMs + 1000, everyMs: 1000, what: wait.what }, signal, isDecided);
  return isWell;
}

/** @param nowMs by the leader's clock. */
function withoutUnproven(judged: Judged, nowMs: number): Judged {
  const failed = new Set(judged.failures.map(slotOf));
  const good = judged.good.filter(
    (task) =>
      task.state !== "running" || !failed.has(slotOf(task)) || nowMs - task.updatedMs >= watchMsOf(judged.service.goal),
  );
  const unproven = judged.good.length - good.length;
  return { ...judged, good, running: judged.running - unproven, ready: judged.ready - unproven };
}
