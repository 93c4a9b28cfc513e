import { execFile } from "node:child_process";
import { mkdir, readFile, rm, symlink, truncate, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { armor, Encrypter } from "age-encryption";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { importCluster } from "../../src/ops/access/import-cluster.ts";
import { Store } from "../../src/providers/local/store.ts";
import { openMemory } from "../../src/providers/ssh/memory.ts";
import { markAsOurs } from "../../src/state/home/origin.ts";
import { journalFile } from "../../src/state/journal/file.ts";
import { openJournal } from "../../src/state/journal/journal.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { Secret } from "../../src/util/secret.ts";
import { testDependencies } from "../support/dependencies.ts";
import { change, changed, filesBut, unlessRefused, written } from "../support/hostile-documents.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { restoreSnapshot, takeSnapshot } from "../support/world/snapshot.ts";

const passphrase = new Secret("correct horse battery");
async function sealed(text: string, workFactor = 2): Promise<string> {
  const encrypter = new Encrypter();
  encrypter.setPassphrase(passphrase.reveal());
  encrypter.setScryptWorkFactor(workFactor);
  return armor.encode(await encrypter.encrypt(text));
}

const bundle = {
  version: 1,
  name: "dev",
  id: "c0ffee",
  swarmId: "s1",
  knownHosts: "mg1 ssh-ed25519 AAAA\n",
  made: ["mg1"],
  clusterFile:
    "version: 1\nname: dev\nprovider: local\nssh: { authorizedKeys: [me.pub] }\ngroups: { a: { role: none, machines: mg1 } }\n",
  keys: { ssh: "private", "ssh.pub": "public", "ca.pem": "ca", "ca-key.pem": "key" },
  activeNode: "mg1",
  takenHosts: '{"version":1,"hosts":[]}',
  operatorKeys: [{ index: 0, text: "ssh-ed25519 A" }],
};

describe("an exported cluster by others", () => {
  /** Imports a text in a place of its own, beside which is something to lose. */
  async function imported(text: string): Promise<string | undefined> {
    await using space = await temporaryFolder();
    const to = path.join(space.path, "a", "b");
    await mkdir(path.join(to, ".belt", "victim"), { recursive: true });
    for (const file of ["../victim", "victim", ".belt/victim/journal"])
      await writeFile(path.join(to, file), "precious");
    await writeFile(path.join(to, ".belt", "current"), "victim\n");
    await writeFile(path.join(to, ".belt", ".gitignore"), "*\n");
    await markAsOurs(path.join(to, ".belt"));
    const before = await filesBut(space.path, path.join(to, ".belt", "dev"));
    const given = { sealed: await sealed(text), passphrase };
    const done = await unlessRefused(() =>
      importCluster({ path: path.join(to, ".belt") }, given, testDependencies(to)),
    );
    const own = path.join(to, ".belt", done?.name ?? "dev");
    expect(await filesBut(space.path, own)).toEqual(before);
    return done?.name;
  }

  it("writes nothing outside of its own folder, whatever stands in it", async () => {
    expect(await imported(JSON.stringify(bundle))).toBe("dev");
    await fc.assert(
      fc.property(fc.array(change, { minLength: 1, maxLength: 2 }), async (changes) => {
        await imported(written(changes.reduce<unknown>(changed, bundle)));
      }),
      { numRuns: 100 },
    );
  });

  it("is refused where its machines are another cluster's of this folder, or something lies in its place", async () => {
    await using folder = await temporaryFolder();
    const home = { path: path.join(folder.path, ".belt") };
    const deps = testDependencies(folder.path);
    const take = async (change: object) =>
      importCluster(home, { sealed: await sealed(JSON.stringify({ ...bundle, ...change })), passphrase }, deps);
    await take({});
    await expect(take({ name: "prod" })).rejects.toMatchObject({
      message: expect.stringContaining("belong to cluster dev"),
    });
    for (const name of ["current", "old"]) {
      await mkdir(path.join(home.path, "old"), { recursive: true });
      await writeFile(path.join(home.path, "old", "cluster.yml"), "precious");
      const taking = take({ name, id: "other" });
      await expect(taking).rejects.toMatchObject({
        code: "usage.invalid",
        message: expect.stringContaining("already"),
      });
    }
  });

  it("is refused where it was cut off or changed, and where opening it would take all memory", async () => {
    const whole = await sealed(JSON.stringify(bundle));
    const open = (text: string) => () =>
      importCluster({ path: "/nowhere" }, { sealed: text, passphrase }, testDependencies("/"));
    await fc.assert(
      fc.property(fc.nat(whole.length - 30), fc.constantFrom("", "A", "\n", "-----"), async (at, put) => {
        const text = `${whole.slice(0, at)}${put}${put === "" ? "" : whole.slice(at + put.length)}`;
        if (text !== whole) expect(await unlessRefused(open(text))).toBeUndefined();
      }),
      { numRuns: 100 },
    );
    const costly = Buffer.from(
      `age-encryption.org/v1\n-> scrypt ${"A".repeat(22)} 20\n${"A".repeat(43)}\n--- ${"A".repeat(43)}\n`,
    );
    expect(await unlessRefused(open(armor.encode(costly)))).toBeUndefined();
    await expect(open(armor.encode(costly))()).rejects.toMatchObject({
      cause: { message: "opening it takes 2^20 KiB of memory" },
    });
  });
});

describe("a journal by others", () => {
  const file = "version: 1\nname: dev\nprovider: world\ngroups: { hosts: { role: bare, machines: 'node[1:2]' } }\n";
  const belt = (folder: string, line: string) =>
    runInProcess(folder, line.split(" "), { clock: new JumpingClock(Date.UTC(2026, 0, 1)) });

  it("makes no command touch anything but its own cluster, nor fail without a word", async () => {
    await using model = await temporaryFolder();
    await mkdir(path.join(model.path, ".belt"));
    await writeFile(path.join(model.path, "cluster.yml"), file);
    expect(await belt(model.path, "up --yes")).toMatchObject({ code: 0 });
    const made = takeSnapshot(model.path);
    const journal = path.join(".belt", "dev", "journal");
    const lines = (await readFile(path.join(model.path, journal), "utf8")).trimEnd().split("\n");

    const commands = ["ls", "inspect --journal", "plan", "scale hosts=3 --yes", "up --yes", "down dev --yes"];
    const line = fc.record({ index: fc.nat(lines.length - 1), change });
    const hostile = fc.record({
      lines: fc.array(line, { minLength: 1, maxLength: 3 }),
      command: fc.constantFrom(...commands),
      hasFile: fc.boolean(),
    });
    await fc.assert(
      fc.property(hostile, async ({ lines: all, command, hasFile }) => {
        await using space = await temporaryFolder();
        const at = path.join(space.path, "a");
        restoreSnapshot(at, made);
        const changes = new Map(all.map((one) => [one.index, one.change]));
        const texts = lines.map((text, index) => {
          const one = changes.get(index);
          return one ? written(changed(JSON.parse(text), one)) : text;
        });
        await writeFile(path.join(at, journal), `${texts.join("\n")}\n`);
        if (!hasFile) await writeFile(path.join(at, "cluster.yml"), "damaged: [");
        for (const name of ["victim", "a/victim", "a/.belt/victim"])
          await writeFile(path.join(space.path, name), "precious");
        const before = await filesBut(space.path, path.join(at, ".belt", "dev"));
        const { output } = await belt(at, command);
        expect(output).not.toContain("This error is unexpected");
        const after = await filesBut(space.path, path.join(at, ".belt", "dev"));
        const touched = [...new Set([...Object.keys(before), ...Object.keys(after)])].filter(
          (name) => before[name] !== after[name],
        );
        const own = ["world.json", "cluster.yml", ".belt/current", ".belt/.gitignore", ".belt/.origin"].map((name) =>
          path.join(at, name),
        );
        expect(touched.filter((name) => !own.includes(name))).toEqual([]);
      }),
      { numRuns: 100 },
    );
  });
});

it.each([2 ** 50, 2 ** 50 + 1, 2 ** 52, 2 ** 53 - 1])(
  "a journal that counts to %d is refused, or written on",
  async (seq) => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    const record = { kind: "intent", at: "2026-01-01T00:00:00.000Z", seq, operation: "create", on: "mg1" };
    await writeFile(file, `${JSON.stringify(record)}\n`);
    const journal = await unlessRefused(() => openJournal(journalFile(file), systemClock));
    await journal?.around("create", "mg2", async () => {});
    expect(journal?.state.made).toEqual(seq > 2 ** 50 ? undefined : ["mg2"]);
  },
);

