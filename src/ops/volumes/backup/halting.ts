import type { ClusterContext } from "../../../core/context.ts";
import { backupLabels, dataOf, hasOwnFiles, type ServiceData } from "../../../core/data/backup-names.ts";
import { isBelow } from "../../../core/data/holdings.ts";
import { guardLabelOf, mountsOf } from "../../../core/data/mounts.ts";
import { despiteConflicts } from "../../../swarm/conflict.ts";
import type { ManagerApi, RawObject, SwarmNode } from "../../../swarm/engine.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { valueAt } from "../../../swarm/stacks/spec.ts";
import { haltedSpec, haltOf, type LackedData } from "../../../swarm/tasks/data-spec.ts";
import { type Judged, slotOf, type Workload } from "../../../swarm/tasks/judge.ts";
import { keepingPrevious } from "../../../swarm/tasks/temporary-spec.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import { confirmScaledDown } from "../../drain/scaled-down.ts";

/** A service to halt, and the nodes on which it keeps running. */
export interface Halting extends Pick<Judged, "service"> {
  readonly homes: readonly SwarmNode[];
  readonly kept: readonly SwarmNode[];
  readonly lacks: readonly LackedData[];
}

/** Halts services until `command` has brought back what they lack. */
export async function haltAll(
  context: ClusterContext,
  engine: ManagerApi,
  {
    halted,
    nodes,
    command,
  }: { readonly halted: readonly Halting[]; readonly nodes: readonly SwarmNode[]; readonly command: string },
  signal: AbortSignal,
): Promise<void> {
  const hostnames = new Set([
    ...nodes.map(({ hostname }) => hostname),
    ...context.spec.machines.map(({ name }) => name),
  ]);
  await forAll(halted, ({ service, homes, lacks, kept }) =>
    despiteConflicts(async () => {
      const now = await engine.services.specs(service.id, signal);
      const node = homes.length > 1 ? "" : (homes[0]?.hostname ?? "unknown");
      const others = [...hostnames].filter((name) => name && !kept.some(({ hostname }) => hostname === name));
      const why = { command, node, lacks, ...(kept.length > 0 && { avoids: others }) };
      if (now) await engine.services.replaceSpec(now, haltedSpec(keepingPrevious(now), why), signal);
    }),
  );
  await confirmScaledDown(context, { manager: engine, names: halted.map(({ service }) => service.name) }, signal);
}

/** Whether constraints can keep a service off the nodes that have lost its data, while its other tasks stay. */
export function mayRunOn(
  { service: { goal } }: Judged,
  spec: RawObject,
  homes: readonly SwarmNode[],
  lost: readonly SwarmNode[],
): boolean {
  // The successor of a host that belt has not named may have any name.
  if (goal.isJob || lost.length === 0 || lost.some((one) => String(one.hostname) !== machineNameOf(one))) return false;
  // A rolling update gets no further than its first task that finds no node.
  const endsLostTasks = lost.length === 1 && valueAt(spec, "UpdateConfig", "Order") !== "start-first";
  return goal.isGlobal || (goal.replicas === homes.length && endsLostTasks);
}

/** The data that is lost with a machine, and that a backup can bring back while its service is stopped. */
export function restorableData(spec: RawObject): readonly ServiceData[] {
  const read = mountsOf(spec).filter(
    ({ kind, isReadOnly, mayBeLost }) => kind === "volume" && isReadOnly && !mayBeLost,
  );
  return [...dataOf(spec), ...read.map((mount) => ({ name: mount.source, mount, isDumped: false }))].filter(
    ({ mount }) => mount?.isLocal && hasOwnFiles(mount),
  );
}

/** Whether a run of all backups takes this data, on a machine with these disks. */
export function mayBeBackedUp(spec: RawObject, { mount, isDumped }: ServiceData, disks: readonly string[]): boolean {
  const method = guardLabelOf(spec, backupLabels.method);
  if (method !== undefined) return method !== "off";
  return isDumped || mount?.kind !== "bind" || disks.some((disk) => isBelow(mount.hostPath ?? "", disk));
}

/** The nodes on which a service last had its tasks. */
export function homesOf({ service }: Judged, spec: RawObject, { tasks, nodes }: Workload): readonly SwarmNode[] {
  const own = tasks.filter(
    ({ serviceId, nodeId, desiredState }) => serviceId === service.id && nodeId && desiredState !== "remove",
  );
  const ids = [...Map.groupBy(own, slotOf).values()].map(
    (slot) => (slot.findLast(({ containerId }) => containerId !== "") ?? slot.at(-1))?.nodeId,
  );
  return nodes.filter(({ id, hostname }) => ids.includes(id) || hostname === haltOf(spec)?.node);
}

/** Whether the swarm starts no more tasks of a service. A global job gets one on each new node. */
export function hasFinished({ service, good, unclear, down, desired }: Judged): boolean {
  const ended = [...good, ...unclear].filter(({ state }) => state === "complete");
  const failed = service.goal.isJob ? down.length : 0;
  return !service.goal.isGlobal && desired > 0 && ended.length + failed >= desired;
}
