import { expect, it, vi } from "vitest";
import { shareReads } from "../../src/core/observe/shared-reads.ts";
import { belt, libraryOf } from "../cli/fakes.ts";
import { accepting, groupsOf, openInWorld } from "../support/in-world.ts";
import { changeMachine } from "../support/world/swarm-copies.ts";

const { signal } = new AbortController();
const groups = groupsOf("mg1", "node[1:2]");
const tools = { outdated: ["curl"], restartsNothing: true };

async function open(hosts, text = groups, traits = {}) {
  const world = await openInWorld(text, traits);
  await world.up();
  world.news();
  for (const [name, fields] of Object.entries(hosts)) changeMachine(world.folder, name, () => fields);
  return world;
}
const run = (world, ...words) => world.with((cluster) => belt(words, { library: libraryOf(cluster) }));
const upgrade = (world, names, options = {}) =>
  world.with((cluster) => cluster.machines.upgrade(names, { ...accepting, what: "hosts", ...options }, signal));

it("status and doctor warn of due reboots, --check passes, and the fix ends the warning", async () => {
  await using world = await open({ mg1: { awaitsReboot: true }, node2: { awaitsReboot: true } });
  const calls = [];
  world.watch((call) => call.startsWith("exec ") && calls.push(call));
  expect(await run(world, "status")).toMatchObject({ code: 0, stderr: expect.stringContaining("due on mg1: ") });
  expect(calls.splice(0)).toEqual(["exec mg1"]);
  const { code, stderr } = await run(world, "status", "--check");
  expect([code, stderr]).toEqual([0, expect.stringContaining("a reboot is due on mg1,node2: ")]);
  expect(calls.toSorted()).toEqual(["exec mg1", "exec mg1", "exec node1", "exec node2"]);
  const examined = await world.with(async (one) => one.examine(await one.observe({ swarm: true }, signal), signal));
  expect(examined).toContainEqual(expect.objectContaining({ code: "host.reboot-due", kind: "warning" }));
  await run(world, .../reboot is due.* Next: belt (.*)/.exec(stderr)[1].split(" "), "--yes");
  expect((await run(world, "status", "--check")).stderr).not.toContain("reboot");
});

it("a report learns of a worker's due reboot from the check of its firewall", async () => {
  await using world = await open({}, `firewall: { operators: [192.0.2.1/32] }\n${groups}`, { firewall: "provider" });
  await world.with(async (cluster) => {
    const observed = { ...(await cluster.observe({ swarm: true }, signal)), walled: new Set(["world"]) };
    const exec = vi.spyOn(await cluster.machines.connect("node1", signal), "exec");
    exec.mockResolvedValue({ code: 0, stdout: "belt.reboot=yes\n", stderr: "" });
    shareReads(observed);
    const [found] = await Promise.all([cluster.health(observed, {}, signal), cluster.firewallFaults(observed, signal)]);
    expect(found).toMatchObject([{ code: "host.reboot-due", machines: ["node1"] }]);
    expect(exec.mock.calls).toMatchObject([[expect.anything(), { stdin: expect.stringContaining("reboot-required") }]]);
  });
});

it("upgrade hosts drains only the nodes that are not known to need no restart", async () => {
  await using world = await open({
    mg1: tools,
    node1: { outdated: ["curl"] },
    node2: { ...tools, awaitsReboot: true },
  });
  expect((await run(world, "upgrade", "hosts", "--dry-run")).stderr).toMatch(
    /node1 .* 1 package\n.*node2 .* 1 package, reboot\n.*mg1 .* 1 package, keeps its tasks\n/,
  );
  expect(await upgrade(world, ["mg1", "node1", "node2"], { acceptNoSpare: false })).toMatchObject({ kind: "done" });
  expect(world.news()).toEqual([
    ...["node1", "node2"].flatMap((name) => ["drain", "upgrade", "activate"].map((step) => `${step} ${name}`)),
    "upgrade mg1",
  ]);
});

it("a node that kept its tasks is not rebooted, even if it asks for that afterwards", async () => {
  await using world = await open({ node1: { ...tools, outdated: ["linux-image-amd64"] } });
  await upgrade(world, ["node1"]);
  expect(world.news()).toEqual(["upgrade node1"]);
  expect(JSON.stringify(world.events)).toContain("reboot it: belt upgrade hosts node1");
});

it("a node that an interrupted command left drained is restored, also if its upgrades restart nothing", async () => {
  await using world = await open({});
  const stop = new AbortController();
  world.watch(() => world.world().ledger.includes("drain node1") && stop.abort());
  await world
    .with((one) => one.machines.upgrade(["node1"], { ...accepting, what: "hosts" }, stop.signal))
    .catch(() => {});
  expect(world.news()).toEqual(["drain node1"]);
  changeMachine(world.folder, "node1", () => tools);
  await upgrade(world, ["node1"]);
  expect(world.news().slice(-2)).toEqual(["upgrade node1", "activate node1"]);
});

it("upgrades without a drain stop when the window closes", async () => {
  await using world = await open({ node1: tools, node2: tools });
  const at = (minutes) => new Date(world.world().nowMs + minutes * 60_000).toISOString().slice(11, 16);
  await world.describe(`rollout: { window: "${at(-60)}-${at(2)}" }\n${groups}`);
  world.change(() => ({ tasks: [{ on: "node1", service: "web" }] }));
  await expect(upgrade(world, ["node1", "node2"], { holdMs: 180_000 })).rejects.toThrow("paused after node1");
});
