import { afterAll, beforeAll, expect, it } from "vitest";
import { endingOf, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";

const managers = ["mg1", "mg2", "mg3"];
let rig: Rig;

beforeAll(async () => {
  rig = await openRig("cut-off", 'groups:\n  managers: { role: manager, machines: "mg[1:3]" }\n');
  expect(endingOf(await rig.up())).toBe("done");
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

/** The leader, as a manager lists it; `undefined` if it does not answer within a second. */
async function leaderBy(name: string): Promise<string | undefined> {
  const list = "timeout 1 docker node ls --format '{{.Hostname}} {{.ManagerStatus}}' || true";
  return /(\w+) Leader/.exec(await (await rig.machine(name)).script(list))?.[1];
}

it("does not believe a leader that was cut off and deposed, and still answers from its own store", async () => {
  const deposed = (await leaderBy("mg1")) ?? "mg1";
  const [other = ""] = managers.filter((name) => name !== deposed);
  const machine = await rig.machine(deposed);
  const rules = (how: string) =>
    machine.script(`for way in INPUT OUTPUT; do for port in sport dport; do
      iptables ${how} $way -p tcp --$port 2377 -j DROP; done; done`);
  // Its engine stands still until the others have a new leader, so that it has not stepped down by then.
  await machine.script("kill -STOP $(pidof dockerd)");
  await rules("-I");
  await until(
    async () => ![undefined, deposed].includes(await leaderBy(other)),
    () => "no new leader",
  );
  await (await rig.machine(other)).run("docker", "node", "update", "--availability", "pause", other);
  await machine.script("kill -CONT $(pidof dockerd)");
  expect(await leaderBy(deposed)).toBe(deposed);
  // The first finds it before it has noticed anything.
  for (let run = 0; run < 5; run += 1)
    expect((await rig.belt("status")).stdout).toMatch(new RegExp(`paused +1 +${other}`));
  await rules("-D");
  await until(
    async () => (await rig.belt("status")).code === 0,
    () => "the deposed leader does not return",
  );
});

it("counts the manager that runs just after the two others have lost their power, and rebuilds the swarm from it", async () => {
  const leader = await leaderBy("mg1");
  const [survivor = ""] = managers.filter((name) => name !== leader);
  const lost = managers.filter((name) => name !== survivor);
  for (const name of lost) await (await rig.machine(name)).kill();
  expect((await rig.belt("status")).stdout).toContain("quorum lost (1 of 3 managers answer");
  const ended = await rig.belt("recover", "--lost", lost.join(), "--steady", "0", "--yes", "--json");
  expect(endingOf(ended), ended.stderr).toBe("done");
  expect(await leaderBy(survivor)).toBe(survivor);
});
