import { afterEach, describe, expect, test } from "vitest";
import type { Machine, Provider } from "../../../src/providers/provider.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { aCloudRequest, machinesIn, signal, someRequests, specOf } from "../../support/cloud-requests.ts";
import type { Fault } from "../../support/clouds/faults.ts";
import { readOnlyToken } from "../../support/clouds/hetzner/fake-hetzner.ts";
import { type HetznerRig, type HetznerRigOptions, openHetznerRig } from "../../support/hetzner.ts";
import { plannedFrom } from "../../support/provider-spec.ts";

const orders = "POST /v1/servers";
const refusal = (status: number, code: string, times = Number.POSITIVE_INFINITY, on = orders): Fault => ({
  on,
  times,
  effect: { kind: "reply", reply: { status, body: { error: { code, message: "no", details: null } } } },
});

let rig: HetznerRig | undefined;
afterEach(async () => {
  await rig?.[Symbol.asyncDispose]();
  rig = undefined;
});

type Requests = Parameters<Provider["create"]>[0];

/** Makes machines with what they share, and waits until they run. */
async function make({ provider, network, run }: HetznerRig, requests: Requests): Promise<readonly Machine[]> {
  const making = async (): Promise<readonly Machine[]> => {
    await provider.shared?.ensure(specOf(requests), signal);
    machinesIn(await provider.create(requests, signal));
    await network.clock.sleep(60_000, signal);
    return await provider.list("c1", signal);
  };
  return await run(making());
}

async function problemsOf(opened: HetznerRig, options: object, size?: string): Promise<readonly string[]> {
  const spec = specOf([aCloudRequest("node1", { options, size })]);
  return (await opened.run(opened.provider.check(spec, signal))).map(({ message }) => message);
}

