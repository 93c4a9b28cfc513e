import type { FailedTask } from "../../../swarm/engine.ts";
import { rebuiltLabel } from "../../../swarm/identity.ts";
import { isAlive } from "../../../swarm/members.ts";
import { withDeadline } from "../../../util/deadline.ts";
import { BeltError } from "../../../util/errors.ts";
import { nodeName } from "../../decide/findings.ts";
import { leaderAmong } from "../../nodes/leader.ts";
import type { Damage } from "../../nodes/manager-state.ts";
import { readingDeadlineMs } from "../../world/ask-swarm.ts";
import { emit, type LiveCluster, reach } from "../../world/context.ts";
import { observe } from "../../world/observe.ts";
import { machinesIn, type Observed } from "../../world/observed.ts";
import type { Tally } from "../../world/tally.ts";

/**
 * Names the services whose tasks keep failing since the swarm was restored, with the engine's reason. One failure says nothing: the
 * restored manager's own tasks have no containers. If the containers of a service fail on a manager only, that machine is at fault,
 * and the failure goes to the tally.
 *
 * @param earlier the tasks that had failed when the swarm was started.
 */
export async function tellFailing(
  context: LiveCluster,
  { earlier, tally }: { readonly earlier: readonly FailedTask[]; readonly tally: Tally },
  signal: AbortSignal,
): Promise<readonly string[]> {
  const observed = await observe(context, true, signal);
  const { engine } = await leaderAmong(context, machinesIn(observed), signal);
  const known = new Set(earlier.map(({ id }) => id));
  const failed = (await engine.tasks.failed(signal)).filter(({ id }) => !known.has(id));
  if (failed.length === 0) return [];
  const failing = new Set<string>();
  for (const { id, name, running, desired } of await engine.services.list(signal)) {
    const own = failed.filter(({ serviceId }) => serviceId === id);
    const byNode = Map.groupBy(own, ({ nodeId }) => nodeId);
    for (const node of observed.nodes ?? []) {
      const tasks = byNode.get(node.id) ?? [];
      const started = tasks.filter(({ isRejected }) => !isRejected);
      const loops = new Set(started.map(({ slot }) => slot)).size < started.length;
      if (!loops && (tasks.length === 0 || running >= desired)) continue;
      failing.add(name);
      const machine = nodeName(node, observed);
      const message = `the tasks of ${name} keep failing on ${machine}: ${(started[0] ?? tasks[0])?.error}`;
      const runsElsewhere =
        byNode.size === 1 &&
        (await engine.tasks.list(undefined, signal)).some(
          (task) => task.serviceId === id && task.nodeId !== node.id && task.state === "running",
        );
      if (loops && runsElsewhere && isAlive(node)) {
        const hint = `The swarm is restored, and ${name} runs on other machines. See why: belt docker service logs ${name}`;
        const fail = () => Promise.reject(new BeltError("swarm.unverified", message, { hint }));
        await tally.phase(machine, "verify", fail).catch(() => {});
      } else emit(context, { event: "note", message });
    }
  }
  return [...failing];
}

/** The managers that were given up, and lead the swarm from before it was rebuilt. Those that do not answer are left out. */
export async function strayManagers(
  context: LiveCluster,
  { machines, nodes }: Observed,
  signal: AbortSignal,
): Promise<readonly Damage[]> {
  const { rebuilt } = context.journal.state;
  if (!rebuilt || !nodes) return []; // without the present swarm, theirs may be the only one
  const asked = await Promise.allSettled(
    machines.map(async ({ name, machine }): Promise<readonly Damage[]> => {
      if (machine?.state.kind !== "running" || !rebuilt.outdated.has(name)) return [];
      const deadline = { ms: readingDeadlineMs, what: `${name} did not answer` };
      const { labels } = await withDeadline(deadline, context.deps.clock, signal, async (inner) =>
        (await reach(context, machine, inner)).engine.swarm.inspect(inner),
      );
      if ((labels[rebuiltLabel] ?? "") >= rebuilt.mark) return [];
      const what = `${name} was given up, but is back and runs the swarm from before, with copies of its services`;
      const fix = `It may hold changes that the present swarm lacks. Once you have those: belt ssh ${name} -- docker swarm leave --force`;
      return [{ name, what, fix }];
    }),
  );
  signal.throwIfAborted();
  return asked.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
}
