import { expect, it } from "vitest";
import { limitsOf } from "../../../src/core/hosts/host-limits.ts";
import { FakeClock } from "../../support/clock.ts";
import { ScriptedConnection } from "../../support/scripted-connection.ts";

const signal = AbortSignal.timeout(60_000);

it("tells what works less well on a host that can be asked", async () => {
  const fields = ["now=0", "machine=x86_64", "system=debian", "version=13", "cgroup=2", "freeKiB=9", "systemd=yes"];
  const stdout = [...fields, "missing=ip_vs", "end=yes"].map((line) => `belt.${line}`).join("\n");
  const connect = async () => new ScriptedConnection([{ command: "PEEK=-n", answer: { stdout } }]);
  expect(await limitsOf(connect, new FakeClock(), signal)).toEqual([expect.stringContaining("no ip_vs")]);
});

it("tells nothing of a host that cannot be asked", async () => {
  const connect = () => Promise.reject(new Error("no route"));
  expect(await limitsOf(connect, new FakeClock(), signal)).toBeUndefined();
});
