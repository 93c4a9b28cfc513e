/** Operations whose thorough tests are long ones: here each does its work once, on a cluster where there is something to do or find. */
import { describe, expect, it, vi } from "vitest";
import { withAliases } from "../../src/compat/cluster.ts";
import { openBackup } from "../../src/ops/backup/open-backup.ts";
import { Secret } from "../../src/util/secret.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { memoryPlace } from "../support/sealed-backup.ts";
import { tokensOf, unlockKeyOf } from "../support/swarm/state.ts";
import { useOneStack } from "../support/world/one-stack.ts";
import { powerIn } from "../support/world/power.ts";
import type { WorldTraits } from "../support/world/provider.ts";
import { changeMachine } from "../support/world/swarm-copies.ts";

cheapPassphrases();

const { signal } = new AbortController();
const pair = groupsOf("mg1", "node1");
const swarmOf = (world: InWorld) => Object.values(world.world().swarms)[0];
const observe = (cluster) => cluster.observe({ swarm: true }, signal);

async function running(text = pair, traits: WorldTraits = {}) {
  const world = await openInWorld(text, traits);
  expect((await world.up()).kind).toBe("done");
  world.news();
  return world;
}

describe("the swarm's keys", () => {
  it("replaces both join tokens, and the next machine still joins", async () => {
    await using world = await running();
    const before = tokensOf(swarmOf(world));
    await world.with(({ rotation }) => rotation.tokens(signal));
    for (const role of ["worker", "manager"]) expect(tokensOf(swarmOf(world))[role]).not.toBe(before[role]);
    await world.describe(groupsOf("mg1", "node[1:2]"));
    await world.up();
    expect(world.news()).toContain("join node2");
  });

  it("shows and replaces the unlock key, and unlocks a manager with the new one", async () => {
    await using world = await running(`swarm: { autolock: true }\n${pair}`);
    const key = async (rotate) => (await world.with(({ nodes }) => nodes.unlockKey({ rotate }, signal))).reveal();
    const before = unlockKeyOf(swarmOf(world));
    expect(await key(false)).toBe(before);
    expect(await key(true)).toBe(unlockKeyOf(swarmOf(world)));
    expect(unlockKeyOf(swarmOf(world))).not.toBe(before);

    changeMachine(world.folder, "mg1", ({ local }) => ({ local: { ...local, state: "locked", isManager: false } }));
    expect(await world.with(({ nodes }) => nodes.unlock(["mg1"], signal))).toMatchObject({ kind: "done" });
    expect(world.world().machines["mg1"].local).toMatchObject({ state: "active" });
  });
});

describe("a backup", () => {
  async function backUp(world: InWorld) {
    const [place, passphrase] = [memoryPlace(), new Secret("correct horse battery")];
    await world.with(({ backups }) => backups.take({ place, readers: { passphrase }, acceptPause: true }, signal));
    return await openBackup([...place.files.values()].join(""), { passphrase });
  }

  it("is proven only if the throwaway engine finds its secrets", async () => {
    await using world = await running();
    world.change(() => ({ secrets: ["password", "token"] }));
    const backup = await backUp(world);
    const prove = () => world.with(({ backups }) => backups.prove(backup, signal));
    expect(await prove()).toMatchObject({ machine: "mg1", counts: { secrets: 2 } });
    changeMachine(world.folder, "mg1", () => ({ ownState: { secrets: [] } }));
    await expect(prove()).rejects.toMatchObject({ code: "swarm.damaged" });
    changeMachine(world.folder, "mg1", () => ({ isDiskFull: true }));
    expect(await prove()).toEqual({ untried: expect.stringContaining("300 MiB") });
  });

  it("passes the check for a restore once the manager is gone, and the check creates nothing", async () => {
    await using world = await running();
    const backup = await backUp(world);
    const check = () => world.with(({ backups }) => backups.checkRestore(backup, { again: "belt restore" }, signal));
    await expect(check()).rejects.toMatchObject({ code: "guard.quorum" });
    world.change(({ machines: { node1 } }) => ({ machines: { node1 } }));
    world.news();
    await check();
    expect(world.news()).toEqual([]);
  });
});

