import { execFile } from "node:child_process";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { afterAll, beforeAll, expect, it } from "vitest";
import { local } from "../../src/providers/local/index.ts";
import { seal, unseal } from "../../src/state/seal.ts";
import { Secret } from "../../src/util/secret.ts";
import { busyboxTar } from "../support/busybox-image.ts";
import { expectEngine } from "../support/expect-engine.ts";
import { openFakeBucket } from "../support/fake-bucket.ts";
import { localContext } from "../support/local.ts";
import type { Outside } from "../support/outside.ts";
import { type Ended, endingOf, openRig, type Rig, startBelt } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { typed } from "../support/typed.ts";

const managers = ["mg1", "mg2", "mg3"];
let rig: Rig;
let space: Awaited<ReturnType<typeof temporaryFolder>>;
let flags: readonly string[];
let backups: string;

beforeAll(async () => {
  space = await temporaryFolder();
  backups = path.join(space.path, "backups");
  const groups = `backup: { to: ${backups}, every: 6h, keep: "7d,4w" }
groups:
  managers: { role: manager, machines: "mg[1:3]" }
  workers: { role: worker, machines: node1 }
`;
  rig = await openRig("backup", groups);
  await writeFile(path.join(space.path, "passphrase"), "correct horse battery\n");
  flags = ["--passphrase-file", path.join(space.path, "passphrase")];
  expect(endingOf(await rig.up())).toBe("done");
  await expectEngine(rig);
  const tar = await busyboxTar(space.path);
  await rig.belt("scp", tar, "mg[1:3]:/tmp/image.tar");
  await rig.belt("scp", tar, "node1:/tmp/image.tar");
  await onAll((machine) => machine.run("docker", "import", "/tmp/image.tar", "localhost:1/shell:1"));
  const { code } = await rig.belt(
    ...["docker", "service", "create", "--detach", "--name", "web", "--replicas", "4", "--no-resolve-image"],
    ...["localhost:1/shell:1", "sh", "-c", "while :; do sleep 1; done"],
  );
  expect(code).toBe(0);
  await until(
    async () => (await containers()).length === 4,
    () => "the service does not start",
  );
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
  await space[Symbol.asyncDispose]();
});

async function onAll<T>(work: (machine: Outside) => Promise<T>): Promise<readonly T[]> {
  return await Promise.all([...managers, "node1"].map(async (name) => work(await rig.machine(name))));
}

/** The running containers of all machines, each with the time of its start. */
async function containers(): Promise<readonly string[]> {
  const printed = await onAll((machine) =>
    machine.script("docker ps -q | xargs -r docker inspect -f '{{.Id}} {{.State.StartedAt}}'"),
  );
  return printed.flatMap((text) => text.split("\n").filter((line) => line !== "")).sort();
}

function backup(...more: readonly string[]): Promise<Ended> {
  return rig.belt("backup", "--to", backups, ...flags, ...more);
}

it("is copied from a manager that does not lead, while all containers go on", async () => {
  const leader = async (): Promise<string | undefined> => {
    const { stdout } = await rig.belt("docker", "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}");
    return /^(\S+) Leader$/m.exec(stdout)?.[1];
  };
  const former = await leader();
  const before = await containers();
  const made = await backup();
  const told = made.stderr.replace(/^(mg\d has yet to|still waiting) .*$/gm, "").trim(); // on a busy host
  expect([made.code, told]).toEqual([0, ""]);
  const from = /from (mg\d) to/.exec(made.stdout)?.[1];
  expect(managers).toContain(from);
  expect([from, from]).not.toEqual([former, await leader()]); // on a busy host, another one may lead at any time
  expect(await containers()).toEqual(before);
});

