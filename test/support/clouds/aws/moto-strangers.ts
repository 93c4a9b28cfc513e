import type { Clients } from "./clients.ts";
import { type Moto, ubuntu } from "./moto.ts";

/** Adds a zone in which somebody has the record `mail`. Resolves with its id. */
export async function addStrangersZone(moto: Moto, zone: string, isPrivate = false): Promise<string> {
  const HostedZoneId = await moto.addZone(zone, isPrivate);
  const ResourceRecordSet = {
    Name: `mail.${zone}.`,
    Type: "A" as const,
    TTL: 300,
    ResourceRecords: [{ Value: "203.0.113.25" }],
  };
  await moto.route53.changeResourceRecordSets({
    HostedZoneId,
    ChangeBatch: { Changes: [{ Action: "CREATE", ResourceRecordSet }] },
  });
  return HostedZoneId;
}

/** Adds an instance with a volume behind a balancer, in the default VPC. They are named like a machine of the conformance suite. */
export async function addStrangersService({ ec2, elb }: Clients): Promise<void> {
  const Tags = [{ Key: "Name", Value: "a" }];
  const { Subnets: [{ SubnetId = "", VpcId, AvailabilityZone } = {}] = [] } = await ec2.describeSubnets({
    Filters: [{ Name: "default-for-az", Values: ["true"] }],
  });
  const { Instances: [{ InstanceId } = {}] = [] } = await ec2.runInstances({
    ImageId: ubuntu.ami_id,
    MinCount: 1,
    MaxCount: 1,
    SubnetId,
    TagSpecifications: [{ ResourceType: "instance", Tags }],
  });
  const volume = { AvailabilityZone, Size: 10, TagSpecifications: [{ ResourceType: "volume" as const, Tags }] };
  await ec2.createVolume(volume); // a free one, whose deletion nothing would refuse
  await ec2.attachVolume({ VolumeId: (await ec2.createVolume(volume)).VolumeId, InstanceId, Device: "/dev/sdf" });
  await ec2.allocateAddress({ Domain: "vpc", TagSpecifications: [{ ResourceType: "elastic-ip", Tags }] });
  const Name = "belt-contract-of-a-stranger";
  const { LoadBalancers: [{ LoadBalancerArn } = {}] = [] } = await elb.createLoadBalancer({
    Name,
    Type: "network",
    Scheme: "internet-facing",
    Subnets: [SubnetId],
  });
  const port = { Protocol: "TCP", Port: 80 } as const;
  const { TargetGroups: [{ TargetGroupArn } = {}] = [] } = await elb.createTargetGroup({ Name, VpcId, ...port });
  await elb.registerTargets({ TargetGroupArn, Targets: [{ Id: InstanceId }] });
  await elb.createListener({ LoadBalancerArn, ...port, DefaultActions: [{ Type: "forward", TargetGroupArn }] });
}
