import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { parse } from "yaml";
import { folderOf, leftovers, must, on, patiently, postgres, pushPostgres, startClient } from "../support/database.ts";
import { databaseImages } from "../support/database-images.ts";
import { closeWithDisks, openRig, type Rig } from "../support/rig.ts";

const manual = readFileSync(path.resolve(import.meta.dirname, "../../docs/volume-backups.md"), "utf8");
const labelsFor = (server: string) => parse(manual.split(`### ${server}`)[1].split(/```(?:yaml)?/)[1]).deploy.labels;
const data = "/var/lib/postgresql/data";
let rig: Rig;

const run = async (script: string) => (await on(rig, "mg1", script)).trim();
const inTask = (service: string, command: string) => run(`docker exec $(docker ps -qf name=^${service}[.]) ${command}`);
const taskOf = (service: string) => run(`docker ps -qf name=^${service}[.]`);
const scratch = `{ docker ps -a --format '{{.Names}}'; docker volume ls -q; ls -A /srv/*; } | grep -E 'belt-|incoming' || :`;
const remains = () => run(`${scratch}; { docker service ls; docker network ls; } | grep belt-trial || :; ${leftovers}`);

/** Deploys a stack, with a store of its own. */
async function deploy(name: string, services: object, volumes = {}) {
  await rig.describe(clusterFile(name));
  const complete = ({ labels = {}, script, ...own }) => ({
    image: postgres,
    networks: ["net"],
    ...(script && { user: "root", command: ["sh", "-c", `trap exit TERM; ${script}; sleep 9999 & wait`] }),
    ...own,
    deploy: { endpoint_mode: "dnsrr", labels, restart_policy: { delay: "1s" } },
  });
  const stack = {
    version: "3.8",
    services: Object.fromEntries(Object.entries(services).map(([key, one]) => [key, complete(one)])),
    volumes,
    networks: { net: { attachable: true } },
    secrets: { password: { file: "password" } },
  };
  writeFileSync(path.resolve(rig.state, "../../password"), "sesame");
  writeFileSync(path.resolve(rig.state, "../../stack.yml"), JSON.stringify(stack));
  await must(rig, `stack deploy -c stack.yml ${name}`);
  const remove = `docker rm -f client; docker service rm $(docker service ls -q)
while [ -n "$(docker ps -aq)" ]; do sleep 1; done; docker volume ls -q | xargs -r docker volume rm`;
  return { [Symbol.asyncDispose]: async () => void (await run(remove)) };
}

const clusterFile = (store: string) => `groups:
  all: { role: manager, machines: mg1, disks: { data: { mount: /srv/data, size: 1 }, whole: { mount: /srv/whole, size: 1 } } }
backup: { to: ./${store}, volumes: {} }
`;

const database = (source: string, labels = {}, environment = {}) => ({
  image: "localhost:1/pg:1",
  environment: { POSTGRES_PASSWORD_FILE: "/run/secrets/password", POSTGRES_DB: "shop", ...environment },
  secrets: ["password"],
  volumes: [`${source}:${data}`],
  healthcheck: { test: "pg_isready", interval: "2s", start_period: "2m" },
  labels: { ...labelsFor("PostgreSQL"), ...labels },
});

beforeAll(async () => {
  rig = await openRig("vol-rest", clusterFile("backups"));
  await must(rig, "up --yes");
  await pushPostgres(rig);
  for (const tar of Object.values(await databaseImages())) await must(rig, `push --input ${tar}`);
});
afterAll(() => closeWithDisks(rig));

it("PostgreSQL gets its roles and databases back, and no acknowledged row vanishes", async () => {
  const shop = (labels = {}) => deploy("shop", { db: database("pg", labels, { SETUP_SECONDS: "9" }) }, { pg: {} });
  const sql = (query: string, name = "postgres") => inTask("shop_db", `psql -Atc '${query}' ${name}`);
  await using _ = await shop({
    "belt.backup.dump": "pg_dump --clean --if-exists shop",
    "belt.backup.load": "PGPASSWORD=$$(cat /run/secrets/password) psql -h db -1 -v ON_ERROR_STOP=1 shop",
  });
  const client = await startClient(rig, { password: "sesame" });
  await client.expectAllRows();
  await sql("create role app; create table orders as select 7 n; alter table orders owner to app", "shop");
  await must(rig, "volume backup");
  const task = await taskOf("shop_db");
  expect(await must(rig, "volume verify", 1)).toContain('role "app" does not exist');
  expect(await must(rig, "volume restore shop_pg --replace", 1)).toContain("are as they were");
  expect(await taskOf("shop_db")).toBe(task);
  await client.expectAllRows();

  await shop({ "belt.backup.load": "psql -q shop" });
  expect(await must(rig, "volume verify", 1)).toMatch(/exited with 0.*role "app" does not exist/);
  const [, partly] = /what does load: (.*)/.exec(await must(rig, "volume restore shop_pg --replace", 1));
  await run("docker pause client");
  const [, whole] = /former data of shop_pg is in (\S+)/.exec(await must(rig, partly));
  expect(await sql("select n from orders", "shop")).toBe("7");
  await must(rig, `volume backup ${whole}`);
  await must(rig, `volume restore ${whole} --as shop_pg --replace`);
  await run("docker unpause client");
  await client.expectAllRows();

  await shop();
  const backedUp = await client.committed();
  await must(rig, "volume backup");
  expect(await must(rig, "volume verify shop_pg")).toContain("loaded its dump");
  await sql("drop table orders", "shop");
  const said = await must(rig, "volume restore shop_pg --replace");
  const [, old] = /former data of shop_pg is in (\S+) .*during this restore/.exec(said);
  expect(await sql("set role app; select n from orders", "shop")).toMatch(/7$/);
  const acknowledged = await client.committed();
  const restored = (await sql("select n from rows")).split("\n");
  const former = await run(
    `docker run --rm --network none -v ${old}:${data} localhost:1/pg:1 sh -c 'pg_ctl -w start >/dev/null; psql -Atc "select n from rows"'`,
  );
  expect(restored).toEqual(expect.arrayContaining(backedUp));
  expect([...restored, ...former.split("\n")]).toEqual(expect.arrayContaining(acknowledged));
  expect(await remains()).toBe("");
});

it("MariaDB gets its accounts, routines and databases back, and stays healthy", async () => {
  const db = {
    image: "localhost:1/mariadb:1",
    environment: { MARIADB_ROOT_PASSWORD_FILE: "/run/secrets/password", MARIADB_DATABASE: "shop", SETUP_SECONDS: "5" },
    secrets: ["password"],
    volumes: ["db:/var/lib/mysql"],
    healthcheck: {
      test: "mariadb --defaults-extra-file=/var/lib/mysql/.my-healthcheck.cnf -e 'select 1'",
      interval: "2s",
      start_period: "2m",
    },
    labels: labelsFor("MariaDB"),
  };
  await using _ = await deploy("maria", { db }, { db: {} });
  const sql = (query: string, login = "root -psesame") => inTask("maria_db", `mariadb -N -u ${login} -e "${query}"`);
  await sql(`create database other; create table other.t select 7 n; create procedure other.p() select n from other.t;
create user app@localhost identified by 'own'; grant all on other.* to app@localhost`);
  await must(rig, "volume backup");
  await sql("drop database other; drop user app@localhost");
  await must(rig, "volume restore maria_db --replace --timeout 90s");
  expect(await sql("call other.p()", "app -pown")).toBe("7");
  db.labels["belt.backup.dump"] += "echo 'insert into nowhere.t values (1);'";
  await deploy("maria", { db }, { db: {} });
  await must(rig, "volume backup");
  expect(await must(rig, "volume verify", 1)).toContain("nowhere");
});

it("--mounted restores folders on disks in place, names the rest, and goes on after a failure", async () => {
  await run("mkdir -p /srv/data/pg /srv/data/bound /srv/whole/inner; chown 70:70 /srv/data/pg; touch /srv/data/file");
  const live = { "belt.backup": "live" };
  const mounts = [
    "bound:/bound",
    "plain:/plain",
    "/srv/whole:/whole",
    "/srv/whole/inner:/inner",
    "/srv/data/file:/file",
  ];
  const services = {
    db: database("/srv/data/pg"),
    web: { script: ":", volumes: mounts, labels: live },
    bad: { script: ":", volumes: ["bad:/data"], labels: { "belt.backup.dump": "echo rows" } },
    off: { script: ":", volumes: ["off:/data"], labels: { "belt.backup": "off" } },
  };
  const bound = { driver_opts: { type: "none", o: "bind", device: "/srv/data/bound" } };
  await using _ = await deploy("disk", services, { bound, plain: {}, bad: {}, off: {} });
  const files = "/bound/f /plain/f /whole/f /inner/f /file";
  const client = await startClient(rig, { network: "disk_net", password: "sesame" });
  await client.expectAllRows();
  await inTask("disk_web", `sh -c 'echo first | tee ${files}'`);
  const rows = await client.committed();
  await must(rig, "volume backup");
  expect(await must(rig, "volume verify")).toContain("1 of them only compared");
  await inTask("disk_web", `sh -c 'echo second | tee ${files} /whole/later'`);
  await run(`mv /srv/data/pg /srv/data/gone; docker kill ${await taskOf("disk_db")}`);

  const said = await must(rig, "volume restore --mounted --replace", 3);
  expect(said).toContain("the volume disk_off of disk_off has no backup");
  expect((await inTask("disk_web", `cat ${files}`)).split("\n")).toEqual(Array(5).fill("first"));
  expect(await run("ls /srv/whole")).not.toContain("later");
  const kept = await run(
    "cat /srv/data/bound.old-*/f /srv/data/file.old-* /srv/whole/.belt.old-*/later /srv/whole/.belt.old-*/inner/f",
  );
  expect(kept.split("\n")).toEqual(Array(4).fill("second"));
  expect((await inTask("disk_db", "psql -Atc 'select n from rows'")).split("\n")).toEqual(expect.arrayContaining(rows));
  expect(await run("docker service inspect -f '{{.Spec.TaskTemplate.Placement}}' disk_db")).toContain("==mg1");
  const [wayOut, beside] = /belt volume restore disk_bad .*--as (\S+)/.exec(said);
  await must(rig, wayOut);
  expect(await run(`cat ${folderOf(beside)}/dump`)).toBe("rows");
  expect(await remains()).toBe("");
});

it("a nearly full disk is too small for two copies, but takes its backup again once it is empty", async () => {
  await run("find /srv/whole -mindepth 1 -delete");
  await using _ = await deploy("full", { web: { script: ":", volumes: ["/srv/whole:/data"] } });
  const size = await run("echo $(($(df --output=avail -B 1 /srv/whole | tail -n 1) - 20000000))");
  await run(`fallocate -l ${size} /srv/whole/file`);
  await must(rig, "volume backup");
  expect(await must(rig, "volume restore full_web:/data --replace", 4)).toMatch(
    /\/srv\/whole on mg1 has \d+ MiB free.*room for both. Raise the disk's size\./s,
  );
  await run("rm /srv/whole/file");
  await must(rig, "volume restore full_web:/data --replace");
  expect(await inTask("full_web", "stat -c %s /data/file")).toBe(size);
  await run("rm /srv/whole/file");
});

it("a dump for another service comes with a word on its passwords", async () => {
  const labels = { "belt.backup.dump": "echo rows", "belt.backup.load": "cat >/data/rows" };
  const [prod, dev] = ["prod", "dev"].map((name) => ({ script: ":", volumes: [`${name}:/data`], labels }));
  await using _ = await deploy("pair", { prod, dev }, { prod: {}, dev: {} });
  await must(rig, "volume backup pair_prod");
  expect(await must(rig, "volume restore pair_prod --as pair_dev --replace")).toContain("replace those of pair_dev");
  expect(await inTask("pair_dev", "cat /data/rows")).toBe("rows");
});

it("verify blames files only with evidence, and a folder that its service rejects is taken back", async () => {
  await run("mkdir /srv/data/picky");
  const labels = { "belt.backup": "live" };
  const services = {
    picky: { script: "[ ! -e /data/torn ] || exit 9", volumes: ["/srv/data/picky:/data"], labels },
    needy: { script: "[ ! -e /data/set-up ] || ping -c 1 picky || exit 8", volumes: ["needy:/data"], labels },
  };
  await using _ = await deploy("app", services, { needy: {} });
  await run(`touch /srv/data/picky/torn ${folderOf("app_needy")}/set-up`);
  await must(rig, "volume backup");
  await run("mv /srv/data/picky/torn /srv/data/picky/whole");
  expect(await must(rig, "volume verify app_needy")).toMatch(/not shown .* exited with code 8/);
  expect(await must(rig, "volume verify app_picky:/data", 1)).toContain("exited with code 9");
  expect(await must(rig, "volume restore app_picky:/data --replace", 1)).toContain("former data is back in place;");
  expect(await inTask("app_picky", "ls /data")).toBe("whole");
});

it("the throwaway task is cut off, needs no lock, and goes when belt is killed", async () => {
  const stack = (load: string) => {
    const labels = { "belt.backup.dump": "echo rows", "belt.backup.load": load, "belt.backup.path": "/data" };
    const volumes = ["db:/data", "other:/other", "/var/run/docker.sock:/docker.sock"];
    return deploy("cut", { db: { script: "httpd -p 80", volumes, labels } }, { db: {}, other: {} });
  };
  await using _ = await stack("touch /other/written; sleep 999");
  await inTask("cut_db", "touch /other/config");
  await must(rig, "volume backup");
  const verifying = rig.start("volume", "verify", "cut_db");
  const inTrial = (command: string) => inTask("belt-trial-.*", command);
  await expect.poll(() => inTrial("ls /other"), patiently).toBe("config\nwritten");
  expect(await inTask("cut_db", "ls /other")).toBe("config");
  expect(await inTrial("ip route")).not.toMatch(/default|\n/);
  expect(await inTrial("ls /")).not.toContain("docker.sock");
  await stack("ping -c 1 $$(cat /other/config) && cat >/data/rows");
  verifying.kill();
  await expect.poll(() => run(`${scratch}; ${leftovers}`), patiently).toBe("");
  expect(await must(rig, "status --check")).not.toContain("belt-trial");

  // A load that needs another host still restores.
  await run(
    `docker run -d --name client --network cut_net ${postgres} sleep 999; echo client >${folderOf("cut_other")}/config`,
  );
  const [, trial] = /clients can reach it .*: (belt .*)/.exec(
    await must(rig, "volume restore cut_db --replace --dry-run"),
  );
  expect(await must(rig, trial)).toContain("the load command needs another host");
  expect(await must(rig, "volume restore cut_db --replace")).toContain("its clients can reach it meanwhile");
  expect(await inTask("cut_db", "cat /data/rows")).toBe("rows");
  expect(await remains()).toBe("");
});

it("a dump without a volume is loaded only when it is named, and the former data is kept as a dump", async () => {
  const labels = { "belt.backup.dump": "cat /rows", "belt.backup.load": "cat >/rows" };
  await using _ = await deploy("lone", { db: { script: "echo first >/rows; httpd -p 80", labels } });
  await must(rig, "volume backup");
  await inTask("lone_db", "sh -c 'echo second >/rows'");
  expect(await must(rig, "volume verify")).toContain("loaded its dump");
  const [command] = /belt volume restore lone_db.*--replace/.exec(
    await must(rig, "volume restore --mounted --replace"),
  );
  expect(await must(rig, `${command} --dry-run`)).toContain("while its clients can reach it");
  expect(await inTask("lone_db", "cat /rows")).toBe("second");
  const [, old] = /is in (\S+) as a dump/.exec(await must(rig, command));
  expect(await inTask("lone_db", "cat /rows")).toBe("first");
  expect(await run(`cat ${folderOf(old)}/dump`)).toBe("second");
});
