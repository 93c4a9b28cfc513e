import type { RunInstancesRequest } from "@aws-sdk/client-ec2";
import { expect } from "vitest";
import { anInstance, aSite, instancesWhere, launchIn, settledInstance, unknown } from "./parts.ts";
import { accepted, crash, type It, only, own, ownTags, where } from "./server.ts";

/** Launching, listing, tagging, powering and terminating instances. */
export function instanceTests(it: It): void {
  launchTests(it);
  listTests(it);
  lifeTests(it);
}

function launchTests(it: It): void {
  it("answers a launch with pending instances, and lists them with both addresses once they run", async (aws) => {
    const site = await aSite(aws);
    const launched = only((await aws.ec2.runInstances(launchIn(aws, site, site.subnets[1]))).Instances);
    const constant = {
      InstanceId: expect.stringMatching(/^i-[0-9a-f]{17}$/),
      InstanceType: "t3.small",
      ImageId: aws.imageId,
      LaunchTime: expect.any(Date),
      AmiLaunchIndex: 0,
      Placement: { AvailabilityZone: "us-east-1b" },
    };
    expect(launched).toMatchObject({ ...constant, State: { Name: "pending" } });
    expect(await settledInstance(aws, launched.InstanceId ?? "")).toMatchObject({
      ...constant,
      State: { Name: "running" },
      PrivateIpAddress: expect.stringMatching(/^10\.7\./),
      PublicIpAddress: expect.stringMatching(/^[\d.]+$/),
      Tags: ownTags,
    });
  });

  it("gives no public address if the interface asks for none", async (aws) => {
    const input = launchIn(aws, await aSite(aws));
    const NetworkInterfaces = [{ ...only(input.NetworkInterfaces), AssociatePublicIpAddress: false }];
    const id = await anInstance(aws, { ...input, NetworkInterfaces });
    expect((await settledInstance(aws, id)).PublicIpAddress).toBeUndefined();
  });

  it("launches as many as there is room for, numbered in one reservation", async (aws) => {
    const { Instances } = await aws.ec2.runInstances({ ...launchIn(aws, await aSite(aws)), MinCount: 2, MaxCount: 3 });
    const indexes = aws.either({ aws: [0, 1, 2], moto: [0, 1] });
    expect(Instances?.map(({ AmiLaunchIndex }) => AmiLaunchIndex)).toEqual(indexes);
    await aws.settle();
    const listed = only((await aws.ec2.describeInstances(own)).Reservations).Instances;
    expect(listed?.map(({ AmiLaunchIndex }) => AmiLaunchIndex).sort()).toEqual(indexes);
  });

  it("launches once for a token, finds the instance by it, and refuses it with other parameters", async (aws) => {
    const input = { ...launchIn(aws, await aSite(aws)), ClientToken: "belt-1" };
    const InstanceId = await anInstance(aws, input);
    const found = instancesWhere(aws, where({ "client-token": "belt-1" }));
    await aws.accepts(found, { moto: crash });
    if (aws.kind === "fake") expect(await found).toMatchObject([{ InstanceId }]);
    expect((await anInstance(aws, input)) === InstanceId).toBe(aws.either({ aws: true, moto: false }));
    await aws.refuses(aws.ec2.runInstances({ ...input, InstanceType: "t3.medium" }), "IdempotentParameterMismatch", {
      moto: accepted,
    });
  });

  it("refuses a launch that names something unknown", async (aws) => {
    const site = await aSite(aws);
    const launch = async (change: Partial<RunInstancesRequest>) => {
      await aws.settle(); // few launches are allowed at once
      return await aws.ec2.runInstances({ ...launchIn(aws, site), ...change });
    };
    await aws.refuses(launch(launchIn(aws, site, unknown("subnet"))), "InvalidSubnetID.NotFound");
    await aws.refuses(launch(launchIn(aws, { ...site, GroupId: unknown("sg") })), "InvalidGroup.NotFound", {
      moto: accepted,
    });
    await aws.refuses(launch({ ImageId: unknown("ami") }), "InvalidAMIID.NotFound", { moto: accepted });
    await aws.refuses(launch({ KeyName: "nobody" }), "InvalidKeyPair.NotFound", { moto: accepted });
    await aws.refuses(launch({ IamInstanceProfile: { Name: "nobody" } }), "InvalidParameterValue", {
      moto: "NoSuchEntity",
    });
  });

  it("marks a spot instance as one, and does not stop it", async (aws) => {
    const id = await anInstance(aws, {
      ...launchIn(aws, await aSite(aws)),
      InstanceMarketOptions: { MarketType: "spot" },
    });
    expect((await settledInstance(aws, id)).InstanceLifecycle).toBe("spot");
    await aws.refuses(aws.ec2.stopInstances({ InstanceIds: [id] }), "UnsupportedOperation", { moto: accepted });
  });
}

