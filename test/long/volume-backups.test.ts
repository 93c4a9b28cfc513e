import { execFileSync } from "node:child_process";
import { cpSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterAll, afterEach, beforeAll, expect, it, vi } from "vitest";
import {
  deployDatabase,
  describeFiles,
  folderOf,
  leftovers,
  must,
  oddFiles,
  on,
  patiently,
  pushPostgres,
  startClient,
} from "../support/database.ts";
import { removeAtProvider } from "../support/remove-at-provider.ts";
import { endingOf, finishes, managersAndWorkers, type Rig } from "../support/rig.ts";
import { startS3 } from "../support/s3-server.ts";
import { openWatchedRig } from "../support/watched-rig.ts";

const stop = { "belt.backup": "stop" };
const dump = {
  "belt.backup.dump": "pg_dump --clean --if-exists postgres",
  "belt.backup.load": "until pg_isready -q; do sleep 1; done; psql -q -1 -v ON_ERROR_STOP=1",
  "belt.backup.path": "/var/lib/postgresql/data",
};
let watched: Awaited<ReturnType<typeof openWatchedRig>>;
let rig: Rig;
let client: Awaited<ReturnType<typeof startClient>>;
let files: string;

const store = (volumes: string, to = "./backups") =>
  rig.describe(`${watched.text}backup: { to: "${to}", volumes: { ${volumes} } }\n`);
const backups = async (volume = "shop_pg") =>
  JSON.parse((await rig.belt("volume", "backups", volume, "--json")).stdout).backups;
const sql = (query: string) => on(rig, "node1", `docker exec $(docker ps -qf name=shop_db) psql -Atc '${query}'`);
const filesIn = (volume: string, node = "node1") => on(rig, node, `cd ${folderOf(volume)}; ${describeFiles}`);
const expectRows = async (rows: readonly string[]) => {
  expect(rows.length).toBeGreaterThan(3);
  await expect.poll(() => sql("select 1"), patiently).toBe("1\n");
  const stored = new Set((await sql("select n from rows")).split("\n"));
  expect(rows.filter((row) => !stored.has(row))).toEqual([]);
};
const rowsNow = async () => (await sql("select n from rows")).trim().split("\n");

beforeAll(async () => {
  const groups = `${managersAndWorkers(1).replace("groups:\n", "")}host: { packages: [acl, attr] }`;
  watched = await openWatchedRig("vol-back", "restartAfter: 10s", groups);
  ({ rig } = watched);
  await store("");
  await pushPostgres(rig);
  await deployDatabase(rig);
  client = await startClient(rig);
  files = await on(rig, "node1", `cd ${folderOf("shop_files")}; ${oddFiles}\n${describeFiles}`);
});
afterEach(() => vi.unstubAllEnvs());
afterAll(() => watched[Symbol.asyncDispose]());

it("warns of a running database without a label, and restores files with their attributes on another node", async () => {
  await client.expectAllRows();
  expect(await must(rig, "volume backup")).toContain("such a copy of a database may not open");
  expect(await must(rig, "volume ls")).toMatch(/shop_pg +node1 .* ago/);
  await must(rig, "volume restore shop_files --as copy --node mg1");
  expect(await filesIn("copy", "mg1")).toBe(files);
  await must(rig, "volume rm copy --yes");
});

it("plain restic reads a folder; a damaged backup fails the check, and replaces nothing", async () => {
  const repository = path.join(watched.cwd, "backups/volumes");
  const key = (await rig.belt("volume", "key")).stdout;
  const restic = ["--no-cache", "-r", repository, "dump", "--tag", "belt,volume=shop_files", "latest", "/_data/-dash"];
  expect(String(execFileSync("restic", restic, { env: { ...process.env, RESTIC_PASSWORD: key } }))).toBe("3\n");
  await must(rig, "volume verify");
  const [pack] = globSync(`${repository}/data/*/*`).sort((a, b) => statSync(b).size - statSync(a).size);
  cpSync(pack, `${repository}/kept`);
  writeFileSync(pack, readFileSync(pack).fill(0, 100, 200));
  expect(await must(rig, "volume verify shop_pg", 1)).toContain("cannot restore shop_pg");
  await must(rig, "volume restore shop_pg --replace", 1);
  await client.expectAllRows();
  cpSync(`${repository}/kept`, pack);
  expect(await must(rig, "volume ls")).not.toContain("incoming");
  vi.stubEnv("BELT_VOLUME_KEY", "another key");
  expect(await must(rig, "volume backup", 1)).toContain("key does not open the repository");
});

