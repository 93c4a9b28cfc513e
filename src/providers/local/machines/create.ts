import path from "node:path";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { BeltError } from "../../../util/errors.ts";
import { createEach } from "../../outcomes.ts";
import type { CreateOutcome, MachineRequest } from "../../provider.ts";
import type { Cgroups } from "../host/cgroup.ts";
import type { Host } from "../host/host.ts";
import { machineFolder } from "../layout.ts";
import type { ClusterRecord, MachineRecord } from "../store.ts";
import { type Allocation, allocate, withoutWorker } from "./allocate.ts";
import { bootMachine } from "./boot.ts";
import { asMachine, observeMachine } from "./machine.ts";
import { removeMachine } from "./remove.ts";
import { seedMachine } from "./seed.ts";

/** How many machines are created at a time: the kernel does the work, and more of them would only wait for its locks. */
export const parallel = 4;

/** Creates machines; when this returns, each is powered on and booting. All of them are first allocated, under one lock. */
export async function createMachines(
  host: Host,
  cgroups: Cgroups,
  requests: readonly MachineRequest[],
  signal: AbortSignal,
): Promise<readonly CreateOutcome[]> {
  const allocations = await host.locked(signal, () =>
    mapBounded(requests, 1, (request) => allocate(host, cgroups, request, signal)),
  );
  const outcomes = await createEach(requests, parallel, async (request, index) => {
    const allocation = allocations[index];
    if (allocation?.status !== "fulfilled") throw allocation?.reason;
    return await realize(host, cgroups, { request, allocation: allocation.value }, signal);
  });
  signal.throwIfAborted();
  return outcomes;
}

interface Allocated {
  readonly request: MachineRequest;
  readonly allocation: Allocation;
}

async function realize(
  host: Host,
  cgroups: Cgroups,
  allocated: Allocated,
  signal: AbortSignal,
): Promise<CreateOutcome> {
  const { request, allocation } = allocated;
  switch (allocation.kind) {
    case "half-removed": {
      await removeMachine(host, cgroups, allocation.record, signal);
      const again = await host.locked(signal, () => allocate(host, cgroups, request, signal));
      return await realize(host, cgroups, { request, allocation: again }, signal);
    }
    case "there":
      return { kind: "exists", machine: await reviveFailed(host, cgroups, allocation.record, signal) };
    case "make": {
      const record = await make(host, cgroups, { request, allocation }, signal);
      return { kind: allocation.isNew ? "accepted" : "exists", machine: asMachine(record, { kind: "running" }) };
    }
  }
}

async function make(
  host: Host,
  cgroups: Cgroups,
  { request, allocation }: Allocated,
  signal: AbortSignal,
): Promise<MachineRecord> {
  const { record } = allocation;
  try {
    const folder = machineFolder(host.store.root, record);
    if (!(allocation.kind === "make" && allocation.isNew)) await unmountLeftover(host, folder, signal);
    await seedMachine(path.join(folder, "upper"), record, request, host.random);
    await bootMachine(host, cgroups, { record, cluster: await clusterOf(host, record) }, signal);
    const made = withoutWorker({ ...record, phase: "made" });
    await host.store.writeMachine(made);
    return made;
  } catch (error) {
    // Keep an interrupted machine, so that the same command can continue; remove one that the host refuses.
    if (signal.aborted) await host.store.writeMachine(withoutWorker(record));
    else await removeMachine(host, cgroups, record, signal);
    throw error;
  }
}

/** A layer must not be changed while it is mounted. */
async function unmountLeftover(host: Host, folder: string, signal: AbortSignal): Promise<void> {
  const script = 'if mountpoint -q "$1"; then umount "$1"; fi';
  await host.command(["sh", "-c", script, "unmount", path.join(folder, "root")], { signal });
}

/** Boots a machine again that failed to boot before, when it is requested again. */
async function reviveFailed(host: Host, cgroups: Cgroups, record: MachineRecord, signal: AbortSignal) {
  const machine = await observeMachine(host.store, cgroups, record);
  if (machine.state.kind !== "failed") return machine;
  await bootMachine(host, cgroups, { record, cluster: await clusterOf(host, record) }, signal);
  return await observeMachine(host.store, cgroups, record);
}

/** The record of a machine's cluster, which exists as long as the machine does. */
export async function clusterOf(host: Host, record: MachineRecord): Promise<ClusterRecord> {
  const cluster = await host.store.readCluster(record.clusterId);
  if (cluster) return cluster;
  throw new BeltError("state.damaged", `the record of ${record.name}'s cluster is missing from ${host.store.root}`, {
    hint: `Remove the machine, then create it again: belt rm ${record.name}`,
  });
}
