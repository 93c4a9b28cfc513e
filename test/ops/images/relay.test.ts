import { expect, it } from "vitest";
import { neededBy } from "../../../src/ops/images/relay.ts";
import { groupsOf, openInWorld } from "../../support/in-world.ts";

it("relays references and pushed names, and nothing that a registry gave", () => {
  const [old, current] = ["0", "1"].map((digit) => `localhost:1/api:${digit.repeat(16)}`);
  const services = [
    { image: "web:2", previous: "" },
    { image: current, previous: old },
    { image: `web:3@sha256:${"0".repeat(64)}`, previous: "web:2" },
    { image: "postgres:17", previous: "postgres:16" },
  ];
  expect(neededBy(services, new Set(["web", "unused"]))).toEqual([
    { name: old, path: "api", isPrevious: true },
    { name: current, path: "api", isPrevious: false },
    { name: "web:2", path: "web", isPrevious: false },
  ]);
});

it("asks nothing about services or images when machines join a swarm that never got a push", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node1"));
  await all.up();
  await all.describe(groupsOf("mg1", "node[1:3]"));
  const calls = [];
  all.watch((call) => calls.push(call));
  expect((await all.up()).kind).toBe("done");
  expect(calls.filter((call) => /POST \S*\/swarm\/join/.test(call))).toHaveLength(2);
  expect(calls.filter((call) => /\/images|\/services$/.test(call))).toEqual([]);
  expect(all.events.filter(({ phase }) => phase === "images")).toEqual([]);
});
