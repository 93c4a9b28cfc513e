import type { ClusterContext } from "../../../core/context.ts";
import { isBackupOf } from "../../../core/data/backup-names.ts";
import { diskMountsOf, isBelow } from "../../../core/data/holdings.ts";
import { readEvidence } from "../../../core/observe/judge-services.ts";
import type { ManagerApi, SwarmNode } from "../../../swarm/engine.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { fitsOn } from "../../../swarm/stacks/spec.ts";
import { constraintsOf, type LackedData, namesNode } from "../../../swarm/tasks/data-spec.ts";
import { judgeAll } from "../../../swarm/tasks/judge.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { readVolumeRecord } from "../record.ts";
import { type Halting, haltAll, hasFinished, homesOf, mayBeBackedUp, mayRunOn, restorableData } from "./halting.ts";
import { nextCommand } from "./waiting.ts";

/** The services whose data has gone with some machines of a swarm that is still running. */
export interface Loss {
  readonly services: readonly string[];
  readonly message: string;
  /** The command that lets them start. */
  readonly command: string;
  halt(): Promise<void>;
}

/** Finds the services that would start empty on the successors of these nodes. Halting them stops no task that runs. */
export async function lossWith(
  context: ClusterContext,
  manager: ManagerApi,
  gone: readonly SwarmNode[],
  signal: AbortSignal,
): Promise<Loss | undefined> {
  const [work, { backups }] = await Promise.all([readEvidence(manager, signal), readVolumeRecord(manager, signal)]);
  const due = judgeAll(work).filter(
    (one) => one.service.goal.replicas > 0 && !one.service.goal.isJob && !hasFinished(one) && !one.service.goal.awaits,
  );
  const each = await forAll(due, async (judged): Promise<readonly Halting[]> => {
    const { service } = judged;
    const spec = (await manager.services.specs(service.id, signal))?.spec ?? {};
    // The swarm forgets the tasks of a node that has been down for a day.
    const homes = constraintsOf(spec).some(namesNode)
      ? gone.filter((one) => fitsOn(spec, one))
      : homesOf(judged, spec, work);
    const lost = homes.filter((home) => gone.some(({ id }) => id === home.id));
    const kept = homes.filter((home) => !lost.includes(home));
    const isPinned = context.spec.pinToData && service.isReplicated && homes.length === 1;
    const lacks = lost.map(machineNameOf).flatMap((machine) =>
      restorableData(spec).flatMap((data): readonly LackedData[] => {
        const path = data.mount?.hostPath ?? "";
        const isOnDisk = diskMountsOf(context.spec, machine).some((disk) => isBelow(path, disk));
        if (isOnDisk || !mayBeBackedUp(spec, data, [])) return [];
        const own = backups.filter((one) => isBackupOf(one, data) && (homes.length === 1 || one.node === machine));
        if (own.length > 0) return [...new Set(own.map(({ volume }) => volume))].map((name) => ({ name, machine }));
        return isPinned ? [{ name: data.name, machine, hasNoBackup: true }] : [];
      }),
    );
    const mayHalt = kept.length === 0 || mayRunOn(judged, spec, homes, lost);
    return lacks.length > 0 && mayHalt ? [{ service, homes, kept, lacks }] : [];
  });
  const halted = each.flat();
  const command = nextCommand(
    halted.map(({ service: { name }, lacks }) => ({ name, lacks })),
    false,
  );
  if (command === undefined) return undefined;
  const services = halted.map(({ service }) => service.name).sort();
  const lacks = halted.flatMap((one) => one.lacks);
  const data = new Set(lacks.map(({ name, hasNoBackup }) => (hasNoBackup ? `${name} (no backup)` : name)));
  const machines = compressNames([...new Set(lacks.map(({ machine }) => machine))]);
  const message = `${services.join(", ")} will not start on ${machines} without the data that was lost there: ${[...data].join(", ")}`;
  return {
    services,
    message,
    command,
    halt: () => haltAll(context, manager, { halted, nodes: work.nodes, command }, signal),
  };
}
