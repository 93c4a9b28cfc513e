import type { CreateLoadBalancerInput, CreateTargetGroupInput } from "@aws-sdk/client-elastic-load-balancing-v2";
import { expect } from "vitest";
import { anInstance, aSite, launchIn, type Site, unknown } from "./parts.ts";
import { type Aws, accepted, type It, only, ownTags } from "./server.ts";

/** Network load balancers, their listeners, target groups and targets. */
export function balancerTests(it: It): void {
  loadBalancerTests(it);
  portTests(it);
  targetTests(it);
}

function loadBalancerTests(it: It): void {
  it("creates a balancer, which has its name and tags at once and is active later", async (aws) => {
    const { elb } = aws;
    const site = await aSite(aws);
    const made = await aBalancer(aws, site);
    const { LoadBalancerArn = "", DNSName } = made;
    expect(made).toMatchObject({
      LoadBalancerArn: expect.stringMatching(/^arn:aws:elasticloadbalancing:us-east-1:\d{12}:loadbalancer/),
      LoadBalancerName: "shop",
      DNSName: expect.stringMatching(/^shop-.*\.amazonaws\.com$/),
      CanonicalHostedZoneId: expect.stringMatching(/^Z/),
      Type: "network",
      VpcId: site.VpcId,
      State: { Code: "provisioning" },
      AvailabilityZones: [{ ZoneName: "us-east-1a", SubnetId: site.subnets[0] }],
      SecurityGroups: [site.GroupId],
    });
    expect(made.Scheme).toBe(aws.either({ aws: "internet-facing", moto: undefined }));
    expect((await elb.describeTags({ ResourceArns: [LoadBalancerArn] })).TagDescriptions).toEqual([
      { ResourceArn: LoadBalancerArn, Tags: ownTags },
    ]);
    await elb.setSubnets({ LoadBalancerArn, Subnets: [...site.subnets] });
    await aws.settle();
    expect((await elb.describeLoadBalancers({})).LoadBalancers).toMatchObject([
      { DNSName, State: { Code: "active" }, AvailabilityZones: { length: 2 } },
    ]);
  });

  it("answers a repeated creation with the first balancer, and refuses one with other settings", async (aws) => {
    const site = await aSite(aws);
    for (const _ of ["once", "twice"]) await aBalancer(aws, site);
    expect((await aws.elb.describeLoadBalancers({})).LoadBalancers).toHaveLength(aws.either({ aws: 1, moto: 2 }));
    await aws.refuses(aBalancer(aws, site, { Scheme: "internal" }), "DuplicateLoadBalancerNameException", {
      moto: accepted,
    });
  });

  it("refuses a long name, an unknown subnet, and a public balancer without a gateway", async (aws) => {
    const site = await aSite(aws);
    await aws.refuses(aBalancer(aws, site, { Name: "n".repeat(33) }), "ValidationError", { moto: accepted });
    await aws.refuses(aBalancer(aws, site, { Name: "lost", Subnets: [unknown("subnet")] }), "SubnetNotFoundException", {
      moto: "InvalidSubnetID.NotFound",
    });
    const closed = await aSite(aws);
    await aws.ec2.detachInternetGateway({ VpcId: closed.VpcId, InternetGatewayId: closed.InternetGatewayId });
    await aws.refuses(aBalancer(aws, closed), "InvalidSubnetException", { moto: accepted });
  });

  it("keeps to one zone and allows its deletion, until its attributes say otherwise", async (aws) => {
    const { elb } = aws;
    const { LoadBalancerArn } = await aBalancer(aws, await aSite(aws));
    const all = (Value: string) =>
      ["load_balancing.cross_zone.enabled", "deletion_protection.enabled"].map((Key) => ({ Key, Value }));
    const read = async () => (await elb.describeLoadBalancerAttributes({ LoadBalancerArn })).Attributes;
    expect(await read()).toEqual(expect.arrayContaining(all("false")));
    await elb.modifyLoadBalancerAttributes({ LoadBalancerArn, Attributes: all("true") });
    expect(await read()).toEqual(expect.arrayContaining(all("true")));
    await aws.refuses(elb.deleteLoadBalancer({ LoadBalancerArn }), "OperationNotPermittedException", {
      moto: accepted,
    });
  });

  it("deletes a balancer with its listeners but not its target groups, also twice", async (aws) => {
    const { elb, refuses } = aws;
    const { LoadBalancerArn, TargetGroupArn, ListenerArn } = await aPort(aws);
    for (const _ of ["once", "twice"]) await elb.deleteLoadBalancer({ LoadBalancerArn });
    expect((await elb.describeTargetGroups({})).TargetGroups).toMatchObject([{ TargetGroupArn }]);
    await refuses(elb.describeLoadBalancers({ LoadBalancerArns: [LoadBalancerArn] }), "LoadBalancerNotFoundException");
    await refuses(
      elb.describeTags({ ResourceArns: [TargetGroupArn, LoadBalancerArn] }),
      "LoadBalancerNotFoundException",
      { moto: accepted },
    );
    await refuses(elb.describeTargetGroups({ LoadBalancerArn }), "LoadBalancerNotFoundException");
    await refuses(elb.deleteListener({ ListenerArn }), "ListenerNotFoundException");
  });

  it("lists balancers in pages, of which only the last has no marker", async (aws) => {
    const site = await aSite(aws);
    for (const Name of ["a", "b", "c"]) await aBalancer(aws, site, { Name });
    const first = await aws.elb.describeLoadBalancers({ PageSize: 2 });
    const last = await aws.elb.describeLoadBalancers({ PageSize: 2, Marker: first.NextMarker });
    expect([first.LoadBalancers?.length, last.LoadBalancers?.length, last.NextMarker]).toEqual([2, 1, undefined]);
  });
}

