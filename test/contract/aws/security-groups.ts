import type { IpPermission } from "@aws-sdk/client-ec2";
import { expect } from "vitest";
import { aSite, unknown } from "./parts.ts";
import { type Aws, accepted, crash, type It, only, own, where } from "./server.ts";

const tcp = (port: number, CidrIp = "192.0.2.0/24") => ({
  IpProtocol: "tcp",
  FromPort: port,
  ToPort: port,
  IpRanges: [{ CidrIp }],
});

/** Security groups and their rules. */
export function securityGroupTests(it: It): void {
  it("has one group of a name in a VPC, and finds it by tag, name or id", async (aws) => {
    const { ec2, refuses } = aws;
    const { VpcId, GroupId } = await aSite(aws);
    const twin = { GroupName: "web", Description: "twin" };
    await refuses(ec2.createSecurityGroup({ ...twin, VpcId }), "InvalidGroup.Duplicate");
    await ec2.createSecurityGroup({ ...twin, VpcId: (await ec2.createVpc({ CidrBlock: "10.8.0.0/16" })).Vpc?.VpcId });
    for (const filters of [own, where({ "group-name": "web", "vpc-id": VpcId }), where({ "group-id": GroupId })])
      expect((await ec2.describeSecurityGroups(filters)).SecurityGroups).toMatchObject([
        { GroupId, GroupName: "web", VpcId, IpPermissions: [] },
      ]);
    expect((await ec2.describeSecurityGroups(where({ "group-id": unknown("sg") }))).SecurityGroups).toEqual([]);
  });

  it("lists all sources of a port in one rule, and revokes them one by one", async (aws) => {
    const { GroupId, allow, revoke, rules } = await groupOf(aws);
    const ports = { IpProtocol: "tcp", FromPort: 80, ToPort: 80 };
    const others = { Ipv6Ranges: [{ CidrIpv6: "2001:db8::/32" }], UserIdGroupPairs: [{ GroupId }] };
    await allow(tcp(80), tcp(80, "198.51.100.0/24"), { ...ports, ...others });
    expect(await rules()).toMatchObject([{ ...ports, ...others, IpRanges: { length: 2 } }]);
    await revoke(tcp(80, "198.51.100.0/24"));
    expect(await rules()).toMatchObject([{ ...tcp(80), ...others }]);
  });

  it("changes no rule if one of a call is already there, or already gone", async (aws) => {
    const { allow, revoke, rules } = await groupOf(aws);
    const ports = async () => (await rules()).map(({ FromPort }) => FromPort);
    await allow(tcp(80));
    await aws.refuses(allow(tcp(443), tcp(80)), "InvalidPermission.Duplicate");
    expect(await ports()).toEqual(aws.either({ aws: [80], moto: [80, 443] }));
    await aws.refuses(revoke(tcp(80), tcp(22)), "InvalidPermission.NotFound");
    expect(await ports()).toEqual(aws.either({ aws: [80], moto: [443] }));
  });

  it("takes rules without ports for ESP and for all protocols", async (aws) => {
    const { GroupId, allow, rules } = await groupOf(aws);
    const UserIdGroupPairs = [{ GroupId }];
    await allow({ IpProtocol: "-1", UserIdGroupPairs });
    expect(only(await rules())).not.toHaveProperty("FromPort");
    await aws.accepts(allow({ IpProtocol: "50", UserIdGroupPairs }), { moto: crash });
  });

  it("refuses a rule with a malformed range, or for an unknown group", async (aws) => {
    const { allow } = await groupOf(aws);
    await aws.refuses(allow(tcp(80, "192.0.2.0/33")), "InvalidParameterValue");
    await aws.refuses(allow({ ...tcp(80), UserIdGroupPairs: [{ GroupId: unknown("sg") }] }), "InvalidGroup.NotFound");
    const elsewhere = { GroupId: unknown("sg"), IpPermissions: [tcp(80)] };
    await aws.refuses(aws.ec2.authorizeSecurityGroupIngress(elsewhere), "InvalidGroup.NotFound");
  });

  it("keeps a group that another one's rule names", async (aws) => {
    const { VpcId, allow } = await groupOf(aws);
    const { GroupId } = await aws.ec2.createSecurityGroup({ VpcId, GroupName: "peer", Description: "peer" });
    await allow({ ...tcp(80), UserIdGroupPairs: [{ GroupId }] });
    await aws.refuses(aws.ec2.deleteSecurityGroup({ GroupId }), "DependencyViolation", { moto: accepted });
  });
}

async function groupOf(aws: Aws) {
  const { ec2 } = aws;
  const { VpcId, GroupId } = await aSite(aws);
  return {
    VpcId,
    GroupId,
    allow: (...IpPermissions: IpPermission[]) => ec2.authorizeSecurityGroupIngress({ GroupId, IpPermissions }),
    revoke: (...IpPermissions: IpPermission[]) => ec2.revokeSecurityGroupIngress({ GroupId, IpPermissions }),
    rules: async () => only((await ec2.describeSecurityGroups(own)).SecurityGroups).IpPermissions ?? [],
  };
}
