import { stat } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { expectEngine } from "../support/expect-engine.ts";
import { endingOf, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { briefly, typed } from "../support/typed.ts";

const groups = 'groups:\n  managers: { role: manager, machines: "mg[1:3]" }\n';
let rig: Rig;

beforeAll(async () => {
  rig = await openRig("locked", groups);
  expect(endingOf(await rig.up())).toBe("done");
  await expectEngine(rig);
  await rig.describe(`swarm: { autolock: true }\n${groups}`);
  expect(endingOf(await rig.up())).toBe("done");
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

async function belt(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await rig.belt(...words);
  expect([code, stderr]).toEqual([0, stderr]);
  return stdout;
}

/** Restarts an engine behind belt's back, however often that was done in the last minute. */
async function restartEngine(name: string): Promise<void> {
  await (await rig.machine(name)).script("systemctl reset-failed docker\nsystemctl restart docker");
}

/** What the engine of a manager says of its swarm. */
async function stateOf(name: string): Promise<string> {
  return (await (await rig.machine(name)).run("docker", "info", "-f", "{{.Swarm.LocalNodeState}}")).trim();
}

it("unlocks the managers that belt restarts, also all of them at once, and after the key was replaced", async () => {
  expect((await stat(path.join(rig.state, "keys", "unlock-key"))).mode & 0o777).toBe(0o600);
  await belt("restart", "mg2", "--yes");
  expect(await stateOf("mg2")).toBe("active");
  const key = await typed(rig, "belt swarm unlock-key");
  await typed(rig, "belt swarm unlock-key rotate");
  expect(await typed(rig, "belt swarm unlock-key")).not.toBe(key);
  await belt("stop", "mg[1:3]", "--yes");
  await belt("start", "mg[1:3]");
  expect(await Promise.all(["mg1", "mg2", "mg3"].map(stateOf))).toEqual(["active", "active", "active"]);
});

it("tells of a manager that others restarted, and unlocks it", async () => {
  await restartEngine("mg3");
  expect(await stateOf("mg3")).toBe("locked");
  expect(await typed(rig, "belt swarm unlock")).toContain("Unlocked");
  await until(
    async () => (await stateOf("mg3")) === "active",
    () => "mg3 stays locked",
  );
});

/** How many managers have a vote and are reached, as one of them lists them. */
async function votersBy(name: string): Promise<number> {
  const statuses = await (await rig.machine(name)).run("docker", "node", "ls", "--format", "{{.ManagerStatus}}");
  return (statuses.match(/Leader|Reachable/g) ?? []).length;
}

it("joins a locked manager again that belt removed while it was off", async () => {
  await belt("stop", "mg3", "--yes");
  await belt("swarm", "leave", "mg3", "--yes");
  const up = await rig.up();
  expect(endingOf(up), up.stdout + up.stderr).toBe("done");
  expect(await votersBy("mg1")).toBe(3);
});

it("starts a host's own containers again after a restart that no plan showed, and names those that are gone", async () => {
  await belt("stop", "mg3", "--yes");
  await belt("swarm", "leave", "mg3", "--yes");
  await rig.belt("start", "mg3", "--yes");
  await using folder = await temporaryFolder();
  await belt("--host", "mg3", "docker", "import", await busyboxTar(folder.path), "localhost:1/box:1");
  const host = await rig.machine("mg3");
  await host.script(`for options in '--name kept' '--rm --name gone'; do
  docker run -d --stop-timeout 1 $options localhost:1/box:1 /bin/busybox sleep 7777
done`);
  const { code, stdout, stderr } = await rig.belt("up", "--yes");
  expect(code, stdout + stderr).toBe(0);
  expect(stdout + stderr).toMatch(/restart with it: gone, kept.*could not start these containers again: gone\n/s);
  expect((await host.run("docker", "ps", "--format", "{{.Names}}")).trim()).toBe("kept");
  expect(await votersBy("mg1")).toBe(3);
  await host.run("docker", "rm", "--force", "kept");
});

it("advises what frees a manager that was removed by hand, and then unlocked", async () => {
  await restartEngine("mg3");
  await (await rig.machine("mg1")).script(
    "for try in $(seq 60); do docker node demote mg3 && docker node rm --force mg3 && exit; sleep 1; done; exit 1",
  );
  expect((await rig.belt("swarm", "unlock", "mg3")).code).not.toBe(0);
  const { stdout, stderr } = await rig.belt("status");
  const [advice] = /belt ssh mg3 .* && belt up/.exec(stdout + stderr) ?? expect.fail(stdout + stderr);
  for (const command of advice.split(" && ")) await belt("--yes", ...command.split(" ").slice(1));
  expect(await votersBy("mg1")).toBe(3);
});

it("recovers managers that all restarted at once, and then from the last one, itself locked", async () => {
  const key = await typed(rig, "belt swarm unlock-key");
  await Promise.all(["mg1", "mg2", "mg3"].map(restartEngine));
  await typed(rig, "belt recover", {}, briefly);
  await expect.poll(() => votersBy("mg1")).toBe(3);

  for (const name of ["mg1", "mg2"]) await (await rig.machine(name)).kill();
  await restartEngine("mg3");
  await typed(rig, "belt recover --lost 'mg[1:2]'", {}, briefly);
  await expect.poll(() => votersBy("mg3")).toBe(1);
  await typed(rig, "belt rm NAME --no-file --allow-data-loss", { NAME: "mg1" });
  await typed(rig, "belt up");
  await expect.poll(() => votersBy("mg3")).toBe(3);
  expect(await typed(rig, "belt swarm unlock-key")).toBe(key);
});
