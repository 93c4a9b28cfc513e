import { afterAll, beforeAll, expect, test } from "vitest";
import { Bench, diskDriverOf } from "../../src/conformance/bench.ts";
import { type ExistingParts, type ProviderSubject, providerContext } from "../../src/conformance/index.ts";
import { siteOf } from "../../src/conformance/site.ts";
import { aws } from "../../src/providers/aws/index.ts";
import { testProvider } from "../contract/provider.ts";
import { aCloudRequest, keyOf, reserving, signal } from "../support/cloud-requests.ts";
import { besideMoto, type Unsupported } from "../support/clouds/aws/beside-moto.ts";
import { region } from "../support/clouds/aws/clients.ts";
import type { Moto } from "../support/clouds/aws/moto.ts";
import { contentsOf } from "../support/clouds/aws/moto-contents.ts";
import { formOf, isChange, type MotoFront, startFront } from "../support/clouds/aws/moto-front.ts";
import { addStrangersService, addStrangersZone } from "../support/clouds/aws/moto-strangers.ts";

const unsupported: readonly Unsupported[] = [
  // The reply is not lost here: the provider lists only the first of two twins, so the case would pass although there are two.
  {
    name: "creates no second machine when the reply to the first request was lost",
    reason: "moto ignores the token of a launch",
    failure: /lost replies cannot be simulated/,
  },
  {
    name: 'makes a disk once, also after a lost reply, and never gives it the mark "new" again',
    reason: "moto ignores the token of a new volume",
    failure: /expectListed/,
  },
  { name: "and none for unknown sizes", reason: "the provider has no prices", failure: /it has no prices/ },
  { name: "what a machine's console printed", reason: "the provider has no console", failure: /it keeps no console/ },
];

await besideMoto(import.meta.filename, declare, unsupported);

function declare(moto: Moto): void {
  let front: MotoFront;
  let given: ExistingParts;
  let before: Awaited<ReturnType<typeof contentsOf>>;
  const markedWith = (clusterId: string, things: readonly object[]): readonly string[] =>
    things.map((one) => JSON.stringify(one)).filter((text) => text.includes(`"Value":"${clusterId}"`));
  const subject: ProviderSubject = {
    plugin: { ...aws, pace: { ...aws.pace, pollMs: 50 } },
    open: () => aws.open(providerContext({ env: front.env, speed: 20 })),
    request: (clusterId, name) =>
      aCloudRequest(name, {
        clusterId,
        clusterName: "contract",
        size: "t3.small",
        options: { region },
        authorizedKeys: [keyOf(clusterId)],
      }),
    reserving,
    existing: { use: (request) => given.use(request), state: () => given.state() },
    unknownSize: "t3.smal",
    otherSize: "t3.medium",
    changes: () => front.calls.filter(isChange).length,
    leftovers: async (clusterId) => markedWith(clusterId, Object.values(await contentsOf(moto)).flat()),
    disks: {
      loseNextReply: () => front.faults.add({ on: "CreateVolume", effect: { kind: "lose-reply" } }),
      elsewhere: (request) => ({ ...request, options: { region, zones: ["c"] } }),
      leftovers: async (clusterId) => markedWith(clusterId, (await contentsOf(moto)).volumes),
    },
  };

  beforeAll(async () => {
    front = await startFront(moto);
    await connectDefaultVpc(moto);
    await addStrangersService(moto);
    await addStrangersZone(moto, "example.com");
    await addNeighbor(subject);
    given = await addOfficeGroup(moto, front);
    before = await contentsOf(moto);
  });
  afterAll(() => front[Symbol.asyncDispose]());

  testProvider(subject, []);

  test("leaves the account as it was, with the other cluster and all that the stranger has", async () => {
    expect(before).toMatchObject({ instances: { length: 3 }, balancers: { length: 2 }, zones: { length: 1 } });
    expect(await contentsOf(moto)).toEqual(before);
  });

  test("has read instances and balancers from several pages", () => {
    const paged = front.calls.filter((call) => formOf(call).has("NextToken") || formOf(call).has("Marker"));
    expect(new Set(paged.map(({ operation }) => operation))).toEqual(
      new Set(["DescribeInstances", "DescribeLoadBalancers"]),
    );
  });
}

/** Unlike EC2's, moto's default VPC has no way to the internet. */
async function connectDefaultVpc({ ec2 }: Moto): Promise<void> {
  const { RouteTables: [{ VpcId, RouteTableId } = {}] = [] } = await ec2.describeRouteTables({});
  const { InternetGateway: { InternetGatewayId } = {} } = await ec2.createInternetGateway({});
  await ec2.attachInternetGateway({ VpcId, InternetGatewayId });
  await ec2.createRoute({ RouteTableId, DestinationCidrBlock: "0.0.0.0/0", GatewayId: InternetGatewayId });
}

/** Another cluster, with a balancer and a disk. It and its machines have the same names as those of the suite. */
async function addNeighbor(subject: ProviderSubject): Promise<void> {
  const bench = new Bench(subject);
  await (await siteOf(bench)).up(signal);
  const a = await bench.must("a", signal);
  await using provider = await bench.provider();
  const disks = diskDriverOf(provider) ?? expect.unreachable("the provider has no disks");
  const { clusterId, clusterName } = a;
  const order = { clusterId, clusterName, machine: "a", name: "held", sizeGiB: 10, uuid: crypto.randomUUID() };
  await disks.attach(await disks.create(order, a, signal), a, signal);
}

/** A security group in the default VPC. The suite cannot wait for its state, so that is read after each change. */
async function addOfficeGroup({ ec2 }: Moto, front: MotoFront): Promise<ExistingParts> {
  const { GroupId = "" } = await ec2.createSecurityGroup({ GroupName: "office", Description: "office" });
  let state = { isThere: false, isUsed: false };
  const look = async (): Promise<void> => {
    const { SecurityGroups = [] } = await ec2.describeSecurityGroups({
      Filters: [{ Name: "group-id", Values: [GroupId] }],
    });
    const { Reservations = [] } = await ec2.describeInstances({
      Filters: [{ Name: "instance-state-name", Values: ["running"] }],
    });
    state = { isThere: SecurityGroups.length > 0, isUsed: JSON.stringify(Reservations).includes(GroupId) };
  };
  return {
    use: (request) => {
      front.watch(look);
      return { ...request, options: { region, vpc: "default", securityGroups: [GroupId] } };
    },
    state: () => state,
  };
}
