import { z } from "zod";
import { BeltError } from "../../../util/errors.ts";
import { reservesAddress, unneededAddresses } from "../../cloud/reserved.ts";
import type { Machine, ReservedAddresses } from "../../provider.ts";
import { codeOf, onceSeen } from "../api/codes.ts";
import type { Cloud } from "../cloud.ts";
import { tagSchema } from "../instances.ts";
import { optionsOf, ownTags } from "../options.ts";
import { addressOfKey, clusterIdKey, clusterTags } from "../tags.ts";
import { removeOnceUnused } from "./remove-vpcs.ts";

const addressSchema = z.object({
  AllocationId: z.string(),
  PublicIp: z.string(),
  InstanceId: z.string().optional(),
  AssociationId: z.string().optional(),
  Tags: z.array(tagSchema).default([]),
});

/** An Elastic IP address. */
type Address = z.infer<typeof addressSchema>;

/** After a lost reply: the pauses before each check for the address that the call reserved. */
const lookAfterMs: readonly number[] = [1000, 3000, 5000, 8000];

/** Elastic IP addresses, each found by its tags: the cluster's id and the name of its machine. */
export function openAddresses(cloud: Cloud): ReservedAddresses {
  return {
    attach: async (machine, planned, signal) => {
      if (!reservesAddress(planned, optionsOf(planned.options))) return machine;
      const { AllocationId, PublicIp, InstanceId } = await addressFor(cloud, machine, planned.options, signal);
      if (InstanceId !== machine.id) await associate(cloud, { AllocationId, InstanceId: machine.id }, signal);
      return { ...machine, publicAddress: PublicIp };
    },
    release: async (clusterId, wanted, signal) => {
      const all = (await listAddresses(cloud, clusterId, signal)).map((one) => ({
        ...one,
        machine: nameOf(one),
        isInUse: one.AssociationId !== undefined,
      }));
      return await releaseAll(cloud, unneededAddresses(all, wanted, optionsOf), signal);
    },
  };
}

/** Releases all addresses of a cluster whose instances are gone. Resolves with what was released, in the user's words. */
export async function releaseAddresses(
  cloud: Cloud,
  clusterId: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  return await releaseAll(cloud, await listAddresses(cloud, clusterId, signal), signal);
}

async function releaseAll(cloud: Cloud, all: readonly Address[], signal: AbortSignal): Promise<readonly string[]> {
  for (const { AllocationId, PublicIp } of all)
    await removeOnceUnused(
      cloud,
      { what: `reserved address ${PublicIp}`, action: "ReleaseAddress" },
      signal,
      (ec2, options) => ec2.releaseAddress({ AllocationId }, options),
    );
  return all.map((one) => `the reserved address ${one.PublicIp} of ${nameOf(one)}`);
}

async function listAddresses({ client }: Cloud, clusterId: string, signal: AbortSignal): Promise<readonly Address[]> {
  const about = { doing: "list reserved addresses", action: "DescribeAddresses" };
  const input = { Filters: [{ Name: `tag:${clusterIdKey}`, Values: [clusterId] }] };
  const schema = z.object({ Addresses: z.array(addressSchema).default([]) });
  const asking = client.call(schema, (ec2, options) => ec2.describeAddresses(input, options), about, signal);
  return await asking.then(
    ({ Addresses }) => Addresses,
    (error: unknown) => {
      // Credentials with an older policy can neither see addresses nor have reserved any.
      if (codeOf(error) === "UnauthorizedOperation") return [];
      throw error;
    },
  );
}

/** The address of a machine's name. A second call would reserve a second one, so after a lost reply it is looked for first. */
async function addressFor(cloud: Cloud, machine: Machine, options: unknown, signal: AbortSignal): Promise<Address> {
  const find = async (): Promise<Address | undefined> =>
    (await listAddresses(cloud, machine.clusterId, signal)).find((one) => nameOf(one) === machine.name);
  const there = await find();
  if (there) return there;
  try {
    return await allocate(cloud, machine, options, signal);
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof BeltError && error.retryable)) throw error;
    for (const pauseMs of lookAfterMs) {
      await cloud.clock.sleep(pauseMs, signal);
      const found = await find();
      if (found) return found;
    }
    return await allocate(cloud, machine, options, signal);
  }
}

async function allocate({ client }: Cloud, machine: Machine, options: unknown, signal: AbortSignal): Promise<Address> {
  const about = { doing: `reserve an address for ${machine.name}`, action: "AllocateAddress", once: true } as const;
  const Tags = [
    { Key: "Name", Value: machine.name },
    ...clusterTags(machine),
    { Key: addressOfKey, Value: machine.name },
    ...ownTags(options),
  ];
  const input = { Domain: "vpc" as const, TagSpecifications: [{ ResourceType: "elastic-ip" as const, Tags }] };
  return await client.call(addressSchema, (ec2, sending) => ec2.allocateAddress(input, sending), about, signal);
}

/** Idempotent. The address that the instance had so far goes back to EC2. */
async function associate(
  { client, clock }: Cloud,
  link: { readonly AllocationId: string; readonly InstanceId: string },
  signal: AbortSignal,
): Promise<void> {
  const about = { doing: `give instance ${link.InstanceId} its reserved address`, action: "AssociateAddress" };
  const input = { ...link, AllowReassociation: true };
  await onceSeen(clock, signal, () =>
    client.call(z.unknown(), (ec2, options) => ec2.associateAddress(input, options), about, signal),
  );
}

function nameOf({ Tags }: Address): string {
  return Tags.find(({ Key }) => Key === addressOfKey)?.Value ?? "";
}
