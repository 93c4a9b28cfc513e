import { describe, expect, it } from "vitest";
import type { ClusterSpec, GroupRole, MachineSpec } from "../../../src/config/types.ts";
import { exposuresOf } from "../../../src/core/plan/exposure.ts";
import { aMachine, aMachineSpec, aSpec } from "../../support/world.ts";

const there = { publicAddress: "203.0.113.11", privateAddress: "10.0.0.11" };
const walled = new Set(["local"]);

function exposed(machine: Partial<MachineSpec>, change: Partial<ClusterSpec> = {}, way: object = there): string {
  const machines = new Map([["box1", aMachine("box1", { kind: "running" }, way)]]);
  const [first, ...more] = exposuresOf(aSpec([aMachineSpec("box1", machine)], change), machines, walled);
  expect(more).toEqual([]);
  return first?.what ?? "";
}

const swarm = aSpec([]).swarm;
const engine = aSpec([]).engine;

describe("without a firewall the world reaches", () => {
  it.each<[string, Partial<MachineSpec>, Partial<ClusterSpec>, object, string]>([
    [
      "a manager with one address",
      { role: "manager" },
      {},
      { publicAddress: "203.0.113.11", privateAddress: undefined },
      "open to anyone who reaches the host: 22,2376,7946/tcp, 4789,7946/udp, published container ports, 2377/tcp on managers",
    ],
    [
      "a worker, by each of its addresses what listens there",
      {},
      {},
      there,
      "open to anyone who reaches its public address: 22/tcp, 4789/udp, published container ports; or its private address: 2376,7946/tcp, 7946/udp",
    ],
    [
      "a worker that advertises its public address",
      {},
      { swarm: { ...swarm, advertise: "public" }, engine: { ...engine, api: "off" } },
      there,
      "open to anyone who reaches its public address: 22,7946/tcp, 4789,7946/udp, published container ports",
    ],
    [
      "an engine for operators, at its SSH port",
      { role: "none" },
      { engine: { ...engine, api: "operators" } },
      { ...there, port: 2222 },
      "open to anyone who reaches its public address: 2222,2376/tcp, published container ports",
    ],
    [
      "a bare host",
      { role: "bare" },
      {},
      there,
      "open to anyone who reaches its public address: 22/tcp, all other listening ports",
    ],
  ])("%s", (_, machine, change, way, expected) => {
    expect(exposed(machine, change, way)).toBe(expected);
  });

  const host = { address: "203.0.113.12", privateAddress: undefined, user: undefined, port: undefined };
  const reached = "open to anyone who reaches the host:";

  it("a host that is not taken yet, by what the file says of it", () => {
    const spec = aSpec([aMachineSpec("box2", { role: "none", host })], { engine: { ...engine, api: "off" } });
    expect(exposuresOf(spec, new Map(), walled)).toEqual([
      { name: "box2", what: `${reached} 22/tcp, published container ports, unless its own firewall closes them` },
    ]);
  });

  it.each<[string, GroupRole, boolean, readonly string[]]>([
    ["none", "manager", false, [expect.stringMatching(/: 22,2376,7946\/tcp, .* 2377\/tcp on managers$/)]],
    ["ufw or firewalld: containers' ports pass it", "manager", true, [`${reached} published container ports`]],
    ["ufw or firewalld, and no containers", "bare", true, []],
  ])("what the firewall lets in that a new host said it has: %s", (_, role, isFiltered, what) => {
    const spec = aSpec([aMachineSpec("box2", { role, host })]);
    const exposures = exposuresOf(spec, new Map(), walled, { filtered: new Map([["box2", isFiltered]]) });
    expect(exposures.map((one) => one.what)).toEqual(what);
  });

  it("a host that was adopted as a node, also if the file has a firewall", () => {
    const firewall = { operators: [], engineForMembers: false, engineForOperators: false, publish: [] };
    const given = { way: { address: "box1", user: undefined, port: undefined, jump: undefined }, hostname: "box1" };
    const linked = { ...there, given: { ...given, taken: false, node: "n1", jump: undefined } };
    expect(exposed({}, { firewall }, linked)).toContain("4789/udp");
    expect(exposed({}, { firewall }, { ...linked, given: { ...linked.given, taken: true } })).toBe("");
  });

  it("the port of overlay traffic that the swarm has, else the file's", () => {
    const of = (port: number) => expect.stringContaining(`22/tcp, ${port}/udp, published`);
    const spec = aSpec([aMachineSpec("box1")], { swarm: { ...swarm, dataPathPort: 7000 } });
    const machines = new Map([["box1", aMachine("box1", { kind: "running" }, there)]]);
    expect(exposuresOf(spec, machines, walled)).toEqual([{ name: "box1", what: of(7000) }]);
    expect(exposuresOf(spec, machines, walled, { swarm: { dataPathPort: 7789 } })).toEqual([
      { name: "box1", what: of(7789) },
    ]);
  });

  it("is told in the same words of hosts of the same kind, managers and workers alike", () => {
    const spec = aSpec([aMachineSpec("mg1", { role: "manager" }), aMachineSpec("node1")]);
    const at = (name: string, publicAddress: string) =>
      [name, aMachine(name, { kind: "running" }, { publicAddress, privateAddress: undefined })] as const;
    const all = exposuresOf(spec, new Map([at("mg1", "203.0.113.1"), at("node1", "203.0.113.2")]), walled);
    expect(all.map(({ name }) => name)).toEqual(["mg1", "node1"]);
    expect(new Set(all.map(({ what }) => what)).size).toBe(1);
  });

  it("nothing that beltkit could close on machines of other providers, and nothing that the file's firewall closes", () => {
    const machines = new Map([["box1", aMachine("box1")]]);
    const spec = aSpec([aMachineSpec("box1")]);
    expect(exposuresOf(spec, machines, new Set())).toEqual([]);
    const firewall = { operators: [], engineForOperators: false, engineForMembers: true, publish: [] };
    expect(exposuresOf({ ...spec, firewall }, machines, walled)).toEqual([]);
  });
});
