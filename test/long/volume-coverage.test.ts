import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { open, writeFile } from "node:fs/promises";
import { createServer, request } from "node:http";
import path from "node:path";
import { pipeline } from "node:stream";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { leftovers, must, on, patiently, postgres, pushPostgres, startClient } from "../support/database.ts";
import { closeWithDisks, openRig, type Rig } from "../support/rig.ts";
import { startS3 } from "../support/s3-server.ts";
import { typed } from "../support/typed.ts";

const file = `groups:\n  all: { role: manager, machines: mg1, disks: { data: { size: 1, mount: /srv/data } } }\nhost: { packages: [restic] }\n`;
const name = "shop_db:/var/lib/postgresql/data";
const dumping = (dump: string) => ({ "belt.backup.dump": dump, "belt.backup.load": "gunzip | psql" });
let rig: Rig;
let client: Awaited<ReturnType<typeof startClient>>;

const run = (script: string) => on(rig, "mg1", script);
const sql = (query: string) => run(`docker exec client psql -Atc '${query}'`);
const store = (volumes: string) => rig.describe(`${file}backup: { to: ./backups, volumes: { ${volumes} } }\n`);
const backups = async () => JSON.parse((await rig.belt("volume", "backups", name, "--json")).stdout).backups;

async function restic(...words: string[]) {
  const env = { ...process.env, RESTIC_PASSWORD: (await rig.belt("volume", "key")).stdout };
  return execFileSync("restic", ["--no-cache", "-r", path.resolve(rig.state, "../../backups/volumes"), ...words], {
    env,
  });
}

async function deploy(labels: object, mounts = []) {
  const db = {
    image: postgres,
    environment: { POSTGRES_PASSWORD_FILE: "/etc/group", PATH: "/dash:/usr/local/bin:/usr/bin:/bin" },
    volumes: ["/srv/data/pg/:/var/lib/postgresql/data", ...mounts],
    networks: ["net"],
    deploy: { endpoint_mode: "dnsrr", labels },
  };
  const stack = { version: "3.8", services: { db }, networks: { net: { attachable: true } } };
  await writeFile(path.resolve(rig.state, "../../shop.yml"), JSON.stringify(stack));
  return await must(rig, "stack deploy -c shop.yml shop");
}

beforeAll(async () => {
  rig = await openRig("vol-cover", file);
  await store("every: 1h, keep: 1h");
  await must(rig, "up --yes");
  await pushPostgres(rig);
  await run("install -d -o 70 -g 70 -m 700 /srv/data/pg; mkdir '/srv/a, b'; echo 1 >'/srv/a, b/file'");
  expect(await deploy({ "belt.backup": "off", "belt.backup.dupm": "x" })).toContain("Did you mean belt.backup.dump?");
  client = await startClient(rig);
  await client.expectAllRows();
});
afterAll(() => closeWithDisks(rig));

it("names a bind mount without a backup, takes it once a label asks, and takes a dump without a mount", async () => {
  const create = (flags: string) =>
    run(`docker service create -q --no-resolve-image --stop-grace-period 0s ${flags} ${postgres} sleep 1d`);
  await create(`--name web --mount 'type=bind,"src=/srv/a, b",dst=/files'`);
  const bare = "the bind mount /srv/a, b of web on mg1 is not backed up";
  expect(await must(rig, "volume backup")).toContain(bare);
  expect(await must(rig, "status --check")).toContain(bare);
  await create("--name asks --label belt.backup=live --mount dst=/etc");
  expect(await must(rig, "volume backup", 1)).toContain("nothing was backed up");
  await run("docker service rm asks");
  await run("docker service update -d --label-add belt.backup=live web");
  await create("--name far --read-only --label 'belt.backup.dump=echo rows | cat'");
  expect(await must(rig, "volume backup")).not.toContain("warning");
  const all = JSON.parse((await rig.belt("volume", "backups", "--json")).stdout).backups;
  expect(Object.fromEntries(all.map((one) => [one.volume, one]))).toMatchObject({
    "web:/files": { hostPath: "/srv/a, b", storedBytes: 2 },
    "far:dump": { service: "far", storedBytes: 5 },
  });
  await run("docker service rm web far");
});

