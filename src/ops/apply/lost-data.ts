import type { ClusterContext } from "../../core/context.ts";
import { managerAmong } from "../../core/observe/manager-client.ts";
import { machinesIn } from "../../core/observe/observed.ts";
import { looseNodes } from "../../core/plan/findings.ts";
import { lostDataLabel } from "../../core/plan/owned-labels.ts";
import { namesWith, type Proposal } from "../../core/plan/proposal.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import type { Loss } from "../volumes/backup/loss.ts";

/** The services that must wait for their data if a proposal makes lost machines again. */
export async function lossIn(
  context: ClusterContext,
  { changes, observed }: Proposal,
  signal: AbortSignal,
): Promise<Loss | undefined> {
  if (!context.spec.backup?.volumes && !context.spec.pinToData) return undefined;
  const created = namesWith(
    changes.filter(({ adopts }) => !adopts),
    "create",
  );
  // The successor of a node that a watcher has marked stays drained.
  const lost = looseNodes(observed).filter(
    (node) => created.has(machineNameOf(node)) && !(lostDataLabel in node.labels),
  );
  if (lost.length === 0) return undefined;
  const managers = await managerAmong(context, machinesIn(observed), "", signal);
  return await (await import("../volumes/backup/loss.ts")).lossWith(context, managers, lost, signal);
}
