import { emit, type LiveCluster } from "../../core/context.ts";
import { requireRoomToRestart } from "../../core/hosts/engine/restart-room.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { isBeltError } from "../../util/errors.ts";

const maxAtOnce = 16;

/**
 * Looks for full disks under the engines that are about to stop. A machine that does not answer is left to its step.
 *
 * @param mayMakeRoom whether the change may be the cure; then it only gets a warning.
 * @throws BeltError `disk.full`
 */
export async function guardFullDisks(
  context: LiveCluster,
  { views, mayMakeRoom }: { readonly views: readonly PresentView[]; readonly mayMakeRoom: boolean },
  signal: AbortSignal,
): Promise<void> {
  const running = views.filter(({ machine, node }) => machine.state.kind === "running" && node?.status !== "down");
  const results = await mapBounded(running, maxAtOnce, async ({ machine }) =>
    requireRoomToRestart(await context.sessions.connect(machine, readingDeadlineMs, signal), signal),
  );
  signal.throwIfAborted();
  for (const result of results) {
    if (result.status === "fulfilled" || !isBeltError(result.reason, "disk.full")) continue;
    if (!mayMakeRoom) throw result.reason;
    emit(context, { event: "note", message: result.reason.message });
  }
}
