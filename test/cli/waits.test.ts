import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { groupsOf } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { powerIn } from "../support/world/power.ts";
import { changeWorld, readWorld } from "../support/world/state.ts";

const file = `version: 1\nname: shop\nprovider: world\nengine: { install: never, api: "off" }\n${groupsOf("mg[1:3]", "node[1:2]")}`;

/** A cluster that is up, and a way to run a command on it that tells how much virtual time that took. */
async function openUp() {
  const folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  await writeFile(path.join(folder.path, "cluster.yml"), file);
  const clock = new JumpingClock(Date.now());
  const run = async (line) => {
    const from = clock.elapsed();
    const ended = await runInProcess(folder.path, line.split(" "), { clock, traits: { hasPower: true } });
    return { ...ended, tookMs: clock.elapsed() - from };
  };
  expect(await run("up --yes")).toMatchObject({ code: 0 });
  const change = (name, to) =>
    changeWorld(folder.path, ({ machines }) => ({ machines: { ...machines, [name]: { ...machines[name], ...to } } }));
  return { ...folder, run, change, wait: (ms) => clock.sleep(ms, new AbortController().signal) };
}

it("rm does not wait for a machine that is off", async () => {
  await using cluster = await openUp();
  expect(await cluster.run("stop node1")).toMatchObject({ code: 0 });
  const { code, output, tookMs } = await cluster.run("rm node1 --yes --no-file --move-local-volumes");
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

it("status does not wait for a majority that is lost", async () => {
  await using cluster = await openUp();
  for (const name of ["mg2", "mg3"]) await powerIn(cluster.path).stop(readWorld(cluster.path).machines[name].machine);
  await cluster.wait(60_000);
  const { code, output, tookMs } = await cluster.run("status");
  expect([code, output]).toEqual([6, expect.stringContaining("quorum lost")]);
  expect(tookMs).toBeLessThan(20_000);
});
