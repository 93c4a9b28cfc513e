import assert from "node:assert/strict";
import type { Machine, PlannedMachine } from "../../providers/provider.ts";
import { type Bench, planned } from "../bench.ts";
import type { Case } from "../conformance-case.ts";

/** Optional capabilities of a provider; a missing one is simply absent. */
export const abilityCases: readonly Case[] = [
  {
    name: "powers a machine off and on, also if it already is",
    skip: without("power", "it cannot power machines off"),
    run: async (bench, signal) => {
      const machine = await bench.running("a", signal);
      const { power } = await bench.provider();
      await power?.stop(machine, signal);
      await power?.stop(machine, signal);
      assert.equal((await bench.must("a", signal)).state.kind, "stopped");
      await power?.start(machine, signal);
      await power?.start(machine, signal);
      // Its public address may be another one now; beltkit connects to the one that is listed.
      const { id, state, privateAddress, publicAddress } = machine;
      const started = await bench.running("a", signal);
      assert.partialDeepStrictEqual(started, { id, state, privateAddress });
      assert.equal(
        typeof started.publicAddress,
        typeof publicAddress,
        "a started machine is listed without its address",
      );
      const { startsWith } = bench.subject;
      if (startsWith === "same address") assert.equal(started.publicAddress, publicAddress);
      if (startsWith === "another address") assert.notEqual(started.publicAddress, publicAddress);
      await power?.restart(machine, signal);
      assert.equal((await bench.must("a", signal)).state.kind, "running");
    },
  },
  {
    name: "resizes a machine, also to the size that it already has",
    skip: async (bench) =>
      (await without("resize", "it cannot change sizes")(bench)) ??
      (bench.subject.otherSize === undefined ? "no other size was given" : undefined),
    run: async (bench, signal) => {
      const machine = await bench.running("b", signal);
      const size = bench.subject.otherSize ?? "";
      const { resize } = await bench.provider();
      await resize?.resize(machine, size, signal);
      await resize?.resize({ ...machine, size }, size, signal);
      const { id } = machine;
      assert.partialDeepStrictEqual(await bench.running("b", signal), { id, size }); // a list may be older than the resize
    },
  },
  {
    name: "keeps a reserved address for a machine's name until it is released",
    skip: async (bench) =>
      (await without("addresses", "it has no reserved addresses")(bench)) ??
      (bench.subject.reserving ? undefined : "no request for a reserved address was given"),
    run: async (bench, signal) => {
      const { clusterId, subject } = bench;
      const provider = await bench.provider();
      const { addresses } = provider;
      const request = subject.reserving?.(bench.request("h"));
      assert.ok(request && addresses);
      const create = async (): Promise<Machine> => {
        const [outcome] = await bench.create([request], signal);
        if (outcome?.kind === "refused") throw outcome.error;
        const machine = await addresses.attach(await bench.running("h", signal), planned(request), signal);
        const isListed = async () => (await bench.must("h", signal)).publicAddress === machine.publicAddress;
        await bench.eventually("the reserved address to be listed", isListed, signal);
        return machine;
      };
      const release = (desired: readonly PlannedMachine[]) => addresses.release(clusterId, desired, signal);
      const first = await create();
      assert.deepEqual(await release([]), [], "release freed an address that a machine still uses");
      await provider.remove([first], signal);
      assert.deepEqual(await release([planned(request)]), [], "release freed an address that a planned machine needs");
      const second = await create();
      assert.notEqual(second.id, first.id);
      assert.equal(
        second.publicAddress,
        first.publicAddress,
        "the replacement machine did not get the reserved address",
      );
      await provider.remove([second], signal);
      assert.equal((await release([])).length, 1, "the address was not released");
    },
  },
  {
    name: "returns prices in the order asked, and none for unknown sizes",
    skip: without("prices", "it has no prices"),
    run: async (bench, signal) => {
      const { prices } = await bench.provider();
      assert.match(prices?.currency ?? "", /^[A-Z]{3}$/);
      const machine = planned(bench.request("a"));
      const { unknownSize } = bench.subject;
      const unknown = unknownSize === undefined ? [] : [{ ...machine, size: unknownSize }];
      const hourly = (await prices?.hourly([machine, ...unknown, machine], signal)) ?? [];
      assert.equal(hourly.length, 2 + unknown.length);
      assert.ok(hourly[0] === undefined || hourly[0] >= 0, `${hourly[0]} is not a price`);
      assert.equal(hourly.at(-1), hourly[0]);
      if (unknown.length > 0) assert.equal(hourly[1], undefined, `there is a price for ${unknownSize}`);
    },
  },
  {
    name: "shows what a machine's console printed",
    skip: without("console", "it keeps no console"),
    run: async (bench, signal) => {
      const machine = await bench.running("b", signal);
      const log = (await bench.provider()).console;
      await bench.eventually(
        "output on the console",
        async () => (await log?.read(machine, signal)) || undefined,
        signal,
      );
      for await (const text of log?.follow(machine, signal) ?? []) {
        assert.notEqual(text, "");
        break;
      }
    },
  },
];

function without(ability: "power" | "resize" | "addresses" | "prices" | "console", reason: string) {
  return async (bench: Bench): Promise<string | undefined> =>
    (await bench.provider())[ability] === undefined ? reason : undefined;
}
