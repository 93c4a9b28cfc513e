import type { ClusterContext } from "../../core/context.ts";
import { expiriesInFolder, expiriesInLabels, judgeExpiries } from "../../core/hosts/certificate-expiry.ts";
import { judgeDisks, readDisks } from "../../core/hosts/disks.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { Finding } from "../../core/plan/planned.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";

type Context = Pick<ClusterContext, "deps" | "folder" | "sessions">;

/** What can be known of certificates and disks without a connection to every machine, as text. */
export async function quickWarnings(
  context: Context,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const expiries = [...(await expiriesInFolder(context.folder)), ...expiriesInLabels(observed)];
  const disks = await fullWorkers(context, observed, signal).catch(() => []); // a silent manager is in the swarm's health
  signal.throwIfAborted();
  const findings = [...judgeExpiries(expiries, context.folder, context.deps.clock.now()), ...disks];
  return findings.map(({ what, fix }) => `${what}. Next: ${fix}`);
}

/** The swarm remembers failed tasks long after their cause is gone, so they only tell which workers to ask. */
async function fullWorkers(
  { deps, sessions }: Context,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { timeoutMs = readingDeadlineMs, by = "" } = observed;
  const manager = machinesIn(observed).get(by);
  const workers = observed.machines.filter(({ node }) => node?.role === "worker" && node.status === "ready");
  if (!manager || workers.length === 0) return [];
  const { engine } = await sessions.open(manager, timeoutMs, signal);
  const late = { ms: readingDeadlineMs, what: "the tasks were not listed" };
  const failed = await withDeadline(late, deps.clock, signal, (inner) => engine.tasks.failed(inner));
  const ids = new Set(failed.filter(({ error }) => /no space left/i.test(error)).map(({ nodeId }) => nodeId));
  const suspects = workers.flatMap(({ machine, node }) => (machine && node && ids.has(node.id) ? [machine] : []));
  const results = await mapBounded(suspects, 16, async (machine) =>
    judgeDisks(machine.name, await readDisks(await sessions.connect(machine, timeoutMs, signal), signal)),
  );
  return results.flatMap((result, index): readonly Finding[] => {
    if (result.status === "fulfilled") return result.value;
    const what = `tasks on ${suspects[index]?.name} failed for lack of space, and its disks cannot be read`;
    return [{ kind: "unknown", name: "disks", what, fix: "belt doctor" }];
  });
}
