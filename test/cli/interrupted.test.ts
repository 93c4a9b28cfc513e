import { cpSync, existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { createInterrupts } from "../../src/cli/host/interrupts.ts";
import { takeLock } from "../../src/state/lock/folder-lock.ts";
import { testDependencies } from "../support/dependencies.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { changeWorld, saveWorld } from "../support/world/state.ts";

const text = `version: 1
name: shop
provider: world
engine: { install: never, api: "off" }
groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, machines: "node[1:3]" }
`;

/** A cluster that is up, and a command line on it that Ctrl-C ends at the first call to the world that begins like this. */
async function interrupted(line: string, at: string, then = "status") {
  await using folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  await writeFile(path.join(folder.path, "cluster.yml"), text);
  const clock = new JumpingClock(Date.now());
  const run = (words: string, more = {}) => runInProcess(folder.path, words.split(" "), { clock, ...more });
  expect(await run("up --yes")).toMatchObject({ code: 0 });
  const interrupts = createInterrupts({ say: () => {}, exit: () => {} });
  const calls: string[] = [];
  const watch = (moment: string, call: string): void => {
    calls.push(call);
    if (moment === "before" && call.startsWith(at) && !interrupts.signal.aborted) interrupts.receive("SIGINT");
  };
  const ended = await run(line, { interrupts, watch });
  expect(ended.code, `${ended.output}\n${calls.join("\n")}`).toBe(130);
  return await run(then);
}

it("belt status names an interrupted command with its arguments", async () => {
  const { output } = await interrupted("scale workers=1 --force --yes", "POST /swarm/leave");
  expect(output).toContain("To resume it: belt scale workers=1 --force\n");
});

it("belt status after an interrupted down names down, and mends nothing", async () => {
  const { output } = await interrupted("down shop --yes", "remove mg1");
  expect(output).toMatch(
    /^STATUS .*\nmissing .*\n`belt down` run by .* has not removed everything\. To resume it: belt down shop\n$/,
  );
});

it.each([
  ["create 1gb extra --yes", "To resume it: belt create 1gb extra"],
  ["up --allow-remove --yes", "To resume it: belt up --allow-remove"],
  ["up --set COUNT=2 --yes", "Run the same command again"], // its value may be a secret
])("belt status after a kill before anything was changed names the command as typed: %s", async (line, how) => {
  await using folder = await temporaryFolder();
  await using copy = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  const hosts = `version: 1\nname: shop\nprovider: world\ngroups:\n  hosts: { role: bare, machines: "node[1:\${COUNT:-1}]" }\n`;
  await writeFile(path.join(folder.path, "cluster.yml"), hosts);
  const clock = new JumpingClock(Date.now());
  expect(await runInProcess(folder.path, ["up", "--yes"], { clock })).toMatchObject({ code: 0 });
  await writeFile(path.join(folder.path, "cluster.yml"), hosts.replace(":-1", ":-3")); // so that `up` has a call to make
  // What is on the disk at the first call under the lock is all that a kill there leaves.
  const watch = (): void => {
    if (!existsSync(path.join(folder.path, ".belt/shop/lock")) || existsSync(path.join(copy.path, ".belt"))) return;
    saveWorld(folder.path);
    cpSync(folder.path, copy.path, { recursive: true });
  };
  expect(await runInProcess(folder.path, line.split(" "), { clock, watch })).toMatchObject({ code: 0 });
  const { output } = await runInProcess(copy.path, ["status"], { clock });
  expect(output).toContain(` was interrupted. ${how}\n`);
});

it.each([1, 2, 3])(
  "belt status while another operator's down has removed %i of 3 managers says so, and mends nothing",
  async (gone) => {
    await using folder = await temporaryFolder();
    await mkdir(path.join(folder.path, ".belt"));
    await writeFile(path.join(folder.path, "cluster.yml"), text.replace("mg1", '"mg[1:3]"'));
    const clock = new JumpingClock(Date.now());
    const run = (words: string) => runInProcess(folder.path, words.split(" "), { clock });
    expect(await run("up --yes")).toMatchObject({ code: 0 });
    const claim = { command: "belt down", after: 1 };
    const deps = testDependencies(folder.path, { clock });
    await using _lock = await takeLock(path.join(folder.path, ".belt/shop/lock"), claim, deps);
    changeWorld(folder.path, ({ machines }) => ({
      machines: Object.fromEntries(
        Object.entries(machines).filter(([name]) => !(name.startsWith("mg") && Number(name.slice(2)) <= gone)),
      ),
    }));
    const { output } = await run("status");
    expect(output).toMatch(/^STATUS /);
    expect(output).toMatch(/\n`belt down` run by tester on operator is taking the cluster down\.\n$/);
    expect(output).not.toContain("recover");
    expect(JSON.parse((await run("status --json")).output)).toMatchObject({
      takenDownBy: { user: "tester", host: "operator" },
    });
  },
);
