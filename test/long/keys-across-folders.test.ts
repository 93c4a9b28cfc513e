import { execFileSync } from "node:child_process";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { authorityFile } from "../../src/core/hosts/steps/paths.ts";
import { buildUserData } from "../../src/providers/cloud/user-data.ts";
import { generateKeyPair } from "../../src/ssh/keys.ts";
import { readRotations, writeRotations } from "../../src/state/keys/rotations.ts";
import { BeltError } from "../../src/util/errors.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { groupsOf } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { worldProvider } from "../support/world/provider.ts";
import { changeWorld, readWorld } from "../support/world/state.ts";
import { changeMachine } from "../support/world/swarm-copies.ts";

cheapPassphrases();
const passphrase = "correct horse battery staple";
let root: string;
let clock: JumpingClock;
/** The scripts of the last command, as `NAME TITLE`. */
let sent: string[];

const at = (...names: string[]) => path.join(root, ...names);
const keysOf = (who: string) => ({ keys: at(who, ".belt/shop/keys") });
const key = (who: string, name: string) => readFile(path.join(keysOf(who).keys, name), "utf8");
const hostOf = (name: string) => readWorld(root).machines[name];
const setMachine = (name, fields) =>
  changeMachine(root, name, ({ machine }) => ({ machine: { ...machine, ...fields } }));
const plain = (line: string) => line.split(" ", 2).join(" ");
const wait = (ms: number) => clock.sleep(ms, new AbortController().signal);

/** A cloud: host keys go into the user data, and it does not list them. */
const cloud = (list) => async () => {
  const plugin = worldProvider(root, { hasPower: true }, { now: () => clock.now() });
  const open = async (context) => {
    const provider = await plugin.open(context);
    const create = async (requests, signal) => {
      const outcomes = await provider.create(requests, signal);
      for (const { name } of requests) setMachine(name, { createdAt: new Date(clock.now()).toISOString() });
      return outcomes;
    };
    const listed = async (...words) => (await provider.list(...words)).map((one) => ({ ...one, hostKey: undefined }));
    return { ...provider, create, list: list ?? listed };
  };
  return { ...plugin, hostKeys: "call", open };
};

/** Hosts that replace their key. `isCut` ends a machine's connection for good, given the scripts that it has run. */
const hosts = (isCut) => (connect) => async (target) => {
  const { name } = target;
  const connection = await connect(target);
  const said = (stdout: string) => ({ code: 0, stdout, stderr: "" });
  const exec = async (argv, options) => {
    const title = /^# beltkit: (.*)/.exec(options.stdin)?.[1];
    if (
      isCut(
        name,
        sent.filter((line) => line.startsWith(name)),
      )
    )
      throw new BeltError("ssh.closed", "cut off");
    sent.push(`${name} ${title}`);
    switch (title) {
      case "make a host key":
        changeMachine(root, name, ({ next }) => ({ next: next ?? plain(generateKeyPair("").publicKey) }));
        return said(`belt.key=${hostOf(name).next}\n`);
      case "put its host key in place":
        setMachine(name, { hostKey: hostOf(name).next });
        return said(`belt.served=${hostOf(name).next}\n`);
      case "read the proof of its host key":
        return said(`belt.hostProof=${hostOf(name).proof ?? ""}\nbelt.keyLine=${hostOf(name).machine.hostKey}\n`);
      case "give the watcher the new keys": {
        const input = `set -e\n${/^printf %s .*(?=^rm -rf keys)/ms.exec(options.stdin)[0].replace(/^systemctl .*/m, "")}`;
        return said(execFileSync("sh", { input, cwd: at("watcher/.belt/shop"), encoding: "utf8" }));
      }
      default:
        return await connection.exec(argv, options);
    }
  };
  return { ...connection, hostKey: plain(connection.hostKey), exec };
};

async function belt(who: string, line: string, { code = 0, isCut = () => false, list, env, ...more } = {}) {
  sent = [];
  await wait(1000);
  const run = await runInProcess(root, line.split(" "), {
    clock,
    cwd: at(who),
    env: { BELT_PASSPHRASE: passphrase, ...env },
    link: hosts(isCut),
    providers: { world: cloud(list) },
    ...more,
  });
  expect(run.code, run.output).toBe(code);
  return run.output.replace(/\s+/g, " ");
}

async function checkOut(who: string, groups = groupsOf("mg1", "node1")) {
  await mkdir(at(who, ".belt"), { recursive: true });
  const head =
    "version: 1\nname: shop\nprovider: world\nengine: { install: never, api: members }\nswarm: { autolock: true }\n";
  await writeFile(at(who, "cluster.yml"), head + groups);
}

async function share(from: string, ...others: string[]) {
  await belt(from, "export ../shop.age --with-ca --overwrite");
  for (const who of others) {
    await checkOut(who);
    await belt(who, "import ../shop.age");
  }
}

beforeEach(async () => {
  const folder = await temporaryFolder();
  [root, clock] = [folder.path, new JumpingClock(Date.now())];
  changeWorld(root, () => ({ hasSwarmLabels: true }));
  await checkOut("a");
  await belt("a", "up --yes");
  return () => folder[Symbol.asyncDispose]();
}, 60_000);

