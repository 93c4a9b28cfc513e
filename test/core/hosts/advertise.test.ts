import { expect, it } from "vitest";
import { advertiseAddress } from "../../../src/core/hosts/advertise.ts";
import type { HostFacts } from "../../../src/core/hosts/inspect/facts.ts";
import type { Machine } from "../../../src/providers/provider.ts";
import { aMachine } from "../../support/world.ts";

const facts = { addresses: [{ interface: "eth0", address: "10.0.0.22" }], swarmState: true } as unknown as HostFacts;

it("says how to go on if an existing host no longer has the private address of the file", () => {
  const given = { taken: true } as unknown as NonNullable<Machine["given"]>;
  const moved = aMachine("node2", { kind: "running" }, { privateAddress: "10.0.0.12", given });
  expect(() => advertiseAddress("private", moved, facts)).toThrow(
    expect.objectContaining({
      message: "node2 no longer has the address 10.0.0.12 (found: eth0 10.0.0.22)",
      hint: "Correct its privateAddress in the cluster file, then run the same command again.",
    }),
  );
});

it.for([
  ["public", "10.0.0.22", "remove swarm.advertise: public"],
  ["private", "203.0.113.5", "remove its privateAddress"],
])("says that the %s address of a new host behind NAT cannot be advertised", ([advertise, privateAddress, way]) => {
  const given = { taken: true };
  const host = aMachine("node2", { kind: "running" }, { publicAddress: "203.0.113.5", privateAddress, given });
  expect(() => advertiseAddress(advertise, host, { ...facts, swarmState: false })).toThrow(
    expect.objectContaining({
      message: expect.stringMatching(/cannot advertise 203.0.113.5.*cannot join nodes through NAT/),
      hint: expect.stringMatching(new RegExp(`${way}.*WireGuard`)),
    }),
  );
});

it.for([true, false])("names the addresses to choose from for a host behind a tunnel (a node: %s)", (swarmState) => {
  const host = aMachine("node2", { kind: "running" }, { privateAddress: "127.0.0.1", given: { taken: true } });
  const others = [
    { interface: "docker0", address: "172.17.0.1" },
    { interface: "eth0", address: "fe80::1" },
    { interface: "wg0", address: "10.9.0.2" },
  ];
  expect(() =>
    advertiseAddress("private", host, { ...facts, addresses: [...facts.addresses, ...others], swarmState }),
  ).toThrow(
    expect.objectContaining({
      hint: expect.stringMatching(
        /^In the cluster file, give node2 an address .*: privateAddress: 10.0.0.22 \(eth0\), or privateAddress: 10.9.0.2 \(wg0\)$/,
      ),
    }),
  );
});
