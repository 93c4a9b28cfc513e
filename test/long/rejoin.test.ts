import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { endingOf, failuresOf, managersAndWorkers, openRig, type Rig, starts } from "../support/rig.ts";
import { createIdle, docker, loadIdleImage, nodeOf, untilRunning } from "../support/swarm-content.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { briefly, typed } from "../support/typed.ts";

let rig: Rig;

beforeAll(async () => {
  rig = await openRig("rejoin", managersAndWorkers(1));
  expect(endingOf(await rig.up())).toBe("done");
  await loadIdleImage(rig, ["node1"]);
  await docker(rig, "node", "update", "--label-add", "disk=ssd", "node1");
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

const leave = async () => (await rig.machine("node1")).run("docker", "swarm", "leave");
const settings = () => nodeOf(rig, "node1", "{{.Spec.Labels.disk}} {{.Spec.Availability}}");

it("gives a node that left by hand its labels, and names a service that is pinned to its old id", async () => {
  const old = await nodeOf(rig, "node1");
  await createIdle(rig, "by-label", "--constraint=node.labels.disk==ssd");
  await createIdle(rig, "by-id", `--constraint=node.id == ${old}`);
  await leave();
  const ended = await rig.up();
  expect.soft(await settings()).toBe("ssd active");
  expect(failuresOf(ended)).toEqual(["node1 verify swarm.unverified"]);
  await untilRunning(rig, "by-label");

  const again = (await rig.up()).events.find(({ event }) => event === "phase-failed");
  expect(again?.message).toContain(`by-id is pinned to ${old}`);
  await typed(rig, again.hint.slice(again.hint.indexOf("belt docker")));
  await untilRunning(rig, "by-id");
  expect(endingOf(await rig.up())).toBe("unchanged");
  await docker(rig, "service", "rm", "by-id", "by-label");
});

it("keeps them, and the availability, if up is killed while it labels the node", async () => {
  await docker(rig, "node", "update", "--availability", "pause", await nodeOf(rig, "node1"));
  await leave();
  const running = rig.start("up", "--yes", "--json");
  await running.event(starts("label", "node1"));
  running.kill();
  await running.ended;
  expect((await rig.up()).code).toBe(0);
  expect(await settings()).toBe("ssd pause");
  expect((await docker(rig, "node", "ls", "-q")).split("\n")).toHaveLength(2);
});

it.each(["swarm leave node1", "rm node1 --no-file"])(
  "keeps them after belt %s, which removes the old node",
  async (command) => {
    expect((await rig.belt(...command.split(" "), "--yes")).code).toBe(0);
    expect(endingOf(await rig.up())).toBe("done");
    expect(await settings()).toBe("ssd pause");
  },
);

it("gives them to a worker that a restore creates", async () => {
  await using space = await temporaryFolder();
  await writeFile(path.join(space.path, "passphrase"), "correct horse battery\n");
  const passphrase = ["--passphrase-file", path.join(space.path, "passphrase"), "--yes"];
  expect((await rig.belt("backup", "--to", space.path, ...passphrase)).code).toBe(0);
  expect((await rig.belt("rm", "mg1", "node1", "--no-file", "--yes")).code).toBe(0);
  expect((await rig.belt("restore", space.path, ...passphrase, ...briefly)).code).toBe(0);
  expect(await settings()).toBe("ssd pause");
});

it("does not give them to a later machine of a name that had left the cluster file", async () => {
  expect((await rig.belt("rm", "node1", "--yes")).code).toBe(0);
  await rig.describe(managersAndWorkers(1));
  expect(endingOf(await rig.up())).toBe("done");
  expect(await settings()).toBe("<no value> active");
});
