import { readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { authorityFile } from "../../src/core/hosts/steps/paths.ts";
import { createAuthority } from "../../src/pki/create-authority.ts";
import { parseBundle } from "../../src/state/bundle.ts";
import { unseal } from "../../src/state/seal.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { Secret } from "../../src/util/secret.ts";
import { belt } from "../cli/fakes.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { accepting, groupsOf, openInWorld } from "../support/in-world.ts";

cheapPassphrases();
const { signal } = new AbortController();
const passphrase = new Secret("correct horse battery");

async function openCluster(more = "") {
  const world = await openInWorld("", { hasPower: true });
  await world.describe(`${more}${groupsOf("mg1", "node[1:2]")}`, "", "members");
  await world.up();
  const keyFile = (name) => path.join(world.folder, ".belt/sweep/keys", name);
  return Object.assign(world, {
    keyFile,
    key: (name) => readFile(keyFile(name), "utf8"),
    plan: (request) => world.with(({ rotation }) => rotation.plan(request, signal)),
    rotate: (request) => world.with(async ({ rotation }) => rotation.run(await rotation.plan(request, signal), signal)),
    power: (action, name) => world.with(({ machines }) => machines.power([name], { ...accepting, action }, signal)),
    findings: () => world.with(async ({ rotation }) => (await rotation.status(signal)).findings),
    changes: () => world.with(async (cluster) => (await cluster.plan({}, signal)).changes),
  });
}

describe("a machine that is off", () => {
  it("misses several rotations, and gets the current keys when it is started", async () => {
    await using cluster = await openCluster();
    await cluster.power("stop", "node2");
    for (const _ of [1, 2, 3])
      expect(await cluster.rotate({ keys: ["ssh", "ca"], now: true })).toMatchObject({
        kind: "partial",
        replaced: ["ssh", "ca"],
        next: "belt start node2",
      });
    expect(await cluster.findings()).toMatchObject([{ machines: ["node2"], fix: "belt start node2" }]);
    await cluster.power("start", "node2");
    const { authorizedKeys, files } = cluster.world().machines.node2;
    expect([authorizedKeys, atob(files[authorityFile])]).toEqual([
      [(await cluster.key("ssh.pub")).trim()],
      await cluster.key("ca.pem"),
    ]);
    expect(cluster.events.at(-1).event).toBe("finished");
    expect(await cluster.findings()).toEqual([]);
  });

  it("holds up only the swarm's CA, and a day later the same command replaces every key anew", async () => {
    await using cluster = await openCluster();
    await cluster.power("stop", "node2");
    await expect(cluster.plan({ keys: ["swarm-ca"] })).rejects.toThrow("while node2 is down");
    const all = { keys: "all", now: true };
    expect(await cluster.rotate(all)).toMatchObject({
      replaced: ["ssh", "ca", "tokens"],
      next: "belt rotate --all --now",
    });
    await cluster.power("start", "node2");
    await cluster.wait(60_000);
    const states = async () => (await cluster.plan(all)).steps.map(({ state }) => state);
    expect(await states()).toEqual(["done", "done", "due", "done", "skipped"]);
    await cluster.wait(86_400_000);
    expect(await states()).toEqual(["due", "due", "due", "due", "skipped"]);
  });
});

it("a machine that went back to a snapshot with the old key lets the owner in, and loses that key with the next change", async () => {
  await using cluster = await openCluster();
  const { authorizedKeys } = cluster.world().machines.node1;
  await cluster.rotate({ keys: ["ssh"] });
  cluster.change(({ machines }) => ({ machines: { ...machines, node1: { ...machines.node1, authorizedKeys } } }));
  await cluster.up();
  expect(cluster.world().machines.node1.authorizedKeys).toEqual([(await cluster.key("ssh.pub")).trim()]);
});

it("a new SSH key changes neither the key of volume backups nor what the plan sees, and new machines get it", async () => {
  await using cluster = await openCluster();
  const volumeKey = () => cluster.with(async ({ volumes }) => (await volumes.key()).reveal());
  const before = await volumeKey();
  await cluster.rotate({ keys: ["ssh"] });
  expect(await volumeKey()).toBe(before);
  await cluster.describe(groupsOf("mg1", "node[1:3]"), ", daemon: { debug: true }", "members");
  expect((await cluster.changes()).filter(({ action }) => action === "restart-engine")).toHaveLength(3);
  await cluster.up();
  expect(cluster.world().machines.node3.authorizedKeys).toEqual([(await cluster.key("ssh.pub")).trim()]);
});

it("a cluster that stays open follows a rotation by another command", async () => {
  await using cluster = await openCluster();
  await cluster.with(async ({ machines }) => {
    await machines.connect("node1", signal);
    await cluster.rotate({ keys: ["ssh"] });
    await expect(machines.connect("node2", signal)).resolves.toMatchObject({ name: "node2" });
  });
});

it("a new CA applies no other edit of the cluster file", async () => {
  await using cluster = await openCluster();
  await cluster.describe(groupsOf("mg1", "node[1:2]"), ", daemon: { debug: true }", "members");
  expect(await cluster.rotate({ keys: ["ca"], now: true })).toMatchObject({ kind: "done" });
  const reasons = (await cluster.changes()).map(({ reason }) => reason);
  expect(reasons).toHaveLength(3);
  expect(reasons.join()).not.toContain("certificate");
});

it("a CA whose key is lost is replaced only in one pass", async () => {
  await using cluster = await openCluster();
  await rm(cluster.keyFile("ca-key.pem"));
  await expect(cluster.plan({ keys: ["ca"] })).rejects.toMatchObject({
    hint: expect.stringContaining("belt rotate ca --revoke-now"),
  });
  expect(await cluster.rotate({ keys: ["ca"], now: true })).toMatchObject({ kind: "done", trustsOldCa: false });
  expect(await cluster.changes()).toEqual([]);
});

it("a CA whose certificate is missing is never made anew in passing, and its key is kept", async () => {
  await using cluster = await openCluster();
  const key = await cluster.key("ca-key.pem");
  await rm(cluster.keyFile("ca.pem"));
  const lost = { code: "state.lost", hint: expect.stringContaining("belt rotate ca --revoke-now") };
  await expect(cluster.with(({ access }) => access.clientCertificates(signal))).rejects.toMatchObject(lost);
  expect(await cluster.findings()).toMatchObject([{ what: expect.stringContaining("is missing") }]);
  await expect(cluster.up()).rejects.toMatchObject(lost);
  expect(await cluster.key("ca-key.pem")).toBe(key);
  expect(await cluster.rotate({ keys: ["ca"], now: true })).toMatchObject({ kind: "done" });
  expect([await cluster.findings(), await cluster.changes()]).toEqual([[], []]);
});

it("an expired CA issues nothing and restarts no engine, and names its rotation", async () => {
  await using cluster = await openCluster();
  const pem = await cluster.key("ca.pem");
  const old = createAuthority({ commonName: "old", clock: { now: () => 0 } });
  await writeFile(cluster.keyFile("ca.pem"), old.certificatePem);
  await writeFile(cluster.keyFile("ca-key.pem"), old.keyPem.reveal());
  await expect(cluster.with(({ access }) => access.clientCertificates(signal))).rejects.toMatchObject({
    message: expect.stringContaining("expired on 1979"),
    hint: "Replace it: belt rotate ca --revoke-now",
  });
  await cluster.up().catch(() => {});
  expect(atob(cluster.world().machines.node1.files[authorityFile])).toBe(pem);
  expect(await cluster.rotate({ keys: ["ca"], now: true })).toMatchObject({ kind: "done" });
});

it("up says so when it replaces a CA of which both files are gone", async () => {
  await using cluster = await openCluster();
  for (const name of ["ca.pem", "ca-key.pem"]) await rm(cluster.keyFile(name));
  expect((await cluster.up()).kind).toBe("done");
  expect(cluster.events).toContainEqual(
    expect.objectContaining({ message: expect.stringContaining("made a new one") }),
  );
});

it("a copy with a replaced CA neither puts it back nor creates machines with it", async () => {
  await using cluster = await openCluster();
  const old = await Promise.all(["ca.pem", "ca-key.pem"].map(async (name) => [name, await cluster.key(name)]));
  await cluster.rotate({ keys: ["ca"], now: true });
  const trusted = await cluster.key("ca.pem");
  await rm(cluster.keyFile("rotations.json"));
  for (const [name, text] of old) await writeFile(cluster.keyFile(name), text);
  expect((await cluster.up()).kind).toBe("unchanged");
  expect(atob(cluster.world().machines.node1.files[authorityFile])).toBe(trusted);
  await cluster.describe(groupsOf("mg1", "node[1:3]"), "", "members");
  await expect(cluster.up()).rejects.toMatchObject({
    code: "state.no-authority",
    hint: expect.stringContaining("belt export --with-ca"),
  });
});

it("exports keep the version that releases read until a key in them was replaced", async () => {
  await using cluster = await openCluster();
  const version = async () =>
    parseBundle(await unseal(await cluster.with((one) => one.export(passphrase)), passphrase)).version;
  await cluster.rotate({ keys: ["tokens"] });
  expect(await version()).toBe(2);
  await cluster.rotate({ keys: ["ssh"] });
  expect(await version()).toBe(4);
});

it("refuses an external CA that no swarm could use, before any change", async () => {
  await using cluster = await openCluster();
  const authority = createAuthority({ commonName: "outside", clock: systemClock });
  const { certificatePem, keyPem } = authority;
  const plan = (url, certificate) =>
    cluster.plan({ keys: ["swarm-ca"], swarmCa: { url, certificate, file: "ca.pem" } });
  await expect(plan("http://ca.example", certificatePem)).rejects.toThrow("https URL");
  await expect(plan("https://me:secret@ca.example", certificatePem)).rejects.toThrow("without a login");
  for (const text of ["", certificatePem + keyPem.reveal(), authority.issueClient("leaf").certificatePem])
    await expect(plan("https://ca.example", text)).rejects.toThrow("ca.pem is not a single root certificate");
});

it.each([
  ["rotate shh", "Did you mean ssh?"],
  ["rotate ssh --all", "no key can be named"],
  ["rotate swarm-ca --ca-cert ca.pem", "--external-ca"],
])("belt %s is a mistake of usage", async (line, text) => {
  expect(await belt(line.split(" "))).toMatchObject({ code: 2, stderr: expect.stringContaining(text) });
});
