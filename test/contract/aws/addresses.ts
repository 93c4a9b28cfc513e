import { expect } from "vitest";
import { anInstance, aSite, launchIn, settledInstance } from "./parts.ts";
import { type Aws, accepted, type It, only, own, ownTags, tagged } from "./server.ts";

/** Elastic addresses. */
export function addressTests(it: It): void {
  it("lists an address with its instance, which keeps it across a stop", async (aws) => {
    const { AllocationId, PublicIp, InstanceId, listed } = await associated(aws);
    expect(await listed()).toMatchObject({
      AllocationId,
      PublicIp,
      InstanceId,
      AssociationId: expect.stringMatching(/^eipassoc-/),
      Tags: ownTags,
    });
    expect((await settledInstance(aws, InstanceId)).PublicIpAddress).toBe(PublicIp);
    await aws.ec2.stopInstances({ InstanceIds: [InstanceId] });
    expect((await settledInstance(aws, InstanceId)).PublicIpAddress).toBe(
      aws.either({ aws: PublicIp, moto: undefined }),
    );
  });

  it("frees the address of a terminated instance, and releases it once", async (aws) => {
    const { AllocationId, InstanceId, listed } = await associated(aws);
    await aws.ec2.terminateInstances({ InstanceIds: [InstanceId] });
    await aws.settle();
    expect((await listed()).AssociationId).toEqual(aws.either({ aws: undefined, moto: expect.any(String) }));
    await aws.ec2.releaseAddress({ AllocationId });
    await aws.refuses(aws.ec2.releaseAddress({ AllocationId }), "InvalidAllocationID.NotFound");
  });

  it("associates an address again, but does not release it while it is in use", async (aws) => {
    const { AllocationId, InstanceId } = await associated(aws);
    await aws.ec2.associateAddress({ AllocationId, InstanceId, AllowReassociation: true });
    await aws.refuses(aws.ec2.releaseAddress({ AllocationId }), "InvalidIPAddress.InUse", { moto: accepted });
  });
}

async function associated(aws: Aws) {
  const { ec2 } = aws;
  const InstanceId = await anInstance(aws, launchIn(aws, await aSite(aws)));
  await ec2.allocateAddress({ Domain: "vpc" }); // not to be listed
  const { AllocationId, PublicIp } = await ec2.allocateAddress({ Domain: "vpc", ...tagged("elastic-ip") });
  await ec2.associateAddress({ AllocationId, InstanceId, AllowReassociation: true });
  return { AllocationId, PublicIp, InstanceId, listed: async () => only((await ec2.describeAddresses(own)).Addresses) };
}