it("dumps a database on a data disk, and keeps good backups from failed, collapsed and later ones", async () => {
  await deploy(dumping("pg_dump postgres | gzip"));
  await sql("create table big as select md5(n::text) from generate_series(1, 20000) n");
  expect(await must(rig, "status --check")).toContain("of shop_db on mg1 has no backup yet");
  const rows = await client.committed();
  await must(rig, "volume backup");
  expect(await must(rig, "status --check")).not.toContain("backup");
  await must(rig, `volume backup ${name}`);
  const [, first] = await backups();
  const dump = await restic("dump", first.id, "/dump");
  expect(first.storedBytes).toBe(dump.length);
  expect(String(execFileSync("gunzip", { input: dump })).split("\n")).toEqual(expect.arrayContaining(rows));
  await restic("tag", "--remove", `at=${first.at}`, "--add", "at=2020-01-01T00:00:00.000Z", first.id);

  await deploy(dumping("pg_dump nothing | gzip"));
  expect(await must(rig, "volume backup", 1)).toContain('database "nothing" does not exist');
  await deploy(dumping("echo 'pg_dump nothing | gzip' >/tmp/all; sh /tmp/all"));
  expect(await must(rig, "volume backup", 1)).toMatch(/with nothing in it.*"nothing" does not exist/);
  await deploy(dumping("pg_dump postgres | gzip"));
  await sql("drop table big");
  for (const _ of [1, 2]) expect(await must(rig, "volume backup")).toContain("has shrunk from");
  expect(await backups()).toHaveLength(4);
  const [accept] = /belt volume backup --accept-size \S+/.exec(await must(rig, "status --check"));
  expect(await must(rig, `${accept} --dry-run`)).toContain("Delete the backup");
  expect(await must(rig, accept)).toContain("removed what keep");
  expect(await must(rig, "status --check")).not.toContain("shrunk");
  await client.expectAllRows();
});

it("names a dump without rows, a full data disk, and files that a new mount hides", async () => {
  await deploy(dumping("pg_dump template1 | gzip"));
  expect(await must(rig, "volume backup")).toContain("has no table with rows");
  expect(await must(rig, `volume verify ${name}`)).toMatch(/only compared.*has no table with rows/s);

  await run("fallocate -l $(($(df -k --output=avail /srv/data | tail -n 1) - 60000))K /srv/data/large");
  expect((await rig.belt("status", "--check")).stderr).toContain("/srv/data on mg1 is nearly full");
  await run("rm /srv/data/large");

  await run("docker exec $(docker ps -qf name=shop_db) sh -c 'mkdir /tmp/up; echo kept >/tmp/up/file'; mkdir /srv/up");
  const said = await deploy(dumping("pg_dump postgres | gzip"), ["/srv/up:/tmp/up"]);
  await typed(rig, /belt ssh .*/.exec(said)[0]);
  expect(await run("cat /var/tmp/shop_db*/file")).toBe("kept\n");
});

it("waits for another restic that has locked the store", async () => {
  const env = { ...process.env, RESTIC_PASSWORD: (await rig.belt("volume", "key")).stdout };
  const folder = path.resolve(rig.state, "../../backups/volumes");
  using other = spawn("restic", ["--no-cache", "-r", folder, "backup", "--stdin"], { env });
  await expect.poll(async () => String(await restic("list", "locks", "--no-lock")), patiently).not.toBe("");
  const running = rig.start("volume", "backup", "--json");
  await running.event((event) => event.event === "note" && event.message.includes("is locked by a restic on"));
  other.stdin.end("data");
  expect(await running.ended).toMatchObject({ code: 0 });
});

/** Backs up with a pause, and calls `then` as it begins. */
async function pausing(then: () => unknown) {
  const running = rig.start("volume", "backup", "--accept-size", "--json");
  await running.event((event) => event.event === "note" && event.message.startsWith("stopping"));
  await then();
  const ended = await running.ended;
  await client.expectAllRows();
  await expect.poll(() => run(leftovers), patiently).toBe("");
  return ended;
}
const stalled = { code: 1, stdout: expect.stringContaining("restic made no progress for 30 s") };

