import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { groupsOf } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { powerIn } from "../support/world/power.ts";
import { changeWorld, readWorld } from "../support/world/state.ts";

cheapPassphrases();

const file = `version: 1\nname: shop\nprovider: world\nengine: { install: never, api: "off" }\n${groupsOf("mg[1:3]", "node[1:2]")}`;

/** A cluster that is up, and a way to run a command on it that tells how much virtual time that took. */
async function openUp() {
  const folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  await writeFile(path.join(folder.path, "cluster.yml"), file);
  const clock = new JumpingClock(Date.now());
  const run = async (line) => {
    const from = clock.elapsed();
    const times = [];
    const onOutput = () => times.push(clock.elapsed() - from);
    const setting = { clock, traits: { hasPower: true }, env: { BELT_PASSPHRASE: "correct horse battery" }, onOutput };
    const ended = await runInProcess(folder.path, line.split(" "), setting);
    const tookMs = clock.elapsed() - from;
    const silenceMs = Math.max(...[...times, tookMs].map((at, index) => at - (times[index - 1] ?? 0)));
    return { ...ended, tookMs, firstMs: times[0], silenceMs };
  };
  expect(await run("up --yes")).toMatchObject({ code: 0 });
  const change = (name, to) =>
    changeWorld(folder.path, ({ machines }) => ({ machines: { ...machines, [name]: { ...machines[name], ...to } } }));
  const lose = async (how, ...names) => {
    changeWorld(folder.path, () => ({ hasJustLostLeader: true }));
    for (const name of names) {
      const { [name]: lost, ...others } = readWorld(folder.path).machines;
      if (how === "gone") changeWorld(folder.path, () => ({ machines: others }));
      else if (how === "off") await powerIn(folder.path).stop(lost.machine);
      else change(name, { isSilent: true, isEngineOff: true });
    }
  };
  return { ...folder, run, change, lose, wait: (ms) => clock.sleep(ms, new AbortController().signal) };
}

it("rm does not wait for a machine that is off", async () => {
  await using cluster = await openUp();
  expect(await cluster.run("stop node1")).toMatchObject({ code: 0 });
  const { code, output, tookMs } = await cluster.run("rm node1 --yes --no-file --allow-data-loss");
  expect(code, output).toBe(0);
  expect(tookMs).toBeLessThan(60_000);
});

it("rm does not wait for a machine that left the swarm a moment ago", async () => {
  await using cluster = await openUp();
  cluster.change("node2", { local: undefined, swarmId: undefined });
  const { code, output, tookMs } = await cluster.run("rm node2 --yes --no-file");
  expect(code, output).toBe(0);
  expect(tookMs).toBeLessThan(60_000);
});

it.each(["off", "gone"])("status counts the manager that runs, within 3 s, while two are %s", async (how) => {
  await using cluster = await openUp();
  await cluster.lose(how, "mg1", "mg2");
  const { code, output, firstMs } = await cluster.run("status");
  expect([code, output]).toEqual([6, expect.stringMatching(/^swarm: quorum lost \(1 of 3 managers answer/)]);
  expect(firstMs).toBeLessThan(3000);
});

it("status does not call a quorum lost at once because managers that run are late", async () => {
  await using cluster = await openUp();
  await cluster.lose("silent", "mg1", "mg2");
  const { output, firstMs } = await cluster.run("status");
  expect(output).toMatch(/^So far, no leader on mg3, and no answer from mg\[1:2\].*quorum lost \(1 of 3 managers/s);
  expect(firstMs).toBeLessThan(3000);
});

it("status says within 3 s what it knows if no manager answers, and asks again before it concludes", async () => {
  await using cluster = await openUp();
  await cluster.lose("silent", "mg1", "mg2", "mg3");
  const { output, firstMs } = await cluster.run("status");
  expect(output).toMatch(/^So far, no answer from mg\[1:3\]; asking again.*active +5.*swarm: no manager answers/s);
  expect(firstMs).toBeLessThan(3000);
});

it("status does not wait for a worker that is silent", async () => {
  await using cluster = await openUp();
  await cluster.lose("silent", "node1");
  await cluster.wait(60_000);
  const { output, tookMs } = await cluster.run("status");
  expect(output).toContain("4 of 5 nodes ready (not node1)");
  expect(tookMs).toBeLessThan(3000);
});

it("recover asks the survivor nothing that waits for its dead leader", async () => {
  await using cluster = await openUp();
  await cluster.lose("gone", "mg1", "mg2");
  const { code, output, firstMs } = await cluster.run("recover --yes --steady 0");
  expect([code, output]).toEqual([0, expect.stringContaining("was rebuilt and works")]);
  expect(firstMs).toBeLessThan(1000);
});

it("restore does not wait until the swarm calls down the managers that are gone", async () => {
  await using cluster = await openUp();
  expect(await cluster.run("backup --to b.age --skip-proof --yes")).toMatchObject({ code: 0 });
  await cluster.lose("gone", "mg1", "mg2", "mg3");
  changeWorld(cluster.path, () => ({ hasJustLostLeader: false }));
  const { code, output } = await cluster.run("restore b.age --yes --steady 0");
  expect([code, output]).toEqual([0, expect.not.stringContaining("waiting to remove a node")]);
  expect(readWorld(cluster.path).looks["run a container"]).toBe(1);
});

it.each([
  "recover --yes",
  "recover --yes --json",
  "recover --dry-run",
  "up --yes",
  "restart node1 --yes",
  "ssh mg1 -- true",
])("%s is never silent for over 10 s while managers hang", async (line) => {
  await using cluster = await openUp();
  await cluster.lose("silent", "mg1", "mg2");
  const { output, tookMs, silenceMs } = await cluster.run(line);
  expect(tookMs).toBeGreaterThan(15_000);
  expect(silenceMs, output).toBeLessThanOrEqual(10_000);
});