it("is listed, checked, pruned, made for others, and kept in a bucket, with the words of the documentation", async () => {
  process.env["BELT_PASSPHRASE"] = "correct horse battery";
  const [file = ""] = await readdir(backups);
  const here = { "/srv/backups": backups, FILE: path.join(backups, file) };
  expect(await typed(rig, "belt backup ls /srv/backups", here)).toContain(file);
  expect(await typed(rig, "belt backup verify FILE", here)).toContain("is intact: cluster backup with 4 machines");
  const recipient = await identityToRecipient(await generateX25519Identity());
  await typed(rig, "belt backup --recipient age1…", { "age1…": recipient });
  expect((await typed(rig, "belt backup ls")).trim().split("\n")).toHaveLength(3);
  expect(await typed(rig, "belt backup prune --keep 7d,4w")).toContain("Removed 1 backup");
  expect(await typed(rig, "belt backup timer | sudo sh", { "sudo sh": "sh -n" })).toBe("");
  await using bucket = await openFakeBucket("backups", "AKTEST");
  const keys = { AWS_ACCESS_KEY_ID: "AKTEST", AWS_SECRET_ACCESS_KEY: "secret", AWS_REGION: "us-east-1" };
  Object.assign(process.env, { ...keys, AWS_ENDPOINT_URL_S3: bucket.url });
  await typed(rig, "belt backup --to s3://backups/shop");
  expect([...bucket.objects.keys()]).toEqual([expect.stringMatching(/^shop\/backup-.*\.age$/)]);
  await typed(rig, "belt backup --to /srv/backups", here);
  await typed(rig, "belt doctor");
});

it("killed while an engine is paused leaves all engines running, and no file that is not whole", async () => {
  const before = await readdir(backups);
  const running = rig.start("backup", "--to", backups, ...flags);
  const copy = "/var/lib/docker/beltkit-backup";
  const appears = `timeout 120 sh -c 'until [ -e ${copy} ]; do sleep 0.01; done'`;
  await Promise.any(managers.map(async (name) => (await rig.machine(name)).script(appears)));
  running.kill();
  await running.ended;
  expect(await readdir(backups)).toEqual(before);
  await until(
    async () =>
      (await onAll((machine) => machine.script("docker info >/dev/null && echo up"))).join("") === "up\n".repeat(4),
    () => "an engine stays paused",
  );
  expect((await backup()).code).toBe(0);
  expect((await onAll((machine) => machine.script("ls /var/lib/docker"))).join()).not.toContain("beltkit");
});

/** Every file below these folders, with what is in it. */
async function filesIn(...folders: readonly string[]): Promise<readonly string[]> {
  const find = 'find "$@" -type f -exec sha256sum {} + | sort -k 2';
  return (await promisify(execFile)("sh", ["-c", find, "sh", ...folders])).stdout.split("\n");
}

it("is refused before anything is touched if it is damaged, from a newer belt, or the passphrase is another", async () => {
  const made = / to (\S+) /.exec((await backup()).stdout)?.[1] ?? "";
  const whole = await readFile(made, "utf8");
  const middle = Math.floor(whole.length / 2);
  const passphrase = new Secret("correct horse battery");
  const newer = JSON.stringify({ ...JSON.parse(await unseal(whole, passphrase)), version: 99 });
  await using space = await temporaryFolder();
  await using empty = await temporaryFolder(); // a whole backup would bring the cluster's folder back there
  const own = path.dirname(path.dirname(rig.state));
  const machines = path.join(await rig.folder(), "machines");
  const touched = async () => [await readdir(machines), await readdir(empty.path), await filesIn(own)];
  const before = await touched();
  const other = path.join(space.path, "other");
  await writeFile(other, "battery horse correct\n");
  const cases = [
    ["cut.age", whole.slice(0, middle), flags, 2, "the passphrase is wrong, or the file is damaged"],
    [
      "changed.age",
      `${whole.slice(0, middle)}${whole[middle] === "A" ? "B" : "A"}${whole.slice(middle + 1)}`,
      flags,
      2,
      "the passphrase is wrong, or the file is damaged",
    ],
    ["newer.age", await seal(newer, passphrase), flags, 1, "this backup was made by a newer version of beltkit"],
    ["whole.age", whole, ["--passphrase-file", other], 2, "the passphrase is wrong, or the file is damaged"],
  ] as const;
  for (const [file, text, key, code, words] of cases) {
    await writeFile(path.join(space.path, file), text);
    for (const folder of [own, empty.path]) {
      const ended = await startBelt(folder, ["restore", path.join(space.path, file), "--yes", ...key]).ended;
      expect([file, ended.code, ended.stderr]).toEqual([file, code, expect.stringContaining(words)]);
    }
  }
  expect(await touched()).toEqual(before);
});

