import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { execute } from "../execute.ts";
import { folderOf } from "../suites.ts";
import { type SystemDisk, systemDisk } from "../system-disk.ts";
import { networkCard, startQemu } from "../vm.ts";
import { tellQemu } from "./monitor.ts";

/*
 * An emulated boot takes minutes, so all new machines continue one boot that was saved just before cloud-init's first stage. It
 * waits for a seed disk, runs the script `setup` on it, and goes on. A machine's later boots are whole ones.
 */

const home = folderOf("cloud/paused");

/** The files of the saved boot, and the size that a seed disk must have. */
export const paused = { disk: path.join(home, "disk"), memory: path.join(home, "memory"), seedSize: "1M" };

/** The arguments that continue the saved boot. Its network must exist again, though no card is on it. */
export const resuming = ["-incoming", `exec:cat ${paused.memory}`, "-netdev", "user,id=former,restrict=on"];

const files = {
  "/etc/cloud/cloud.cfg.d/90-cloud.cfg": "datasource_list: [NoCloud, None]\n",
  "/etc/network/interfaces.d/eth0": "\n",
  "/etc/systemd/system/pause.service": `[Unit]
Wants=docker.service systemd-logind.service cloud-init-main.service
After=docker.service systemd-logind.service cloud-init-main.service
[Service]
Type=oneshot
ExecStart=sh -c 'modprobe isofs; echo Waiting for the seed >/dev/kmsg; until mount -rt iso9660 /dev/vdb /mnt; do sleep 1; done'
ExecStart=sh -ec '. /mnt/setup; umount /mnt; systemctl start --no-block multi-user.target'
`,
};

/** What only costs time here. */
const masked = [
  ...["timers.target", "getty.target", "dev-hugepages.mount", "sys-kernel-debug.mount", "sys-kernel-tracing.mount"].map(
    (unit) => `system/${unit}`,
  ),
  ...["ldconfig", "e2scrub_reap", "user@", "user-runtime-dir@", "modprobe@", "systemd-journal-catalog-update"].map(
    (name) => `system/${name}.service`,
  ),
  ...["debug", "getty", "gpt-auto", "hibernate-resume", "rc-local", "run", "ssh", "system-update", "sysv", "tpm2"].map(
    (name) => `system-generators/systemd-${name}-generator`,
  ),
];

/** These leave out hardening, self-tests, and the scripts of the initramfs. */
const quickBoot = [
  "norandmaps nokaslr init_on_alloc=0 lsm=capability audit=0 cryptomgr.notests noreplace-smp no_timer_check rdinit=/bin/sh -- -c",
  '"modprobe -a virtio_pci virtio_blk; mount -t devtmpfs dev /dev; mkdir -p /root; mount -t ext4 /dev/vda /root; exec run-init /root /sbin/init"',
].join(" ");

function hardwareIn(folder: string) {
  const devices = [
    ...["-cpu", "qemu64", "-qmp", `unix:${folder}/qmp,server=on,wait=off`],
    ...["-device", "virtio-scsi-pci", "-device", networkCard],
    ...["disk", "seed.iso,format=raw"].flatMap((file) => ["-drive", `file=${folder}/${file},if=virtio,cache=unsafe`]),
  ];
  return { folder, memoryMiB: 1024, processors: 1, devices };
}

/** Starts the machine whose `disk` and `seed.iso` are in a folder, with its monitor at `qmp`. `more` must have the network `net`. */
export function startIn(
  folder: string,
  system: SystemDisk,
  more: readonly string[],
  unit = "multi-user.target",
): ChildProcess {
  const { devices, ...rest } = hardwareIn(folder);
  return startQemu({
    ...rest,
    system,
    devices: [...devices, ...more],
    kernelArguments: `systemd.unit=${unit} ${quickBoot}`,
  });
}

/** Saves the boot, unless it is there by the same recipe. */
export async function pauseBoot(): Promise<void> {
  const at = (name: string): string => path.join(home, name);
  const system = await systemDisk("cloud");
  const origin = [
    (await stat(system.disk)).mtimeMs,
    await execute("qemu-system-x86_64", "--version"),
    process.env["BELT_VM_ACCELERATOR"],
  ];
  const recipe = JSON.stringify([origin, files, masked, quickBoot, hardwareIn(home)]);
  if ((await readFile(at("recipe"), "utf8").catch(() => "")) === recipe) return;
  await rm(home, { recursive: true, force: true });
  await mkdir(home);
  await makeDisk(system);
  await execute("truncate", `--size=${paused.seedSize}`, at("seed.iso"));
  await writeFile(at("console.log"), "");
  const qemu = startIn(home, system, ["-netdev", "user,id=net,restrict=on"], "pause.service");
  const ended = once(qemu, "exit");
  const end = Date.now() + 1_800_000;
  const until = async (isDone: () => Promise<boolean>): Promise<void> => {
    for (; !(await isDone()); await delay(500))
      if (qemu.exitCode !== null || Date.now() > end) throw new Error(`cannot save a boot: see the logs in ${home}`);
  };
  try {
    await until(async () => (await readFile(at("console.log"), "utf8")).includes("Waiting for the seed"));
    await tellQemu(at("qmp"), "migrate", { uri: `exec:cat >${paused.memory}` });
    await until(async () => (await tellQemu(at("qmp"), "query-migrate")).status === "completed");
  } finally {
    qemu.kill();
    await ended;
  }
  await writeFile(at("recipe"), recipe);
}

async function makeDisk(system: SystemDisk): Promise<void> {
  const edit = (request: string) => execute("debugfs", "-w", "-R", request, paused.disk);
  const draft = path.join(home, "draft");
  await execute("cp", "--sparse=always", system.disk, paused.disk);
  await edit("mkdir /etc/systemd/system-generators");
  for (const name of masked) await edit(`symlink /etc/systemd/${name} /dev/null`);
  for (const [file, text] of Object.entries(files)) {
    await writeFile(draft, text);
    await edit(`rm ${file}`);
    await edit(`write ${draft} ${file}`);
    // debugfs exits with 0 whatever happens.
    if ((await edit(`cat ${file}`)) !== text) throw new Error(`cannot write ${file} into ${paused.disk}`);
  }
}