function portTests(it: It): void {
  it("creates a target group with a TCP check of its own port, and changes that to HTTP and back", async (aws) => {
    const { elb } = aws;
    const made = await aGroup(aws, await aSite(aws));
    const { TargetGroupArn } = made;
    expect(made).toMatchObject({
      TargetGroupName: "web",
      Port: 8080,
      HealthCheckProtocol: "TCP",
      HealthCheckPort: "traffic-port",
    });
    expect(made.HealthCheckPath).toBeUndefined();
    const pace = { HealthCheckIntervalSeconds: 5, HealthCheckTimeoutSeconds: 3, HealthyThresholdCount: 2 };
    const http = { HealthCheckProtocol: "HTTP", HealthCheckPort: "8081", HealthCheckPath: "/ping" } as const;
    for (const check of [http, { HealthCheckProtocol: "TCP", HealthCheckPort: "8082" } as const]) {
      await elb.modifyTargetGroup({
        TargetGroupArn,
        ...check,
        ...pace,
        ...(check === http ? { Matcher: { HttpCode: "200-399" } } : {}),
      });
      expect(only((await elb.describeTargetGroups({})).TargetGroups)).toMatchObject({ ...check, ...pace });
    }
  });

  it("refuses a path for a TCP check, and a timeout above the interval", async (aws) => {
    const site = await aSite(aws);
    await aws.refuses(
      aGroup(aws, site, { HealthCheckProtocol: "TCP", HealthCheckPath: "/ping" }),
      "InvalidConfigurationRequestException",
      { moto: accepted },
    );
    await aws.refuses(
      aGroup(aws, site, { Name: "slow", HealthCheckIntervalSeconds: 5, HealthCheckTimeoutSeconds: 6 }),
      "ValidationError",
    );
  });

  it("answers a repeated creation with the first target group, and refuses one with other settings", async (aws) => {
    const site = await aSite(aws);
    await aGroup(aws, site);
    await aws.accepts(aGroup(aws, site), { moto: "DuplicateTargetGroupNameException" });
    expect((await aws.elb.describeTargetGroups({})).TargetGroups).toHaveLength(1);
    await aws.refuses(aGroup(aws, site, { Port: 81 }), "DuplicateTargetGroupNameException");
  });

  it("has defaults for a target group's attributes, and changes only those that are named", async (aws) => {
    const { TargetGroupArn } = await aGroup(aws, await aSite(aws));
    const read = async () => {
      const { Attributes = [] } = await aws.elb.describeTargetGroupAttributes({ TargetGroupArn });
      return Object.fromEntries(Attributes.map(({ Key, Value }) => [Key, Value]));
    };
    const usual = await read();
    expect(usual["deregistration_delay.timeout_seconds"]).toBe("300");
    expect([usual["proxy_protocol_v2.enabled"], usual["preserve_client_ip.enabled"]]).toEqual(
      aws.either({ aws: ["false", "true"], moto: [undefined, undefined] }),
    );
    await aws.elb.modifyTargetGroupAttributes({
      TargetGroupArn,
      Attributes: [{ Key: "proxy_protocol_v2.enabled", Value: "true" }],
    });
    expect(await read()).toEqual({ ...usual, "proxy_protocol_v2.enabled": "true" });
  });

  it("answers a repeated creation with the first listener, and refuses another on its port", async (aws) => {
    const { site, LoadBalancerArn, TargetGroupArn, listen } = await aPort(aws);
    await listen(TargetGroupArn);
    expect((await aws.elb.describeListeners({ LoadBalancerArn })).Listeners).toHaveLength(
      aws.either({ aws: 1, moto: 2 }),
    );
    const { TargetGroupArn: next } = await aGroup(aws, site, { Name: "next" });
    await aws.refuses(listen(next), "DuplicateListenerException", { moto: accepted });
  });

  it("points a listener at another target group, and lists only that one as the balancer's", async (aws) => {
    const { elb } = aws;
    const { site, LoadBalancerArn, ListenerArn } = await aPort(aws);
    const { TargetGroupArn: next } = await aGroup(aws, site, { Name: "next" });
    const DefaultActions = forwardTo(next);
    await elb.modifyListener({ ListenerArn, DefaultActions });
    expect((await elb.describeListeners({ LoadBalancerArn })).Listeners).toMatchObject([
      { ListenerArn, Port: 80, DefaultActions },
    ]);
    const { TargetGroups } = await elb.describeTargetGroups({ LoadBalancerArn });
    expect(TargetGroups?.map(({ TargetGroupName }) => TargetGroupName)).toEqual(
      aws.either({ aws: ["next"], moto: ["web"] }),
    );
  });

  it("deletes a target group only after its listener, and then also twice", async (aws) => {
    const { elb, refuses } = aws;
    const { TargetGroupArn, ListenerArn } = await aPort(aws);
    await refuses(elb.deleteTargetGroup({ TargetGroupArn }), "ResourceInUseException");
    await elb.deleteListener({ ListenerArn });
    await elb.deleteTargetGroup({ TargetGroupArn });
    await aws.accepts(elb.deleteTargetGroup({ TargetGroupArn }), { moto: "TargetGroupNotFoundException" });
    await refuses(elb.describeTargetHealth({ TargetGroupArn }), "TargetGroupNotFoundException");
    await refuses(elb.describeTags({ ResourceArns: [TargetGroupArn] }), "TargetGroupNotFoundException", {
      moto: accepted,
    });
  });
}

