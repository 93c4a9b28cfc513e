import { rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { folderOf, must, on, patiently, postgres, pushPostgres } from "../support/database.ts";
import { removeAtProvider } from "../support/remove-at-provider.ts";
import { managersAndWorkers, openRig, type Rig, starts } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { typed } from "../support/typed.ts";

beforeAll(() => void vi.stubEnv("BELT_PASSPHRASE", "a passphrase that is long enough"));
afterAll(() => void vi.unstubAllEnvs());

const methods = {
  stop: { "belt.backup": "stop" },
  dump: {
    "belt.backup.dump": "pg_dump --clean --if-exists postgres",
    "belt.backup.load": "until pg_isready -q; do sleep 1; done; sleep 3; psql -q -v ON_ERROR_STOP=1",
  },
};
const briefly = "--yes --steady 1s --verify 20s";
const cwdOf = (rig: Rig) => path.resolve(rig.state, "../..");
const idle = { image: postgres, command: "sleep 1d", stop_signal: "SIGKILL" };
const at = (node: string) => ({ placement: { constraints: [`node.hostname == ${node}`] } });
const nextIn = (said: string) => /^Next: (.*)\n/m.exec(said)[1];
const running = async (rig: Rig, flags = "") =>
  [...(await must(rig, `${flags}docker service ls`)).matchAll(/^\w+ +(\S+) +(?:replicated|global) +[1-9]/gm)].map(
    ([, name]) => name,
  );

async function deploy(rig: Rig, name: string, stack: object, code = 0): Promise<string> {
  await writeFile(path.join(cwdOf(rig), `${name}.yml`), JSON.stringify({ version: "3.8", ...stack }));
  return await must(rig, `stack deploy -c ${name}.yml ${name}`, code);
}

function shop(labels: object, release = "1") {
  const client = { networks: ["net"], dns: "127.0.0.1", environment: { PGHOST: "db", PGPASSWORD: "root:x:0:" } };
  const sql = `create table if not exists rows (n int); create table if not exists runs (n int); insert into runs values (${release})`;
  return {
    services: {
      db: {
        image: postgres,
        environment: { POSTGRES_PASSWORD_FILE: "/etc/group", RELEASE: release },
        volumes: ["pg:/var/lib/postgresql/data"],
        networks: ["net"],
        deploy: { endpoint_mode: "dnsrr", labels, ...(labels === methods.dump && at("node1")) },
      },
      migrate: {
        ...client,
        image: postgres,
        command: ["sh", "-c", `until psql -c '${sql}'; do sleep 1; done`],
        depends_on: { db: { condition: "service_started" } },
        deploy: { mode: "replicated-job", endpoint_mode: "dnsrr", ...at("node1") },
      },
      web: {
        ...idle,
        networks: ["net"],
        deploy: { endpoint_mode: "dnsrr" },
        depends_on: { migrate: { condition: "service_completed_successfully" } },
      },
      agent: { ...idle, networks: ["net"], deploy: { mode: "global", endpoint_mode: "dnsrr" } },
    },
    volumes: { pg: {} },
    networks: { net: {} },
  };
}

it.each(["stop", "dump"])(
  "no client meets an empty database after the loss of cluster and laptop: %s",
  async (method) => {
    await using store = await temporaryFolder();
    await using rig = await openRig(
      `loss-${method}`,
      `${managersAndWorkers(1)}pinToData: ${method === "stop"}\nbackup: { to: ${store.path}, volumes: {} }\n`,
    );
    await must(rig, "up --yes");
    await pushPostgres(rig);
    await deploy(rig, "shop", shop(methods[method]));
    const placement = () => must(rig, "docker service inspect -f {{.Spec.TaskTemplate.Placement.Constraints}} shop_db");
    const pin = await placement();
    const [, home] = /== ?(\w+)/.exec(pin);
    // Each row's number is the count of the rows that the writer has found.
    await on(
      rig,
      "mg1",
      `docker service create -d --name writer --no-resolve-image --network shop_net --endpoint-mode dnsrr --dns 127.0.0.1 \\
  --constraint node.role==manager -e PGHOST=db -e PGPASSWORD=root:x:0: ${postgres} sh -c '
  while sleep 0.2; do
    timeout 5 psql -qAtc "create table if not exists rows (n int); insert into rows select count(*) from rows returning n" 2>/dev/null
  done'`,
    );
    const written = async () =>
      (await on(rig, "mg1", "docker ps -qf name=writer | xargs -r docker logs"))
        .split("\n")
        .filter(Boolean)
        .map(Number);
    const sql = (query: string) => on(rig, home, `docker exec $(docker ps -qf name=shop_db) psql -Atc '${query}'`);
    await expect.poll(async () => (await written()).length, patiently).toBeGreaterThan(5);
    await must(rig, "access add anna --days 3");
    await must(rig, "backup --yes"); // older than the first backup of the volumes
    const last = (await written()).at(-1);
    await must(rig, "volume backup");

    await must(rig, `down ${rig.name} --yes`);
    for (const lost of [rig.state, path.join(cwdOf(rig), "cluster.yml")])
      await rm(lost, { recursive: true, force: true });
    const said = await must(rig, `restore ${store.path} ${briefly}`);
    expect(said).toContain(`The pushed image ${postgres} is missing on mg1,node1`);
    await pushPostgres(rig);
    await expect.poll(() => running(rig), patiently).toEqual(["writer"]);
    expect(await must(rig, "status --check", 6)).toContain("shop_pg, for which shop_agent, shop_db, shop_web wait");
    const backups = await must(rig, "volume backups --json");
    expect(await must(rig, "volume backup")).toContain("shop_db waits for its restore");
    expect(await must(rig, "volume backups --json")).toBe(backups);
    const release = method === "stop" ? "2" : "1";
    expect(await deploy(rig, "shop", shop(methods[method], release))).toContain("starts before its data is back");
    if (release === "2")
      for (const expected of ["RELEASE=1", "RELEASE=2"]) {
        expect(await must(rig, "rollback shop_db")).toContain("still waits for its data");
        expect(await must(rig, "docker service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Env}} shop_db")).toContain(
          expected,
        );
      }
    await must(rig, "service scale shop_web=2");
    await must(rig, "service restart shop_db");
    expect(await running(rig)).toEqual(["writer"]);
    expect(await on(rig, home, "docker volume ls -q")).toBe("");

    expect(nextIn(said)).toContain("volume restore --mounted --replace");
    await must(rig, nextIn(said));
    await expect.poll(async () => (await written()).length, patiently).toBeGreaterThan(5);
    expect(await must(rig, "status")).not.toContain("has no backup yet");
    const since = await written();
    expect(Math.min(...since)).toBeGreaterThan(last);
    expect((await sql("select n from rows")).split("\n").map(Number)).toEqual(expect.arrayContaining(since));
    await expect
      .poll(() => must(rig, "docker service ls"), patiently)
      .toMatch(/shop_agent +global +2\/2.*shop_web +replicated +2\/2/s);
    await expect.poll(() => sql("select n from runs"), { timeout: 30_000 }).toBe(release === "2" ? "1\n2\n" : "1\n");
    await deploy(rig, "shop", shop(methods[method], "3"));
    expect(await placement()).toBe(pin);
    await expect.poll(() => sql("select count(*) from rows").then(Number), patiently).toBeGreaterThan(since.at(-1));
    await must(rig, /access file of anna .*: (belt .*)/.exec(said)[1]);
  },
  900_000,
);

/** Makes a service outside of any stack that adds a line to a file at each start. */
const keeper = (name: string, mount: string, more = "") =>
  `docker service create -d --name ${name} --no-resolve-image -u 0 --stop-signal KILL -l belt.backup=live ${more} \\
  --mount ${mount},target=/data ${postgres} sh -c 'echo start >>/data/starts; sleep 1d'`;

it("data on a surviving worker or disk, or without a backup, makes nothing wait", async () => {
  await using store = await temporaryFolder();
  await using rig = await openRig(
    "loss-part",
    `groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, machines: node1, disks: { data: { size: 1, mount: /srv/data } } }
backup: { to: ${store.path}, volumes: {} }\n`,
  );
  await must(rig, "up --yes");
  try {
    await pushPostgres(rig);
    const [manager, worker] = ["manager", "worker"].map((role) => `--constraint node.role==${role}`);
    await on(rig, "mg1", keeper("disk", "type=bind,source=/srv/data", worker));
    await on(rig, "mg1", keeper("kept", "source=kept", worker));
    await on(rig, "mg1", keeper("lost", "source=lost", manager));
    await expect.poll(() => running(rig), patiently).toHaveLength(3);
    await must(rig, "volume backup");
    await on(rig, "mg1", keeper("new", "source=new", worker));
    await expect.poll(() => running(rig), patiently).toHaveLength(4);
    await must(rig, "backup --yes");
    const containers = await on(rig, "node1", "sync -f /srv/data; docker ps -q");

    await removeAtProvider(cwdOf(rig), rig.name, "mg1");
    expect(nextIn(await must(rig, `restore ${store.path} ${briefly}`))).toContain("volume restore lost --replace");
    expect(await on(rig, "node1", "docker ps -q")).toBe(containers);

    for (const name of ["mg1", "node1"]) await removeAtProvider(cwdOf(rig), rig.name, name);
    const said = await must(rig, `restore ${store.path} ${briefly}`);
    expect(said).toContain("new has no backup");
    expect(nextIn(said)).toContain("volume restore kept lost --replace");
    await pushPostgres(rig);
    await expect.poll(() => running(rig), patiently).toEqual(["disk", "new"]);
    expect(await on(rig, "node1", "cat /srv/data/starts")).toBe("start\nstart\n");
  } finally {
    await rig.belt("down", rig.name, "--yes", "--forget");
    for (const { id } of JSON.parse((await rig.belt("disk", "ls", "--json")).stdout).disks)
      await must(rig, `disk rm ${id} --yes`);
  }
}, 900_000);

it("a service follows a volume that has moved since the swarm's backup, or is told how", async () => {
  await using store = await temporaryFolder();
  const groups = `${managersAndWorkers(2)}backup: { to: ${store.path}, volumes: {} }\n`;
  await using rig = await openRig("loss-moved", groups);
  await must(rig, "up --yes");
  await pushPostgres(rig);
  const db = {
    ...idle,
    user: "0",
    command: ["sh", "-c", "echo start >>/data/starts; sleep 1d"],
    volumes: ["data:/data"],
    deploy: { labels: { "belt.backup": "live" }, ...at("node1") },
  };
  await deploy(rig, "shop", { services: { db }, volumes: { data: {} } });
  await must(rig, "volume backup");
  await must(rig, "backup --yes");
  for (const node of ["mg1", "node2"]) await must(rig, `volume move shop_data ${node} --yes`);
  const starts = async () => Number(await on(rig, "node2", `wc -l <${folderOf("shop_data")}/starts`));
  expect(await starts()).toBe(3);

  // The marker on mg1 is what leads on to node2, so the machine stays.
  await on(rig, "mg1", "docker swarm leave --force");
  expect(await must(rig, `restore ${store.path} ${briefly}`)).not.toContain("volume restore");
  await expect.poll(starts, patiently).toBe(4);

  const unpin = "--constraint-rm node.hostname==node2 --constraint-add node.hostname==mg1 --label-rm belt.pinned";
  await on(rig, "mg1", `docker service update -d --no-resolve-image ${unpin} shop_db`);
  const status = async () => (await rig.belt("status", "--check")).stderr.replace(/\s+/g, " ");
  await expect.poll(status, patiently).toContain("its volume shop_data was moved to node2");
  const [fix] = /belt service pin shop_db \w+/.exec(await status());
  await must(rig, fix);
  expect(await starts()).toBe(5);
}, 900_000);

it("tasks whose data has survived keep running, and a stale twin takes nobody's place", async () => {
  await using store = await temporaryFolder();
  await using rig = await openRig("loss-twin", `${managersAndWorkers(1)}backup: { to: ${store.path}, volumes: {} }\n`);
  await must(rig, "up --yes");
  await pushPostgres(rig);
  await on(rig, "mg1", keeper("each", "source=each", "--mode global"));
  await on(rig, "mg1", keeper("pair", "source=pair", "--replicas 2"));
  await on(rig, "mg1", keeper("db", "source=db", "--constraint node.role==manager"));
  const tasksOn = async (node: string) => (await on(rig, node, "docker ps -q")).split("\n").filter(Boolean);
  await expect.poll(() => tasksOn("mg1"), patiently).toHaveLength(3);
  await expect.poll(() => tasksOn("node1"), patiently).toHaveLength(2);
  const volumes = "cd /var/lib/docker/volumes";
  for (const node of ["mg1", "node1"])
    await on(rig, node, `docker volume create db; ${volumes}; for one in */_data; do echo ${node} >$one/from; done`);
  await must(rig, "backup --yes");
  await must(rig, "volume backup");
  const survivors = await tasksOn("node1");

  await removeAtProvider(cwdOf(rig), rig.name, "mg1");
  const said = await must(rig, `restore ${store.path} ${briefly}`);
  await pushPostgres(rig);
  expect(await tasksOn("node1")).toEqual(survivors);
  expect(await on(rig, "mg1", "docker volume ls -q")).toBe("");
  expect(await must(rig, "volume restore each --node node1 --replace", 4)).toContain("data that was not lost");
  expect(await must(rig, "volume restore db --node node1 --replace", 2)).toMatch(/From node1 \(.*B, .*Z, not in use/);
  expect(await must(rig, nextIn(said))).toContain("For its twin from node1");
  await expect.poll(() => tasksOn("mg1"), patiently).toHaveLength(3);
  expect(await tasksOn("node1")).toEqual(survivors);
  for (const node of ["mg1", "node1"])
    expect(await on(rig, node, `${volumes}; cat */_data/from`)).toBe(`${node}\n`.repeat(3));

  await on(rig, "mg1", keeper("staging", "source=staging", "--constraint node.hostname==node1"));
  await expect.poll(() => tasksOn("node1"), patiently).toHaveLength(3);
  await on(rig, "node1", "docker volume rm db");
  await must(rig, "volume backup db");
  await must(rig, "volume restore db --as staging --replace");
  expect(await on(rig, "node1", `cat ${folderOf("staging")}/from`)).toBe("mg1\n");

  await on(rig, "node1", "systemctl stop ssh.socket ssh.service");
  const refusal = await must(rig, "volume restore db --as staging --replace", 4);
  expect(refusal).toContain("staging uses staging on node1, which cannot be asked");
  expect(await on(rig, "mg1", "docker volume ls -q")).not.toContain("staging");
  expect(await must(rig, "volume restore db --as staging --node mg1")).toContain("staging was left as it is");
  expect(await must(rig, "volume rm staging --yes")).toContain("but node1 could not be asked");

  await on(rig, "node1", `echo changed >${folderOf("staging")}/from; systemctl start ssh.service`);
  expect(await must(rig, "volume restore db --as staging --replace")).not.toContain("may still serve");
  expect(await on(rig, "node1", `cat ${folderOf("staging")}/from`)).toBe("mg1\n");

  await on(rig, "node1", "kill -STOP $(pidof dockerd)");
  await expect.poll(() => on(rig, "mg1", "docker node ls"), patiently).toMatch(/node1 +Down/);
  const warned = await must(rig, "volume restore db --as staging --replace");
  expect(warned).toContain("staging was last seen running on node1, which the swarm lists as down");
  expect(await on(rig, "mg1", `cat ${folderOf("staging")}/from`)).toBe("mg1\n");
  expect(await on(rig, "mg1", "docker ps -qf name=staging")).not.toBe("");
  await on(rig, "node1", "kill -CONT $(pidof dockerd)");
  await expect.poll(() => on(rig, "node1", "docker ps -qf name=staging"), patiently).toBe("");
  expect(await must(rig, /check where it runs: belt (.*)/.exec(warned)[1])).toMatch(/staging\.1 .*mg1 .*running/i);
}, 900_000);

it("a pinned service waits when its machine is made again, and follows its backup when that is lost for good", async () => {
  await using store = await temporaryFolder();
  const file = `${managersAndWorkers(1)}pinToData: true\nbackup: { to: ${store.path}, volumes: {} }\n`;
  await using rig = await openRig("loss-node", file);
  await must(rig, "up --yes");
  await pushPostgres(rig);
  const command = ["sh", "-c", "echo start >>/data/starts; sleep 1d"];
  const deployed = (name: string, RELEASE = "1") => {
    const own = { endpoint_mode: "dnsrr", labels: { "belt.backup": "live" } };
    const db = { ...idle, command, user: "0", environment: { RELEASE }, volumes: ["data:/data"], deploy: own };
    return deploy(rig, name, { services: { db }, volumes: { data: {} } });
  };
  const starts = async (node: string) => Number(await on(rig, node, `grep -c . ${folderOf("app_data")}/starts`));
  await must(rig, "docker node update --availability pause mg1");
  await deployed("app");
  await must(rig, "volume backup");
  await deployed("new");
  await must(rig, "docker node update --availability active mg1");

  await removeAtProvider(cwdOf(rig), rig.name, "node1");
  expect(await must(rig, "plan")).toContain("app_db, new_db will not start on node1");
  const goOn = (said: string) => must(rig, /To go on: (.*)/.exec(said)[1]);
  const said = await must(rig, "up --yes");
  await pushPostgres(rig);
  expect(await on(rig, "node1", "docker volume ls -q")).toBe("");
  const restored = await goOn(said);
  expect([await running(rig), await starts("node1")]).toEqual([["app_db"], 2]);
  await goOn(restored);
  expect(await running(rig)).toEqual(["app_db", "new_db"]);

  await removeAtProvider(cwdOf(rig), rig.name, "node1");
  await expect.poll(() => must(rig, "docker service ps app_db"), patiently).toContain("no suitable node");
  expect(await must(rig, "volume restore --mounted --node mg1 --replace")).toContain("new_db has no backup");
  await deployed("app", "2");
  expect(await must(rig, "docker service inspect -f {{.Spec.TaskTemplate.Placement}} app_db")).toContain("==mg1]");
  expect(await starts("mg1")).toBe(3);
}, 900_000);

it("no running service changes ahead of its migration while its stack waits for data, as a whole or on one node", async () => {
  await using store = await temporaryFolder();
  await using rig = await openRig("loss-order", `${managersAndWorkers(1)}backup: { to: ${store.path}, volumes: {} }\n`);
  await must(rig, "up --yes");
  await pushPostgres(rig);
  const deployed = (name: string, RELEASE: string, work: string, code = 0) => {
    const [home, place] = name === "whole" ? ["mg1", at("node1")] : ["node1", { mode: "global" }];
    const own = { endpoint_mode: "dnsrr", ...at(home) };
    const client = { ...idle, environment: { RELEASE }, deploy: own };
    const services = {
      files: {
        ...idle,
        user: "0",
        command: ["sh", "-c", "echo start >>/data/starts; sleep 1d"],
        volumes: ["data:/data"],
        deploy: { endpoint_mode: "dnsrr", labels: { "belt.backup": "live" }, ...place },
      },
      migrate: { ...client, command: ["sh", "-c", work], deploy: { ...own, mode: "replicated-job" } },
      web: { ...client, depends_on: { migrate: { condition: "service_completed_successfully" } } },
    };
    return deploy(rig, name, { services, volumes: { data: {} } }, code);
  };
  const releaseOf = (name: string) =>
    must(rig, `docker service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Env}} ${name}_web`);

  await deployed("whole", "1", "true");
  await must(rig, "volume backup");
  await removeAtProvider(cwdOf(rig), rig.name, "node1");
  await must(rig, "up --yes");
  await pushPostgres(rig);
  await deployed("whole", "1", "true");
  expect(await must(rig, "status --check", 6)).not.toContain("service update --force");
  const refusal = await deployed("whole", "2", "true", 4);
  await must(rig, "stack deploy -c whole.yml whole --service files --service migrate");
  await deployed("whole", "2", "true", 4);
  expect(await releaseOf("whole")).toContain("RELEASE=1");
  await must(rig, /first run `(.*?)`/.exec(refusal)[1]);
  await deployed("whole", "2", "true");
  expect(await releaseOf("whole")).toContain("RELEASE=2");

  await deployed("part", "1", "true");
  await must(rig, "volume backup");
  await must(rig, "backup --yes");
  await removeAtProvider(cwdOf(rig), rig.name, "mg1");
  await must(rig, `restore ${store.path} ${briefly}`);
  await pushPostgres(rig);
  expect(await deployed("part", "2", "false", 1)).toContain("no task of part_files on another node starts");
  expect(await releaseOf("part")).toContain("RELEASE=1");
  await deployed("part", "2", "true");
  expect(await releaseOf("part")).toContain("RELEASE=2");
}, 900_000);

it("a locked single manager starts nothing when its restore is killed, and pins follow to another host", async () => {
  await using store = await temporaryFolder();
  const file = (name: string) =>
    `swarm: { autolock: true }\ngroups: { all: { role: manager, machines: ${name} } }\nbackup: { to: ${store.path}, volumes: {} }\n`;
  await using rig = await openRig("loss-one", file("mg1"));
  await must(rig, "up --yes");
  await pushPostgres(rig);
  await on(
    rig,
    "mg1",
    `${keeper("db", "source=db")}\n${keeper("cache", "source=cache")}\n${keeper("each", "source=each", "--mode global")}`,
  );
  await expect.poll(() => running(rig), patiently).toEqual(["cache", "db", "each"]);
  await must(rig, "volume backup");
  await must(rig, "volume restore db --replace"); // pins it
  await must(rig, "backup --yes");

  await using copy = await openRig("loss-copy", file("other1"));
  const restore = `restore ${store.path} --onto cluster.yml ${briefly}`;
  const first = copy.start(...restore.split(" "), "--json");
  await first.event(starts("join", "other1"));
  await on(
    copy,
    "other1",
    "timeout 120 sh -c 'until [ -e /var/lib/docker/swarm/docker-state.json ]; do sleep 0.05; done'",
  );
  first.kill();
  // Even a task without its image would create its volume.
  expect(await on(copy, "other1", "sleep 25; docker volume ls -q")).toBe("");
  const said = await must(copy, restore);
  expect(said).toContain("pinned db to other1");
  await pushPostgres(copy);
  expect(said).toContain("without the data: belt --cluster loss-copy service restart SERVICE --allow-data-loss");
  await typed(copy, "belt service restart SERVICE --allow-data-loss", { SERVICE: "cache" });
  expect(await running(copy)).toEqual(["cache"]);
  const [, rest] = /To finish it: (.*)/.exec(await must(copy, "status"));
  expect(rest).toBe("belt volume restore db each --replace");
  await must(copy, rest);
  await expect.poll(() => running(copy), patiently).toEqual(["cache", "db", "each"]);
  expect(await on(copy, "other1", "cd /var/lib/docker/volumes; grep -ch . */_data/starts")).toBe("1\n2\n2\n");
}, 900_000);
