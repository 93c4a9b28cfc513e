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

it("evacuate lists all tasks only for its verdict: once before the drain", async () => {
  const calls: string[] = [];
  rig.fleet.onCall = (_, { path, body }) =>
    calls.push(body.includes('"Availability":"drain"') ? "drain" : decodeURIComponent(path));
  const { code, stderr } = await rig.belt("evacuate", "node1", "--yes");
  expect(code, stderr).toBe(0);
  const before = calls.slice(0, calls.indexOf("drain"));
  expect(before.filter((path) => path.includes("/tasks") && !/"(node|service)"/.test(path))).toHaveLength(1);
});