function targetTests(it: It): void {
  it("lists a target that was registered twice once, and as healthy only after a while", async (aws) => {
    const { target, input, health } = await aTarget(aws);
    await aws.elb.registerTargets(input);
    expect(await health()).toMatchObject([
      { Target: { ...target, Port: 8080 }, TargetHealth: { State: aws.either({ aws: "initial", moto: "healthy" }) } },
    ]);
    await aws.settle();
    expect(await health()).toMatchObject([{ TargetHealth: { State: "healthy" } }]);
  });

  it("drains a deregistered target before it forgets it", async (aws) => {
    const { input, health } = await aTarget(aws);
    await aws.elb.deregisterTargets(input);
    expect(await health()).toMatchObject(aws.either({ aws: [{ TargetHealth: { State: "draining" } }], moto: [] }));
    await aws.settle();
    expect(await health()).toEqual([]);
    await aws.accepts(aws.elb.deregisterTargets(input), { moto: "InvalidTargetException" });
  });

  it("keeps a stopped instance as an unused target, and registers none that is stopped or unknown", async (aws) => {
    const { target, input, health } = await aTarget(aws);
    await aws.ec2.stopInstances({ InstanceIds: [target.Id] });
    await aws.settle();
    expect(await health()).toMatchObject([{ TargetHealth: { State: "unused", Reason: "Target.InvalidState" } }]);
    await aws.refuses(aws.elb.registerTargets(input), "InvalidTargetException");
    await aws.refuses(
      aws.elb.registerTargets({ ...input, Targets: [{ Id: unknown("i") }] }),
      "InvalidTargetException",
      { moto: accepted },
    );
  });

  it("does not use a target in a zone that the balancer lacks", async (aws) => {
    const { health } = await aTarget(aws, 1);
    await aws.settle();
    const TargetHealth = aws.either<object>({
      aws: { State: "unused", Reason: "Target.NotInUse" },
      moto: { State: "healthy" },
    });
    expect(await health()).toMatchObject([{ TargetHealth }]);
  });
}

