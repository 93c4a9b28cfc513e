import { z } from "zod";
import { digest } from "../../util/digest.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { hasCode } from "../cloud/api/fault.ts";
import { findSoon } from "../cloud/waits.ts";
import type { MachineRequest } from "../provider.ts";
import { type Input, onceSeen } from "./api/client.ts";
import type { Cloud } from "./cloud.ts";
import { findInstances, type Instance, reservationSchema } from "./instances.ts";
import { isAlive } from "./map.ts";
import { type AwsOptions, ownTags } from "./options.ts";
import { mostValue, type Tag, tagsFor } from "./tags.ts";

/** What one call creates: instances that differ only in their launch index. */
export interface Launch {
  /** In natural order; an instance's launch index is the position of its name. */
  readonly names: readonly string[];
  readonly request: MachineRequest;
  readonly options: AwsOptions;
  /** The size as requested, and the type used. */
  readonly size: string;
  readonly type: string;
  readonly zone: string;
  readonly subnetId: string;
  readonly groupIds: readonly string[];
  readonly keyName: string;
  readonly image: { readonly id: string; readonly name: string; readonly rootDevice: string; readonly user: string };
  readonly userData: string;
}

/** The result of a launch: as many instances as there was capacity for, in the order of the names. */
export interface Launched {
  readonly instances: readonly Instance[];
  /** Whether this call created them. An earlier call of another command may have, with another host key. */
  readonly isOurs: boolean;
}

/** How long a token stays the same; interrupted calls are repeated much sooner. */
const tokenMs = 3_600_000;
/** The pauses before each check while an earlier call's instances are not visible yet. */
const recheckAfterMs: readonly number[] = [0, 2000, 4000, 8000, 16_000];
/** How many tokens to try; each earlier one belongs to instances that are already gone. */
const generations = 20;

/**
 * Launches instances exactly once. The call's token is derived from the names, so a repeated call finds the instances of the
 * first, after a lost reply or after another command was killed. Source: EC2's developer guide, idempotency.
 */
export async function launch(cloud: Cloud, order: Launch, signal: AbortSignal): Promise<Launched> {
  let last: unknown;
  for (let generation = 0; generation < generations; generation += 1) {
    const token = tokenFor(cloud, order, generation);
    try {
      const instances = await run(cloud, order, token, signal);
      if (instances.length === 0 || instances.some(isAlive))
        return { instances: instances.filter(isAlive), isOurs: true };
    } catch (error) {
      signal.throwIfAborted();
      if (!hasCode(error, /^IdempotentParameterMismatch$/)) throw error;
      last = error;
      const instances = await findByToken(cloud, token, signal);
      if (instances.length > 0) return { instances, isOurs: false };
    }
  }
  throw last;
}

/** The SDK's list of types dates from its release; EC2 itself may know more. */
const typeName = z.custom<NonNullable<Input<"runInstances">["InstanceType"]>>((name) => typeof name === "string");

/** Whether the names fit into the tag that stores them. */
export function fitsTag(names: readonly string[]): boolean {
  return compressNames(names).length <= mostValue;
}

function tokenFor({ clock }: Cloud, { names, request, type, zone }: Launch, generation: number): string {
  const { clusterId, group } = request;
  return `belt-${digest({ clusterId, group, names, type, zone, epoch: Math.floor(clock.now() / tokenMs), generation })}`;
}

async function run(
  { client, clock }: Cloud,
  order: Launch,
  token: string,
  signal: AbortSignal,
): Promise<readonly Instance[]> {
  const { names, type, zone } = order;
  const doing = `create ${compressNames(names)} (${type}, ${zone})`;
  const input = inputFor(order, token);
  const reply = await onceSeen(clock, signal, () =>
    client.call("runInstances", input, reservationSchema, doing, signal),
  );
  const tags = [...launchTags(order)];
  const instances = reply.Instances.map((instance) => ({ ...instance, Tags: tags }));
  return instances.toSorted((a, b) => a.AmiLaunchIndex - b.AmiLaunchIndex);
}

function inputFor(order: Launch, token: string) {
  const { names, options, image, type, subnetId, groupIds, keyName, userData } = order;
  const tags = launchTags(order);
  const kinds = [
    "instance",
    "volume",
    "network-interface",
    ...(options.spot ? ["spot-instances-request" as const] : []),
  ] as const;
  return {
    ImageId: image.id,
    MinCount: 1,
    MaxCount: names.length,
    KeyName: keyName,
    ClientToken: token,
    InstanceType: typeName.parse(type),
    UserData: Buffer.from(userData).toString("base64"),
    NetworkInterfaces: [
      {
        DeviceIndex: 0,
        SubnetId: subnetId,
        Groups: [...groupIds],
        DeleteOnTermination: true,
        AssociatePublicIpAddress: options.publicAddress,
      },
    ],
    BlockDeviceMappings: [
      {
        DeviceName: image.rootDevice,
        Ebs: { VolumeSize: options.disk, VolumeType: "gp3" as const, DeleteOnTermination: true },
      },
    ],
    MetadataOptions: {
      HttpEndpoint: "enabled" as const,
      HttpTokens: "required" as const,
      HttpPutResponseHopLimit: options.containersReachMetadata ? 2 : 1,
    },
    ...(options.instanceProfile === undefined ? {} : { IamInstanceProfile: profileOf(options.instanceProfile) }),
    ...(options.spot ? { InstanceMarketOptions: { MarketType: "spot" as const } } : {}),
    TagSpecifications: kinds.map((ResourceType) => ({ ResourceType, Tags: [...tags] })),
  };
}

function profileOf(name: string): { readonly Arn: string } | { readonly Name: string } {
  return name.startsWith("arn:") ? { Arn: name } : { Name: name };
}

function launchTags({ names, request, options, size, type, image }: Launch): readonly Tag[] {
  const { clusterId, clusterName, group, specHash } = request;
  const insteadOf = type === size ? undefined : type;
  const made = { image: options.image, build: image.name, size, insteadOf };
  const marks = { clusterId, clusterName, group, names, specHash, ...made };
  return [
    { Key: "Name", Value: compressNames(names) },
    ...tagsFor({ ...marks, user: image.user, isPrivate: !options.publicAddress }),
    ...ownTags(options),
  ];
}

async function findByToken({ client, clock }: Cloud, token: string, signal: AbortSignal): Promise<readonly Instance[]> {
  const found = await findSoon(clock, recheckAfterMs, signal, async () => {
    const instances = await findInstances(client, [{ Name: "client-token", Values: [token] }], signal);
    return instances.length > 0 ? instances : undefined;
  });
  return found?.filter(isAlive) ?? [];
}
