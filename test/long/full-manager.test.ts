import { execFile } from "node:child_process";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { endingOf, failuresOf, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

const execute = promisify(execFile);
let rig: Rig;
let space: Awaited<ReturnType<typeof temporaryFolder>>;
let disk: string;

beforeAll(async () => {
  space = await temporaryFolder();
  rig = await openRig("full-manager", 'groups:\n  managers: { role: manager, machines: "mg[1:3]" }\n');
  expect(endingOf(await rig.up())).toBe("done");
  expect((await rig.belt("stop", "mg2", "--yes")).code).toBe(0);
  disk = path.join(await rig.folder(), "machines/mg2/docker");
  await moveToSmallDisk(disk);
  expect((await rig.belt("start", "mg2")).code).toBe(0);
});
afterAll(async () => {
  await rig.belt("stop", "mg2", "--yes");
  await execute("umount", ["--lazy", disk]);
  await rig[Symbol.asyncDispose]();
  await space[Symbol.asyncDispose]();
});

/** Gives a folder a file system of its own, with room for the engine, the swarm's log and little more. */
async function moveToSmallDisk(folder: string): Promise<void> {
  const script = `
cd "$2"
truncate -s 400M disk
mkfs.ext4 -q -m 0 disk
mkdir mount
mount -o loop disk mount
cp -a "$1/." mount
umount mount
mount -o loop disk "$1"`;
  await execute("sh", ["-euc", script, "sh", folder, space.path]);
}

async function status(): Promise<string> {
  return (await rig.belt("status")).stdout;
}

it("refuses to join a manager without room for the log, which would cost the others their majority", async () => {
  const machine = await rig.machine("mg2");
  await machine.script(`
systemctl stop docker.socket docker
dd if=/dev/zero of=/var/lib/docker/fill bs=64k 2>/dev/null || true
systemctl start docker || true`);
  const refused = await rig.belt("recover", "--yes", "--json");
  expect([endingOf(refused), failuresOf(refused)], refused.stderr).toEqual(["partial mg2", ["mg2 join disk.full"]]);
  await expect.poll(status).toMatch(/2 of [23] managers answer/); // its former node may still be listed
  await machine.run("rm", "/var/lib/docker/fill");
  const ended = await rig.belt("recover", "--yes", "--json", "--steady", "0");
  expect(endingOf(ended), ended.stderr).toBe("done");
  await expect.poll(status).toContain("3 of 3 managers answer");
});

it("takes back a manager whose disk was filled by what its tasks printed", async () => {
  const machine = await rig.machine("mg2");
  expect(
    (await rig.belt("--host", "mg2", "docker", "import", await busyboxTar(space.path), "localhost:1/box:1")).code,
  ).toBe(0);
  const node = (await rig.list()).find(({ name }) => name === "mg2")?.node?.id;
  const print = "yes $(seq -s - 300) | head -c 500000000; sleep 7777";
  const service = [
    "service",
    "create",
    "--detach",
    "--no-resolve-image",
    "--name",
    "loud",
    // The engine would rotate the log before the disk is full.
    "--log-driver=json-file",
    "--log-opt=max-size=1g",
    "--constraint",
    `node.id==${node}`,
  ];
  expect((await rig.belt("docker", ...service, "localhost:1/box:1", "sh", "-c", print)).code).toBe(0);
  await until(
    async () => Number((await machine.script("df -k --output=avail /var/lib/docker | tail -n 1")).trim()) < 100,
    () => "the disk is not full",
  );
  await machine.kill();
  await rig.belt("start", "mg2");
  await rig.belt("docker", "service", "rm", "loud"); // it would wait for its node
  const ended = await rig.belt("recover", "--yes", "--json", "--steady", "0");
  expect(endingOf(ended), ended.stderr).toBe("done");
  await expect.poll(status).toContain("3 of 3 managers answer");
});
