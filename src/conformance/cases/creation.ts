import assert from "node:assert/strict";
import type { Machine } from "../../providers/provider.ts";
import { addressOf, planned } from "../bench.ts";
import type { Case } from "../conformance-case.ts";

/** Each machine is created, once. */
export const creationCases: readonly Case[] = [
  {
    name: "creates the requested machines, and returns outcomes in the order of the requests",
    run: async (bench, signal) => {
      await bench.removeAll(bench.clusterId, signal);
      const requests = [bench.request("b"), bench.request("a")];
      const outcomes = await bench.create(requests, signal);
      assert.deepEqual(
        outcomes.map(({ kind }) => kind),
        ["accepted", "accepted"],
      );
      const machines = outcomes.flatMap((outcome) => (outcome.kind === "accepted" ? [outcome.machine] : []));
      const { plugin } = bench.subject;
      for (const [index, { name, group, clusterId, clusterName, size, specHash, options }] of requests.entries()) {
        const { image, region, defaultSize } = plugin.describe(options);
        const machine = machines[index];
        assert.partialDeepStrictEqual(
          machine,
          {
            name,
            group,
            clusterId,
            clusterName,
            specHash,
            provider: plugin.name,
            image,
            region,
            size: size ?? defaultSize,
          },
          `${name} does not match the request`,
        );
        assert.equal(new Date(machine?.createdAt ?? "").toISOString(), machine?.createdAt, "createdAt is not ISO 8601");
      }
      assert.equal(new Set(machines.map(({ id }) => id)).size, 2, "two machines have the same id");
    },
  },
  {
    name: "lists them as running, each with its own address",
    run: async (bench, signal) => {
      const machines = [await bench.running("a", signal), await bench.running("b", signal)];
      const listed = new Set((await bench.list(signal)).map(({ id }) => id));
      for (const { name, id } of machines) assert.ok(listed.has(id), `${name} is not listed`);
      assert.equal(new Set(machines.map(addressOf)).size, 2, "two machines have the same address");
    },
  },
  {
    name: "lists each machine's own private address, if they have any, for ssh.reach: private",
    run: async (bench, signal) => {
      const machines = [await bench.running("a", signal), await bench.running("b", signal)];
      const addresses = machines.flatMap(({ privateAddress }) => privateAddress ?? []);
      assert.notEqual(addresses.length, 1, "only one machine has a private address");
      assert.equal(new Set(addresses).size, addresses.length, "two machines have the same private address");
    },
  },
  {
    name: "tells beforehand which image a machine gets",
    skip: async (bench) => ((await bench.provider()).imageId ? undefined : "it does not report image ids"),
    run: async (bench, signal) => {
      const provider = await bench.provider();
      const { imageId } = await bench.running("a", signal);
      assert.ok(imageId, "a machine has no imageId");
      assert.equal(await provider.imageId?.(planned(bench.request("a")), signal), imageId);
    },
  },
  {
    name: "returns the same machine, with its host key, for a second request with the same name",
    run: async (bench, signal) => {
      const before = await bench.running("a", signal);
      const [outcome] = await bench.create([bench.request("a")], signal);
      assert.equal(outcome?.kind, "exists");
      assert.equal(outcome.machine.id, before.id);
      if (before.hostKey !== undefined) assert.equal(outcome.machine.hostKey, before.hostKey);
      assert.equal((await bench.must("a", signal)).id, before.id);
    },
  },
  {
    name: "refuses a single request by name and creates the others",
    skip: async ({ subject }) => (subject.unknownSize === undefined ? "it has no sizes to refuse" : undefined),
    run: async (bench, signal) => {
      const bad = { ...bench.request("c"), size: bench.subject.unknownSize };
      const [refused, made] = await bench.create([bad, bench.request("d")], signal);
      assert.equal(refused?.kind, "refused");
      assert.equal(refused.name, "c");
      assert.ok(refused.error instanceof Error, "a refused outcome must include an Error");
      assert.notEqual(made?.kind, "refused");
      assert.equal(await bench.find("c", signal), undefined);
    },
  },
  {
    name: "lists the same machines when it is opened again",
    run: async (bench, signal) => {
      await bench.running("a", signal);
      await using other = await bench.subject.open(bench.clusterId);
      const ids = (machines: readonly Machine[]): readonly string[] => machines.map(({ id }) => id).sort();
      assert.deepEqual(ids(await other.list(bench.clusterId, signal)), ids(await bench.list(signal)));
    },
  },
];
