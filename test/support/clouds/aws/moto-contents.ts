import type { Clients } from "./clients.ts";

/** Everything in an account that belt could make, change or delete, as the API describes it. */
export async function contentsOf({ ec2, elb, route53 }: Clients) {
  const { Reservations = [] } = await ec2.describeInstances({});
  const { LoadBalancers = [] } = await elb.describeLoadBalancers({});
  const { TargetGroups = [] } = await elb.describeTargetGroups({});
  const tagsOf = async (arn = "") => (await elb.describeTags({ ResourceArns: [arn] })).TagDescriptions?.[0]?.Tags;
  return {
    instances: Reservations.flatMap(({ Instances = [] }) => Instances).filter(
      ({ State }) => State?.Name !== "terminated",
    ),
    volumes: (await ec2.describeVolumes({})).Volumes ?? [],
    addresses: (await ec2.describeAddresses({})).Addresses ?? [],
    keys: (await ec2.describeKeyPairs({})).KeyPairs ?? [],
    groups: (await ec2.describeSecurityGroups({})).SecurityGroups ?? [],
    vpcs: (await ec2.describeVpcs({})).Vpcs ?? [],
    // Without the number of free addresses: behind the front, the interfaces of terminated instances stay.
    subnets: ((await ec2.describeSubnets({})).Subnets ?? []).map(({ AvailableIpAddressCount: _, ...subnet }) => subnet),
    gateways: (await ec2.describeInternetGateways({})).InternetGateways ?? [],
    routeTables: (await ec2.describeRouteTables({})).RouteTables ?? [],
    balancers: await Promise.all(
      LoadBalancers.map(async ({ LoadBalancerArn, ...balancer }) => ({
        ...balancer,
        Tags: await tagsOf(LoadBalancerArn),
        listeners: (await elb.describeListeners({ LoadBalancerArn })).Listeners,
      })),
    ),
    targetGroups: await Promise.all(
      TargetGroups.map(async ({ TargetGroupArn, ...group }) => ({
        ...group,
        Tags: await tagsOf(TargetGroupArn),
        targets: (await elb.describeTargetHealth({ TargetGroupArn })).TargetHealthDescriptions,
      })),
    ),
    zones: await zonesOf({ route53 }),
  };
}

/** All hosted zones, with their records. */
export async function zonesOf({ route53 }: Pick<Clients, "route53">) {
  const { HostedZones = [] } = await route53.listHostedZonesByName({});
  return await Promise.all(
    HostedZones.map(async ({ Id = "", Name }) => ({
      id: Id.replace("/hostedzone/", ""),
      name: Name,
      sets: (await route53.listResourceRecordSets({ HostedZoneId: Id })).ResourceRecordSets,
    })),
  );
}
