import { requireResumable } from "../ops/rollout/status.ts";
import type { Outcome } from "../state/result.ts";
import type { Cluster, ResumeOptions } from "./types.ts";

/** Runs the stored rollout for the machines that it has yet to change. */
export async function resumeRollout(
  cluster: Pick<Cluster, "file" | "machines" | "name" | "state" | "up">,
  { agreed, actions, ...accepted }: ResumeOptions,
  signal: AbortSignal,
): Promise<Outcome> {
  const {
    change,
    options: stored,
    targets: names,
    only,
  } = requireResumable(cluster.name, await cluster.state.rollout(signal));
  const { holdMs, moveLocalVolumes: allowDataLoss = false, force = false, allowBadEngine = false } = stored;
  const options = { acceptNoSpare: false, ...accepted, allowDataLoss, force, allowBadEngine };
  switch (change.kind) {
    case "apply": {
      // A rollout that removed nothing does not begin to when it is resumed.
      const removes = agreed?.actions.some(({ action }) => action === "destroy" || action === "replace");
      const allowRemove = change.replaces;
      return await cluster.up(
        {
          ...options,
          ...(only && { only }),
          ...(stored.copyVolumes && { copyVolumes: true }),
          allowRemove,
          agreed: removes && !allowRemove ? undefined : agreed,
        },
        signal,
      );
    }
    case "restart":
      return await cluster.machines.restart(
        names,
        { ...options, atOnce: change.atOnce, engineOnly: change.engineOnly ?? false },
        signal,
      );
    case "resize": {
      const { size, writesFile } = change;
      const file = writesFile ? await cluster.file.edit({ kind: "size", names, size }) : undefined;
      return await cluster.machines.resize(names, { ...options, size, file }, signal);
    }
    default: {
      const { kind: what, ...target } = change;
      return await cluster.machines.upgrade(names, { ...options, ...target, what, holdMs, actions }, signal);
    }
  }
}
