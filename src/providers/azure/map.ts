import type { Machine, MachineState } from "../provider.ts";
import { ltsImage, releaseOfOffer } from "./images.ts";
import { readMarks } from "./tags.ts";
import type { Power, Vm } from "./vms.ts";

/** The name of the provider. */
export const providerName = "azure";

/** What is known about a virtual machine beyond the list. */
export interface VmDetails {
  /** Whether it is on; `undefined` if not checked. */
  readonly power: Power | undefined;
  readonly publicAddress: string | undefined;
  readonly privateAddress: string | undefined;
  /** Why it failed. */
  readonly reason: string | undefined;
}

/** A virtual machine as a machine of a cluster; `undefined` if its tags do not mark it as one. */
export function machineOf(vm: Vm, clusterId: string, details: VmDetails): Machine | undefined {
  const marks = readMarks(clusterId, vm.tags ?? {});
  if (!marks) return undefined;
  const { publicAddress, privateAddress } = details;
  const { vmSize } = vm.hardwareProfile;
  const isComplete = privateAddress !== undefined && (marks.isPrivate || publicAddress !== undefined);
  return {
    id: vm.vmId,
    name: vm.name,
    group: marks.group,
    provider: providerName,
    clusterId,
    clusterName: marks.clusterName,
    state: stateOf(vm, isComplete, details),
    publicAddress,
    privateAddress,
    user: marks.user,
    port: 22,
    // A replacement size counts as the requested one until someone resizes the machine.
    size: vmSize === marks.insteadOf ? marks.size : vmSize,
    region: vm.location,
    zone: vm.zones?.[0],
    image: marks.image,
    imageId: marks.build,
    ...(marks.image === ltsImage && { release: releaseOfOffer(vm.storageProfile?.imageReference?.offer ?? "") }),
    hostKey: undefined, // the API does not know it
    createdAt: vm.timeCreated.toISOString(),
    specHash: marks.specHash,
  };
}

/** Whether a machine was ever created: one without a disk never reached a host. */
export function wasMade(vm: Vm): boolean {
  return vm.storageProfile?.osDisk?.managedDisk?.id !== undefined;
}

/** Azure reports `Failed` for a machine that could not be created, and also for a running one whose last change failed. */
function stateOf(vm: Vm, isComplete: boolean, { power, reason }: VmDetails): MachineState {
  switch (vm.provisioningState) {
    case "Deleting":
      return { kind: "removing" };
    case "Creating":
      return { kind: "creating" };
    case "Failed":
    case "Canceled":
      if (!wasMade(vm)) return { kind: "failed", reason: reason ?? "Azure gave no reason" };
      return poweredState(power, isComplete);
    default:
      return poweredState(power, isComplete);
  }
}

function poweredState(power: Power | undefined, isComplete: boolean): MachineState {
  if (power === "off") return { kind: "stopped" };
  return { kind: power === "starting" || !isComplete ? "creating" : "running" };
}