describe("a bucket", () => {
  const closing = new AsyncDisposableStack();
  let mood = "";
  const use = async (more = "") => {
    for (const [key, value] of Object.entries(env)) vi.stubEnv(key, value);
    await store(`to: "s3://backups/shop", ${more}`);
    mood = "";
  };
  let env: Record<string, string>;
  beforeAll(async () => {
    const s3 = closing.use(await startS3());
    const gateway = (await run("ip route show default")).split(" ")[2];
    const proxy = createServer((asked, reply) => {
      const { method, headers, url } = asked;
      if (mood === "silent") return;
      if (mood === "failing") return void asked.resume().on("end", () => reply.writeHead(503).end());
      if (method === "DELETE" && (mood === "write-only" || (mood === "append-only" && !url.includes("/locks/"))))
        return void reply
          .writeHead(403)
          .end("<Error><Code>AccessDenied</Code><Message>Access Denied.</Message></Error>");
      const onward = request(`${s3.env.AWS_ENDPOINT_URL_S3}${url}`, { method, headers }, (answer) =>
        answer.pipe(reply.writeHead(answer.statusCode, answer.headers)),
      );
      pipeline(
        asked,
        onward.on("error", () => reply.destroy()),
        () => {},
      );
    });
    await once(proxy.listen(0, gateway), "listening");
    closing.defer(() => proxy.close().closeAllConnections());
    env = { ...s3.env, AWS_ENDPOINT_URL_S3: `http://${gateway}:${proxy.address().port}` };
    await deploy({ "belt.backup": "stop" });
  });
  afterAll(() => closing.disposeAsync());

  it.each(["silent", "failing"])("that is %s fails the backup, and the database starts again", async (next) => {
    await use();
    expect(
      await pausing(() => {
        mood = next;
      }),
    ).toMatchObject(stalled);
  });

  it("behind a slow link gets its time", async () => {
    await use();
    // All fits into the socket's buffer, so restic itself is idle for 45 s.
    await run("sysctl -w net.ipv4.tcp_wmem='4096 4194304 4194304'");
    const link = (await run("ip route show default")).split(" ")[4];
    const slow = `tc qdisc add dev ${link} root tbf rate 400kbit burst 16k latency 200ms`;
    const ended = await pausing(() => run(`head -c 2200K /dev/urandom >/srv/data/pg/late; ${slow}`));
    await run(`tc qdisc del dev ${link} root`);
    expect(ended).toMatchObject({ code: 0 });
  });

  it("that keeps locks is named as the cause", async () => {
    await use();
    mood = "write-only";
    expect(await must(rig, "volume backup", 1)).toMatch(/does not delete that lock: .*Access Denied.*shop\/locks/s);
  });

  it("that refuses deletes takes backups", async () => {
    await use();
    const { length } = await backups();
    mood = "append-only";
    expect(await must(rig, "volume backup")).not.toContain("cannot");
    expect(await backups()).toHaveLength(length + 1);
  });
});

it("starts the database again if an SFTP server falls silent", async () => {
  await deploy({ "belt.backup": "stop" });
  const hostKey = await run(`useradd -m -p '*' store; mkdir ~store/.ssh; ssh-keygen -qt ed25519 -N '' -f /root/store
echo "command=\\"[ ! -e /run/silent ] || cat >/dev/null; /usr/lib/openssh/sftp-server\\" $(cat /root/store.pub)" >~store/.ssh/authorized_keys
cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub`);
  vi.stubEnv("BELT_SFTP_KEY", await run("cat /root/store"));
  await store(`to: "sftp://store@127.0.0.1/~/backups", hostKey: ${hostKey.trim()}`);
  expect(await pausing(() => run("touch /run/silent"))).toMatchObject(stalled);
  await run(`rm /run/silent; cp -a ~store/backups /var/tmp/backups; mount -t tmpfs tmpfs ~store/backups
cp -aT /var/tmp/backups ~store/backups; mount -o remount,size=$(($(du -sk ~store/backups | cut -f 1) + 64))k ~store/backups
head -c 2M /dev/urandom >/srv/data/pg/late`);
  expect(await must(rig, "volume backup", 1)).toContain("The SFTP server of backup.volumes.to is full");
  await run("mount -o remount,size=1g ~store/backups");
  await must(rig, "volume backup");
  await run("sed -i /^Subsystem/d /etc/ssh/sshd_config; systemctl reload ssh");
  expect(await must(rig, "volume backup", 1)).toMatch(/subsystem request failed.*offers no SFTP/s);
});

it("starts the database again if a folder hangs", async () => {
  await deploy({ "belt.backup": "stop" });
  await store("to: ./hanging");
  // Opening a named pipe blocks like a file on a lost server.
  const pipe = path.resolve(rig.state, "../../hanging/keys", "0".repeat(64));
  const ended = await pausing(async () => {
    execFileSync("mkfifo", [pipe]);
    await expect.poll(() => run("docker ps -qf name=shop_db"), patiently).toBe("");
    await client.expectAllRows();
    await (await open(pipe, "r+")).close();
  });
  expect(ended).toMatchObject(stalled);
});
