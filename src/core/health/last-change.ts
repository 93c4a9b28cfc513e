import { revisionLabel, revisionsAmong } from "../../swarm/stacks/revisions.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import type { SwarmContext } from "../context.ts";
import { observedManagers } from "../observe/manager-client.ts";
import type { Observed } from "../observe/observed.ts";
import { readingDeadlineMs } from "../observe/query-swarm.ts";

/** A change that belt has made. */
interface PastChange {
  readonly at: string;
  readonly what: string;
}

/**
 * Finds belt's last change to a service or its machines before a task failed. Deploys are recorded in the swarm, all else in this
 * folder's journal.
 */
export async function lastChanges(
  context: SwarmContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<(service: string, failure: TaskDetails) => string | undefined> {
  const late = { ms: readingDeadlineMs, what: "no answer" };
  const configs = await withDeadline(late, context.deps.clock, signal, async (inner) =>
    (await observedManagers(context, observed, inner))?.configs.list(revisionLabel, inner),
  ).catch(() => signal.throwIfAborted());
  return (service, { nodeId, updatedMs }) => {
    if (!configs) return undefined;
    const found: PastChange[] = revisionsAmong(configs)
      .filter(({ stack }) => service.startsWith(`${stack}_`))
      .map(({ at, by, number, stack }) => ({ at, what: `revision ${number} of the stack ${stack}, by ${by}` }));
    const machine = observed.machines.find(({ node }) => node?.id === nodeId)?.name;
    let what = "";
    for (const record of context.journal.records)
      if (record.kind === "command") what = `${record.typed ?? record.command}, by ${record.user}`;
      else if (record.kind === "intent" && [machine, `service ${service}`].includes(record.on))
        found.push({ at: record.at, what });
    const last = found
      .filter(({ at }) => Date.parse(at) <= updatedMs)
      .sort((a, b) => a.at.localeCompare(b.at))
      .at(-1);
    return last && `${last.what} at ${last.at.slice(0, 19)}Z`;
  };
}