describe("what providers remember, written by others,", () => {
  const hex = "0123456789";
  const cluster = {
    version: 1,
    clusterId: "c0ffee",
    clusterName: "dev",
    bridge: "beltbr012345678",
    subnet: "10.80.0.0/24",
    createdAt: "2026-01-01T00:00:00.000Z",
  };
  const machine = {
    version: 1,
    id: `belt-${hex}`,
    name: "node1",
    group: "a",
    clusterId: "c0ffee",
    clusterName: "dev",
    image: "debian-13",
    size: "",
    region: "local",
    address: "10.80.0.2",
    hostKey: "ssh-ed25519 AAAA",
    createdAt: "2026-01-01T00:00:00.000Z",
    specHash: "",
    phase: "made",
  };
  const host = {
    name: "box1",
    group: "a",
    id: "h1",
    clusterId: "c0ffee",
    clusterName: "dev",
    createdAt: "",
    specHash: "",
    address: "203.0.113.7",
    hostname: "fe80::1%eth0",
    port: 22,
    jump: "ops@bastion:2222,[::1]:22",
    user: "root",
    hostKey: "ssh-ed25519 AAAA",
  };
  /** What becomes a part of paths and of scripts, and what becomes a word for ssh. */
  const part = /^(?![-.])[\w.-]*$/;
  const harmless = /^(?![-.])[^\s'"`$;&<>|(){}]*$/;

  it("names no path, no option and no line of a script", async () => {
    await using folder = await temporaryFolder();
    const store = new Store(folder.path);
    const at = path.join(folder.path, "clusters", "c0ffee");
    await mkdir(path.join(at, "machines", "node1"), { recursive: true });
    const read = async (documents: readonly unknown[]): Promise<readonly string[] | undefined> => {
      const files = [
        path.join(at, "cluster.json"),
        path.join(at, "machines/node1/machine.json"),
        path.join(folder.path, "hosts.json"),
      ];
      for (const [index, file] of files.entries()) await writeFile(file, written(documents[index]));
      return await unlessRefused(async () => {
        const known = await store.readCluster("c0ffee");
        const [found] = await store.machines("c0ffee");
        const [taken] = await openMemory(folder.path).list();
        return [
          ...[known?.clusterId, known?.bridge, found?.id, found?.name, found?.clusterId, found?.address],
          ...[taken?.name, taken?.address, taken?.hostname, taken?.jump, taken?.user],
        ].map((word) => word ?? "");
      });
    };
    const whole = [cluster, machine, { version: 1, hosts: [host] }];
    expect(await read(whole)).toEqual(expect.arrayContaining([machine.id, host.hostname, host.jump]));
    await fc.assert(
      fc.property(fc.array(change, { minLength: 1, maxLength: 2 }), async (changes) => {
        const words = await read(Object.values(changes.reduce<unknown>(changed, whole) ?? {}));
        for (const [index, word] of (words ?? []).entries()) expect(word).toMatch(index < 7 ? part : harmless);
      }),
      { numRuns: 200 },
    );
  });
});

describe("with 256 MiB of memory belt refuses, and neither fails nor waits, for", () => {
  const head =
    "version: 1\nname: dev\nprovider: ssh\ngroups: { a: { role: manager, hosts: { h1: { address: a } } } }\n";
  const cluster = { kind: "cluster", at: "", version: 4, id: "c0ffee", name: "dev" };

  it.each<readonly [what: string, words: readonly string[], make: (at: string) => Promise<void>, says: string]>([
    ["a journal of one endless line", ["ls"], (at) => sparse(path.join(at, ".belt/dev/journal"), 2 ** 33), "MiB"],
    [
      "a journal whose last line does not end",
      ["ls"],
      async (at) => {
        await writeFile(path.join(at, ".belt/dev/journal"), `${JSON.stringify(cluster)}\n`);
        await truncate(path.join(at, ".belt/dev/journal"), 40 * 2 ** 20);
      },
      "too long for a journal",
    ],
    [
      "an exported cluster of gigabytes",
      ["import", "shop.age"],
      (at) => sparse(path.join(at, "shop.age"), 2 ** 33),
      "MiB",
    ],
    [
      "a cluster file that is a device",
      ["plan"],
      (at) => symlinkAnew("/dev/zero", path.join(at, "cluster.yml")),
      "MiB",
    ],
    [
      "a cluster file that is a pipe",
      ["plan"],
      async (at) => {
        await rm(path.join(at, "cluster.yml"));
        await promisify(execFile)("mkfifo", [path.join(at, "cluster.yml")]);
      },
      "is a pipe, not a file",
    ],
    [
      "a provider that is a device",
      ["plan"],
      (at) => writeFile(path.join(at, "cluster.yml"), `${head.replace("ssh", "evil")}providers: { evil: /dev/zero }\n`),
      "the path does not exist",
    ],
    [
      "a provider that is the whole disk",
      ["plan"],
      (at) => writeFile(path.join(at, "cluster.yml"), `${head.replace("ssh", "evil")}providers: { evil: /usr }\n`),
      "the provider evil at /usr cannot",
    ],
  ])("%s", async (_what, words, make, says) => {
    await using folder = await temporaryFolder();
    await mkdir(path.join(folder.path, ".belt", "dev"), { recursive: true });
    await writeFile(path.join(folder.path, "cluster.yml"), head);
    await make(folder.path);
    const env = { NODE_OPTIONS: "--max-old-space-size=256", BELT_PASSPHRASE: "correct horse battery" };
    const { code, stderr } = await startBelt(folder.path, ["--trust-folder", ...words], { env }).ended;
    expect(stderr).toMatch(/^belt: .*\n(?:.*\n)*next: /m);
    expect(stderr).toContain(says);
    expect(stderr).not.toContain("This error is unexpected");
    expect([1, 2]).toContain(code);
  });
});

/** A file of so many bytes that takes no room. */
async function sparse(file: string, bytes: number): Promise<void> {
  await writeFile(file, "");
  await truncate(file, bytes);
}

async function symlinkAnew(to: string, file: string): Promise<void> {
  await rm(file, { force: true });
  await symlink(to, file);
}