it("makes whole backups in a store that has lost a file, and says if earlier ones stay damaged", async () => {
  await store("to: ./lossy, keep: 1w");
  const fill = () => on(rig, "node1", `docker volume create lossy; head -c 5M /dev/urandom >${folderOf("lossy")}/file`);
  const loseData = () => {
    for (const pack of globSync(`${watched.cwd}/lossy/data/*/*`)) if (statSync(pack).size > 100_000) rmSync(pack);
  };
  await fill();
  await must(rig, "volume backup lossy");
  loseData();
  expect(await must(rig, "volume backup lossy")).toContain("all files are read again");
  await must(rig, "volume verify");
  loseData();
  await fill();
  const said = await must(rig, "volume backup lossy", 3);
  await must(rig, "volume verify");
  const [whole, ...damaged] = await backups("lossy");
  for (const text of [said, await must(rig, "status")]) for (const { id } of damaged) expect(text).toContain(id);
  expect(await must(rig, `volume verify --backup ${damaged[0].id}`, 1)).toContain("has lost a part of this backup");
  await must(rig, /belt volume backup --forget-damaged.*/.exec(said)[0]);
  expect((await backups("lossy")).slice(1)).toEqual([whole]);
  expect(await must(rig, "status")).not.toContain("has lost");
  await must(rig, "volume backup lossy");
  rmSync(`${watched.cwd}/lossy`, { recursive: true });
  for (const line of ["volume backup lossy", "volume backup lossy", "status"])
    expect(await must(rig, line)).toContain("no longer has the backups of");
  expect(await must(rig, "volume backup --forget-damaged lossy")).not.toContain("no longer has");
  expect(await must(rig, "volume rm lossy --yes")).toContain("its last backup is from");
  await store("");
});

it("starts a service that a killed backup has stopped, and leaves no credential on the node", async () => {
  await deployDatabase(rig, { labels: stop });
  const running = rig.start("volume", "backup", "--json");
  await running.event((event) => event.event === "note" && event.message.startsWith("stopping"));
  await expect.poll(() => on(rig, "node1", leftovers), { interval: 10 }).toContain("restic");
  running.kill();
  await expect.poll(() => on(rig, "node1", leftovers), { timeout: 30_000 }).toBe("");
  expect(await must(rig, "status --check", 6)).toContain("belt volume backup");
  expect(await backups()).toHaveLength(1);
  await store("keep: 1w");
  await must(rig, "volume backup");
  expect(await backups()).toMatchObject([{ method: "stop" }, { method: "live" }]);
  await client.expectAllRows();
  expect(await deployDatabase(rig, { labels: stop })).toContain("Nothing changed");
});

it("keeps a dump on an SFTP server, unless its command fails, and replaces data only with consent", async () => {
  const server = await on(
    rig,
    "mg1",
    `useradd -m -p '*' store; mkdir ~store/.ssh; ssh-keygen -qt ed25519 -N '' -f /root/store
cp /root/store.pub ~store/.ssh/authorized_keys; cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub`,
  );
  const [{ privateAddress }] = await rig.list();
  await store(`to: "sftp://store@${privateAddress}/~/backups", hostKey: ${server.trim()}`);
  expect(await must(rig, "volume backup", 2)).toContain("needs BELT_SFTP_KEY");
  vi.stubEnv("BELT_SFTP_KEY", await on(rig, "mg1", "cat /root/store"));
  await deployDatabase(rig, { labels: { ...dump, "belt.backup.dump": "pg_dump nothing | gzip" } });
  expect(await must(rig, "volume backup shop_pg", 1)).toContain('database "nothing" does not exist');
  expect(await backups()).toEqual([]);
  await deployDatabase(rig, { labels: { ...dump, "belt.backup.load": "exit 7" } });
  const rows = await client.committed();
  await must(rig, "volume backup shop_pg");
  await on(rig, "mg1", "docker pause client");
  expect(await must(rig, "volume restore shop_pg --yes", 4)).toContain("would replace the data");
  expect(await must(rig, "volume restore shop_pg --replace", 1)).toContain("are as they were");
  await expectRows(await client.committed());
  await deployDatabase(rig, { labels: dump });
  await sql("drop table rows");
  const [, old] = /former data of shop_pg is in (\S+)/.exec(await must(rig, "volume restore shop_pg --replace"));
  await expectRows(rows);
  await on(rig, "node1", `test -s ${folderOf(old)}/PG_VERSION`);
  await on(rig, "mg1", "docker unpause client");
});

