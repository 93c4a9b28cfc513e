import { expect, it } from "vitest";
import { headStart } from "../../../src/core/machines/create-machines.ts";
import { FakeClock } from "../../support/clock.ts";

const { signal } = new AbortController();
const host = { address: "192.0.2.1", privateAddress: undefined, user: undefined, port: undefined };
const manager = { role: "manager", host } as const;
const worker = { role: "worker", host } as const;

it("holds up the workers of a new swarm once, whatever becomes of the managers", async () => {
  const clock = new FakeClock();
  const turnOf = headStart({ desired: [manager, worker], hasSwarm: false }, clock, signal);
  const begun: string[] = [];
  for (const one of [worker, manager]) void turnOf?.([one]).then(() => begun.push(one.role));
  await clock.advance(399);
  expect(begun).toEqual(["manager"]);
  await clock.advance(1);
  expect(begun).toEqual(["manager", "worker"]);
  await turnOf?.([worker]);
  expect(clock.slept).toEqual([400]);
});

it.each([
  ["the swarm exists", [manager, worker], true],
  ["no manager is new", [worker], false],
  ["a provider makes the machines", [{ role: "manager" }, { role: "worker" }], false],
] as const)("holds up nobody if %s", (_, desired, hasSwarm) => {
  expect(headStart({ desired, hasSwarm }, new FakeClock(), signal)).toBeUndefined();
});
