import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { contentOf } from "../support/clouds/openstack/subject.ts";
import { openRealOpenStack, realOffer, reasonAgainstRealOpenStack } from "../support/real-openstack.ts";
import { temporaryFolder } from "../support/temporary.ts";

const program = path.resolve(import.meta.dirname, "../support/clouds/openstack/mortal-belt.ts");
const { image, flavor, externalNetwork } = realOffer;
const file = `version: 1
name: mortal
provider: openstack
openstack: ${JSON.stringify({ image, size: flavor, externalNetwork, addresses: { managers: "reserved" } })}
firewall: { operators: [203.0.113.7/32], publish: [{ ports: [5432], from: any, groups: [db] }] }
groups:
  managers: { role: manager, machines: mg1 }
  db: { role: bare, machines: db1, disks: { data: { size: 1, mount: /srv/data } } }
`;
const up = ["up", "--yes"];
const down = ["down", "mortal", "--yes"];

/** A folder with that file, and belt as a process in it. */
async function openCluster() {
  const api = await openRealOpenStack();
  const before = await contentOf(api);
  const folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  await writeFile(path.join(folder.path, "cluster.yml"), file);
  /** Runs a command, which is killed at that change if it makes so many. */
  const belt = async (words, killedAt = 0) => {
    const options = { cwd: folder.path, stdio: ["ignore", "ignore", "pipe", "pipe"] };
    const child = spawn(process.execPath, [program, String(killedAt), ...words], options);
    const [[code], stderr, calls] = await Promise.all([once(child, "exit"), text(child.stderr), text(child.stdio[3])]);
    return { code, stderr, calls: calls.split("\n").slice(0, -1) };
  };
  /** The kinds of what the project has more than before, a word for each item. */
  const added = async () => {
    const old = [...before];
    const isNew = (line) => !old.includes(line) || !old.splice(old.indexOf(line), 1);
    return (await contentOf(api)).filter(isNew).map((line) => line.split(" ")[0]);
  };
  const removeDisk = async () => {
    if ((await added()).includes("volume"))
      expect(await belt(["disk", "rm", "db1/data", "--yes"])).toMatchObject({ code: 0 });
  };
  return {
    belt,
    added,
    removeDisk,
    [Symbol.asyncDispose]: async () => {
      if ((await added()).length > 0) await belt(down).then(removeDisk);
      await folder[Symbol.asyncDispose]();
    },
  };
}

/** Types a command again and again, and kills it at its first change. Resolves with the changes, and the run that had none left. */
async function stepThrough({ belt }, words) {
  const calls = [];
  for (let runs = 0; runs < 40; runs += 1) {
    const run = await belt(words, 1);
    if (run.code !== null) return { calls, last: run };
    calls.push(...run.calls);
  }
  throw new Error(`belt ${words[0]} makes no progress: ${calls}`);
}

const reason = reasonAgainstRealOpenStack();
const timeout = 60 * 60_000;

test("on a real OpenStack, up and down that are killed at every change make no twin and leave nothing", {
  timeout,
}, async ({ skip }) => {
  if (reason) skip(reason);
  await using cluster = await openCluster();
  const making = await stepThrough(cluster, up);
  // No engine can be installed where nothing boots, so the manager ends there.
  expect(making.last.stderr).toMatch(/mg1: failed at (?!create)/);
  expect(making.last.stderr).not.toContain("db1: failed");
  // Neutron adds ports of its own, as many as its drivers need.
  expect((await cluster.added()).filter((kind) => kind !== "port")).toEqual([
    ...["floatingip", "floatingip", "network", "router", "security_group", "security_group"],
    ...["server", "server", "server_group", "subnet", "volume"],
  ]);
  expect((await contentOf(await openRealOpenStack())).filter((line) => line.startsWith("port mortal/"))).toHaveLength(
    2,
  );
  const ending = await stepThrough(cluster, down);
  expect(ending.last.code, ending.last.stderr).toBe(0);
  expect(await cluster.added()).toEqual(["volume"]);
  await cluster.removeDisk();
  expect(await cluster.added()).toEqual([]);
  process.stdout.write(`killed at:\n  ${[...making.calls, ...ending.calls].join("\n  ")}\n`);
});

test("on a real OpenStack, down leaves nothing of an up that was killed at any change", { timeout }, async ({
  skip,
}) => {
  if (reason) skip(reason);
  let kills = 0;
  for (let isKilled = true; isKilled; kills += Number(isKilled)) {
    await using cluster = await openCluster();
    const { code, calls } = await cluster.belt(up, kills + 1);
    isKilled = code === null;
    const ended = await cluster.belt(down);
    expect(ended.code, `after ${calls.at(-1)}: ${ended.stderr}`).toBe(0);
    await cluster.removeDisk();
    expect(await cluster.added(), `after ${calls.at(-1)}`).toEqual([]);
  }
  expect(kills).toBeGreaterThan(15);
  process.stdout.write(`down after ${kills} different kills\n`);
});
