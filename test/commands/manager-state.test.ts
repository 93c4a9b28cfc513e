import { expect, it } from "vitest";
import type { Cluster } from "../../src/api/types.ts";
import type { Outcome } from "../../src/state/result.ts";
import { Secret } from "../../src/util/secret.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { memoryPlace } from "../support/sealed-backup.ts";
import type { WorldMachine } from "../support/world/state.ts";
import { changeMachine } from "../support/world/swarm-copies.ts";

cheapPassphrases();

const signal = new AbortController().signal;
const fault = { ownState: { fault: "irreparable WAL error" } };
const empty = { ownState: { secrets: [] } };

/** Three managers, of which mg1 leads, and two secrets. */
async function swarmWith(changes: Record<string, Partial<WorldMachine>>): Promise<InWorld> {
  const world = await openInWorld(groupsOf("mg[1:3]", "node1"), { hasPower: true, resizeRestarts: true });
  await world.up();
  world.change(() => ({ secrets: ["key", "token"] }));
  for (const [name, change] of Object.entries(changes)) changeMachine(world.folder, name, () => change);
  world.news();
  return world;
}

function backUp(world: InWorld, place = memoryPlace(), skipProof = false) {
  const options = { place, readers: { passphrase: new Secret("hunter2 hunter2") }, acceptPause: true, skipProof };
  return world.with((cluster) => cluster.backups.take(options, signal));
}

const damages = (world: InWorld) =>
  world.with(async (cluster) =>
    cluster.backups.damagedManagers(await cluster.observe({ swarm: true }, signal), signal),
  );

it("a backup passes over managers that lack something or do not load, and names them", async () => {
  await using world = await swarmWith({ mg2: empty, mg3: fault });
  const { machine, proof, skipped } = await backUp(world);
  expect([machine, proof.counts.secrets]).toEqual(["mg1", 2]);
  expect(skipped.map(({ what }) => what).toSorted()).toEqual([
    "the swarm's state on mg2 lacks 2 secrets",
    "the swarm's state on mg3 does not load (irreparable WAL error)",
  ]);
});

it("nothing is stored if no manager passes", async () => {
  await using world = await swarmWith({ mg1: fault, mg2: empty, mg3: fault });
  const place = memoryPlace();
  await expect(backUp(world, place)).rejects.toMatchObject({ code: "swarm.damaged" });
  expect([...place.files.keys()]).toEqual([]);
});

it("without room for an engine, a backup is stored only if the proof is waived", async () => {
  const full = { isDiskFull: true };
  await using world = await swarmWith({ mg1: full, mg2: full, mg3: full });
  await expect(backUp(world)).rejects.toMatchObject({ hint: expect.stringContaining("--skip-proof") });
  expect(await backUp(world, memoryPlace(), true)).not.toHaveProperty("proof");
});

it("what only a follower has is not called its damage: it may be the last copy", async () => {
  await using world = await swarmWith({ mg2: { ownState: { secrets: ["key", "token", "old"] } } });
  expect(await damages(world)).toMatchObject([
    {
      name: "mg2",
      what: expect.stringContaining("1 secret that the leader lacks"),
      fix: expect.stringContaining("keep mg2"),
    },
  ]);
});

it("starts no engine where the snapshots agree, and accepts another snapshot with the same state", async () => {
  await using world = await swarmWith({});
  const calls = [];
  world.watch((call) => calls.push(call));
  expect(await damages(world)).toEqual([]);
  expect(calls.filter((call) => call.startsWith("exec "))).toHaveLength(3);
  changeMachine(world.folder, "mg2", () => ({ ownState: { secrets: ["key", "token"] } }));
  expect(await damages(world)).toEqual([]);
});

const leaderGoes: Record<string, (cluster: Cluster) => Promise<Outcome>> = {
  demote: (cluster) => cluster.nodes.change(["mg1"], { ...accepting, change: { kind: "demote" } }, signal),
  leave: (cluster) => cluster.nodes.change(["mg1"], { ...accepting, change: { kind: "leave" } }, signal),
  rm: (cluster) => cluster.machines.remove(["mg1"], accepting, signal),
  stop: (cluster) => cluster.machines.power(["mg1"], { ...accepting, action: "stop" }, signal),
  restart: (cluster) => cluster.machines.restart(["mg1"], accepting, signal),
  "restart of all": (cluster) =>
    cluster.machines.restart(
      cluster.spec.machines.map(({ name }) => name),
      accepting,
      signal,
    ),
  resize: (cluster) => cluster.machines.resize(["mg1"], { ...accepting, size: "2gb" }, signal),
  upgrade: (cluster) => cluster.machines.upgrade(["mg1"], { ...accepting, what: "engine", holdMs: 0 }, signal),
};

it.for(Object.keys(leaderGoes))("%s leaves the leader alone while a follower is damaged", async (command) => {
  await using world = await swarmWith({ mg3: empty });
  const error = await world.with(leaderGoes[command]).then(
    ({ failures }) => failures[0]?.error,
    (thrown) => thrown,
  );
  expect(error).toMatchObject({ code: "swarm.damaged", hint: expect.stringContaining("belt swarm demote mg3") });
  expect(world.news().filter((entry) => !/^(update|pause|drain|activate) /.test(entry))).toEqual([]);
});

it("new settings do not restart the leader's engine while a follower is damaged", async () => {
  await using world = await swarmWith({ mg3: empty });
  await world.describe(groupsOf("mg[1:3]", "node1"), ", daemon: { debug: true }");
  const { failures } = await world.up();
  expect(failures.map(({ machine, error }) => [machine, error.code])).toContainEqual(["mg1", "swarm.damaged"]);
  expect(world.news()).not.toContain("restart mg1");
});

it("a damaged follower can be demoted", async () => {
  await using world = await swarmWith({ mg3: empty });
  const change = { ...accepting, change: { kind: "demote" } } as const;
  expect((await world.with((cluster) => cluster.nodes.change(["mg3"], change, signal))).kind).toBe("done");
});

it("recover does not start from a survivor whose state does not load", async () => {
  await using world = await openInWorld(groupsOf("mg[1:5]", "node1"), { hasPower: true });
  await world.up();
  changeMachine(world.folder, "mg4", () => fault);
  world.change(({ machines: { mg4, mg5, node1 } }) => ({ machines: { mg4, mg5, node1 } }));
  await world.wait(60_000);
  const { steps, lost } = await world.with((cluster) => cluster.planRecovery([], signal));
  expect(steps.find(({ action }) => action === "lead").name).toBe("mg5");
  expect(lost).toContain("mg4 cannot use its swarm state: it does not load (irreparable WAL error)");
});
