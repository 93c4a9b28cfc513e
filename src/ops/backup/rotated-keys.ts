/** What a restore must do about keys that were replaced after its backup. */

import { type ClusterContext, emit } from "../../core/context.ts";
import { withoutField } from "../../core/hosts/settings.ts";
import { settingsLabel } from "../../core/plan/owned-labels.ts";
import { resealRevisions } from "../../core/shared/revision.ts";
import type { Backup } from "../../state/bundle.ts";
import type { ManagerApi, SwarmNode } from "../../swarm/engine.ts";
import { publishHistory } from "../access/publish-history.ts";
import { broughtBack } from "../doctor/keys.ts";
import { changeEach } from "../drain/move-tasks.ts";

/** Brings what the restored swarm stores in step with the keys in this folder. */
export async function followRotations(
  context: ClusterContext,
  { manager, backup }: { readonly manager: ManagerApi; readonly backup: Backup },
  signal: AbortSignal,
): Promise<void> {
  const { history } = await context.keyring.rotations();
  if (Object.keys(history).length === 0) return;
  await publishHistory(context, manager, signal);
  await resealRevisions(context, manager, signal);
  if (history.ca?.at === backup.rotations?.history.ca?.at) return;
  // The labels tell of certificates that the machines have replaced since; `up` reads the present ones.
  const unknown = ({ labels }: SwarmNode) => {
    const label = labels[settingsLabel];
    return label ? { labels: { ...labels, [settingsLabel]: withoutField(label, "certificates") } } : undefined;
  };
  await changeEach(context, { manager, nodes: await manager.nodes.list(signal) }, unknown, signal);
}

/** Says which replaced keys are valid again. A folder that the backup has made knows of no later rotation, and says that. */
export async function reportKeys(
  context: ClusterContext,
  { manager, backup }: { readonly manager: ManagerApi; readonly backup: Backup },
  signal: AbortSignal,
): Promise<void> {
  const { history, isRestored } = await context.keyring.rotations();
  const tell = (message: string): void => emit(context, { event: "note", message });
  if (isRestored)
    return tell(
      `all keys are those of the backup from ${backup.swarm.at.slice(0, 10)}; if one was replaced since, it is valid again, so replace them: belt rotate --all --revoke-now`,
    );
  if (Object.keys(history).length === 0) return;
  const [swarm, unlockKey] = await Promise.all([manager.swarm.inspect(signal), manager.swarm.unlockKey(signal)]);
  for (const { message, fix } of broughtBack(history, swarm, unlockKey)) tell(`${message}; replace them again: ${fix}`);
}
