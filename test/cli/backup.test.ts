import { readdir, readFile, stat, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { backupFolder } from "../../src/ops/backup/store.ts";
import type { BackupOptions, BackupSource } from "../../src/ops/backup/take-backup.ts";
import { seal } from "../../src/state/seal.ts";
import { Secret } from "../../src/util/secret.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { aBackup } from "../support/sealed-backup.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { aMachine, aSpec } from "../support/world.ts";
import { aView, belt, type ClusterChange, fakeCluster, libraryOf } from "./fakes.ts";

cheapPassphrases();
const env = { BELT_PASSPHRASE: "correct horse battery" };

/** A cluster whose backups are only noted. */
function shop(verdict: BackupSource["report"]["verdict"], change: ClusterChange = {}) {
  const taken: BackupOptions[] = [];
  const view = { ...aView("mg0"), machine: aMachine("mg0") };
  const report = { verdict, reasons: ["the swarm cannot make changes"], offer: undefined };
  const take = async (options: BackupOptions) => {
    taken.push(options);
    return { path: `${options.place.name}/${options.name ?? "dated.age"}`, machine: "mg0", size: 2048 };
  };
  const library = libraryOf(fakeCluster({ ...change, backups: { source: async () => ({ view, report }), take } }));
  return { taken, library };
}

it("asks before it pauses the only manager, and not where the others go on", async () => {
  const alone = shop("ask");
  const asked = await belt(["backup", "--to", "/backups"], { ...alone, env });
  expect([asked.code, asked.stderr]).toEqual([2, expect.stringContaining("pausing the engine of mg0 needs")]);
  expect((await belt(["backup", "--to", "/backups"], { ...alone, env, answers: ["n"] })).code).toBe(1);
  expect(alone.taken).toEqual([]);
  expect((await belt(["backup", "--to", "/backups", "--yes"], { ...alone, env })).code).toBe(0);
  expect(alone.taken).toMatchObject([{ acceptPause: true, name: undefined }]);
  const three = shop("allowed");
  const done = await belt(["backup", "--to", "/backups"], { ...three, env });
  expect(done.stdout).toBe("Backed up shop from mg0 to /backups/dated.age (2.0 KiB)\n");
  expect(three.taken).toMatchObject([{ acceptPause: false }]);
});

it("goes where the cluster file says, beside that file, for its recipients", async () => {
  const spec = { ...aSpec([]), backup: { to: "backups", recipients: ["age1abc"] } };
  const { taken, library } = shop("allowed", { spec });
  expect((await belt(["backup"], { library, cwd: "/elsewhere" })).code).toBe(0);
  expect(taken).toMatchObject([{ place: { name: "/home/me/backups" }, readers: { recipients: ["age1abc"] } }]);
  expect((await belt(["backup", "--to", "one.age", "--recipient", "age1def"], { library, cwd: "/tmp/x" })).code).toBe(
    0,
  );
  expect(taken[1]).toMatchObject({ place: { name: "/tmp/x" }, name: "one.age", readers: { recipients: ["age1def"] } });
});

it("lists, checks and prunes backups without the cluster's folder", async () => {
  await using folder = await temporaryFolder();
  const sealed = await seal(JSON.stringify(aBackup()), new Secret(env.BELT_PASSPHRASE));
  const names = ["20261215T060000Z", "20261216T060000Z", "20261216T180000Z"].map((time) => `shop-${time}.age`);
  for (const name of [...names, "notes.txt"]) await writeFile(path.join(folder.path, name), sealed);
  const setting = { env, cwd: folder.path };
  const listed = await belt(["backup", "ls", "."], setting);
  expect(listed.stdout.split("\n").slice(0, 2)).toEqual([
    expect.stringMatching(/^CLUSTER +MADE \(UTC\) +SIZE +FILE$/),
    expect.stringMatching(/^shop +2026-12-16 18:00 +\d+ B +shop-20261216T180000Z\.age$/),
  ]);
  const verified = await belt(["backup", "verify", "."], setting);
  expect(verified.stdout).toContain("shop-20261216T180000Z.age is intact: cluster shop with 1 machine");
  const wrong = await belt(["backup", "verify", "."], { ...setting, env: { BELT_PASSPHRASE: "wrong passphrase" } });
  expect([wrong.code, wrong.stderr]).toEqual([2, expect.stringContaining("passphrase is wrong")]);
  expect((await belt(["backup", "prune", ".", "--keep", "7d"], setting)).code).toBe(2);
  expect((await readdir(folder.path)).length).toBe(4);
  const pruned = await belt(["backup", "prune", ".", "--keep", "7d", "--yes"], setting);
  expect(pruned.stdout).toBe(`${names[1]}\nRemoved 1 backup, kept 2.\n`);
  expect(await readdir(folder.path)).toEqual(["notes.txt", names[0], names[2]]);
});

it("prints a timer that runs the same belt for the same cluster, and keeps the passphrase out of it", async () => {
  const backup = { to: "/srv/backups", everyMs: 21_600_000, keep: "7d,4w", recipients: [] };
  const { library } = shop("allowed", { spec: { ...aSpec([]), backup } });
  const { stdout } = await belt(["backup", "timer"], { library, env });
  expect(stdout).toContain("OnUnitActiveSec=21600s");
  expect(stdout).toContain("Environment=BELT_HOME=/home/me/.belt");
  expect(stdout).toMatch(/^User=\d+$/m); // the cluster's folder is this user's alone
  expect(stdout).toContain("LoadCredential=passphrase:/etc/beltkit/backup-passphrase\n");
  expect(stdout).toMatch(
    /ExecStart=\/usr\/bin\/node \/opt\/belt.js --cluster shop --yes backup --passphrase-file '\$\{CREDENTIALS_DIRECTORY\}\/passphrase'\n/,
  );
  expect(stdout).toMatch(/ExecStart=.* --cluster shop --yes backup prune\n/);
  expect(stdout).not.toContain(env.BELT_PASSPHRASE);
  const without = await belt(["backup", "timer"], { library: shop("allowed").library });
  expect([without.code, without.stderr]).toEqual([2, expect.stringContaining("every: 6h")]);
});

it("writes a place's files for their owner alone", async () => {
  await using folder = await temporaryFolder();
  const place = backupFolder(path.join(folder.path, "new"));
  await place.write("a.age", "sealed", AbortSignal.timeout(60_000));
  expect((await stat(path.join(folder.path, "new", "a.age"))).mode & 0o777).toBe(0o600);
  expect((await stat(path.join(folder.path, "new"))).mode & 0o777).toBe(0o700);
  expect(await readFile(path.join(folder.path, "new", "a.age"), "utf8")).toBe("sealed");
});
