import { expect, it } from "vitest";
import type { ProviderCluster, ProviderContext } from "../../src/providers/provider.ts";
import type { AdoptedHost } from "../../src/providers/ssh/memory.ts";
import { observeAdopted } from "../../src/providers/ssh/observe.ts";
import { BeltError } from "../../src/util/errors.ts";
import { JumpingClock } from "../support/jumping-clock.ts";

const host: AdoptedHost = {
  name: "node1",
  group: "workers",
  id: "h1",
  clusterId: "c1",
  clusterName: "shop",
  createdAt: "",
  specHash: "",
  address: "203.0.113.12",
  hostname: "203.0.113.12",
  port: 22,
  user: "ops",
  hostKey: "",
};

/** What a look at the host finds if its connection ends like this. */
async function seen(connect: ProviderCluster["connect"]) {
  const context = { clock: new JumpingClock(0) } as unknown as ProviderContext;
  const cluster = { name: "shop", hosts: [], connect } as unknown as ProviderCluster;
  return (await observeAdopted(host, { context, cluster }, new AbortController().signal))?.state;
}

it("a host that does not answer in time may only be slow; one that refuses is not", async () => {
  expect(await seen(() => new Promise(() => {}))).toEqual({
    kind: "failed",
    reason: "node1 (203.0.113.12) did not answer within 6 s (to wait longer, use --answer-timeout)",
    waitedMs: 6000,
    error: expect.objectContaining({ code: "ssh.unreachable" }),
  });
  const refused = new BeltError("ssh.host-key", "node1 has another host key");
  expect(await seen(() => Promise.reject(refused))).toEqual({
    kind: "failed",
    reason: refused.message,
    error: refused,
  });
  const cause = Object.assign(new Error("connect"), { code: "ECONNREFUSED" });
  const closed = new BeltError("ssh.unreachable", "nothing listens there", { retryable: true, cause });
  expect(await seen(() => Promise.reject(closed))).toEqual({ kind: "failed", reason: closed.message, error: closed });
});

it("a host's time to answer begins once the passphrase of the keys is typed", async () => {
  const [clock, { signal }] = [new JumpingClock(0), new AbortController()];
  const typed = clock.sleep(60_000, signal);
  const refused = new BeltError("ssh.host-key", "node1 has another host key");
  const cluster = { hosts: [], unlockKeys: () => typed, connect: () => typed.then(() => Promise.reject(refused)) };
  expect((await observeAdopted(host, { context: { clock }, cluster }, signal)).state.error).toBe(refused);
});
