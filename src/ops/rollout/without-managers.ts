import { emit, type LiveCluster, reach } from "../../core/context.ts";
import { maxQueriesAtOnce } from "../../core/data/local-volumes.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import { serviceNames } from "../../swarm/tasks/service-names.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError } from "../../util/errors.ts";
import { belt } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { namesOf } from "./runner.ts";

/**
 * Refuses to restart machines with tasks while no manager answers, because nothing would start those tasks again. If a manager is among
 * them, the restart may be the repair, and the outage is only announced. An engine that does not answer may be restarted too.
 *
 * @throws BeltError `guard.unhealthy`
 */
export async function guardUnmanagedTasks(
  context: LiveCluster,
  { observed, targets }: { readonly observed: Observed; readonly targets: readonly PresentView[] },
  signal: AbortSignal,
): Promise<void> {
  if (observed.nodes || context.journal.state.swarmId === undefined) return;
  const servicesOn = async ({ machine }: PresentView): Promise<readonly string[] | undefined> => {
    const late = { ms: readingDeadlineMs, what: "no answer", patienceMs: () => context.sessions.patienceMs([machine]) };
    const containers = await withDeadline(late, context.deps.clock, signal, async (inner) =>
      (await reach(context, machine, inner)).engine.storage.containers(inner),
    ).catch(() => void signal.throwIfAborted());
    return containers?.flatMap(({ isRunning, labels }) => (isRunning && labels["com.docker.swarm.service.name"]) || []);
  };
  const asked = targets.filter(({ machine, role }) => role !== undefined && machine.state.kind === "running");
  const found = await forAll(asked, servicesOn, maxQueriesAtOnce);
  const busy = namesOf(asked.filter((_, index) => found[index]?.length !== 0));
  if (busy.length === 0) return;
  const services = [...new Set(found.flatMap((some) => some ?? []))];
  const which = services.length > 0 ? ` (${serviceNames(services.map((name) => ({ name })))})` : "";
  const message = `no manager answers, so the tasks on ${compressNames(busy)}${which} cannot start again until one does`;
  if (services.length === 0 || context.deps.allowOutage || targets.some(({ role }) => role === "manager"))
    return emit(context, { event: "note", message });
  throw new BeltError("guard.unhealthy", `${message}; nothing was changed`, {
    hint: `Bring a manager back first; to see how: ${belt("status")}\nTo make the change anyway, add --allow-outage.`,
  });
}
