import { answerDeadlineMs, type LiveCluster } from "../../core/context.ts";
import { keepEngine } from "../../core/hosts/engine/kept-engine.ts";
import { guardElection } from "../../core/observe/manager-state.ts";
import { observe } from "../../core/observe/observe.ts";
import { settingsLabel } from "../../core/plan/owned-labels.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import { findUndoable } from "./undoable.ts";

/**
 * Keeps on a machine what its engine is before it is changed, for `belt rollout undo`. What was kept in an earlier rollout stays if
 * that was neither finished nor undone: this one may begin with engines that it has broken.
 *
 * @throws BeltError `swarm.damaged` if the engine leads, and its restart could let a damaged manager take over.
 */
export async function keepBefore(
  context: LiveCluster,
  { machine, node }: PresentView,
  signal: AbortSignal,
): Promise<void> {
  const { journal, sessions } = context;
  await guardElection(context, [{ node }], async () => (await observe(context, true, signal)).machines, signal);
  const rollout = findUndoable(journal.records)?.startedAt;
  if (rollout === undefined) return;
  const connection = await sessions.connect(machine, answerDeadlineMs, signal);
  await keepEngine(connection, { rollout, label: node?.labels[settingsLabel] ?? "" }, signal);
}
