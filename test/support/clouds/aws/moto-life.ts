import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { keyIn, paperMachines } from "../paper-machines.ts";
import { openProgramBeside } from "../program-beside.ts";
import type { Moto } from "./moto.ts";
import { formOf, startFront } from "./moto-front.ts";
import { addStrangersZone } from "./moto-strangers.ts";

/** A command line, and the cluster file for it from its groups on. */
export interface Step {
  readonly line: string;
  readonly text: string;
}

/** How a step ended, and what the account held afterwards. */
export interface Outcome {
  readonly code: number;
  readonly printed: string;
  readonly account: Awaited<ReturnType<typeof look>>;
}

/** Takes one cluster through these steps, in a new account that has a zone with a stranger's record. */
export async function live(moto: Moto, steps: readonly Step[]): Promise<readonly Outcome[]> {
  await moto.reset();
  await moto.addZone("example.com", true);
  const zoneId = await addStrangersZone(moto, "example.com");
  const front = await startFront(moto);
  const userData = () =>
    front.calls.map((call) => Buffer.from(formOf(call).get("UserData") ?? "", "base64").toString());
  await using rig = await openProgramBeside(async () => ({
    cloud: { ...front, waiting: () => 0 },
    provider: "aws",
    text: "",
    env: front.env,
    connect: paperMachines(keyIn(userData)),
  }));
  const file = path.join(rig.folder, "cluster.yml");
  const head = await readFile(file, "utf8");
  const outcomes: Outcome[] = [];
  for (const { line, text } of steps) {
    await writeFile(file, `${head}${text}`);
    const { code, stdout, stderr } = await rig.belt(...line.split(" "));
    outcomes.push({ code, printed: `${stdout}${stderr}`, account: await look(moto, zoneId) });
  }
  return outcomes;
}

/** What the account holds besides its default VPC, read without belt. */
async function look({ ec2, elb, route53 }: Moto, HostedZoneId: string) {
  const { Reservations = [] } = await ec2.describeInstances({});
  const instances = Reservations.flatMap(({ Instances = [] }) => Instances).filter(
    ({ State }) => State?.Name !== "terminated",
  );
  const nameOf = (id?: string) =>
    instances.find(({ InstanceId }) => InstanceId === id)?.Tags?.find(({ Key }) => Key === "Name")?.Value ?? id;
  const { LoadBalancers = [] } = await elb.describeLoadBalancers({});
  const { TargetGroups = [] } = await elb.describeTargetGroups({});
  const ports: Record<string, object> = {};
  for (const { LoadBalancerArn } of LoadBalancers)
    for (const { Port, DefaultActions } of (await elb.describeListeners({ LoadBalancerArn })).Listeners ?? []) {
      const TargetGroupArn = DefaultActions?.[0]?.TargetGroupArn;
      const group = TargetGroups.find((one) => one.TargetGroupArn === TargetGroupArn);
      const { TargetHealthDescriptions = [] } = await elb.describeTargetHealth({ TargetGroupArn });
      const { Attributes = [] } = await elb.describeTargetGroupAttributes({ TargetGroupArn });
      ports[String(Port)] = {
        to: group?.Port,
        check: group?.HealthCheckProtocol,
        targets: TargetHealthDescriptions.map(({ Target }) => nameOf(Target?.Id)).sort(),
        ...Object.fromEntries(Attributes.map(({ Key, Value }) => [Key, Value])),
      };
    }
  const { ResourceRecordSets = [] } = await route53.listResourceRecordSets({ HostedZoneId });
  const records = ResourceRecordSets.filter(({ Type }) => Type !== "NS" && Type !== "SOA").map(
    ({ Name, Type, AliasTarget, ResourceRecords = [] }) =>
      [
        `${Name} ${Type}`,
        AliasTarget ? [AliasTarget.DNSName] : ResourceRecords.map(({ Value }) => Value).sort(),
      ] as const,
  );
  const { Volumes = [] } = await ec2.describeVolumes({ Filters: [{ Name: "tag-key", Values: ["belt-disk-name"] }] });
  return {
    disks: Volumes.map(({ VolumeId, Size, VolumeType, Encrypted, AvailabilityZone, Attachments, Tags }) => ({
      VolumeId,
      Size,
      VolumeType,
      Encrypted,
      AvailabilityZone,
      holders: Attachments?.map(({ InstanceId }) => nameOf(InstanceId)) ?? [],
      isNew: Tags?.some(({ Key }) => Key === "belt-disk-new"),
    })),
    instances: Object.fromEntries(
      instances.map(({ InstanceId, PublicIpAddress }) => [nameOf(InstanceId), PublicIpAddress]),
    ),
    balancers: LoadBalancers.map(({ DNSName, AvailabilityZones = [] }) => ({
      name: DNSName,
      zones: AvailabilityZones.map(({ ZoneName }) => ZoneName).sort(),
    })),
    targetGroups: TargetGroups.length,
    ports,
    records: Object.fromEntries(records),
    vpcs: (await ec2.describeVpcs({})).Vpcs?.filter(({ IsDefault }) => !IsDefault).length,
    keys: (await ec2.describeKeyPairs({})).KeyPairs?.length,
    securityGroups: (await ec2.describeSecurityGroups({})).SecurityGroups?.filter(
      ({ GroupName }) => GroupName !== "default",
    ).length,
  };
}
