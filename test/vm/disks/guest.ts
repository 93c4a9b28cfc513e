import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { hardwareAddress } from "../../../src/providers/local/host/network.ts";
import { quoteArgument } from "../../../src/util/process/shell.ts";
import { imageSettings, writeSeed } from "../../support/clouds/cloud-init.ts";
import type { CloudMachine } from "../../support/clouds/hosts.ts";
import { until } from "../../support/sshd.ts";
import { execute } from "../execute.ts";
import { systemDisk } from "../system-disk.ts";
import { tellQemu } from "./monitor.ts";
import { paused, resuming, startIn } from "./paused-boot.ts";

/** The virtual machine behind one of a cloud's. Disposing leaves only its logs. */
export interface Guest extends AsyncDisposable {
  /** Does nothing if it is on. */
  powerOn(): Promise<void>;
  powerOff(how: "orderly" | "plug"): Promise<void>;
  /** Plugs, grows and pulls devices until it has just these, if it is on. */
  carry(devices: readonly Device[]): Promise<void>;
}

/** A data disk in QEMU's terms. */
export interface Device {
  readonly id: string;
  readonly file: string;
  readonly size: number;
  readonly properties: object;
}

interface Order {
  readonly folder: string;
  readonly machine: CloudMachine;
  readonly userData: string | undefined;
  readonly udevRule: string | undefined;
  readonly network: { readonly bridge: string; readonly address: string; readonly prefix: number };
}

/** Makes a machine that is off. It has no route beyond its bridge. */
export async function makeGuest(order: Order): Promise<Guest> {
  const { folder, network } = order;
  const at = (name: string): string => path.join(folder, name);
  const system = await systemDisk("cloud");
  await makeSeedDisk(order);
  await execute("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", paused.disk, at("disk"));
  await writeFile(at("ifup"), `#!/bin/sh\nip link set "$1" master ${network.bridge} up\n`, { mode: 0o755 });
  const tap = ["-netdev", `tap,id=net,script=${at("ifup")},downscript=no`];
  const tell = tellQemu.bind(undefined, at("qmp"));
  /** Of the devices that are plugged in. */
  const sizes = new Map<string, number>();
  let qemu: ChildProcess | undefined;
  const isOn = (): boolean => qemu?.exitCode === null && qemu.signalCode === null;
  const powerOff: Guest["powerOff"] = async (how) => {
    if (!qemu || !isOn()) return;
    await Promise.all([once(qemu, "exit"), how === "plug" ? qemu.kill("SIGKILL") : tell("system_powerdown")]);
  };
  return {
    powerOff,
    powerOn: async () => {
      if (isOn()) return;
      sizes.clear();
      await rm(at("qmp"), { force: true });
      qemu = startIn(folder, system, qemu ? tap : [...tap, ...resuming]);
      await until(
        async () => existsSync(at("qmp")),
        () => `QEMU did not start: see ${at("qemu.log")}`,
      );
    },
    carry: async (wanted) => {
      if (!isOn()) return;
      for (const id of sizes.keys().filter((one) => !wanted.some((device) => device.id === one))) {
        await tell("device_del", { id }, "DEVICE_DELETED");
        sizes.delete(id);
        await tell("blockdev-del", { "node-name": id });
      }
      for (const { id, file, size, properties } of wanted) {
        if (!sizes.has(id)) {
          await execute("truncate", `--size=${size}`, file);
          await tell("blockdev-add", { "node-name": id, driver: "file", filename: file, discard: "unmap" });
          await tell("device_add", { ...properties, id, drive: id });
        } else if (sizes.get(id) !== size) await tell("block_resize", { "node-name": id, size });
        sizes.set(id, size);
      }
    },
    [Symbol.asyncDispose]: async () => {
      await powerOff("plug");
      for (const name of ["disk", "seed", "seed.iso"]) await rm(at(name), { recursive: true });
    },
  };
}

/** Beside cloud-init's files, the seed disk has a script that sets the system up as the cloud's image would be. */
async function makeSeedDisk({ folder, machine, userData, udevRule = "", network }: Order): Promise<void> {
  const { address, prefix } = network;
  const seed = path.join(folder, "seed");
  const files = {
    "/etc/cloud/cloud.cfg.d/90-cloud.cfg": imageSettings(machine),
    "/etc/network/interfaces.d/eth0": `auto eth0\niface eth0 inet static\n address ${address}/${prefix}\n hwaddress ${hardwareAddress(address)}`,
    "/etc/udev/rules.d/66-cloud.rules": udevRule,
  };
  const setup = [
    'date -s "@$(cat /sys/class/rtc/rtc0/since_epoch)"',
    ...Object.entries(files).map(([file, text]) => `echo ${quoteArgument(text)} >${file}`),
    "ifup eth0",
  ];
  await writeSeed(seed, machine, userData);
  await writeFile(path.join(seed, "setup"), setup.join("\n"));
  await execute("genisoimage", "-quiet", "-rock", "-volid", "cidata", "-o", `${seed}.iso`, seed);
  await execute("truncate", `--size=${paused.seedSize}`, `${seed}.iso`);
}
