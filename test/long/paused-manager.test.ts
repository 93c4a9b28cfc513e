import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { openCluster } from "../../src/index.ts";
import { must, patiently } from "../support/database.ts";
import { openRig, type Rig, runShell } from "../support/rig.ts";
import { image, importImage } from "../support/watched-rig.ts";

let rig: Rig;
beforeAll(async () => {
  rig = await openRig("paused", 'groups:\n  managers: { role: manager, machines: "mg[1:3]" }\n');
  await must(rig, "up --yes");
});
afterAll(() => rig[Symbol.asyncDispose]());

async function pause(name, programs) {
  const machine = await rig.machine(name);
  await machine.script(`kill -STOP $(pidof ${programs})`);
  onTestFinished(async () => {
    await machine.script(`kill -CONT $(pidof ${programs})`);
    await expect.poll(async () => (await rig.belt("status")).code, patiently).toBe(0);
  });
}

it.each([
  ["dockerd sshd", "did not identify itself as SSH within 15 s"],
  ["dockerd", "the engine did not answer GET /_ping within"],
])("up goes on without a manager on which these are paused: %s", async (programs, cause) => {
  await pause("mg3", programs);
  const { code, stderr } = await rig.belt("up", "--yes");
  expect(code, stderr).toBe(3);
  expect(stderr).toContain(cause);
  expect(stderr).toContain("seen from a manager");
});

it("a watch of the tasks goes on while the leader is paused", async () => {
  const { signal } = new AbortController();
  await using cluster = await openCluster({ cwd: `${rig.state}/../..` });
  const listings = cluster.tasks.watch([], {}, signal)[Symbol.asyncIterator]();
  await listings.next();
  await pause("mg1", "dockerd");
  await expect.poll(async () => (await listings.next()).value.staleReason, patiently).toBeNull();
});

it("a manager that was removed while it was paused is named so, and the printed fix brings it back", async () => {
  const [mg1, mg3] = await Promise.all(["mg1", "mg3"].map(rig.machine));
  const { NodeID: id } = (await mg3.queryEngine("/info")).Swarm;
  await mg3.script("kill -STOP $(pidof dockerd)");
  const remove = () =>
    mg1.script(`docker node demote ${id}; docker node rm --force ${id}`).then(() => "removed", String);
  await expect.poll(remove, patiently).toBe("removed");
  await mg3.script("kill -CONT $(pidof dockerd)");
  const local = async () => (await mg3.queryEngine("/info")).Swarm;
  const stranded = { LocalNodeState: "active", ControlAvailable: true, Cluster: { ID: "" } };
  await expect.poll(local, { timeout: 60_000 }).toMatchObject(stranded);

  const { conditions } = JSON.parse((await rig.belt("status", "--check", "--json")).stdout);
  const found = conditions.find(({ what }) => what.includes("was removed from the swarm"));
  expect(found, JSON.stringify(conditions)).toBeDefined();
  const { code, output } = await runShell(`${rig.state}/../..`, found.fix, ["--yes"]);
  expect(code, output).toBe(0);
  await must(rig, "status --check");
});

describe("recover, with the engine of the only manager paused,", () => {
  const create = "docker service create -d --no-resolve-image --stop-grace-period 1s";
  /** Runs the service `once` and others, and takes away what they need to start again. */
  async function recoverAfter(others, running) {
    await using alone = await openRig("paused-alone", "groups:\n  managers: { role: manager, machines: mg1 }\n");
    await must(alone, "up --yes");
    const mg1 = await alone.machine("mg1");
    await mg1.script(`${importImage}; mkdir /srv/once
${create} --name once --mount type=bind,src=/srv/once,dst=/once ${image} /bin/sleep 1d
${others}
for name in once ${running}; do until docker service ps $name | grep -q 'Running  *Running'; do sleep 0.5; done; done
sleep 11
rmdir /srv/once; kill -STOP $(pidof dockerd)`);
    const { code, stderr } = await alone.belt("recover", "--yes", "--verify", "40s", "--steady", "0");
    expect(code, stderr).toBe(3);
    return stderr;
  }

  it("fails for the services that ran, and cannot start anew", async () => {
    const stderr = await recoverAfter(
      `${create} --name loops --mount type=bind,src=/srv,dst=/srv --mount type=bind,src=/bin/sh,dst=/bin/sh \\
  --restart-delay 1s ${image} /bin/sh -c 'test -e /srv/once && exec sleep 1d; sleep 3; exit 1'
${create} --name fine ${image} /bin/sleep 1d
${create} --name never --constraint node.role==worker ${image} /bin/sleep 1d`,
      "loops fine",
    );
    expect(stderr).toContain("once ran before, but runs no task now");
    expect(stderr).toMatch(/loops ran before, but .*non-zero exit \(1\)/);
    expect(stderr).not.toMatch(/(never|fine) ran before/);
  });

  // Nothing else keeps it waiting until the swarm has learnt of the old task's end.
  it("fails for such a service alone", async () => {
    expect(await recoverAfter("", "")).toContain("once ran before, but runs no task now");
  });
});

it("restart fails for the service that ran under a worker's paused engine, and cannot start anew", async () => {
  const groups =
    "groups:\n  managers: { role: manager, machines: mg1 }\n  workers: { role: worker, machines: node1 }\n";
  await using pair = await openRig("paused-worker", groups);
  await must(pair, "up --yes");
  const [mg1, node1] = [await pair.machine("mg1"), await pair.machine("node1")];
  await node1.script(`${importImage}; mkdir /srv/once`);
  await mg1.script(`docker service create -d --no-resolve-image --name once --constraint node.role==worker \\
  --stop-grace-period 1s --mount type=bind,src=/srv/once,dst=/once ${image} /bin/sleep 1d
until docker service ps once | grep -q 'Running  *Running'; do sleep 0.5; done`);
  await node1.script("rmdir /srv/once; kill -STOP $(pidof dockerd); sleep 36");
  await mg1.script("until docker node ls | grep -q Down; do sleep 0.5; done");
  const { code, stderr } = await pair.belt("restart", "node1", "--yes");
  expect(code, stderr).not.toBe(0);
  expect(stderr).toContain("after belt restart changed node1, once runs 0 of 1 tasks");
});
