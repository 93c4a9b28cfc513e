import { execFileSync, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { expect, it } from "vitest";
import { scriptSource } from "../../src/core/hosts/steps/script.ts";
import { formatScript } from "../../src/core/resources/disks/scripts.ts";
import { temporaryFolder } from "../support/temporary.ts";

const uuid = randomUUID();
const own = `mkfs.ext4 -q -U ${uuid} image`;
const damaged = `${own}; dd if=/dev/zero of=image bs=4k count=1 conv=notrunc`;
const noise = "dd if=/dev/urandom of=image bs=1M seek=1 count=1 conv=notrunc";

/** Runs the script on a loop device whose file these commands have filled. */
async function prepare(fill: string, isNew: boolean, link = "device", given = link, readsAsNoise?: boolean) {
  await using folder = await temporaryFolder();
  const sh = (text: string) => String(execFileSync("sh", ["-ec", text], { cwd: folder.path, stdio: "pipe" })).trim();
  const loop = sh(`truncate -s 32M image; ${fill}; losetup --find --show image`);
  try {
    const before = sh(`ln -s ${loop} ${link}; cksum ${loop}`);
    const script = formatScript(
      { name: "data", uuid, isNew, readsAsNoise },
      [`${folder.path}/none`, `${folder.path}/${given}`],
      1,
    );
    const { status, stderr } = spawnSync("sh", ["-s", "--", ...script.args], { input: scriptSource(script) });
    const found = sh(`blkid -p -o value -s UUID ${loop} || :`);
    return { status, said: String(stderr), found, isUntouched: sh(`cksum ${loop}`) === before };
  } finally {
    sh(`losetup --detach ${loop}`);
  }
}

it("a new, blank disk gets the file system that was chosen for it", async () => {
  expect(await prepare(":", true)).toMatchObject({ status: 0, found: uuid, isUntouched: false });
});

it.each([
  ["virtio-1", true],
  ["nvme-Amazon_Elastic_Block_Store_vol1", undefined],
])("a new encrypted volume may read as noise, but must have no signature: %s", async (link, trait) => {
  expect(await prepare(noise, true, link, link, trait)).toMatchObject({ status: 0, found: uuid });
  expect(await prepare("mkfs.ext4 -q image", true, link, link, trait)).toMatchObject({ status: 1, isUntouched: true });
  expect(await prepare(noise, false, link, link, trait)).toMatchObject({ status: 1, isUntouched: true });
});

it.each([true, false])("a disk with its own file system is used as it is (marked new: %s)", async (isNew) => {
  expect(await prepare(own, isNew)).toMatchObject({ status: 0, isUntouched: true });
});

it.each([
  ["a used disk that reads as blank", ":", false, "missing or damaged"],
  ["a used disk with a damaged file system", damaged, false, "missing or damaged"],
  ["a used disk with a foreign file system", "mkfs.ext4 -q image", false, "did not put there (ext4)"],
  ["a new disk with a foreign file system", "mkfs.ext4 -q image", true, "did not put there (ext4)"],
  ["a new disk with a partition table", "printf '\\125\\252' | dd of=image bs=1 seek=510 conv=notrunc", true, "(dos)"],
  ["a new disk with raw data", noise, true, "is not blank"],
  ["a new disk with a damaged file system", damaged, true, "is not blank"],
  ["a new disk whose first megabytes cannot be read", "truncate -s 1M image", true, "cannot be read"],
])("%s is not formatted", async (_, fill, isNew, why) => {
  expect(await prepare(fill, isNew)).toMatchObject({
    status: 1,
    said: expect.stringContaining(why),
    isUntouched: true,
  });
});

it.each(["missing", "image"])("a path that is no device is not formatted: %s", async (given) => {
  const said = expect.stringContaining("did not appear");
  expect(await prepare(":", true, "device", given)).toMatchObject({ status: 1, said, isUntouched: true });
});
