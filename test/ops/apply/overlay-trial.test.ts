import { expect, it } from "vitest";
import { tryOverlay } from "../../../src/ops/apply/overlay-trial.ts";
import type { Connection, ExecOptions } from "../../../src/ssh/connection.ts";
import { ScriptedConnection } from "../../support/scripted-connection.ts";

const { signal } = new AbortController();

/** Hosts on one network: each hears everybody except those that `isCut` says. A host without VXLAN lacks it. */
function hosts(
  names: readonly string[],
  isCut: (from: string, to: string) => boolean,
  without: readonly string[] = [],
) {
  const asked: (readonly string[])[] = [];
  const addressOf = (name: string): string => `10.0.0.${names.indexOf(name) + 1}`;
  const connection = (to: string): Connection =>
    Object.assign(new ScriptedConnection([]), {
      name: to,
      exec: async (argv: readonly string[], _options: ExecOptions) => {
        const peers = argv.slice(5).map((peer) => peer.split("="));
        asked.push([to, ...peers.map(([, address = ""]) => address)]);
        if (without.includes(to)) return { code: 0, stdout: "belt.lacks=VXLAN\n", stderr: "" };
        const missed = peers.filter(([, address]) => {
          const from = names.find((name) => addressOf(name) === address) ?? "";
          return isCut(from, to) || without.includes(from);
        });
        return { code: 0, stdout: missed.map(([mac]) => `belt.missed=${mac}\n`).join(""), stderr: "" };
      },
    });
  const peers = names.map((name) => ({ name, address: addressOf(name), connect: async () => connection(name) }));
  return { peers, asked };
}

it("names who does not hear whom, and counts nobody who could not take part", async () => {
  const { peers } = hosts(["mg1", "node1", "node2", "node3"], (_, to) => to === "node2", ["node3"]);
  const trial = await tryOverlay(peers, 7789, signal);
  expect([...trial.deaf]).toEqual([["node2", ["mg1", "node1"]]]);
  expect([...trial.unable]).toEqual([["node3", "VXLAN"]]);
});

it("counts nobody as deaf who has only begun too late, when the others had ended", async () => {
  let looks = 0;
  const { peers } = hosts(["mg1", "node1"], (_, to) => to === "node1" && ++looks === 1);
  expect((await tryOverlay(peers, 7789, signal)).deaf.size).toBe(0);
  expect(looks).toBe(2);
});

it("lets nobody begin before all can, or have failed", async () => {
  const order: string[] = [];
  const peers = ["mg1", "node1", "node2"].map((name, index) => {
    const exec = async (_: readonly string[], { beforeInput }: ExecOptions) => {
      for (let turn = 0; turn < index * 10; turn += 1) await new Promise(setImmediate);
      order.push(`${name} starts`);
      if (name === "node2") throw new Error("gone");
      await beforeInput?.();
      order.push(`${name} begins`);
      return { code: 0, stdout: "", stderr: "" };
    };
    return {
      name,
      address: `10.0.0.${index}`,
      connect: async () => Object.assign(new ScriptedConnection([]), { name, exec }),
    };
  });
  await expect(tryOverlay(peers, 4789, signal)).rejects.toThrow("gone");
  expect(order).toEqual(["mg1 starts", "node1 starts", "node2 starts", "mg1 begins", "node1 begins"]);
});

it("tries a large cluster in groups, each machine once", async () => {
  const names = Array.from({ length: 100 }, (_, index) => `node${index + 1}`);
  const { peers, asked } = hosts(names, () => false);
  expect((await tryOverlay(peers, 4789, signal)).deaf.size).toBe(0);
  expect(asked.map(([name]) => name).toSorted()).toEqual(names.toSorted());
  expect(Math.max(...asked.map((one) => one.length))).toBeLessThanOrEqual(24);
  expect(Math.min(...asked.map((one) => one.length))).toBeGreaterThan(10);
});

it("fails if a machine stops answering", async () => {
  const { peers } = hosts(["mg1", "node1"], () => false);
  const gone = new Error("gone");
  const [first, second] = peers;
  if (!first || !second) throw gone;
  const broken = {
    ...second,
    connect: async () => Object.assign(new ScriptedConnection([]), { exec: () => Promise.reject(gone) }),
  };
  await expect(tryOverlay([first, broken], 4789, signal)).rejects.toBe(gone);
});
