import type { RunInstancesRequest } from "@aws-sdk/client-ec2";
import { type Aws, only, tagged, where } from "./server.ts";

/** A VPC with a gateway, a security group, and a subnet in each of the zones a and b. */
export interface Site {
  readonly VpcId: string;
  readonly InternetGatewayId: string;
  readonly GroupId: string;
  readonly subnets: readonly [string, string];
}

/** Creates a site, with tags on all its parts. */
export async function aSite(aws: Aws): Promise<Site> {
  const { ec2 } = aws;
  const VpcId = (await ec2.createVpc({ CidrBlock: "10.7.0.0/16", ...tagged("vpc") })).Vpc?.VpcId ?? "";
  const subnet = async (AvailabilityZone: string, CidrBlock: string): Promise<string> =>
    (await ec2.createSubnet({ VpcId, AvailabilityZone, CidrBlock, ...tagged("subnet") })).Subnet?.SubnetId ?? "";
  const subnets = [await subnet("us-east-1a", "10.7.0.0/20"), await subnet("us-east-1b", "10.7.16.0/20")] as const;
  const { InternetGateway: { InternetGatewayId = "" } = {} } = await ec2.createInternetGateway(
    tagged("internet-gateway"),
  );
  await ec2.attachInternetGateway({ VpcId, InternetGatewayId });
  const { GroupId = "" } = await ec2.createSecurityGroup({
    VpcId,
    GroupName: "web",
    Description: "web",
    ...tagged("security-group"),
  });
  return { VpcId, InternetGatewayId, GroupId, subnets };
}

/** The input that launches one instance as belt does, in the first subnet unless another is given. */
export function launchIn({ imageId }: Aws, site: Site, SubnetId = site.subnets[0]): RunInstancesRequest {
  return {
    ImageId: imageId,
    InstanceType: "t3.small",
    MinCount: 1,
    MaxCount: 1,
    NetworkInterfaces: [
      { DeviceIndex: 0, SubnetId, Groups: [site.GroupId], AssociatePublicIpAddress: true, DeleteOnTermination: true },
    ],
    BlockDeviceMappings: [
      { DeviceName: "/dev/sda1", Ebs: { VolumeSize: 20, VolumeType: "gp3", DeleteOnTermination: true } },
    ],
    ...tagged("instance"),
  };
}

/** Launches one instance, and resolves with its id once it runs. */
export async function anInstance(aws: Aws, input: RunInstancesRequest): Promise<string> {
  const { InstanceId = "" } = only((await aws.ec2.runInstances(input)).Instances);
  await aws.settle();
  return InstanceId;
}

/** The instances that a filtered list has. */
export async function instancesWhere({ ec2 }: Aws, filters: ReturnType<typeof where>) {
  return ((await ec2.describeInstances(filters)).Reservations ?? []).flatMap(({ Instances = [] }) => Instances);
}

/** An instance as it is listed when all that has begun is over. */
export async function settledInstance(aws: Aws, id: string) {
  await aws.settle();
  return only(await instancesWhere(aws, where({ "instance-id": id })));
}

/** An id of the right form that nothing has. */
export function unknown(prefix: string): string {
  return `${prefix}-0123456789abcdef0`;
}