/** What a manager tells of its swarm: everything that a restore has to bring back. */
async function inventory() {
  const list = async (...words: readonly string[]): Promise<readonly string[]> =>
    (await rig.belt("docker", ...words)).stdout.split("\n").sort();
  return {
    services: await list("service", "ls", "--format", "{{.ID}} {{.Name}}"),
    secrets: await list("secret", "ls", "--format", "{{.ID}} {{.Name}}"),
    configs: await list("config", "ls", "--format", "{{.ID}} {{.Name}}"),
    worker: (await rig.list()).find(({ name }) => name === "node1")?.node?.id,
  };
}

/** Each manager of the swarm, and where the others look for it. */
async function managersAt(): Promise<readonly string[]> {
  const script = `docker node ls -q | xargs docker node inspect -f
    '{{if .ManagerStatus}}{{.Description.Hostname}} {{.ManagerStatus.Addr}} {{.ManagerStatus.Reachability}}{{end}}'`;
  const printed = await (await rig.machine("mg1")).script(script.replace("\n", " "));
  return printed
    .split("\n")
    .filter((line) => line !== "")
    .sort();
}

it("brings the swarm back on new machines with new addresses, from a backup made while services were created", async () => {
  await rig.belt("docker", "config", "create", "settings", "/etc/hostname");
  await rig.belt("docker", "secret", "create", "key", "/etc/hostname");
  const creating = (await rig.machine("mg1")).script(
    "for i in $(seq 20); do docker service create -d --name many$i --no-resolve-image --replicas 0 localhost:1/shell:1 sh >/dev/null; done",
  );
  expect((await backup()).code).toBe(0);
  await creating;
  const before = await inventory();
  const task = await (await rig.machine("node1")).run("docker", "ps", "-q", "--filter", "name=web");
  // It joins after the backup, whose swarm does not know it.
  expect((await rig.belt("scale", "workers=2", "--yes")).code).toBe(0);
  const clusterId = path.basename(await rig.folder());
  const { signal } = new AbortController();
  const provider = await local.open(localContext());
  const machines = await provider.list(clusterId, signal);
  await provider.remove(
    machines.filter(({ name }) => managers.includes(name)),
    signal,
  );
  // They take the addresses that the managers had.
  expect((await rig.belt("create", "512mb", "x[1:3]", "--bare", "--no-wait", "--yes")).code).toBe(0);

  const restoring = typed(rig, "belt restore /srv/backups", { "/srv/backups": backups });
  const node1 = await rig.machine("node1");
  await Promise.race([restoring, node1.script("until systemctl -q is-active beltkit-recovery; do sleep 0.1; done")]);
  await using folder = await temporaryFolder(); // of another operator, who has only the backups
  await mkdir(path.join(folder.path, ".belt"));
  const other = await startBelt(folder.path, ["restore", backups, "--yes", ...flags]).ended;
  expect([other.code, other.stderr]).toEqual([
    4,
    expect.stringMatching(/ on .* is already recovering .* recovery lock on /),
  ]);
  expect(await restoring).toContain("cluster backup");
  const after = await inventory();
  expect(before).toMatchObject({ secrets: after.secrets, configs: after.configs, worker: after.worker });
  for (const service of after.services) expect(before.services).toContain(service);
  expect(after.services.join()).toContain("web");
  expect(await (await rig.machine("node1")).run("docker", "ps", "-q", "--filter", "name=web")).toContain(task);
  const nodes = async () => (await rig.belt("docker", "node", "ls", "--format", "{{.Hostname}} {{.Status}}")).stdout;
  await expect.poll(nodes).toContain("node2 Ready");
  const addresses = new Map((await rig.list()).map(({ name, privateAddress }) => [name, privateAddress]));
  await expect.poll(managersAt).toEqual(managers.map((name) => `${name} ${addresses.get(name)}:2377 reachable`));
});

it("is a swarm like any other: it takes a fourth manager, and loses one", async () => {
  const promoted = await rig.belt("swarm", "promote", "node1");
  expect(promoted.code, promoted.stderr).toBe(0);
  expect((await rig.belt("swarm", "demote", "mg2", "--yes")).code).toBe(0);
  expect((await managersAt()).map((line) => line.split(" ")[0])).toEqual(["mg1", "mg3", "node1"]);
  const again = await rig.belt("restore", backups, "--yes", "--steady", "0", ...flags, "--cluster", "backup");
  expect(again.code).toBe(0);
});
