import { execFileSync } from "node:child_process";
import path from "node:path";
import { expect, it } from "vitest";
import { must, on, patiently, postgres, pushPostgres, startClient } from "../support/database.ts";
import { removeAtProvider } from "../support/remove-at-provider.ts";
import { endingOf, openRig, type Rig } from "../support/rig.ts";

const noted = (text: string) => (event) => event.event === "note" && event.message.includes(text);
const disksOf = async (rig: Rig) => JSON.parse((await rig.belt("disk", "ls", "--json")).stdout).disks;

/** A rig that also deletes its disks. */
async function openWithDisks(name: string, text: string): Promise<Rig> {
  const rig = await openRig(name, text);
  const close = async () => {
    await using _ = rig;
    await rig.belt("down", name, "--yes", "--forget");
    const ids = (await disksOf(rig)).map(({ id }) => id);
    if (ids.length > 0) expect((await rig.belt("disk", "rm", ...ids, "--yes")).code).toBe(0);
    expect(await disksOf(rig)).toEqual([]);
    for (const id of ids) expect(String(execFileSync("losetup", ["--all"]))).not.toContain(id);
  };
  return { ...rig, [Symbol.asyncDispose]: close };
}

async function killAt(rig: Rig, note: string): Promise<void> {
  const running = rig.start("up", "--yes", "--json", "--allow-remove");
  await running.event(noted(note));
  running.kill();
  await running.ended;
}

it("a disk is added to a machine, grows, and keeps its files through kills, restarts and down", async () => {
  const file = (disk?: string) =>
    `groups:\n  db: { role: manager, machines: db1${disk ? `, disks: { data: { mount: /srv/my-data, ${disk} } }` : ""} }\n`;
  await using rig = await openWithDisks("disk-life", file());
  const run = (script: string) => on(rig, "db1", script);
  const read = () => run("docker info >/dev/null && cat /srv/my-data/file");
  expect(endingOf(await rig.up())).toBe("done");

  await run("mkdir /srv/my-data && echo old >/srv/my-data/.old");
  await rig.describe(file("size: 1"));
  expect((await rig.belt("up", "--yes")).stderr).toMatch(/cluster.yml:5:\d+.*on db1, \/srv\/my-data is not empty/);
  expect(await disksOf(rig)).toEqual([]);

  await run("rm /srv/my-data/.old");
  for (const step of ["creating the disk", "attaching the disk", "formatting the new disk"]) await killAt(rig, step);
  expect(endingOf(await rig.up())).toBe("done");
  expect(await disksOf(rig)).toMatchObject([{ machine: "db1", name: "data", sizeGiB: 1 }]);
  await run("mountpoint /srv/my-data && echo kept >/srv/my-data/file");
  expect(endingOf(await rig.up())).toBe("unchanged");
  expect((await rig.belt("disk", "rm", "db1/data", "--yes")).stderr).toContain("is attached to db1");

  await (await rig.machine("db1")).kill();
  expect((await rig.belt("start", "db1")).code).toBe(0);
  expect(await read()).toBe("kept\n");

  await rig.describe(file("size: 2"));
  await run("systemctl stop docker.socket /srv/my-data");
  expect(await run("systemctl is-active docker || touch /srv/my-data/lost 2>&1 || :")).toMatch(
    /inactive.*not permitted/s,
  );
  expect(endingOf(await rig.up())).toBe("done");
  expect(Number(await run("df -m --output=size /srv/my-data | tail -n 1"))).toBeGreaterThan(1900);

  const down = await rig.belt("down", rig.name, "--yes");
  expect(down.stdout + down.stderr).toContain("kept the disk db1/data (2 GiB, free)");
  expect(down.stdout + down.stderr).toContain("except 1 disk");
  expect((await rig.belt("disk", "ls", "--cluster", rig.name)).stdout).toMatch(/db1\/data +2 GiB +kept/);
  expect((await rig.belt("disk", "rm", "db1/data", "--cluster", "other", "--yes")).code).toBe(2);
  const [{ clusterId }] = await disksOf(rig);
  expect((await rig.belt("plan")).stdout).toContain(clusterId);
  await rig.describe(file(`size: 2, from: "${clusterId}"`));
  expect(endingOf(await rig.up())).toBe("done");
  expect(await read()).toBe("kept\n");

  await rig.describe(file());
  expect(endingOf(await rig.up())).toBe("unchanged");
  await (await rig.machine("db1")).serve("user", "unshare", "--mount", "sleep", "600");
  expect((await rig.belt("disk", "rm", "db1/data", "--yes")).stderr).toContain("/srv/my-data is in use");
  expect(await read()).toBe("kept\n");
  await run("systemctl stop user");
  expect((await rig.belt("disk", "rm", "db1/data", "--yes")).code).toBe(0);
  expect(await run("systemctl is-active docker; ls /srv")).toBe("active\n");
  expect(await disksOf(rig)).toEqual([]);
});

