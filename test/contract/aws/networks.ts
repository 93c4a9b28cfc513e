import { expect } from "vitest";
import { anInstance, aSite, launchIn, unknown } from "./parts.ts";
import { accepted, type It, only, own, ownTags, where } from "./server.ts";

/** VPCs, subnets, internet gateways and routes. */
export function networkTests(it: It): void {
  it("has a default VPC with subnets and a route to the internet", async ({ ec2, either }) => {
    const { VpcId, CidrBlock } = only((await ec2.describeVpcs(where({ "is-default": "true" }))).Vpcs);
    expect(CidrBlock).toBe("172.31.0.0/16");
    const { Subnets } = await ec2.describeSubnets(where({ "vpc-id": VpcId }));
    expect(Subnets?.map(({ AvailabilityZone }) => AvailabilityZone)).toEqual(
      expect.arrayContaining(["us-east-1a", "us-east-1b"]),
    );
    const { Routes } = only((await ec2.describeRouteTables(where({ "vpc-id": VpcId }))).RouteTables);
    expect(Routes?.map(({ DestinationCidrBlock }) => DestinationCidrBlock)).toEqual(
      either({ aws: [CidrBlock, "0.0.0.0/0"], moto: [CidrBlock] }),
    );
  });

  it("finds the parts of a network by the tags that they were created with", async (aws) => {
    const { ec2 } = aws;
    const { VpcId, InternetGatewayId, subnets } = await aSite(aws);
    expect((await ec2.describeVpcs(own)).Vpcs).toMatchObject([{ VpcId, CidrBlock: "10.7.0.0/16", Tags: ownTags }]);
    expect((await ec2.describeSubnets(own)).Subnets).toHaveLength(2);
    expect((await ec2.describeSubnets(where({ "subnet-id": subnets[1], "vpc-id": VpcId }))).Subnets).toMatchObject([
      { SubnetId: subnets[1], VpcId, AvailabilityZone: "us-east-1b", CidrBlock: "10.7.16.0/20" },
    ]);
    expect((await ec2.describeInternetGateways(own)).InternetGateways).toMatchObject([
      { InternetGatewayId, Attachments: [{ VpcId }] },
    ]);
    expect((await ec2.describeVpcs(where({ "tag:belt:cluster-id": "c" }))).Vpcs).toEqual([]);
    expect((await ec2.describeSubnets(where({ "subnet-id": unknown("subnet") }))).Subnets).toEqual([]);
  });

  it("refuses ranges that are too large, outside the VPC or taken, and an unknown zone", async (aws) => {
    const { ec2, refuses } = aws;
    const { VpcId } = await aSite(aws);
    const subnet = (CidrBlock: string, AvailabilityZone = "us-east-1c") =>
      ec2.createSubnet({ VpcId, CidrBlock, AvailabilityZone });
    await refuses(ec2.createVpc({ CidrBlock: "10.0.0.0/8" }), "InvalidVpc.Range");
    await refuses(subnet("10.8.0.0/20"), "InvalidSubnet.Range");
    await refuses(subnet("10.7.0.0/20"), "InvalidSubnet.Conflict");
    await refuses(subnet("10.7.32.0/20", "us-east-1z"), "InvalidParameterValue");
  });

  it("gives a VPC a main route table, which takes a route once", async (aws) => {
    const { ec2, refuses } = aws;
    const { VpcId, InternetGatewayId: GatewayId } = await aSite(aws);
    const table = async () => only((await ec2.describeRouteTables(where({ "vpc-id": VpcId }))).RouteTables);
    const { RouteTableId, Associations, Routes } = await table();
    expect(Associations).toMatchObject([{ Main: true }]);
    expect(Routes).toMatchObject([{ DestinationCidrBlock: "10.7.0.0/16", GatewayId: "local", State: "active" }]);
    const route = { DestinationCidrBlock: "0.0.0.0/0", GatewayId };
    await ec2.createRoute({ RouteTableId, ...route });
    expect((await table()).Routes).toContainEqual(expect.objectContaining({ ...route, State: "active" }));
    await refuses(ec2.createRoute({ RouteTableId, ...route }), "RouteAlreadyExists");
  });

  it("attaches and detaches a gateway once, and deletes none that is attached", async (aws) => {
    const { ec2, refuses } = aws;
    const { VpcId, InternetGatewayId } = await aSite(aws);
    const link = { VpcId, InternetGatewayId };
    await refuses(ec2.attachInternetGateway(link), "Resource.AlreadyAssociated");
    await refuses(ec2.deleteInternetGateway({ InternetGatewayId }), "DependencyViolation");
    await ec2.detachInternetGateway(link);
    await refuses(ec2.detachInternetGateway(link), "Gateway.NotAttached");
    await ec2.deleteInternetGateway({ InternetGatewayId });
    await refuses(ec2.deleteInternetGateway({ InternetGatewayId }), "InvalidInternetGatewayID.NotFound");
  });

  it("deletes a VPC only after its parts, and says so when they are gone", async (aws) => {
    const { ec2, refuses } = aws;
    const { VpcId, InternetGatewayId, GroupId, subnets } = await aSite(aws);
    await refuses(ec2.deleteVpc({ VpcId }), "DependencyViolation");
    await ec2.deleteSecurityGroup({ GroupId });
    await ec2.detachInternetGateway({ VpcId, InternetGatewayId });
    for (const SubnetId of subnets) await ec2.deleteSubnet({ SubnetId });
    await ec2.deleteVpc({ VpcId });
    await refuses(ec2.deleteVpc({ VpcId }), "InvalidVpcID.NotFound");
    await refuses(ec2.deleteSubnet({ SubnetId: subnets[0] }), "InvalidSubnetID.NotFound");
    await refuses(ec2.deleteSecurityGroup({ GroupId }), "InvalidGroup.NotFound");
  });

  it("keeps the gateway, security group and subnet of an instance", async (aws) => {
    const { ec2, refuses } = aws;
    const site = await aSite(aws);
    const { VpcId, InternetGatewayId, GroupId, subnets } = site;
    await anInstance(aws, launchIn(aws, site));
    await refuses(ec2.detachInternetGateway({ VpcId, InternetGatewayId }), "DependencyViolation", { moto: accepted });
    await refuses(ec2.deleteSecurityGroup({ GroupId }), "DependencyViolation", { moto: accepted });
    await refuses(ec2.deleteSubnet({ SubnetId: subnets[0] }), "DependencyViolation", { moto: accepted });
  });
}
