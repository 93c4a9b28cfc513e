import assert from "node:assert/strict";
import type { Machine, MachineRequest } from "../../providers/provider.ts";
import type { Bench } from "../bench.ts";
import type { Case } from "../conformance-case.ts";

/** Failures on the way create no second machine, and none that was not requested. */
export const mishapCases: readonly Case[] = [
  {
    name: "creates nothing if the signal has already aborted",
    run: async (bench, signal) => {
      const reason = new Error("interrupted");
      const provider = await bench.provider();
      const request = bench.request("e");
      await assert.rejects(provider.create([request], AbortSignal.abort(reason)), reason);
      assert.equal(await bench.find("e", signal), undefined);
    },
  },
  {
    name: "can be interrupted while it creates machines, and then creates each only once",
    run: async (bench, signal) => {
      await bench.running("a", signal); // so that the shared parts exist
      const interrupt = new AbortController();
      const provider = await bench.provider();
      const creating = provider.create([bench.request("e")], AbortSignal.any([signal, interrupt.signal]));
      interrupt.abort(new Error("interrupted"));
      await creating.catch((error: unknown) => assert.match(String(error), /interrupted/));
      await requestAgain(bench, bench.request("e"), signal);
    },
  },
  {
    name: "creates no second machine when the reply to the first request was lost",
    skip: async ({ subject }) => (subject.loseNextReply ? undefined : "lost replies cannot be simulated here"),
    run: async (bench, signal) => {
      await bench.running("a", signal);
      await bench.subject.loseNextReply?.();
      const provider = await bench.provider();
      const request = bench.request("f");
      await provider.create([request], signal).catch(() => {}); // both an error and the machine are valid results
      await requestAgain(bench, request, signal);
    },
  },
  {
    name: "lists every machine that exists, once, while others come and go",
    skip: async ({ subject }) =>
      subject.plugin.hostKeys === "own" ? "it adopts existing hosts instead of creating machines" : undefined,
    run: async (bench, signal) => {
      const staying = [await bench.running("a", signal), await bench.running("b", signal)];
      const passing = await bench.running("g", signal);
      const provider = await bench.provider();
      const coming = async (): Promise<void> => {
        await provider.remove([passing], signal);
        await bench.create([bench.request("c")], signal);
      };
      for (const machines of await listsDuring(bench, coming(), signal)) {
        const ids = machines.map(({ id }) => id);
        assert.equal(new Set(ids).size, ids.length, "a machine is listed twice");
        for (const { name, id } of staying) assert.ok(ids.includes(id), `${name} exists and is not listed`);
      }
    },
  },
];

/** The lists that are read while `work` goes on, and the one after it. */
async function listsDuring(
  bench: Bench,
  work: Promise<unknown>,
  signal: AbortSignal,
): Promise<readonly (readonly Machine[])[]> {
  const lists: (readonly Machine[])[] = [];
  let isDone = false;
  const working = work.finally(() => {
    isDone = true;
  });
  const check = async (): Promise<boolean> => {
    const isLast = isDone;
    lists.push(await bench.list(signal));
    return isLast;
  };
  await Promise.all([working, bench.eventually("other machines to be created and removed", check, signal)]);
  return lists;
}

/** However the first request ended, a second one must result in exactly one machine with this name. */
async function requestAgain(bench: Bench, request: MachineRequest, signal: AbortSignal): Promise<void> {
  const there = await bench.find(request.name, signal);
  const [outcome] = await bench.create([request], signal);
  assert.ok(outcome, `create returned no outcome for ${request.name}`);
  if (outcome.kind === "refused") throw outcome.error;
  if (there) assert.equal(outcome.machine.id, there.id, `${request.name} was created twice`);
  const machine = await bench.running(request.name, signal);
  assert.equal(machine.id, outcome.machine.id);
  const count = (await bench.subject.count?.(request.clusterId, request.name)) ?? 1;
  assert.equal(count, 1, `${request.name} exists ${count} times`);
}
