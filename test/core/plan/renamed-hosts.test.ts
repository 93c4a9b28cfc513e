import { expect, it } from "vitest";
import { renamedHost } from "../../../src/core/plan/renamed-hosts.ts";
import { aMachine, aMachineSpec, aSpec } from "../../support/world.ts";

const way = { address: "203.0.113.12", user: undefined, port: undefined, jump: undefined };
const given = { way, taken: true, node: undefined, hostname: way.address, jump: undefined };
const machine = aMachine("node1", { kind: "running" }, { given });
const view = { name: "node1", group: "workers", role: undefined, provider: "ssh", machine, node: undefined };
const observed = { machines: [view], nodes: [], swarmError: undefined };
const at = (name: string, address: string) =>
  aMachineSpec(name, { provider: "ssh", host: { ...way, address, privateAddress: undefined } });

it("says how to give a host another name", () => {
  expect(renamedHost(aSpec([at("node11", way.address)]), observed)).toMatchObject({
    message: "node11 (203.0.113.12) is already node1 in this cluster",
    hint: "To rename it, release it first: belt rm node1, then belt up",
  });
});

it.each([
  ["another host", [at("node11", "203.0.113.13")]],
  ["a second name, which the host itself refuses", [at("node1", way.address), at("node11", way.address)]],
])("leaves %s alone", (_, machines) => {
  expect(renamedHost(aSpec(machines), observed)).toBeUndefined();
});
