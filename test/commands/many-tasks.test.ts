import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { openFleetRig } from "../support/fleet/rig.ts";

let rig: Awaited<ReturnType<typeof openFleetRig>>;

beforeAll(async () => {
  rig = await openFleetRig(9);
  expect((await rig.belt("up", "--yes")).code).toBe(0);
  rig.fleet.deploy(12);
}, 60_000);

beforeEach(() => {
  rig.fleet.onCall = () => {};
});

afterAll(() => rig?.[Symbol.asyncDispose]());

it("a simulated fleet remembers five tasks of each slot, of which one runs", async () => {
  const listed = async (...flags: string[]) => JSON.parse((await rig.belt("ps", "--json", ...flags)).stdout).tasks;
  expect((await listed()).map(({ state }) => state)).toEqual(Array(12).fill("running"));
  expect(await listed("--all")).toHaveLength(60);
});
