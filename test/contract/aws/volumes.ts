import { expect } from "vitest";
import { anInstance, aSite, launchIn, unknown } from "./parts.ts";
import { type Aws, accepted, type It, only, own, ownTags, tagged, where } from "./server.ts";

const order = {
  AvailabilityZone: "us-east-1a",
  Size: 10,
  VolumeType: "gp3",
  Encrypted: true,
  ...tagged("volume"),
} as const;
const Device = "/dev/sdf";

/** Volumes. */
export function volumeTests(it: It): void {
  it("creates a volume, and finds it by tag or id", async (aws) => {
    const { VolumeId, State } = await aws.ec2.createVolume(order);
    expect(State).toBe("creating");
    const { TagSpecifications: _, ...shown } = order;
    for (const filters of [own, where({ "volume-id": VolumeId })])
      expect(await volumes(aws, filters)).toMatchObject([
        { ...shown, VolumeId, State: "available", Attachments: [], Tags: ownTags },
      ]);
    expect(await volumes(aws, where({ "volume-id": unknown("vol") }))).toEqual([]);
  });

  it("makes an unencrypted gp2 volume by default, and none in an unknown zone", async ({ ec2, refuses }) => {
    expect(await ec2.createVolume({ AvailabilityZone: "us-east-1a", Size: 1 })).toMatchObject({
      VolumeType: "gp2",
      Encrypted: false,
    });
    await refuses(ec2.createVolume({ ...order, AvailabilityZone: "us-east-1z" }), "InvalidZone.NotFound", {
      moto: accepted,
    });
  });

  it("creates one volume for a token, and refuses it with other parameters", async (aws) => {
    const input = { ...order, ClientToken: "belt-1" };
    for (const _ of ["once", "twice"]) await aws.ec2.createVolume(input);
    expect(await volumes(aws)).toHaveLength(aws.either({ aws: 1, moto: 2 }));
    await aws.refuses(aws.ec2.createVolume({ ...input, Size: 11 }), "IdempotentParameterMismatch", { moto: accepted });
  });

  it("lists an attached volume beside the root volume, and deletes it only when it is detached", async (aws) => {
    const { ec2, refuses } = aws;
    const { VolumeId, InstanceId } = await attached(aws);
    expect(await volumes(aws)).toMatchObject([
      { State: "in-use", Attachments: [{ InstanceId, Device, State: "attached" }] },
    ]);
    const held = await volumes(aws, where({ "attachment.instance-id": InstanceId }));
    expect(held.map(({ Attachments }) => only(Attachments).Device).sort()).toEqual(["/dev/sda1", Device]);
    await refuses(ec2.deleteVolume({ VolumeId }), "VolumeInUse");
    await ec2.detachVolume({ VolumeId, InstanceId });
    expect(await volumes(aws)).toMatchObject([{ State: "available", Attachments: [] }]);
    await refuses(ec2.detachVolume({ VolumeId, InstanceId }), "IncorrectState", { moto: "InvalidAttachment.NotFound" });
    await ec2.deleteVolume({ VolumeId });
    expect(await volumes(aws)).toEqual([]);
    await refuses(ec2.deleteVolume({ VolumeId }), "InvalidVolume.NotFound");
  });

  it("gives the root volume the tags of the launch only if it asks for that", async (aws) => {
    const input = launchIn(aws, await aSite(aws));
    await anInstance(aws, input);
    expect(await volumes(aws)).toEqual([]);
    const InstanceId = await anInstance(aws, { ...input, ...tagged("instance", "volume") });
    expect(await volumes(aws)).toMatchObject([{ Size: 20, Attachments: [{ InstanceId }] }]);
  });

  it("keeps a volume that was attached later when its instance is terminated", async (aws) => {
    const { VolumeId, InstanceId } = await attached(aws);
    await aws.ec2.terminateInstances({ InstanceIds: [InstanceId] });
    expect(await volumes(aws, where({}))).toMatchObject([{ VolumeId, State: "available", Attachments: [] }]);
  });

  it("attaches no volume that is in use, in another zone, under a name that is taken, or to an unknown instance", async (aws) => {
    const { ec2, refuses } = aws;
    const { VolumeId, InstanceId, site } = await attached(aws);
    const other = await anInstance(aws, launchIn(aws, site));
    const attachNew = async (to: string, AvailabilityZone = "us-east-1a") =>
      await ec2.attachVolume({ VolumeId: await aVolume(aws, AvailabilityZone), InstanceId: to, Device });
    await refuses(attachNew(InstanceId), "InvalidParameterValue", { moto: accepted });
    await refuses(attachNew(unknown("i")), "InvalidInstanceID.NotFound");
    await refuses(attachNew(other, "us-east-1b"), "InvalidVolume.ZoneMismatch", { moto: accepted });
    await refuses(ec2.attachVolume({ VolumeId, InstanceId: other, Device: "/dev/sdg" }), "VolumeInUse", {
      moto: accepted,
    });
  });

  it("grows a volume, lists that change alone, and makes no other before it is over", async (aws) => {
    const { ec2 } = aws;
    const [VolumeId, unchanged] = [await aVolume(aws), await aVolume(aws)];
    const changesOf = async (id: string) =>
      (await ec2.describeVolumesModifications(where({ "volume-id": id }))).VolumesModifications;
    const { VolumeModification } = await ec2.modifyVolume({ VolumeId, Size: 12 });
    expect(VolumeModification).toMatchObject({ VolumeId, TargetSize: 12, ModificationState: "modifying" });
    expect(await volumes(aws, where({ "volume-id": VolumeId }))).toMatchObject([{ Size: 12 }]);
    expect(await changesOf(VolumeId)).toMatchObject([
      { VolumeId, ModificationState: aws.either({ aws: "optimizing", moto: "completed" }) },
    ]);
    expect(await changesOf(unchanged)).toEqual([]);
    await aws.refuses(ec2.modifyVolume({ VolumeId, Size: 14 }), "IncorrectModificationState", { moto: accepted });
  });

  it("does not shrink a volume", async (aws) => {
    await aws.refuses(aws.ec2.modifyVolume({ VolumeId: await aVolume(aws), Size: 9 }), "InvalidParameterValue", {
      moto: accepted,
    });
  });

  it("deletes a volume's tag, and refuses that for an unknown volume", async (aws) => {
    const untag = (id: string) => aws.ec2.deleteTags({ Resources: [id], Tags: [{ Key: "belt:cluster-id" }] });
    await untag(await aVolume(aws));
    expect(await volumes(aws)).toEqual([]);
    await aws.refuses(untag(unknown("vol")), "InvalidVolume.NotFound", { moto: accepted });
  });
}

async function volumes(aws: Aws, filters = own) {
  await aws.settle();
  return (await aws.ec2.describeVolumes({ ...filters, MaxResults: 500 })).Volumes ?? [];
}

async function aVolume(aws: Aws, AvailabilityZone = "us-east-1a"): Promise<string> {
  const { VolumeId = "" } = await aws.ec2.createVolume({ ...order, AvailabilityZone });
  await aws.settle();
  return VolumeId;
}

async function attached(aws: Aws) {
  const site = await aSite(aws);
  const [InstanceId, VolumeId] = [await anInstance(aws, launchIn(aws, site)), await aVolume(aws)];
  expect(await aws.ec2.attachVolume({ VolumeId, InstanceId, Device })).toMatchObject({
    InstanceId,
    Device,
    State: "attaching",
  });
  await aws.settle();
  return { site, InstanceId, VolumeId };
}