function listTests(it: It): void {
  it("takes an unknown id as a filter, but not as an id, and no unknown filter", async (aws) => {
    const { ec2, refuses } = aws;
    const id = await anInstance(aws, launchIn(aws, await aSite(aws)));
    const Filters = [{ Name: "instance-id", Values: [id, unknown("i")] }];
    expect(await instancesWhere(aws, { Filters })).toMatchObject([{ InstanceId: id }]);
    await refuses(ec2.describeInstances({ InstanceIds: [id, unknown("i")] }), "InvalidInstanceID.NotFound");
    await refuses(ec2.describeInstances({ InstanceIds: [id], MaxResults: 5 }), "InvalidParameterCombination");
    await refuses(ec2.describeInstances(where({ color: "red" })), "InvalidParameterValue", { moto: crash });
  });

  it("lists in pages, of which only the last has no token", async (aws) => {
    const input = launchIn(aws, await aSite(aws));
    const ids: string[] = [];
    while (ids.length < 6) ids.push(await anInstance(aws, input));
    const first = await aws.ec2.describeInstances({ ...own, MaxResults: 5 });
    const last = await aws.ec2.describeInstances({ ...own, MaxResults: 5, NextToken: first.NextToken });
    expect([first.Reservations?.length, last.NextToken]).toEqual([5, undefined]);
    const listed = [first, last].flatMap(({ Reservations = [] }) =>
      Reservations.map(({ Instances }) => only(Instances).InstanceId),
    );
    expect(listed.sort()).toEqual(ids.sort());
  });

  it("overwrites a tag, and deletes one by its key alone, but not with another value", async (aws) => {
    const { ec2 } = aws;
    const id = await anInstance(aws, launchIn(aws, await aSite(aws)));
    for (const Value of ["node[1:2]", "node1"])
      await ec2.createTags({ Resources: [id], Tags: [{ Key: "Name", Value }] });
    await ec2.deleteTags({ Resources: [id], Tags: [{ Key: "belt:cluster-id" }, { Key: "Name", Value: "node2" }] });
    expect((await settledInstance(aws, id)).Tags).toEqual([{ Key: "Name", Value: "node1" }]);
    expect(await instancesWhere(aws, own)).toEqual([]);
    await aws.refuses(ec2.createTags({ Resources: [unknown("i")], Tags: ownTags }), "InvalidInstanceID.NotFound", {
      moto: accepted,
    });
  });
}

function lifeTests(it: It): void {
  it("stops and starts, also twice, with the same private address and another public one", async (aws) => {
    const id = await anInstance(aws, launchIn(aws, await aSite(aws)));
    const { PrivateIpAddress, PublicIpAddress } = await settledInstance(aws, id);
    const twice = async (call: () => Promise<unknown>) => {
      await call();
      await aws.settle();
      await call();
      return await settledInstance(aws, id);
    };
    const stopped = await twice(() => aws.ec2.stopInstances({ InstanceIds: [id] }));
    expect(stopped).toMatchObject({ State: { Name: "stopped" }, PrivateIpAddress });
    expect(stopped.StateReason?.Code).toBe("Client.UserInitiatedShutdown");
    expect(stopped.PublicIpAddress).toBeUndefined();
    const started = await twice(() => aws.ec2.startInstances({ InstanceIds: [id] }));
    expect(started).toMatchObject({
      State: { Name: "running" },
      PrivateIpAddress,
      PublicIpAddress: expect.any(String),
    });
    expect(started.PublicIpAddress).not.toBe(PublicIpAddress);
  });

  it("gives an instance a new launch time at each start, but keeps the time at which its interface was attached", async (aws) => {
    const InstanceIds = [await anInstance(aws, launchIn(aws, await aSite(aws)))];
    const times = async () => {
      const { LaunchTime, NetworkInterfaces } = only(await instancesWhere(aws, own));
      return { launchMs: Number(LaunchTime), attachment: only(NetworkInterfaces).Attachment };
    };
    const first = await times();
    expect(first.attachment).toMatchObject({ DeviceIndex: 0, AttachTime: expect.any(Date) });
    await aws.ec2.stopInstances({ InstanceIds });
    await aws.settle();
    await aws.ec2.startInstances({ InstanceIds });
    const second = await times();
    expect(second.launchMs > first.launchMs).toBe(aws.either({ aws: true, moto: false }));
    expect(second.attachment).toEqual(first.attachment);
  });

  it("changes the type only of a stopped instance", async (aws) => {
    const InstanceId = await anInstance(aws, launchIn(aws, await aSite(aws)));
    const resize = (Value: string) => aws.ec2.modifyInstanceAttribute({ InstanceId, InstanceType: { Value } });
    await aws.refuses(resize("t3.large"), "IncorrectInstanceState", { moto: accepted });
    await aws.ec2.stopInstances({ InstanceIds: [InstanceId] });
    await aws.settle();
    await resize("t3.medium");
    expect((await settledInstance(aws, InstanceId)).InstanceType).toBe("t3.medium");
  });

  it("terminates none if it does not know one, and names that one alone", async (aws) => {
    const id = await anInstance(aws, launchIn(aws, await aSite(aws)));
    const terminating = aws.ec2.terminateInstances({ InstanceIds: [id, unknown("i")] });
    await aws.refuses(terminating, "InvalidInstanceID.NotFound");
    expect(await terminating.catch(({ message }) => message.match(/i-[0-9a-f]+/g))).toEqual([unknown("i")]);
    expect((await settledInstance(aws, id)).State?.Name).toBe("running");
  });

  it("goes on listing a terminated instance with its tags, terminates it again, and does not start it", async (aws) => {
    const id = await anInstance(aws, launchIn(aws, await aSite(aws)));
    const { TerminatingInstances } = await aws.ec2.terminateInstances({ InstanceIds: [id] });
    expect(TerminatingInstances).toMatchObject([{ InstanceId: id, CurrentState: { Name: "shutting-down" } }]);
    const gone = await settledInstance(aws, id);
    expect(gone).toMatchObject({
      State: { Name: "terminated" },
      StateReason: { Code: "Client.UserInitiatedShutdown" },
      Tags: ownTags,
    });
    expect(gone.PublicIpAddress).toBeUndefined();
    expect(await instancesWhere(aws, where({ "instance-state-name": "running" }))).toEqual([]);
    await aws.accepts(aws.ec2.terminateInstances({ InstanceIds: [id] }), {
      moto: "InvalidNetworkInterfaceID.NotFound",
    });
    await aws.refuses(aws.ec2.startInstances({ InstanceIds: [id] }), "IncorrectInstanceState", { moto: accepted });
  });
}