describe("what goes wrong", () => {
  const cases: readonly (readonly [string, HetznerRigOptions, readonly Fault[], string, RegExp])[] = [
    ["no token", { env: { HCLOUD_TOKEN: "" } }, [], "provider.requirements", /^HCLOUD_TOKEN is not set$/],
    ["a wrong token", { env: { HCLOUD_TOKEN: "mistyped" } }, [], "provider.requirements", /rejected the token/],
    [
      "a token that reads",
      { env: { HCLOUD_TOKEN: readOnlyToken } },
      [],
      "provider.requirements",
      /the token is read-only$/,
    ],
    [
      "the account's limit",
      { serverLimit: 2 },
      [],
      "provider.capacity",
      /limit of the account .*server limit exceeded/,
    ],
    [
      "no capacity anywhere",
      {},
      [refusal(412, "resource_unavailable")],
      "provider.capacity",
      /no capacity for this size/,
    ],
    [
      "a call that is forbidden",
      {},
      [refusal(403, "forbidden")],
      "provider.requirements",
      /may not create .*\("no"\)$/,
    ],
    ["too many calls", {}, [refusal(429, "rate_limit_exceeded")], "provider.unavailable", /rate limit of 3,600 calls/],
    [
      "an error of Hetzner's",
      {},
      [refusal(503, "service_error")],
      "provider.unavailable",
      /\(service_error, status 503/,
    ],
    ["input that it does not take", {}, [refusal(422, "invalid_input")], "provider.refused", /"no" \(invalid_input/],
  ];
  test.each(cases)("%s is told in the user's words", async (_, options, faults, code, message) => {
    rig = await openHetznerRig(options);
    for (const fault of faults) rig.fake.faults.add(fault);
    const error = await make(rig, someRequests(3)).catch((reason: unknown) => reason);
    expect(error).toBeInstanceOf(BeltError);
    expect(error).toMatchObject({
      code,
      message: expect.stringMatching(message),
      hint: expect.stringMatching(/^[A-Z]/),
    });
  });

  test.each([
    ["a token that may only read", {}, undefined, /the token is read-only$/, { env: { HCLOUD_TOKEN: readOnlyToken } }],
    ["a region", { region: "eu-west" }, undefined, /^there is no region "eu-west"$/, {}],
    ["a location elsewhere", { zones: ["ash"] }, undefined, /^there is no zone ash in eu-central$/, {}],
    ["a network that is not there", { network: "mine" }, undefined, /^there is no network mine in the project$/, {}],
    ["a size", {}, "cx24", /^there is no size "cx24"$/, {}],
    ["a size that is sold elsewhere", {}, "cpx11", /^the size cpx11 is not available in fsn1, nbg1, hel1$/, {}],
    ["an image for ARM", { image: "docker-ce" }, "cax11", /^there is no image "docker-ce" for cax11/, {}],
    ["a snapshot that is too large", { image: "104" }, "cx23", /needs a disk of 60 GB, but cx23 has only 40 GB$/, {}],
  ] as const)("%s is found beforehand", async (_, options, size, message, rigOptions) => {
    rig = await openHetznerRig(rigOptions);
    expect(await problemsOf(rig, options, size)).toEqual([expect.stringMatching(message)]);
    expect(rig.fake.ledger.calls().filter(({ reply }) => reply?.status === 201)).toEqual([]);
  });

  test("an address pool that overlaps the network is found beforehand", async () => {
    rig = await openHetznerRig();
    const spec = specOf(someRequests(1), { pools: ["10.96.0.0/12"] });
    expect(await rig.run(rig.provider.check(spec, signal))).toMatchObject([
      { message: "the swarm's address pool 10.96.0.0/12 overlaps the machines' network 10.98.0.0/16" },
    ]);
  });

  test("a network without a way out is found beforehand, for machines that have no public address", async () => {
    rig = await openHetznerRig();
    const network = {
      id: 7,
      name: "corp",
      ip_range: "10.77.0.0/16",
      labels: {},
      routes: [{ destination: "10.0.0.0/8" }],
    };
    rig.fake.project.parts.networks.set(7, network);
    const closed = { network: "corp", publicAddress: false };
    expect(await problemsOf(rig, { network: "corp" })).toEqual([]);
    expect(await problemsOf(rig, closed)).toEqual([
      "the network corp cannot reach the internet: no route to 0.0.0.0/0",
    ]);
    network.routes.push({ destination: "0.0.0.0/0" });
    expect(await problemsOf(rig, closed)).toEqual([]);
  });

  test("a conflict or a locked server passes", async () => {
    rig = await openHetznerRig();
    rig.fake.faults.add(refusal(409, "conflict", 2));
    rig.fake.faults.add(refusal(423, "locked", 2, "DELETE /v1/servers/{id}"));
    const machines = await make(rig, someRequests(1));
    expect(await rig.run(rig.provider.remove(machines, signal))).toMatchObject([{ kind: "removed" }]);
    expect(rig.fake.left().servers).toEqual([]);
  });
});

describe("actions", () => {
  const queries = "GET /v1/actions";

  test("of many servers are asked for 25 at a time", async () => {
    rig = await openHetznerRig();
    const { provider, run, fake } = rig;
    const machines = await make(rig, someRequests(30));
    await run(Promise.all(machines.map((machine) => provider.power.restart(machine, signal))));
    expect([...fake.project.actions.values()].filter(({ status }) => status !== "success")).toEqual([]);
  });

  test("that a reply leaves out have not ended", async () => {
    rig = await openHetznerRig({ timings: { actionMs: 60_000 } });
    const [machine] = await make(rig, someRequests(1));
    rig.fake.faults.add({
      on: queries,
      times: 2,
      effect: { kind: "reply", reply: { status: 200, body: { actions: [] } } },
    });
    await rig.run(rig.provider.power.restart(machine, signal));
    expect([...rig.fake.project.actions.values()].at(-1)).toMatchObject({ command: "poweron", status: "success" });
  });
});

describe("servers", () => {
  test("are made where there is room: in another location, then of another size", async () => {
    rig = await openHetznerRig();
    rig.fake.project.hasRoom = (type, location) => type === "cx33" && location === "hel1";
    const [machine] = await make(rig, someRequests(1, { options: { otherSizes: ["cx33"] } }));
    expect(machine).toMatchObject({ size: "cx33", region: "eu-central", zone: "hel1", state: { kind: "running" } });
    expect(rig.fake.ledger.calls(orders)).toHaveLength(6);
  });

  test("get the image of their architecture, and placement groups of at most ten", async () => {
    rig = await openHetznerRig();
    const managers = [1, 2, 3].map((number) => aCloudRequest(`mg${number}`, { group: "managers", role: "manager" }));
    const arm = someRequests(12, { role: "worker", size: "cax11", options: { spread: "all" } });
    await make(rig, [...managers, ...arm]);
    const servers = [...rig.fake.project.servers.values()];
    const images = new Set(servers.map(({ type, imageId }) => `${type} ${imageId}`));
    expect([...images].sort()).toEqual(["cax11 102", "cx23 101"]);
    const sizes = Map.groupBy(servers, ({ placementGroup }) => placementGroup);
    expect([...sizes.values()].map(({ length }) => length).sort()).toEqual([3, 3, 9]);
  });

  test("are made once if the command ends before the reply, and the next one finds them", async () => {
    rig = await openHetznerRig();
    const requests = someRequests(2);
    await rig.run(rig.provider.shared?.ensure(specOf(requests), signal) ?? Promise.resolve());
    const ending = new AbortController();
    const held = rig.fake.faults.hold(orders, "after");
    const cut = rig.provider.create(requests, ending.signal).catch(() => "cut");
    await held.arrived;
    ending.abort();
    expect(await cut).toBe("cut");
    held.release();
    const next = await rig.reopen();
    const outcomes = await rig.run(next.create(requests, signal));
    expect(outcomes.every(({ kind }) => kind !== "refused")).toBe(true);
    expect(rig.fake.left().servers).toHaveLength(2);
  });

  test("stay in the location of their reserved address, until the file no longer allows it", async () => {
    rig = await openHetznerRig();
    const { run, fake, provider } = rig;
    const manager = (zones: readonly string[]) =>
      aCloudRequest("mg1", { role: "manager", options: { zones, addresses: { managers: "reserved" } } });
    const [wanted, moved] = [manager(["fsn1", "hel1"]), manager(["hel1"])];
    const [planned, plannedElsewhere] = [wanted, moved].map(plannedFrom);
    const { addresses } = provider;
    const [first] = await make(rig, [wanted]);
    if (!first || !addresses || !planned || !plannedElsewhere) throw new Error("nothing was made");
    await run(addresses.attach(first, planned, signal));
    await run(provider.remove([first], signal));
    fake.project.hasRoom = (_type, location) => location === "hel1";
    await expect(make(rig, [wanted])).rejects.toMatchObject({
      code: "provider.capacity",
      message: "Hetzner has no capacity for mg1 in fsn1, where its reserved address is",
    });
    const [second] = await make(rig, [moved]);
    if (!second) throw new Error("nothing was made");
    await run(addresses.attach(second, plannedElsewhere, signal));
    expect(await run(addresses.release("c1", [plannedElsewhere], signal))).toEqual([
      `the reserved address ${first.publicAddress} of mg1`,
    ]);
    expect(fake.left().primary_ips).toHaveLength(1);
  });

  test("are resized with the disk that they have, and run again if the new size does not fit", async () => {
    rig = await openHetznerRig();
    const [machine] = await make(rig, someRequests(1));
    const { resize } = rig.provider;
    if (!machine || !resize) throw new Error("nothing was made");
    await rig.run(resize.resize(machine, "8gb", signal));
    const [server] = rig.fake.project.servers.values();
    expect(server).toMatchObject({ type: "cx33", disk: 40, status: "running" });
    await expect(rig.run(resize.resize(machine, "cax11", signal))).rejects.toMatchObject({
      code: "provider.refused",
      hint: expect.stringContaining("same architecture"),
    });
    expect(server).toMatchObject({ type: "cx33", status: "running" });
  });

  test("are resized with a larger disk if the file says so", async () => {
    rig = await openHetznerRig({ block: { growDisk: true } });
    const [machine] = await make(rig, someRequests(1));
    await rig.run(rig.provider.resize?.resize(machine ?? expect.unreachable(), "cx33", signal) ?? Promise.resolve());
    expect([...rig.fake.project.servers.values()]).toMatchObject([{ type: "cx33", disk: 80, status: "running" }]);
  });

  test("cost what the price list says, with their addresses", async () => {
    rig = await openHetznerRig();
    const machines = specOf([
      ...someRequests(1),
      aCloudRequest("node2", { size: "cax11", options: { network: "corp", publicAddress: false } }),
      aCloudRequest("node3", { size: "cx0" }),
    ]).requests;
    const prices = await rig.run(rig.provider.prices?.hourly(machines, signal) ?? Promise.resolve([]));
    expect(prices).toEqual([expect.closeTo(0.0068), 0.0064, undefined]);
  });
});
