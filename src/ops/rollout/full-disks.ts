import { emit, type LiveCluster } from "../../core/context.ts";
import { requireRoomToRestart } from "../../core/hosts/engine/restart-room.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { Machine } from "../../providers/provider.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { isBeltError } from "../../util/errors.ts";

const maxAtOnce = 16;

/**
 * Looks for full disks under the engines that are about to stop. A machine that does not answer is left to its step.
 *
 * @param onlyWarns for a change that may be the cure, or that the rest of the swarm depends on.
 * @throws BeltError `disk.full`
 */
export async function guardFullDisks(
  context: LiveCluster,
  { machines, onlyWarns }: { readonly machines: readonly Machine[]; readonly onlyWarns: boolean },
  signal: AbortSignal,
): Promise<void> {
  const running = machines.filter(({ state }) => state.kind === "running");
  const results = await mapBounded(running, maxAtOnce, async (machine) =>
    requireRoomToRestart(await context.sessions.connect(machine, readingDeadlineMs, signal), signal),
  );
  signal.throwIfAborted();
  for (const result of results) {
    if (result.status === "fulfilled" || !isBeltError(result.reason, "disk.full")) continue;
    if (!onlyWarns) throw result.reason;
    emit(context, { event: "note", message: result.reason.message });
  }
}