it("the watcher alerts on a failure, backs up, and names the backup of a lost machine without restoring it", async () => {
  await on(rig, "mg1", "docker config rm beltkit-volumes || :");
  await store("to: ./watched, every: 1h");
  await deployDatabase(rig, { labels: { "belt.backup": "stpo" } });
  await must(rig, "up --yes");
  expect(await must(rig, "status --check", 6)).toContain("no backup of all volumes has passed yet");
  const alert = async (meant: RegExp) => {
    await expect.poll(() => watched.alerts.join("\n"), patiently).toMatch(meant);
    return meant.exec(watched.alerts.join("\n"));
  };
  let watcher = rig.start("watch");
  await alert(/cannot back up all volumes: the label belt.backup of shop_db is "stpo"/);
  watcher.interrupt();
  await watcher.ended;
  await deployDatabase(rig, { labels: stop });
  const rows = await rowsNow();
  watcher = rig.start("watch");
  await alert(/resolved.*cannot back up/i);
  await removeAtProvider(watched.cwd, rig.name, "node1");
  const [, restore, activate] = await alert(/to restore it: (belt .*--replace)\..* then: (belt swarm activate node1)/);
  await expect.poll(async () => (await rig.belt("status")).code, patiently).toBe(0);
  expect(await on(rig, "node1", "docker volume ls -q")).toBe("");
  await must(rig, `${restore} --wait-for-lock 2m`);
  watcher.interrupt();
  await watcher.ended;
  await must(rig, activate);
  await expectRows(rows);
});

it("a cluster is rebuilt with its data from a bucket and a passphrase", async () => {
  await using s3 = await startS3();
  for (const [name, value] of Object.entries({ ...s3.env, BELT_PASSPHRASE: "a passphrase that is long enough" }))
    vi.stubEnv(name, value);
  const asNodesSeeIt = async () =>
    vi.stubEnv("AWS_ENDPOINT_URL_S3", await s3.relayAt((await on(rig, "mg1", "ip route show default")).split(" ")[2]));
  await store("", "s3://backups/shop");
  await deployDatabase(rig, { labels: stop });
  await must(rig, "backup --yes"); // older than the repository
  await asNodesSeeIt();
  const rows = await rowsNow();
  const ended = await rig.belt("volume", "backup", "--json");
  expect(endingOf(ended)).toBe("done");
  const secrets = `-e ${s3.env.AWS_SECRET_ACCESS_KEY} -e ${(await rig.belt("volume", "key")).stdout}`;
  expect(
    await on(
      rig,
      "node1",
      `grep -rlsF -D skip ${secrets} /etc /root /run/belt* /run/log /tmp /var/cache /var/log /var/tmp || :`,
    ),
  ).toBe("");
  expect(String(execFileSync("sh", ["-c", `grep -rlF ${secrets} .belt || :`], { cwd: watched.cwd }))).toBe("");

  expect(await must(rig, `down ${rig.name} --yes`)).toContain("The key of the volume backups is deleted too");
  for (const name of [rig.state, path.join(watched.cwd, "cluster.yml")]) rmSync(name, { recursive: true, force: true });
  vi.stubEnv("AWS_ENDPOINT_URL_S3", s3.env.AWS_ENDPOINT_URL_S3);
  const restoring = rig.start("restore", "s3://backups/shop", "--yes", "--json");
  await restoring.event(finishes("label", "node1"));
  await vi.waitFor(() => pushPostgres(rig), patiently); // no registry has the image
  expect(endingOf(await restoring.ended)).toBe("done");
  await asNodesSeeIt();
  await must(rig, "volume restore --mounted --replace");
  await expectRows(rows);
  expect(await filesIn("shop_files")).toBe(files);
});