it("a file system that could not grow fails up, and stays in the plan until the printed fix has run", async () => {
  const file = (size: number) =>
    `groups:\n  db: { role: manager, machines: db1, disks: { data: { mount: /srv/data, size: ${size} } } }\n`;
  await using rig = await openWithDisks("disk-small", file(1));
  await must(rig, "up --yes");
  // Without this capability, no kernel grows a mounted file system.
  await on(
    rig,
    "db1",
    `echo kept >/srv/data/file
printf '#!/bin/sh\\nexec setpriv --bounding-set -sys_resource /usr/sbin/resize2fs "$@"\\n' >/usr/local/sbin/resize2fs
chmod +x /usr/local/sbin/resize2fs`,
  );
  await rig.describe(file(2));
  await must(rig, "up --yes", 3);
  expect(await must(rig, "plan --detailed-exit-code", 10)).toContain("grow the file system of the disk db1/data");
  const said = await must(rig, "up --yes", 3);
  for (const line of /belt ssh .*/.exec(said)[0].split(" && ")) await must(rig, line);
  expect(Number(await on(rig, "db1", "df -m --output=size /srv/data | tail -n 1"))).toBeGreaterThan(1900);
  expect(await on(rig, "db1", "cat /srv/data/file")).toBe("kept\n");
  await must(rig, "plan --detailed-exit-code");
});

it("PostgreSQL keeps every committed row when its machine is replaced, and when it is lost and healed", async () => {
  const file = (size: string) => `watch: { restartAfter: 10s }
rollout: { hold: 1s }
groups:
  managers: { role: manager, machines: mg1 }
  db: { role: worker, machines: db1, size: ${size}, disks: { data: { size: 1, mount: /srv/data } } }
`;
  await using rig = await openWithDisks("disk-rows", file("1gb"));
  const manager = (script: string) => on(rig, "mg1", script);
  expect(endingOf(await rig.up())).toBe("done");
  await pushPostgres(rig);
  // The manager has the folder too, so nothing but belt keeps the database from starting empty there.
  for (const name of ["mg1", "db1"]) await on(rig, name, "install -d -o 70 -m 700 /srv/data/pg");
  const volume = "source=pg,volume-opt=type=none,volume-opt=o=bind,volume-opt=device=/srv/data/pg";
  await manager(`set -e
docker network create -d overlay --attachable net
echo secret | docker secret create password -
docker service create -q --name db --no-resolve-image --network net --endpoint-mode dnsrr --secret password \\
  -e POSTGRES_PASSWORD_FILE=/run/secrets/password --constraint node.hostname==db1 \\
  --mount type=volume,target=/var/lib/postgresql/data,${volume} ${postgres}
docker service update -d --constraint-rm node.hostname==db1 db`);
  const client = await startClient(rig, { network: "net", password: "secret" });
  const machines = new Set<string>();
  const [{ id }] = await disksOf(rig);
  const expectAllRowsOnNewMachine = async () => {
    await client.expectAllRows();
    const disks = await disksOf(rig);
    expect(disks).toMatchObject([{ id }]);
    expect(machines).not.toContain(disks[0].attachedTo);
    machines.add(disks[0].attachedTo);
    const placement = "docker service inspect -f '{{.Spec.TaskTemplate.Placement.Constraints}}' db";
    await expect.poll(() => manager(placement), patiently).toBe("[]\n");
  };
  await expectAllRowsOnNewMachine();
  expect((await rig.belt("rm", "db1", "--yes")).stderr).toContain("would leave their local data behind: volume pg");

  const replace = async () => expect(endingOf(await rig.belt("up", "--yes", "--json", "--allow-remove"))).toBe("done");
  await rig.describe(file("2gb"));
  await replace();
  await expectAllRowsOnNewMachine();

  await rig.describe(file("1gb"));
  await killAt(rig, "detaching the disk");
  await killAt(rig, "kept the disk");
  await replace();
  await expectAllRowsOnNewMachine();
  await manager("rmdir /srv/data/pg"); // fails if the database ever started there

  const watcher = rig.start("watch");
  try {
    const seen = `docker node inspect -f '{{index .Spec.Labels "belt.data-seen"}}' db1`;
    await expect.poll(() => manager(seen), patiently).toMatch(/^disk /);
    await removeAtProvider(path.resolve(rig.state, "../.."), rig.name, "db1");
    await expectAllRowsOnNewMachine();
  } finally {
    watcher.interrupt();
    expect.soft((await watcher.ended).stdout).not.toMatch(/error|kept drained/);
  }

  await manager("docker service update -d --constraint-add node.hostname==db1 db");
  const removed = await rig.belt("rm", "db1", "--yes", "--json");
  expect(removed.events.filter(noted("To delete it: belt disk rm db1/data"))).toHaveLength(1);
  expect(await disksOf(rig)).toMatchObject([{ id, attachedTo: null }]);
});
