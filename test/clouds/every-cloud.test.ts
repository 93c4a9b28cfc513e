import { describe, expect, test } from "vitest";
import type { FirewallSpec } from "../../src/providers/firewall-spec.ts";
import type { Machine } from "../../src/providers/provider.ts";
import { aCloudRequest, machinesIn, signal, someRequests, specOf } from "../support/cloud-requests.ts";
import { type CloudUnderTest, clouds, type Rig } from "../support/clouds/all.ts";
import { bringUp, changesIn, shapeOf, sharedBy } from "../support/clouds/bring-up.ts";
import { testCallCounts } from "../support/clouds/call-counts.ts";
import { givenFirewalls } from "../support/clouds/given-firewall.ts";
import { plannedFrom } from "../support/provider-spec.ts";

const requests = [aCloudRequest("mg1", { group: "managers" }), aCloudRequest("node1")];
const firewall: FirewallSpec = {
  operators: ["203.0.113.7/32", "2001:db8:7::/48"],
  engineForMembers: true,
  engineForOperators: true,
  publish: [
    { protocol: "tcp", from: 80, to: 80, sources: ["0.0.0.0/0"], groups: ["managers", "workers"] },
    { protocol: "tcp", from: 443, to: 443, sources: ["2001:db8::/32"], groups: ["managers", "workers"] },
  ],
};

const looksIn = (ledger: Rig["fake"]["ledger"]): number =>
  ledger.calls().filter(({ call }) => /^(Describe|GET )/.test(call.operation)).length;

