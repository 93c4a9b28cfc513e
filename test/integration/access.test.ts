import { spawnSync } from "node:child_process";
import { readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { openCluster } from "../../src/api/open.ts";
import { editKeys, readKeys } from "../../src/ops/access/authorized-keys.ts";
import { generateKeyPair } from "../../src/ssh/keys.ts";
import { endingOf, managersAndWorkers, openRig, type Rig, startBelt } from "../support/rig.ts";
import { queryEngine, refused } from "../support/rotation.ts";
import { temporaryFolder } from "../support/temporary.ts";

const env = { BELT_PASSPHRASE: "correct horse battery" };
const { signal } = new AbortController();

/** An operator with a folder of his own, in which he took up what he was given. */
async function operator(file: string, ...words: readonly string[]) {
  const folder = await temporaryFolder();
  const belt = (...argv: readonly string[]) => startBelt(folder.path, argv, { env }).ended;
  const own = path.join(folder.path, ".belt");
  await startBelt(folder.path, ["import", file, ...words], { env: { ...env, BELT_HOME: own } }).ended.then((run) =>
    expect(run).toMatchObject({ code: 0 }),
  );
  return { belt, own, [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose]() };
}

async function addressOf(rig: Rig, name: string): Promise<string> {
  return (await rig.list()).find((machine) => machine.name === name)?.privateAddress ?? "";
}

it("an operator's own key and certificate open the cluster until they are taken back", async () => {
  await using rig = await openRig("access-own", managersAndWorkers(1));
  expect(endingOf(await rig.up())).toBe("done");
  const folder = path.dirname(path.dirname(rig.state));
  const here = (...argv: readonly string[]) => startBelt(folder, argv, { env }).ended;
  const file = path.join(folder, "anna.age");
  expect(await here("access", "add", "anna", file)).toMatchObject({ code: 0 });
  await using anna = await operator(file);
  const state = path.join(anna.own, "access-own");

  // Her own key, and none that makes machines or that others log in with.
  expect(await readFile(path.join(state, "keys/ssh"), "utf8")).not.toBe(
    await readFile(path.join(rig.state, "keys/ssh"), "utf8"),
  );
  await expect(readFile(path.join(state, "keys/ca-key.pem"))).rejects.toMatchObject({ code: "ENOENT" });
  expect(await anna.belt("ssh", "node1", "--", "hostname")).toMatchObject({ code: 0, stdout: "node1" });
  expect((await anna.belt("env", "mg1")).stdout).toContain(path.join(state, "keys/client"));
  const manager = await addressOf(rig, "mg1");
  expect(await queryEngine(manager, path.join(state, "keys/client"))).toBe(200);

  // What she changes is in the journal under her name; machines she cannot make.
  expect(await anna.belt("swarm", "drain", "node1", "--yes")).toMatchObject({ code: 0 });
  expect((await anna.belt("inspect", "--journal")).stdout).toMatch(/belt swarm drain, by anna on /);
  expect(endingOf(await anna.belt("up", "--yes", "--json"))).toBe("unchanged");
  const more = await anna.belt("scale", "workers=2", "--yes");
  expect(more).toMatchObject({ code: 1, stderr: expect.stringContaining("belt export --with-ca") });
  expect(await rig.list()).toHaveLength(2);

  // A machine that comes later lets her in, too.
  expect(endingOf(await here("scale", "workers=2", "--yes", "--json"))).toBe("done");
  expect(await anna.belt("ssh", "node2", "--", "hostname")).toMatchObject({ code: 0, stdout: "node2" });
  const listed = JSON.parse((await here("access", "ls", "--json")).stdout);
  expect(listed.operators).toMatchObject([{ name: "anna" }]);
  expect(endingOf(await rig.up())).toBe("unchanged");

  // One machine is off when her access ends: it loses the key with the next up.
  expect((await here("stop", "node2")).code).toBe(0);
  const ended = await here("access", "rm", "anna");
  expect(ended).toMatchObject({ code: 3, stderr: expect.stringContaining("client certificate of anna works until") });
  expect(await anna.belt("ssh", "node1", "--", "true")).toMatchObject({ code: 255 });
  expect(endingOf(await rig.up())).toBe("done");
  expect(await anna.belt("ssh", "node2", "--", "true")).toMatchObject({ code: 255 });
  expect(
    await here("ssh", "mg1,node[1:2]", "--", "grep -c belt-access:anna .ssh/authorized_keys || true"),
  ).toMatchObject({
    stdout: expect.stringMatching(/^(\w+: +0\n?){3}$/),
  });

  // Her certificate is good until the cluster has another authority, as the command said.
  expect(await queryEngine(manager, path.join(state, "keys/client"))).toBe(200);
  for (const name of ["ca.pem", "ca-key.pem"]) await rm(path.join(rig.state, "keys", name));
  expect(endingOf(await rig.up())).toBe("done");
  expect(await queryEngine(manager, path.join(state, "keys/client"), false)).toMatch(refused);
});

it("access to a key that somebody has already ends by itself", async () => {
  await using rig = await openRig("access-end", "groups:\n  workers: { role: bare, machines: box1 }\n");
  expect(endingOf(await rig.up())).toBe("done");
  const folder = path.dirname(path.dirname(rig.state));
  const pair = generateKeyPair("ben@home");
  const key = path.join(folder, "id");
  await writeFile(key, pair.privateKey.reveal(), { mode: 0o600 });
  await writeFile(`${key}.pub`, `${pair.publicKey}\n`);
  const file = path.join(folder, "ben.age");
  const words = ["access", "add", "ben", file, "--key", `${key}.pub`, "--days", "1"];
  expect(await startBelt(folder, words, { env }).ended).toMatchObject({ code: 0 });
  await using ben = await operator(file, "--key", key);
  expect(await ben.belt("ssh", "box1", "--", "hostname")).toMatchObject({ code: 0, stdout: "box1" });
  await using cluster = await openCluster({ cwd: folder, name: "access-end" });
  const [access] = await cluster.access.list();
  if (!access) throw new Error("nobody has access");
  const over = { ...access, until: new Date(Date.now() - 1000).toISOString() };
  const connection = await cluster.machines.connect("box1", signal);
  const drop = (await readKeys(connection, signal)).grants.map(({ line }) => line);
  await editKeys(connection, { drop, write: [over] }, signal);
  expect(await ben.belt("ssh", "box1", "--", "hostname")).toMatchObject({ code: 255 });
});

it("an edit of ssh.authorizedKeys changes whom sshd lets in", async () => {
  const pairs = [generateKeyPair("first"), generateKeyPair("second")];
  const groups = "groups:\n  workers: { role: bare, machines: box1 }\n";
  await using rig = await openRig("access-file", `ssh: { authorizedKeys: ["${pairs[0].publicKey}"] }\n${groups}`);
  const folder = path.dirname(path.dirname(rig.state));
  const logsIn = async ({ privateKey }, index) => {
    const key = path.join(folder, `id${index}`);
    await writeFile(key, privateKey.reveal(), { mode: 0o600 });
    const options = [
      "BatchMode=yes",
      "IdentitiesOnly=yes",
      "HostKeyAlias=box1",
      `UserKnownHostsFile=${rig.state}/known_hosts`,
    ];
    const argv = [
      "-F",
      "/dev/null",
      "-i",
      key,
      ...options.map((one) => `-o${one}`),
      `root@${await addressOf(rig, "box1")}`,
      "true",
    ];
    return spawnSync("ssh", argv).status === 0;
  };
  expect(endingOf(await rig.up())).toBe("done");
  expect(await Promise.all(pairs.map(logsIn))).toEqual([true, false]);
  const file = path.join(folder, "cluster.yml");
  await writeFile(file, (await readFile(file, "utf8")).replace(pairs[0].publicKey, pairs[1].publicKey));
  expect(endingOf(await rig.up())).toBe("done");
  expect(await Promise.all(pairs.map(logsIn))).toEqual([false, true]);
  expect(endingOf(await rig.up())).toBe("unchanged");
});
