import { expect, it } from "vitest";
import { hostsFile as hostsFileWith } from "../../src/api/hosts.ts";
import type { HostsFrom } from "../../src/api/workspace.ts";
import { testDependencies } from "../support/dependencies.ts";

const hostsFile = (from: HostsFrom) => hostsFileWith(from, testDependencies("/"));

async function managersOf(words: readonly string[], managers?: HostsFrom["managers"]): Promise<readonly string[]> {
  const { text } = await hostsFile({ name: "shop", hosts: words, input: undefined, managers, jump: undefined });
  const [, group = ""] = /managers:([\s\S]*?)(?:workers:|$)/.exec(text) ?? [];
  return [...group.matchAll(/^ {6}([\w-]+):/gm)].map(([, name = ""]) => name);
}

it.each<[string, readonly string[], readonly string[]]>([
  ["mg", ["mg[1:3]=10.0.0.[1:3]", "node1=10.0.0.4"], ["mg1", "mg2", "mg3"]],
  ["mgr, wherever it stands", ["a=10.0.0.1", "mgr-1=10.0.0.2"], ["mgr-1"]],
  ["manager", ["shop-manager1=10.0.0.1", "b=10.0.0.2"], ["shop-manager1"]],
  ["master, as SSH calls the host", ["box1", "ops@master1.example"], ["master1"]],
])("belt init makes managers of hosts whose names say %s", async (_, words, managers) => {
  expect(await managersOf(words)).toEqual(managers);
});

it.each([
  [["box1", "box2", "box3"], ["box1"]],
  [["box1", "box2", "box3", "box4"], ["box1"]],
  [
    ["box1", "mgx2", "db-master", "box4", "box5"],
    ["box1", "mgx2", "db-master"],
  ],
])("belt init makes the first hosts managers if no name says which: %j", async (hosts, managers) => {
  expect(await managersOf(hosts)).toEqual(managers);
  expect(await managersOf(hosts, hosts.slice(-1))).toEqual(hosts.slice(-1));
});

it("belt init says which managers it chose by their order, and only then", async () => {
  const from = { name: "shop", hosts: ["box[1:5]"], input: undefined, jump: undefined };
  expect((await hostsFile({ ...from, managers: undefined })).understood).toEqual([
    "Managers, by the order of the hosts: box[1:3]. To choose others: --managers NAMES",
  ]);
  expect((await hostsFile({ ...from, managers: 3 })).understood).toEqual([]);
});

it("belt init has as many managers as were asked for, whatever the names say", async () => {
  expect(await managersOf(["mg[1:3]=10.0.0.[1:3]"], 1)).toEqual(["mg1"]);
});

it.each([
  ["words", { hosts: ["mg1=10.0.0.1", "mg2=10.0.0.2", "a=10.0.0.3"], input: undefined }, []],
  [
    "a list",
    { hosts: [], input: { text: "mg1=10.0.0.1\nmg2=10.0.0.2\na=10.0.0.3\n" } },
    ["Found 2 managers and 1 worker."],
  ],
])("belt init says that an even number of managers helps nothing: %s", async (_, from, found) => {
  const { understood } = await hostsFile({ name: "shop", managers: undefined, jump: undefined, ...from });
  expect(understood).toEqual([...found, expect.stringMatching(/^2 managers tolerate no more failures than 1/)]);
});

it("belt init takes a non-manager for a worker, and says when roles overrule --managers", async () => {
  const input = { text: "name,ip,role\na,10.0.0.1,manager\nb,10.0.0.2,non-manager\n" };
  const { understood } = await hostsFile({ name: "shop", input, managers: ["b"] });
  expect(understood).toEqual([
    "Found 1 manager and 1 worker.",
    expect.stringMatching(/^The managers are a: --managers/),
  ]);
});
