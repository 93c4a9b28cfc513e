import { expect } from "vitest";
import { unknown } from "./parts.ts";
import { type It, only, where } from "./server.ts";

/** Zones, instance types and images. */
export function catalogTests(it: It): void {
  it("lists zones with their state and type", async ({ ec2 }) => {
    const zone = { ZoneName: "us-east-1a", State: "available", ZoneType: "availability-zone" };
    expect((await ec2.describeAvailabilityZones({})).AvailabilityZones).toContainEqual(expect.objectContaining(zone));
  });

  it("finds instance types by name or family, and none for an unknown name", async ({ ec2 }) => {
    const types = async (name: string) =>
      (await ec2.describeInstanceTypes(where({ "instance-type": name }))).InstanceTypes ?? [];
    expect(await types("t4g.small")).toMatchObject([
      {
        InstanceType: "t4g.small",
        VCpuInfo: { DefaultVCpus: 2 },
        ProcessorInfo: { SupportedArchitectures: ["arm64"] },
      },
    ]);
    expect(await types("t3.smal")).toEqual([]);
    const family = (await types("t3.*")).map(({ InstanceType }) => InstanceType);
    expect(family).toContain("t3.medium");
    expect(family).not.toContain("t3a.medium");
  });

  it("lists a type's offerings by zone only when asked to", async ({ ec2 }) => {
    const small = where({ "instance-type": "t3.small" });
    const byZone = await ec2.describeInstanceTypeOfferings({ ...small, LocationType: "availability-zone" });
    expect(byZone.InstanceTypeOfferings).toContainEqual(
      expect.objectContaining({ InstanceType: "t3.small", Location: "us-east-1a" }),
    );
    expect((await ec2.describeInstanceTypeOfferings(small)).InstanceTypeOfferings).toMatchObject([
      { Location: "us-east-1" },
    ]);
  });

  it("finds images by owner, pattern and architecture", async ({ ec2, imageId }) => {
    const ids = async (owner: string, architecture: string) => {
      const filters = where({
        name: "ubuntu/images/*/ubuntu-*-24.04-amd64-server-*",
        architecture,
        state: "available",
      });
      return (await ec2.describeImages({ Owners: [owner], ...filters })).Images?.map(({ ImageId }) => ImageId);
    };
    expect(await ids("099720109477", "x86_64")).toContain(imageId);
    expect(await ids("099720109477", "arm64")).toEqual([]);
    expect(await ids("136693071363", "x86_64")).toEqual([]);
  });

  it("describes an image with its root device, and refuses an unknown id", async ({ ec2, imageId, refuses }) => {
    expect(only((await ec2.describeImages({ ImageIds: [imageId] })).Images)).toMatchObject({
      Name: expect.stringContaining("24.04"),
      CreationDate: expect.stringMatching(/^\d{4}-\d\d-\d\dT/),
      Architecture: "x86_64",
      RootDeviceName: "/dev/sda1",
      BlockDeviceMappings: [{ DeviceName: "/dev/sda1", Ebs: { VolumeSize: expect.any(Number) } }],
    });
    await refuses(ec2.describeImages({ ImageIds: [unknown("ami")] }), "InvalidAMIID.NotFound");
  });
}
