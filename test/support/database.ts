import { writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, vi } from "vitest";
import { appImages } from "./app-images.ts";
import type { Rig } from "./rig.ts";

export const postgres = "localhost:1/postgres:1";
export const patiently = { timeout: 180_000, interval: 500 };

/** Runs a script on a machine of a rig. */
export async function on(rig: Pick<Rig, "machine">, name: string, script: string): Promise<string> {
  return await (await rig.machine(name)).script(script);
}

/** Runs a line of belt that must end with this code, and gives all that it printed. */
export async function must(rig: Pick<Rig, "belt">, line: string, code = 0): Promise<string> {
  const ended = await rig.belt(...line.replace(/^belt /, "").split(" "));
  const said = `${ended.stdout}\n${ended.stderr}`;
  expect(ended.code, `${line}\n${said}`).toBe(code);
  return said;
}

/** Deploys PostgreSQL, by default on node1, as the stack `shop`, with the volumes `shop_pg` and `shop_files`. */
export async function deployDatabase(
  rig: Rig,
  { labels = {}, release = "1", constraints = ["node.hostname == node1"] } = {},
  code = 0,
): Promise<string> {
  const db = {
    image: postgres,
    environment: { POSTGRES_PASSWORD_FILE: "/etc/group", RELEASE: release },
    volumes: ["pg:/var/lib/postgresql/data", "files:/files"],
    networks: ["net"],
    deploy: { endpoint_mode: "dnsrr", labels, placement: { constraints } },
  };
  const stack = {
    version: "3.8",
    services: { db },
    volumes: { pg: {}, files: {} },
    networks: { net: { attachable: true } },
  };
  await writeFile(path.resolve(rig.state, "../../shop.yml"), JSON.stringify(stack));
  return await must(rig, "stack deploy -c shop.yml shop", code);
}

export async function pushPostgres(rig: Pick<Rig, "belt">): Promise<void> {
  await must(rig, `push --input ${(await appImages()).postgres}`);
}

/** A client on mg1 that inserts rows without end, and records each one that the database has confirmed. */
export async function startClient(rig: Rig, { network = "shop_net", password = "root:x:0:" } = {}) {
  const run = (script: string) => on(rig, "mg1", script);
  await run(`docker run -d --name client --network ${network} --dns 127.0.0.1 -e PGHOST=db -e PGPASSWORD=${password} ${postgres} sh -c '
  while sleep 0.2; do
    n=$((n + 1))
    timeout 5 psql -qc "create table if not exists rows (n int); insert into rows values ($n)" 2>/dev/null && echo $n
  done'`);
  const committed = async () => (await run("docker logs client")).split("\n").filter(Boolean);
  return {
    committed,
    /** Waits until the database takes rows, and checks that it has all. */
    expectAllRows: async () => {
      const { length } = await committed();
      await vi.waitFor(async () => expect((await committed()).length).toBeGreaterThan(length + 3), patiently);
      const recorded = await committed();
      const stored = new Set((await run("docker exec client psql -Atc 'select n from rows'")).split("\n"));
      expect(recorded.filter((row) => !stored.has(row))).toEqual([]);
    },
  };
}

/** Makes files of every kind in the current folder. The script needs `acl` and `attr`. */
export const oddFiles = `mkdir -p 'a b/empty'; echo 1 >'a b/one'; ln 'a b/one' linked; ln -s /etc/passwd absolute; ln -s nowhere broken
mkfifo pipe; mknod device c 1 3; truncate -s 200M sparse; echo 2 >"$(printf 'new\\nline\\303\\251')"; echo 3 >./-dash
chown 4242:4343 linked .; chmod 4751 linked; chmod 2755 .; setfattr -n user.note -v kept linked; setfacl -m u:77:rw ./-dash
setfacl -d -m g:78:rx 'a b'; touch -d '2001-02-03 04:05:06.123456789' linked`;

/** Prints all that the file system knows of the current folder. */
export const describeFiles = `find . -printf '%p %y %m %U:%G %n %T@ %l\\n' | sort; find . -type f ! -name sparse -exec cksum {} + | sort
stat -c '%s %t:%T' sparse device; du -k sparse | awk '{ print ($1 < 1024) }'; getfattr -d linked; getfacl -n ./-dash 'a b'`;

/** Prints what jobs and their credentials have left on a machine. */
export const leftovers = `ls -d /run/beltkit-job.* /run/beltkit-bridge.* 2>/dev/null || :; pgrep -l 'rsync|restic' || :
grep -hs volume-copy /root/.ssh/authorized_keys /home/*/.ssh/authorized_keys || :`;

export const folderOf = (volume: string): string => `/var/lib/docker/volumes/${volume}/_data`;