async function aBalancer({ elb }: Aws, { subnets, GroupId }: Site, change: Partial<CreateLoadBalancerInput> = {}) {
  const input = {
    Name: "shop",
    Type: "network" as const,
    Subnets: [subnets[0]],
    SecurityGroups: [GroupId],
    Tags: ownTags,
  };
  return only((await elb.createLoadBalancer({ ...input, ...change })).LoadBalancers);
}

async function aGroup({ elb }: Aws, { VpcId }: Site, change: Partial<CreateTargetGroupInput> = {}) {
  const input = { Name: "web", VpcId, Port: 8080, Protocol: "TCP", TargetType: "instance" } as const;
  return only((await elb.createTargetGroup({ ...input, Tags: ownTags, ...change })).TargetGroups);
}

function forwardTo(TargetGroupArn: string | undefined) {
  return [{ Type: "forward" as const, TargetGroupArn }];
}

/** A balancer in zone a that forwards port 80. */
async function aPort(aws: Aws) {
  const site = await aSite(aws);
  const { LoadBalancerArn = "" } = await aBalancer(aws, site);
  const { TargetGroupArn = "" } = await aGroup(aws, site);
  const listen = (arn: string | undefined) =>
    aws.elb.createListener({ LoadBalancerArn, Port: 80, Protocol: "TCP", DefaultActions: forwardTo(arn) });
  const { ListenerArn } = only((await listen(TargetGroupArn)).Listeners);
  return { site, LoadBalancerArn, TargetGroupArn, ListenerArn, listen };
}

/** An instance that has just been registered there, and lets the check in. */
async function aTarget(aws: Aws, subnet = 0) {
  const { site, TargetGroupArn } = await aPort(aws);
  const { GroupId } = site;
  const IpPermissions = [{ IpProtocol: "tcp", FromPort: 8080, ToPort: 8080, UserIdGroupPairs: [{ GroupId }] }];
  await aws.ec2.authorizeSecurityGroupIngress({ GroupId, IpPermissions });
  const target = { Id: await anInstance(aws, launchIn(aws, site, site.subnets[subnet])) };
  const input = { TargetGroupArn, Targets: [target] };
  await aws.elb.registerTargets(input);
  const health = async () => (await aws.elb.describeTargetHealth({ TargetGroupArn })).TargetHealthDescriptions;
  return { target, input, health };
}