it("names the managers that a recovery gave up, once they are back with the old swarm", async () => {
  await using world = await running(groupsOf("mg[1:3]", "node1"), { hasPower: true });
  const [givenUp, old, { machines }] = [["mg1", "mg2"], swarmOf(world), world.world()];
  for (const name of givenUp) await powerIn(world.folder).stop(machines[name].machine, signal);
  await world.wait(60_000);
  await world.with((cluster) => cluster.recover({ givenUp, verifyMs: 60_000, steadyMs: 0 }, signal));
  const strays = () => world.with(async (cluster) => cluster.backups.strayManagers(await observe(cluster), signal));
  expect(await strays()).toEqual([]);
  world.change(({ swarms }) => ({ swarms: { old, ...swarms } }));
  for (const name of givenUp) changeMachine(world.folder, name, () => ({ ...machines[name], swarmId: "old" }));
  await world.wait(60_000);
  expect(await strays()).toMatchObject(givenUp.map((name) => ({ name, what: expect.stringContaining("old swarm") })));
});

describe("a stack", () => {
  const { world, stacks, deploy } = useOneStack();
  const release = (tag: number) => ({ web: { image: `localhost:1/app:${tag}` } });

  it("has its revisions in the overview, the newest first", async () => {
    for (const tag of [1, 2]) await deploy(release(tag));
    const revisions = await world().with(async (cluster) => cluster.overview.revisions(await observe(cluster), signal));
    expect(revisions).toMatchObject({ shop: [{ number: 2 }, { number: 1 }] });
  });

  it("is removed with its network and revisions, and another stack stays", async () => {
    await stacks().deploy(await stacks().write("blog", JSON.stringify({ services: release(1) })));
    const before = stacks().stored();
    await deploy(release(1));
    const remove = () => world().with((cluster) => cluster.stacks.remove("shop", {}, signal));
    expect(await remove()).toMatchObject({ kind: "done" });
    expect(stacks().stored()).toEqual(before);
    expect(await remove()).toMatchObject({ kind: "unchanged" });
  });
});

it("names the task that a rebalance would move, and moves none", async () => {
  await using world = await running();
  world.change(() => ({ tasks: [1, 2].map(() => ({ on: "node1", service: "web" })) }));
  const shifts = await world.with(({ nodes }) => nodes.shifts([], signal));
  expect(shifts).toMatchObject([{ service: "web", fromMachine: "node1", toMachine: "mg1" }]);
  expect(world.news()).toEqual([]);
});

it("warns of an even number of managers", async () => {
  await using world = await running(groupsOf("mg[1:2]", "node1"));
  const warnings = await world.with(async (one) => one.warnings(await observe(one), { measures: false }, signal));
  expect(warnings).toEqual([expect.stringContaining("2 managers tolerate no more failures than 1")]);
});

it("tells what a host's kernel lacks, and nothing of a host that does not answer", async () => {
  await using world = await running();
  world.change(() => ({ networks: { mg1: { missing: "vxlan" } } }));
  changeMachine(world.folder, "node1", () => ({ isSilent: true }));
  const limits = await world.with(async (cluster) =>
    Promise.all((await observe(cluster)).machines.map((view) => cluster.machines.limits(view, signal))),
  );
  expect(limits).toEqual([[expect.stringContaining("the kernel has no vxlan")], undefined]);
});

it("tells a missing and a changed firewall from an intact one", async () => {
  const text = `firewall: { operators: [192.0.2.1/32] }\n${groupsOf("mg1", "node[1:2]")}`;
  await using world = await running(text, { firewall: "provider" });
  const faults = await world.with(async (cluster) => {
    // Simulated hosts have no firewall, so the digests of their rules are scripted.
    const observed = { ...(await observe(cluster)), walled: new Set(["world"]) };
    for (const [name, loaded] of Object.entries({ mg1: "abc", node1: "", node2: "def" })) {
      const answer = { code: 0, stdout: `belt.loaded=${loaded}\nbelt.recorded=abc\n`, stderr: "" };
      vi.spyOn(await cluster.machines.connect(name, signal), "exec").mockResolvedValue(answer);
    }
    return await cluster.firewallFaults(observed, signal);
  });
  expect(faults).toEqual([
    { name: "node1", fault: "missing" },
    { name: "node2", fault: "changed" },
  ]);
});

it("reopens a cluster with its file as it is now, and with its deprecated methods", async () => {
  await using world = await running();
  await world.with(async (cluster) => {
    await world.describe(groupsOf("mg1", "node[1:2]"));
    await using again = await withAliases(cluster).reopen();
    expect(again.spec.machines.map(({ name }) => name)).toEqual(["mg1", "node1", "node2"]);
    expect(await again.activeNode(signal)).toBe("mg1");
  });
});
