import type { SwarmNode } from "../../swarm/engine.ts";
import { settingsLabel } from "../decide/owned-labels.ts";
import type { PresentView } from "../decide/pick.ts";
import { findUndoable } from "../decide/undoable.ts";
import { keepEngine } from "../hosts/steps/kept-engine.ts";
import { answerDeadlineMs, type LiveCluster } from "../world/context.ts";
import { observe } from "../world/observe.ts";
import { changeEach } from "./evacuate.ts";
import { guardElection } from "./manager-state.ts";
import { managerNow } from "./speaker.ts";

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

/** Notes the digest of a machine's settings on its node; none if it is empty. Changes nothing if it is `undefined`. */
export async function noteSettings(
  context: LiveCluster,
  { node }: Pick<PresentView, "node">,
  digest: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (digest === undefined || !node || (node.labels[settingsLabel] ?? "") === digest) return;
  const noted = ({ labels: { [settingsLabel]: _, ...labels } }: SwarmNode) => ({
    labels: digest === "" ? labels : { ...labels, [settingsLabel]: digest },
  });
  await changeEach(context, { manager: await managerNow(context, signal), nodes: [node] }, noted, signal);
}
