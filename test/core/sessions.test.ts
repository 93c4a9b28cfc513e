import { describe, expect, it } from "vitest";
import { reportWaiting, Sessions } from "../../src/core/sessions.ts";
import type { GivenHost } from "../../src/providers/hosts.ts";
import type { Machine } from "../../src/providers/provider.ts";
import type { Target } from "../../src/ssh/connection.ts";
import type { OwnHost } from "../../src/ssh/openssh/own-host.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { Secret } from "../../src/util/secret.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { ScriptedConnection } from "../support/scripted-connection.ts";
import { aMachine } from "../support/world.ts";

const signal = AbortSignal.timeout(60_000);
const way: OwnHost = { address: "box", user: "ops", port: 2222, jump: undefined };
const given = (change: Partial<GivenHost>): GivenHost => ({
  way,
  taken: true,
  node: undefined,
  hostname: "192.0.2.1",
  jump: undefined,
  ...change,
});

/** How a machine is reached: as a target of the cluster's key, or as its operator. */
async function reached(machine: Machine, jump?: string, reach?: "private"): Promise<Target | OwnHost> {
  const seen: (Target | OwnHost)[] = [];
  await using sessions = new Sessions({
    reach: async (target) => {
      seen.push(target);
      return new ScriptedConnection([]);
    },
    asOperator: async (_, host) => {
      seen.push(host);
      return new ScriptedConnection([]);
    },
    privateKey: async () => new Secret("key"),
    hostKeys: async () => ["ssh-ed25519 AAAA"],
    clock: systemClock,
    ssh: { jump, reach },
  });
  await sessions.connect(machine, 1000, signal);
  const [only] = seen;
  if (!only || seen.length > 1) throw new Error(`reached ${seen.length} times`);
  return only;
}

describe("a machine is reached", () => {
  it("at its public address, whatever jump host there is", async () => {
    expect(await reached(aMachine("a"), "bastion")).toMatchObject({ address: "192.0.2.1", way: undefined });
  });

  it("over the jump host where it has no public address", async () => {
    const machine = aMachine("a", { kind: "running" }, { publicAddress: undefined, privateAddress: "10.0.0.5" });
    const target = { address: "10.0.0.5", way: { address: "10.0.0.5", jump: "bastion" } };
    expect(await reached(machine, "bastion")).toMatchObject(target);
    expect(await reached(machine)).toMatchObject({ address: "10.0.0.5", way: undefined });
  });

  it("at its private address where the file says so, over the jump host if there is one", async () => {
    const machine = aMachine("a", { kind: "running" }, { privateAddress: "10.0.0.5" });
    expect(await reached(machine, undefined, "private")).toMatchObject({ address: "10.0.0.5", way: undefined });
    expect(await reached(machine, "bastion", "private")).toMatchObject({
      way: { address: "10.0.0.5", jump: "bastion" },
    });
  });

  it("on the operator's own way where it was there before, with the cluster's key once it was taken", async () => {
    const taken = await reached(aMachine("a", { kind: "running" }, { given: given({}) }));
    expect(taken).toMatchObject({ way, hostKeys: ["ssh-ed25519 AAAA"] });
    expect(await reached(aMachine("a", { kind: "running" }, { given: given({ taken: false }) }))).toEqual(way);
  });
});

describe("a connection that several wait for", () => {
  /** Sessions whose first try never succeeds, and how often they tried. */
  function sessionsOf(tries: number[]): Sessions {
    return new Sessions({
      reach: async (_target, deadlineMs, inner) => {
        tries.push(deadlineMs);
        if (tries.length > 1) return new ScriptedConnection([]);
        return await new Promise((_resolve, reject) => {
          if (inner.aborted) reject(inner.reason);
          inner.addEventListener("abort", () => reject(inner.reason));
          setTimeout(() => reject(new Error("no answer in time")), deadlineMs);
        });
      },
      ssh: {},
      asOperator: async () => new ScriptedConnection([]),
      privateKey: async () => new Secret("key"),
      hostKeys: async () => ["ssh-ed25519 AAAA"],
      clock: systemClock,
    });
  }

  it.each(["gives up", "has waited long enough"])("is tried anew where the one who began %s first", async (how) => {
    const tries: number[] = [];
    await using sessions = sessionsOf(tries);
    const hasty = new AbortController();
    const first = sessions.connect(aMachine("a"), how === "gives up" ? 5000 : 50, hasty.signal);
    const second = sessions.connect(aMachine("a"), 5000, new AbortController().signal);
    if (how === "gives up") hasty.abort(new Error("in a hurry"));
    await expect(first).rejects.toThrow();
    expect((await second).lost?.aborted).toBe(false);
    expect(tries).toHaveLength(2);
  });

  it("fails for all who were as patient", async () => {
    const tries: number[] = [];
    await using sessions = sessionsOf(tries);
    const both = [sessions.connect(aMachine("a"), 50, signal), sessions.connect(aMachine("a"), 50, signal)];
    expect((await Promise.allSettled(both)).map(({ status }) => status)).toEqual(["rejected", "rejected"]);
    expect(tries).toHaveLength(1);
  });
});

it("reaches a new machine anew, although one with its name was reached before", async () => {
  const seen: string[] = [];
  await using sessions = new Sessions({
    reach: async ({ address }) => {
      seen.push(address);
      return new ScriptedConnection([]);
    },
    asOperator: async () => new ScriptedConnection([]),
    privateKey: async () => new Secret("key"),
    hostKeys: async () => ["ssh-ed25519 AAAA"],
    clock: systemClock,
    ssh: {},
  });
  const [old, replacement] = ["192.0.2.1", "192.0.2.2"].map((publicAddress, index) =>
    aMachine("a", { kind: "running" }, { id: `m-${index}`, publicAddress }),
  );
  for (const machine of [old, old, replacement]) if (machine) await sessions.connect(machine, 1000, signal);
  expect(seen).toEqual(["192.0.2.1", "192.0.2.2"]);
});

it("reports a machine's late channels once, and again if it is late once more", async () => {
  const clock = new JumpingClock(0);
  const said: string[] = [];
  const onWaiting = reportWaiting({ clock, emit: ({ at, machine, owes }) => said.push(`${at} ${machine} ${owes}`) });
  const late = (machine: string, owes: string) => onWaiting({ machine, owes, until: clock.now() + 12_000 });
  for (const machine of ["mg1", "mg1", "node1", "mg1"]) late(machine, "open a socket");
  late("mg1", "start a command");
  await clock.sleep(5000, signal);
  late("mg1", "open a socket");
  expect(said).toEqual([
    "0 mg1 open a socket",
    "0 node1 open a socket",
    "0 mg1 start a command",
    "5000 mg1 open a socket",
  ]);
});
