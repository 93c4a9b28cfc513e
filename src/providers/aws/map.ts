import type { Machine, MachineState } from "../provider.ts";
import { creationTime, type Instance } from "./instances.ts";
import { readMarks } from "./tags.ts";

/** The name of the provider. */
export const providerName = "aws";

/** An instance as a machine; `undefined` if its tags do not mark it as one, or if it is gone. */
export function machineOf(instance: Instance, region: string): Machine | undefined {
  const marks = readMarks(instance.Tags);
  const name = marks?.names[instance.AmiLaunchIndex];
  if (!marks || name === undefined) return undefined;
  const { PrivateIpAddress: privateAddress, PublicIpAddress: publicAddress, InstanceType: type } = instance;
  const isComplete = privateAddress !== undefined && (marks.isPrivate || publicAddress !== undefined);
  const state = stateOf(instance, isComplete);
  if (!state) return undefined;
  return {
    id: instance.InstanceId,
    name,
    group: marks.group,
    provider: providerName,
    state,
    clusterId: marks.clusterId,
    clusterName: marks.clusterName,
    publicAddress,
    privateAddress,
    user: marks.user,
    port: 22,
    region,
    zone: instance.Placement.AvailabilityZone,
    image: marks.image,
    imageId: instance.ImageId,
    // A replacement type counts as the requested size until someone resizes the instance.
    size: type === marks.insteadOf ? marks.size : type,
    hostKey: undefined, // the API does not know it
    createdAt: creationTime(instance),
    specHash: marks.specHash,
  };
}

/** Whether an instance exists, or is about to. */
export function isAlive({ State }: Instance): boolean {
  return State.Name !== "terminated" && State.Name !== "shutting-down";
}

/** A running instance gets its public address a little later, and is not usable before. */
function stateOf({ State, StateReason }: Instance, isComplete: boolean): MachineState | undefined {
  switch (State.Name) {
    case "pending":
      return { kind: "creating" };
    case "running":
      return { kind: isComplete ? "running" : "creating" };
    case "stopping":
    case "stopped":
      return { kind: "stopped" };
    case "shutting-down":
      return { kind: "removing" };
    case "terminated":
      return failedAtLaunch.test(StateReason?.Code ?? "")
        ? { kind: "failed", reason: StateReason?.Message.replace(/^[A-Za-z.]+: /, "") ?? "" }
        : undefined;
  }
}

/**
 * Reasons why an accepted instance never runs; one that someone terminated is simply gone. Source: EC2's API reference,
 * StateReason.
 */
const failedAtLaunch =
  /^(Server\.InsufficientInstanceCapacity|Server\.InternalError|Client\.VolumeLimitExceeded|Client\.InternalError|Client\.InvalidSnapshot\.NotFound|Client\.InvalidParameterCombination)$/;
