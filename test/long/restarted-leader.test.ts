import { connect } from "node:net";
import { afterAll, beforeAll, expect, it } from "vitest";
import { openEngine } from "../../src/swarm/api/client.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { forAll } from "../../src/util/async/concurrency.ts";
import { must, patiently } from "../support/database.ts";
import { openRig, type Rig } from "../support/rig.ts";

const { signal } = new AbortController();
const names = ["mg1", "mg2", "mg3"];
const lastOnes = `/configs?filters=${encodeURIComponent('{"label":["last"]}')}`;

let rig: Rig;
beforeAll(async () => {
  rig = await openRig("replay", 'groups:\n  managers: { role: manager, machines: "mg[1:3]" }\n');
  await must(rig, "up --yes");
  const mg1 = await rig.machine("mg1");
  const create = (Name, Labels) => mg1.queryEngine("/configs/create", { Name, Labels, Data: "eA==" });
  // A log that takes a while to replay.
  await forAll([...Array(3000).keys()], (index) => create(`filler${index}`, {}));
  await create("last", { last: "" });
});
afterAll(() => rig[Symbol.asyncDispose]());

/** The leader and a follower, once all managers are back. */
async function roles() {
  const mg1 = await rig.machine("mg1");
  let nodes = [];
  const reachable = async () => {
    nodes = await mg1.queryEngine("/nodes");
    const isLed = nodes.some(({ ManagerStatus }) => ManagerStatus.Leader);
    return isLed && nodes.filter(({ ManagerStatus }) => ManagerStatus.Reachability === "reachable").length;
  };
  await expect.poll(reachable, patiently).toBe(3);
  const leader = nodes.find(({ ManagerStatus }) => ManagerStatus.Leader).Description.Hostname;
  return await Promise.all([leader, names.find((name) => name !== leader)].map((name) => rig.machine(name)));
}

it("takes none of the past lists that a follower gives while its leader restarts", async () => {
  const lengths = { plain: [], checked: [] };
  // An election may come before the leader is back.
  for (let round = 0; round < 8 && !lengths.plain.includes(0); round += 1) {
    const [leader, follower] = await roles();
    const socket = await follower.pathOf("/run/docker.sock");
    await using engine = openEngine({ name: "follower", dial: async () => connect(socket), clock: systemClock });
    await engine.nodes.list(signal);
    let isBack = false;
    const keepReading = async (into, read) => {
      while (!isBack) into.push((await read().catch(() => ({}))).length);
    };
    const readers = [
      keepReading(lengths.plain, () => follower.queryEngine(lastOnes)),
      keepReading(lengths.checked, () => engine.configs.list("last", signal)),
    ];
    await leader
      .script("kill -KILL $(pidof dockerd); systemctl reset-failed docker; systemctl restart docker")
      .then(roles)
      .finally(() => {
        isBack = true;
      });
    await Promise.all(readers);
  }
  expect(lengths.plain).toContain(0);
  expect(lengths.checked).toContain(1);
  expect(lengths.checked).not.toContain(0);
});