describe("a rotation that a machine has missed", () => {
  it("is finished once, however many runners import the export that lists it", async () => {
    await belt("a", "stop node1 --yes");
    await belt("a", "rotate ssh --revoke-now --yes", { code: 3 });
    await share("a", "b", "c");
    expect(await belt("b", "up --yes")).toContain("finished the rotation");
    for (const who of ["a", "c"]) {
      expect(await belt(who, "keys")).not.toContain("pending");
      await belt(who, "up --yes");
      expect(sent.join()).not.toMatch(/SSH key|end the logins/);
    }
  });

  it("is told to a folder with the old CA, which does not take it for done", async () => {
    await share("a", "b");
    await belt("a", "stop node1 --yes");
    await belt("a", "rotate ca --revoke-now --yes", { code: 3 });
    expect(await belt("b", "keys")).toContain("pending on node1");
    expect(await belt("b", "start node1")).toContain("in one that has them, run: belt up");
    expect(await belt("a", "keys")).toContain("pending on node1");
    await belt("a", "up --yes");
    expect(atob(hostOf("node1").files[authorityFile])).toBe(await key("a", "ca.pem"));
    expect(await belt("b", "keys")).not.toContain("pending");
  });

  it("is told to an operator who starts the machine", async () => {
    await belt("a", "access add cara ../cara.age");
    await checkOut("cara");
    await belt("cara", "import ../cara.age");
    await belt("a", "stop node1 --yes");
    await belt("a", "rotate ssh --yes", { code: 3 });
    expect(await belt("cara", "start node1")).toContain("lacks the new keys");
    expect(await belt("a", "up --yes")).toContain("finished the rotation");
  });
});

it("a watcher gets the swarm's unlock key and history from an older folder, and keeps its own keys", async () => {
  await share("a", "b");
  await belt("a", "rotate unlock-key --yes");
  await share("a", "watcher");
  await belt("a", "rotate unlock-key --yes");
  await writeRotations(keysOf("b"), { pending: { mg1: { id: hostOf("mg1").machine.id, watcher: true } } });
  expect(await belt("b", "access add dan")).toContain("runs with the new keys");
  const [third, second, first] = (await key("a", "unlock-key")).split("\n");
  expect(await key("watcher", "unlock-key")).toBe(`${third}\n${first}\n${second}\n`);
  expect((await readRotations(keysOf("watcher"))).history).toHaveProperty("unlock-key");
});

describe("an unlock key that a pipeline has made", () => {
  const [onlyThere, lacking] = ["only in this folder", "this folder lacks the swarm's unlock key"];
  const fixIn = (said: string, after: string) => /belt (swarm unlock-key)/.exec(said.split(after)[1])[1];

  it("is missed by the folder that stays, once autolock is turned on", async () => {
    await checkOut("a");
    const file = await readFile(at("a", "cluster.yml"), "utf8");
    await writeFile(at("a", "cluster.yml"), file.replace("autolock: true", "autolock: false"));
    expect(await belt("a", "up --yes")).not.toContain(onlyThere);
    await rm(path.join(keysOf("a").keys, "unlock-key"));
    expect(await belt("a", "keys")).not.toContain(lacking);
    await share("a", "job");
    const fix = fixIn(await belt("job", "up --yes"), onlyThere);
    expect(await belt("job", "up --yes")).not.toContain(onlyThere);

    await checkOut("a");
    const exporting = "export ../shop.age --with-ca --overwrite";
    expect(fixIn(await belt("a", exporting), "no unlock key to include")).toBe(fix);
    for (const line of ["status --check", "keys"]) expect(fixIn(await belt("a", line), lacking)).toBe(fix);
    await belt("a", fix);
    expect(await key("a", "unlock-key")).toBe(await key("job", "unlock-key"));
    for (const line of [exporting, "status --check"]) expect(await belt("a", line)).not.toContain("unlock key");
  });

  it.each(["rotate unlock-key --yes", "swarm unlock-key rotate --yes"])("is missed after %s", async (line) => {
    await share("a", "job");
    await belt("a", "access add cara ../cara.age");
    await checkOut("cara");
    await belt("cara", "import ../cara.age");
    expect(await belt("job", line)).toContain(onlyThere);
    expect(await belt("cara", "status --check")).not.toContain("unlock key");
    const said = await belt("a", "status --check");
    expect(said).not.toContain("has keys again");
    await belt("a", fixIn(said, lacking));
    expect(await key("a", "unlock-key")).toBe(await key("job", "unlock-key"));
  });
});

