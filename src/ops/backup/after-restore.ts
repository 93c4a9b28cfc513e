import { emit, type LiveCluster } from "../../core/context.ts";
import { readEvidence } from "../../core/observe/judge-services.ts";
import { observeSwarm } from "../../core/observe/observe.ts";
import { nodeName } from "../../core/plan/findings.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { FailedTask } from "../../swarm/engine.ts";
import { isAlive } from "../../swarm/members.ts";
import { isShort, judgeAll } from "../../swarm/tasks/judge.ts";
import { BeltError } from "../../util/errors.ts";

/**
 * Names the services whose tasks keep failing since the swarm was restored, with the engine's reason. One failure says nothing: the
 * restored manager's own tasks have no containers. If the containers of a service fail on a manager only, that machine is at fault,
 * and the failure goes to the results.
 *
 * @param earlier the tasks that had failed when the swarm was started.
 */
export async function reportFailing(
  context: LiveCluster,
  { earlier, results }: { readonly earlier: readonly FailedTask[]; readonly results: RunResults },
  signal: AbortSignal,
): Promise<readonly string[]> {
  const observed = await observeSwarm(context, signal);
  const { managers } = observed.leader;
  const known = new Set(earlier.map(({ id }) => id));
  const failed = (await managers.tasks.failed(signal)).filter(({ id }) => !known.has(id));
  if (failed.length === 0) return [];
  const failing = new Set<string>();
  for (const judged of judgeAll(await readEvidence(managers, signal))) {
    const { id, name, goal } = judged.service;
    if (goal.awaits) continue;
    const own = failed.filter(({ serviceId }) => serviceId === id);
    const byNode = Map.groupBy(own, ({ nodeId }) => nodeId);
    for (const node of observed.nodes) {
      const tasks = byNode.get(node.id) ?? [];
      const started = tasks.filter(({ isRejected }) => !isRejected);
      const loops = new Set(started.map(({ slot }) => slot)).size < started.length;
      if (!loops && (tasks.length === 0 || !isShort(judged))) continue;
      failing.add(name);
      const machine = nodeName(node, observed);
      const message = `the tasks of ${name} keep failing on ${machine}: ${(started[0] ?? tasks[0])?.error}`;
      const runsElsewhere =
        byNode.size === 1 &&
        (await managers.tasks.list(undefined, signal)).some(
          (task) => task.serviceId === id && task.nodeId !== node.id && task.state === "running",
        );
      if (loops && runsElsewhere && isAlive(node)) {
        const hint = `The swarm is restored, and ${name} runs on other machines. See why: belt docker service logs ${name}`;
        const fail = () => Promise.reject(new BeltError("swarm.unverified", message, { hint }));
        await results.phase(machine, "verify", fail).catch(() => {});
      } else emit(context, { event: "note", message });
    }
  }
  return [...failing];
}
