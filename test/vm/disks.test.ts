import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import { setup as build } from "../support/built.ts";
import { setup as bakeImages } from "../support/images.ts";
import { pauseBoot } from "./disks/paused-boot.ts";
import { type DiskRig, openDiskRig } from "./disks/rig.ts";

const patiently = { timeout: 360_000, interval: 2000 };

let rig: DiskRig;
/** Of the disks in the cluster file, in GiB. */
let sizes: Readonly<Record<string, number>>;

beforeAll(async () => {
  await build();
  await bakeImages();
  await pauseBoot();
});

describe("Hetzner, by SCSI", () => {
  beginAt("hetzner");
  it("a disk grows while it is written to", grow);

  it("status names a mount that has outlived its disk, and its fix works", async () => {
    await rig.script("systemd-run sh -c 'cd /srv/data; sleep infinity'");
    await rig.show(() => []);
    await untilInactive("docker");
    await rig.show((all) => all);
    await rig.script("systemctl start docker");
    const stale = "on db1, the data disk for /srv/data vanished while it was mounted";
    const fix = await fixOf(stale);
    expect(await rig.run("up", "--yes")).toMatchObject({ code: 3, stderr: expect.stringContaining(stale) });
    await fix();
  });

  it("a disk is mounted again after belt restart", async () => {
    await rig.belt("restart", "db1", "--yes");
    await expectAllRows();
  });

  it("a successor gets the disk", succeed);
});

describe("DigitalOcean, by SCSI", () => {
  beginAt("digitalocean", { data: 10, more: 10 });
  it("a disk grows while it is written to", grow);

  it("after a power cut, disks are mounted that come in another order, and after systemd has given up", async () => {
    const source = () => rig.script("findmnt -no SOURCE /srv/data");
    expect(await source()).toBe("/dev/sda");
    await rig.bootWith((all) => all.slice(1));
    await untilBooted();
    await rig.show((all) => all);
    await expectAllRows();
    expect(await source()).toBe("/dev/sdb");
  });

  it("a successor gets the disks", succeed);
});

describe("OpenStack, by virtio", () => {
  beginAt("openstack");
  it("a disk grows while it is written to", grow);

  it("a disk that is detached under its service stops it, also after a boot, until the fix of status has run", async () => {
    detach();
    await expectMissing();
    await rig.bootWith((all) => all);
    await untilBooted();
    const fix = await expectMissing();
    await fix();
  });

  it("a device that never appears is named, and the advice helps", async () => {
    await rig.show(() => []);
    await untilInactive("/srv/data");
    expect((await rig.run("up", "--yes")).stderr).toContain("detach the disk at the provider");
    detach();
    await rig.show((all) => all);
    await up(sizes);
    await expectAllRows();
  });

  it("a successor gets the disk", succeed);

  function detach(): void {
    for (const volume of rig.cloud.project.volumes.values())
      Object.assign(volume, { holder: undefined, status: "available" });
  }
});

describe("AWS, by NVMe", () => {
  beginAt("aws");
  it("a disk that vanishes stops its service until it is back", async () => {
    await rig.show(() => []);
    await expectMissing();
    await rig.show((all) => all);
    await expectAllRows();
  });
});

describe("Azure, by LUN", () => {
  beginAt("azure");
  it("a disk grows while it is written to", grow);

  it("status names a disk that stays but fails its writes, and its fix works", async () => {
    await rig.script("echo offline >/sys/block/sda/device/state");
    const fix = await fixOf("on db1, the file system of /srv/data has recorded errors");
    await rig.script("echo running >/sys/block/sda/device/state");
    await fix();
  });
});

/** The tests of a cloud share one swarm. Its disks are created, formatted, mounted and written to before the first. */
function beginAt(provider: Parameters<typeof openDiskRig>[0], first: typeof sizes = { data: 10 }): void {
  beforeAll(async () => {
    rig = await openDiskRig(provider);
    await up(first);
    await rig.startService();
    await expectAllRows();
  });
  beforeEach(() => rig.show((all) => all));
  afterAll(() => rig?.[Symbol.asyncDispose]());
}

async function up(next: typeof sizes): Promise<void> {
  sizes = next;
  await rig.describe(sizes);
  await rig.belt("up", "--yes");
}

async function grow(): Promise<void> {
  const tasks = () => rig.belt("docker", "service", "ps", "--quiet", "writer");
  const before = await tasks();
  await up({ ...sizes, data: 20 });
  expect(Number(await rig.script("df -m --output=size /srv/data | tail -n 1"))).toBeGreaterThan(19_500);
  await expectAllRows();
  expect(await tasks()).toBe(before);
}

async function succeed(): Promise<void> {
  const before = rig.disks();
  await rig.belt("rm", "db1", "--yes");
  expect(rig.disks().map(({ holder }) => holder)).toEqual(before.map(() => undefined));
  await up(sizes);
  expect(rig.disks().map(({ uuid }) => uuid)).toEqual(before.map(({ uuid }) => uuid));
  await expectAllRows();
}

/** The service writes again, each row that it ever confirmed is on the disk, and the folder beneath the mount is empty. */
async function expectAllRows(): Promise<void> {
  const count = rig.rows.length;
  await vi.waitFor(() => expect(rig.rows.length).toBeGreaterThan(count + 1), patiently);
  const confirmed = [...rig.rows];
  const beneath = "unshare --mount sh -ec 'umount --lazy /srv/data; ! ls -A /srv/data | grep .'";
  const stored = await rig.script(`${beneath}; dd if=/srv/data/rows iflag=direct bs=1M status=none | xargs`);
  expect(confirmed.filter((row) => !stored.includes(row))).toEqual([]);
}

/** The service has stopped, its mount point is empty, and status says why. */
async function expectMissing(): ReturnType<typeof fixOf> {
  await untilInactive("/srv/data");
  expect(await rig.script("ls -A /srv/data; pgrep -f 'random/[u]uid' || :")).toBe("");
  return await fixOf("the engine on db1 does not run: the data disk for /srv/data is missing");
}

/** Waits until status reports this. Resolves with a function that runs the printed fix, and checks the outcome. */
async function fixOf(message: string): Promise<() => Promise<void>> {
  let found: { readonly commands: readonly string[][] } | undefined;
  const look = async () => {
    const { conditions } = JSON.parse((await rig.run("status", "--json")).stdout);
    found = conditions.find(({ what }) => what.includes(message));
    return found;
  };
  await expect.poll(look, { ...patiently, timeout: 150_000 }).toMatchObject({ severity: "problem" });
  return async () => {
    for (const [, ...words] of found?.commands ?? []) await rig.belt("--yes", ...words);
    await expectAllRows();
    await rig.belt("status", "--check");
  };
}

async function untilInactive(unit: string): Promise<void> {
  await expect.poll(() => rig.script(`systemctl is-active ${unit} || :`), patiently).toMatch(/inactive|failed/);
}

/** By then, systemd has stopped waiting for devices. */
async function untilBooted(): Promise<void> {
  await expect.poll(() => rig.script("systemctl is-system-running --wait || :"), patiently).toMatch(/running|degraded/);
}