describe("an import into a folder that has the cluster", () => {
  it("brings a newer unlock key, once", async () => {
    await share("a", "b");
    await belt("a", "rotate unlock-key --yes");
    await share("a", "b");
    expect(await key("b", "unlock-key")).toBe(await key("a", "unlock-key"));
    await belt("b", "import ../shop.age", { code: 2 });
  });

  it("keeps the folder's later unlock key, ended access and unfinished rotations", async () => {
    await belt("a", "access add cara");
    await share("a", "b");
    await belt("b", "access rm cara");
    await belt("b", "rotate unlock-key --yes");
    const unlockKeys = await key("b", "unlock-key");
    const own = {
      pending: { node1: { id: hostOf("node1").machine.id, logins: ["SHA256:x"] } },
      underWay: { "belt rotate tokens": { at: new Date(clock.now()).toISOString(), left: ["tokens"], from: {} } },
    };
    await writeRotations(keysOf("b"), own);
    await belt("a", "rotate ssh --yes");
    await share("a", "b");
    expect([await key("b", "ssh"), await key("b", "unlock-key")]).toEqual([await key("a", "ssh"), unlockKeys]);
    expect(await readRotations(keysOf("b"))).toMatchObject(own);
    expect(await key("b", "../operators.json")).toContain('"ended":true');
  });
});

describe("a machine whose creator is gone", () => {
  const worker = groupsOf("mg1", "node1,new1");
  const outside = `${groupsOf("mg1", "node1")}  edge: { role: bare, machines: new1 }\n`;
  async function abandon(groups: string, scripts = 0) {
    await share("a", "b");
    for (const who of ["a", "b"]) await checkOut(who, groups);
    await belt("a", "up --yes", { code: 3, isCut: (name, ran) => name === "new1" && ran.length >= scripts });
    return hostOf("new1").machine;
  }
  async function expectRefused() {
    expect(await belt("b", "up --yes", { code: 3 })).toContain("host key");
    expect(new Set(sent.filter((line) => line.startsWith("new1")))).toEqual(
      new Set(["new1 read the proof of its host key"]),
    );
  }

  it.each([
    ["a worker", 0, worker],
    ["a worker", 2, worker],
    ["a worker", 3, worker],
    ["a manager", 0, groupsOf("mg1,mg2,new1", "node1")],
    ["a machine outside the swarm", 0, outside],
  ])("is finished by the next runner: %s after %i scripts", async (_, scripts, groups) => {
    const { id } = await abandon(groups, scripts);
    await belt("b", "up --yes");
    expect(hostOf("new1").machine).toMatchObject({ id, hostKey: hostOf("new1").next });
    expect(await belt("a", "up --yes")).toContain("Nothing changed");
  });

  it("is refused with a key that was not signed for it, or that it has replaced since", async () => {
    const machine = await abandon(worker);
    const other = machine.hostKey.replace(plain(machine.hostKey), plain(generateKeyPair("").publicKey));
    for (const change of [{ hostKey: other }, { createdAt: new Date(clock.now() + 7_200_000).toISOString() }]) {
      setMachine("new1", { ...machine, ...change });
      await expectRefused();
    }
    setMachine("new1", machine);
    await belt("a", "up --yes");
    setMachine("new1", machine);
    await expectRefused();
  });

  it("is refused after a day, outside the swarm", async () => {
    await abandon(outside);
    await wait(86_400_000);
    await expectRefused();
  });

  it("gets no proof if only that would not fit into the user data", () => {
    const hostKey = generateKeyPair("bootstrap");
    const build = (publicKey, bytes) => buildUserData({ hostKey: { ...hostKey, publicKey }, limit: { bytes } });
    const signed = `${hostKey.publicKey}:1:signature`;
    expect(build(signed, 9999)).toContain(signed);
    expect(build(signed, build(hostKey.publicKey, 9999).length)).toContain(plain(signed));
  });
});

describe("access", () => {
  it("is listed without a token, a network or the keys' passphrase", async () => {
    await belt("a", "access add cara");
    const fail = (error) => () => Promise.reject(error);
    for (const fault of [
      { list: fail(new BeltError("provider.refused", "no token")) },
      { list: fail(new TypeError("fetch failed")) },
      { list: (_, signal) => clock.sleep(3_600_000, signal) },
      { link: () => fail(new BeltError("ssh.unreachable", "no route")) },
    ]) {
      const fromMs = clock.now();
      expect(await belt("a", "access ls", fault)).toMatch(/cara .* may be out of date/);
      expect(clock.now() - fromMs).toBeLessThan(60_000);
    }
    await belt("a", "keys encrypt");
    expect(await belt("a", "access ls", { answers: [passphrase] })).toMatch(/cara .* no machine was asked/);
    const BELT_KEYS = /AGE-SECRET-KEY-\w+/.exec(await belt("a", "keys unlock", { env: { BELT_KEYS: passphrase } }))[0];
    expect(await belt("a", "access ls", { env: { BELT_KEYS } })).toContain("mg1,node1");
  });

  it("is ended with one reading of each machine", async () => {
    await belt("a", "access add cara");
    expect(await belt("a", "access rm cara")).toContain("certificate of cara works until");
    expect(sent.filter((line) => line === "node1 read the authorized keys")).toHaveLength(1);
  });
});

it("a plan says once that the value in a hook is no longer run", async () => {
  await checkOut("a", `hooks: { beforeDrain: "echo \${X}" }\n${groupsOf("mg1", "node1")}`);
  expect((await belt("a", "plan", { env: { X: "a | b" } })).match(/the value of X has shell syntax/g)).toHaveLength(1);
});