describe.each(Object.entries(clouds))("%s", (_name, cloud) => {
  const { plugin, open, calls } = cloud;
  testCallCounts(cloud, 100);

  // An idle watcher lists them 31 times an hour, and may use 120 calls.
  test("lists 50 machines with three calls at most", async () => {
    await using rig = await open();
    await rig.run(bringUp(rig, plugin, someRequests(50)));
    rig.fake.ledger.clear();
    expect(await rig.run(rig.provider.list("c1", signal))).toHaveLength(50);
    expect(rig.fake.ledger.calls().length, JSON.stringify(rig.fake.ledger.counts())).toBeLessThanOrEqual(3);
  });

  /** What machines share, made and seen to be whole; and then a machine in it. */
  const whole = async (rig: Rig): Promise<object> => {
    const [shared, spec] = [sharedBy(rig.provider), specOf(requests, { firewall })];
    await rig.run(shared.ensure(spec, signal));
    await rig.run(rig.network.clock.sleep(10_000, signal)); // some things are listed late
    expect(await rig.run(shared.inspect(spec, signal))).toEqual([]);
    return rig.fake.left();
  };

  test("tells beforehand what machines share, makes it once, and takes it away with them", async () => {
    await using rig = await open();
    const [shared, spec] = [sharedBy(rig.provider), specOf(requests, { firewall })];
    expect(await rig.run(shared.inspect(spec, signal))).toContainEqual(expect.stringContaining("open 80/tcp to any"));
    expect(changesIn(rig)).toEqual([]);
    await whole(rig);
    rig.fake.ledger.clear();
    await whole(rig);
    expect(changesIn(rig)).toEqual([]);
    const machines = machinesIn(await rig.run(rig.provider.create(requests, signal)));
    await rig.run(rig.network.clock.sleep(120_000, signal));
    await rig.run(rig.provider.remove(machines, signal));
    await rig.run(shared.remove("c1", signal));
    expect(Object.values(rig.fake.left()).flat()).toEqual([]);
    await rig.run(shared.remove("c1", signal));
  });

  test("finds an address pool that overlaps the machines' network, before that is made and after", async () => {
    await using rig = await open();
    const options = { ipRange: "10.44.0.0/20" };
    const inRange = requests.map((request) => ({ ...request, options }));
    const spec = specOf(inRange, { pools: ["10.45.0.0/16", "10.44.8.0/21"] });
    const problem = {
      message: "the swarm's address pool 10.44.8.0/21 overlaps the machines' network 10.44.0.0/20",
      hint: "Set swarm.addressPools to another private network, such as 10.128.0.0/9.",
    };
    expect(await rig.run(rig.provider.check(spec, signal))).toEqual([problem]);
    await rig.run(sharedBy(rig.provider).ensure(spec, signal));
    await rig.run(rig.network.clock.sleep(10_000, signal));
    expect(await rig.run(rig.provider.check(spec, signal))).toEqual([problem]);
  });

  test("has what machines share once, and none of it afterwards, whichever reply is lost", async () => {
    await using first = await open();
    const expected = await whole(first);
    const making = changesIn(first);
    first.fake.ledger.clear();
    await first.run(sharedBy(first.provider).remove("c1", signal));
    const removing = changesIn(first);
    expect([making.length, removing.length]).toEqual([
      expect.toSatisfy((count) => count > 1),
      expect.toSatisfy(Boolean),
    ]);
    for (const operation of making) {
      await using rig = await open();
      rig.fake.faults.add({ on: operation, effect: { kind: "lose-reply" } });
      expect(shapeOf(await whole(rig)), operation).toEqual(shapeOf(expected));
    }
    for (const operation of removing) {
      await using rig = await open();
      await whole(rig);
      rig.fake.faults.add({ on: operation, effect: { kind: "lose-reply" } });
      await rig.run(sharedBy(rig.provider).remove("c1", signal));
      expect(Object.values(rig.fake.left()).flat(), operation).toEqual([]);
    }
  });

  test("misses no machine and deletes none while others come and go between the pages of a list", async () => {
    await using rig = await open({ machinesPerPage: 2 });
    const { provider, run } = rig;
    const wanted = someRequests(5);
    await run(bringUp(rig, plugin, wanted));
    const other = await rig.reopen();
    /** Begins work that lists machines, and does something else before the second page is read. */
    const between = async <T>(work: () => Promise<T>, meanwhile: () => Promise<unknown>): Promise<T> => {
      let pages = 0;
      const second = rig.fake.faults.hold(({ operation }) => operation === calls.list[0] && ++pages === 2, "before");
      const working = work();
      await run(second.arrived);
      await run(meanwhile());
      second.release();
      return await run(working);
    };
    const listed = await run(provider.list("c1", signal));
    const [last, ...others] = listed.toSorted((a, b) => b.name.localeCompare(a.name));
    const first = await between(
      () => provider.list("c1", signal),
      () => other.remove(last ? [last] : [], signal),
    );
    const namesIn = (machines: readonly Machine[]): readonly string[] => machines.map(({ name }) => name).sort();
    expect(namesIn(first.filter(({ id }) => id !== last?.id))).toEqual(namesIn(others));

    await run(rig.network.clock.sleep(61_000, signal)); // by now, what is known is old
    const outcomes = await between(
      () => provider.create(wanted.slice(0, 4), signal),
      async () => {
        await other.create([aCloudRequest("node9")], signal);
        await rig.network.clock.sleep(5000, signal);
      },
    );
    expect(outcomes.map(({ kind }) => kind)).toEqual(["exists", "exists", "exists", "exists"]);
    expect(namesIn(await run(provider.list("c1", signal)))).toEqual([...namesIn(others), "node9"]);
  });

  test("puts the user's own firewall around machines, and leaves it when they go, also if replies are lost", async () => {
    const open = givenFirewalls[plugin.name];
    if (!open) throw new Error("there is none");
    const lost = new Set<string>();
    for (const _ of ["all goes well", "the first reply to each change is lost"]) {
      const { rig, options, wrong, state } = await open();
      await using _rig = rig;
      const { provider, run, fake } = rig;
      const before = fake.left();
      for (const on of lost) fake.faults.add({ on, effect: { kind: "lose-reply" } });
      const problemsOf = async (some: object): Promise<readonly string[]> => {
        const spec = specOf([aCloudRequest("node1", { options: some })]);
        return (await run(provider.check(spec, signal))).map(({ message }) => message);
      };
      const missing = /no (security group|firewall) (sg-0bad|(corp\/)?offices|"offices")$/;
      expect(await problemsOf(wrong)).toEqual([expect.stringMatching(missing)]);
      expect(await problemsOf(options)).toEqual([]);
      const wanted = [aCloudRequest("node1", { options })];
      await run(bringUp(rig, plugin, wanted));
      expect(state()).toEqual({ isThere: true, isUsed: true });
      for (const one of changesIn(rig)) lost.add(one);
      fake.ledger.clear();
      await run(sharedBy(provider).ensure(specOf(wanted), signal));
      expect(changesIn(rig)).toEqual([]);
      await run(provider.remove(await run(provider.list("c1", signal)), signal));
      await run(sharedBy(provider).remove("c1", signal));
      for (const one of changesIn(rig)) lost.add(one);
      expect(state()).toEqual({ isThere: true, isUsed: false });
      expect(fake.left()).toEqual(before);
    }
  });

  test("spreads managers over zones where the file names none, or says that it cannot", async () => {
    await using rig = await open();
    const managers = [1, 2, 3].map((number) => aCloudRequest(`mg${number}`, { group: "managers", role: "manager" }));
    const workers = someRequests(3, { role: "worker" });
    const adviceFor = async (requests) => {
      const all = await rig.run(rig.provider.advise?.(specOf(requests), signal) ?? Promise.resolve([]));
      return all.filter(({ message }) => !message.includes("cannot read the account's vCPU quota"));
    };
    const advice = await adviceFor([...managers, ...workers]);
    expect(await adviceFor(workers)).toEqual([]);
    await rig.run(bringUp(rig, plugin, [...managers, ...workers]));
    const machines = await rig.run(rig.provider.list("c1", signal));
    const zonesOf = (group: string) => new Set(machines.flatMap((one) => (one.group === group ? [one.zone] : [])));
    expect([zonesOf("managers").size, advice.length]).toEqual(plugin.zones ? [3, 0] : [1, 1]);
    expect(zonesOf("workers").size).toBe(1);
  });

  if (hasAddresses(plugin))
    test("keeps a manager's address until nothing wants it, whichever reply is lost", async () => {
      const options = { addresses: { managers: "reserved" } };
      const wanted = [aCloudRequest("mg1", { group: "managers", role: "manager", options })];
      const planned = wanted.map(plannedFrom);
      /** Makes the machine and gives it its address, as another command that knows nothing of earlier ones. */
      const made = async (rig: Rig): Promise<Machine> => {
        const provider = await rig.reopen();
        await rig.run(bringUp({ ...rig, provider }, plugin, wanted));
        const [machine] = await rig.run(provider.list("c1", signal));
        const { addresses } = provider;
        if (!machine || !addresses || !planned[0]) throw new Error("there is no machine, or no address");
        const attached = await rig.run(addresses.attach(machine, planned[0], signal));
        expect((await rig.run(provider.list("c1", signal)))[0]?.publicAddress).toBe(attached.publicAddress);
        return attached;
      };
      const first = await open();
      await using _first = first;
      const before = new Set(Object.keys(first.fake.ledger.counts()));
      await made(first);
      const calls = Object.keys(first.fake.ledger.counts()).filter(
        (one) => !before.has(one) && /Address|_ips|floatingips|projects|tags\/\{/.test(one),
      );
      for (const operation of calls.filter((one) => !/^(Describe|GET )/.test(one))) {
        await using rig = await open();
        rig.fake.faults.add({ on: operation, effect: { kind: "lose-reply" } });
        const machine = await made(rig);
        const { addresses, power } = rig.provider;
        await rig.run(power?.stop(machine, signal) ?? Promise.resolve());
        await rig.run(power?.start(machine, signal) ?? Promise.resolve());
        await rig.run(rig.network.clock.sleep(60_000, signal));
        expect((await rig.run(rig.provider.list("c1", signal)))[0]?.publicAddress).toBe(machine.publicAddress);
        const release = (kept: typeof planned) =>
          rig.run(addresses?.release("c1", kept, signal) ?? Promise.resolve([]));
        expect(await release([]), "it is in use").toEqual([]);
        await rig.run(rig.provider.remove([machine], signal));
        expect(await release(planned), "it is wanted again").toEqual([]);
        const again = await made(rig);
        expect([again.id === machine.id, again.publicAddress]).toEqual([false, machine.publicAddress]);
        await rig.run(rig.provider.remove([again], signal));
        expect(await release([])).toEqual([expect.stringContaining(machine.publicAddress ?? "none")]);
        await made(rig);
        await rig.run(rig.provider.remove(await rig.run(rig.provider.list("c1", signal)), signal));
        await rig.run(sharedBy(rig.provider).remove("c1", signal));
        expect(Object.values(rig.fake.left()).flat(), operation).toEqual([]);
      }
      expect(calls.length).toBeGreaterThan(0);
    });

  // A network at Hetzner has room for a hundred servers, whatever its range: the file is refused before.
  if (!plugin.fileFaults)
    test("tells before anything is made that machines do not fit their network", async () => {
      await using rig = await open();
      const options = plugin.name === "aws" ? { zones: ["a"] } : { ipRange: "10.64.0.0/20" };
      const problemsOf = async (count: number) =>
        (await rig.run(rig.provider.check(specOf(someRequests(count, { options })), signal))).map((one) => one.message);
      const told = expect.stringMatching(
        /^4095 machines do not fit into the network, which has only 409\d usable addresses$/,
      );
      expect(await problemsOf(4095)).toContainEqual(told);
      expect(await problemsOf(4091)).not.toContainEqual(expect.stringContaining("do not fit"));
      expect(changesIn(rig)).toEqual([]);
    });

  test("powers many machines off with one look at all of them a poll", async () => {
    await using rig = await open();
    await rig.run(bringUp(rig, plugin, someRequests(16)));
    const machines = await rig.run(rig.provider.list("c1", signal));
    const { ledger } = rig.fake;
    ledger.clear();
    const beganMs = rig.network.clock.elapsed();
    await rig.run(Promise.all(machines.map((machine) => rig.provider.power?.stop(machine, signal))));
    // Each poll is one list of machines, or one of actions.
    expect(looksIn(ledger)).toBeLessThanOrEqual(4 + (rig.network.clock.elapsed() - beganMs) / 3000);
    expect((await rig.run(rig.provider.list("c1", signal))).every(({ state }) => state.kind === "stopped")).toBe(true);
    ledger.clear();
    const againMs = rig.network.clock.elapsed();
    const starting = machines.map(async (machine, index) => {
      await rig.network.clock.sleep(index * 170, signal);
      await rig.provider.power?.start(machine, signal);
    });
    await rig.run(Promise.all(starting));
    // Each begins alone, with two looks at most; from then on, all look together.
    expect(looksIn(ledger)).toBeLessThanOrEqual(2 * 16 + 6 + (2 * (rig.network.clock.elapsed() - againMs)) / 3000);
  });

  test("powers a machine off and on, and knows one that is gone", async () => {
    await using rig = await open();
    await rig.run(bringUp(rig, plugin, requests));
    const now = async (): Promise<Machine | undefined> =>
      (await rig.run(rig.provider.list("c1", signal))).find(({ name }) => name === "node1");
    const machine = await now();
    const { power } = rig.provider;
    if (!machine || !power) throw new Error("there is no power");
    for (const [verb, state] of [
      ["stop", "stopped"],
      ["stop", "stopped"],
      ["start", "running"],
      ["restart", "running"],
    ] as const) {
      await rig.run(power[verb](machine, signal));
      await rig.run(rig.network.clock.sleep(60_000, signal));
      expect((await now())?.state.kind, verb).toBe(state);
    }
    await rig.run(rig.provider.remove([machine], signal));
    await expect(rig.run(power.stop(machine, signal))).rejects.toMatchObject({ code: "machine.missing" });
  });
});

function hasAddresses({ options }: CloudUnderTest["plugin"]): boolean {
  return options.safeParse({ addresses: { managers: "reserved" } }).success;
}
