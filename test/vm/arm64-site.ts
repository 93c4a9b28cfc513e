import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { setup as build } from "../support/built.ts";
import { openGivenHosts } from "../support/given-hosts.ts";
import { setup as bakeImages } from "../support/images.ts";
import { outside } from "../support/outside.ts";
import { offline } from "../support/rig.ts";
import { execute } from "./execute.ts";
import { folderOf } from "./suites.ts";
import { systemDisk } from "./system-disk.ts";
import { bootVm } from "./vm.ts";

export const checkout = path.resolve(import.meta.dirname, "../..");

export type Site = Awaited<ReturnType<typeof openSite>>;

/**
 * One network with `pi`, an emulated arm64 host without an engine, and with amd64 hosts that run natively and have one. Root on `pi` and
 * the operator on this host can log in to all of them.
 *
 * @param cargo arguments of tar for the files that `pi` gets in /root.
 */
export async function openSite(name: string, natives: readonly string[], cargo: readonly string[]) {
  await build();
  await bakeImages();
  const [folder, system] = [folderOf(name), await systemDisk("arm64")];
  await using made = new AsyncDisposableStack();
  const { root, own, machines } = made.use(await openGivenHosts(natives, "debian-13-docker", { isUniform: true }));
  const subnet = machines[0].privateAddress.replace(/\d+$/, "");
  const addresses: Record<string, string> = {
    ...Object.fromEntries(machines.map((one) => [one.name, one.privateAddress])),
    operator: `${subnet}1`,
    pi: `${subnet}200`,
  };

  const hostKey = (await readFile(system.knownHosts, "utf8")).replace(/^vm/, addresses.pi);
  await own.writeKnownHosts([await own.knownHosts(), hostKey]);
  const disk = path.join(own.folder, "cargo.tar");
  await execute("tar", "-cf", disk, "-C", own.folder, "id", "known_hosts", ...cargo);

  // QEMU makes the tap, so that it goes with QEMU.
  const [{ dev: bridge }] = JSON.parse(await execute("ip", "-json", "route", "get", addresses.pi));
  const plug = path.join(own.folder, "plug");
  await writeFile(plug, `#!/bin/sh\nip link set "$1" master ${bridge} up\n`, { mode: 0o755 });
  const devices = [
    ...["-netdev", `tap,id=lan,script=${plug},downscript=no`, "-device", "virtio-net-pci,netdev=lan,romfile="],
    ...["-drive", `file=${disk},if=virtio,format=raw,readonly=on`],
  ];
  const pi = made.use(await bootVm({ folder, system, memoryMiB: 4096, devices }));
  await pi.script(`set -e; tar -xf /dev/vdb; mv known_hosts .ssh; mv id .ssh/id_ed25519
    ssh-keygen -yf .ssh/id_ed25519 >>.ssh/authorized_keys
    loginctl enable-linger root # or each login would start a systemd
    ip address add ${addresses.pi}/24 dev eth1; ip link set eth1 up`);

  const work = path.join(own.folder, "work");
  await mkdir(path.join(work, ".belt"), { recursive: true });
  const opened = made.move();
  return {
    pi,
    addresses,
    /** The operator's folder and environment. */
    work,
    env: { PATH: own.env.PATH, BELT_ANSWER_TIMEOUT: "" },
    native: async (machine: string) => {
      const record = path.join(root.path, "clusters", machines[0].clusterId, "machines", machine, "machine.json");
      return outside(JSON.parse(await readFile(record, "utf8")));
    },
    /** Has a belt on `pi` form a swarm of some hosts, the first as its manager. Resolves with what it printed. */
    formSwarm: (program: string, ...hosts: readonly string[]) =>
      pi.script(`set -e; export https_proxy=${offline.https_proxy}; mkdir -p /root/own/.belt; cd /root/own
        ${program} init ${hosts.map((host) => `${host}=root@${addresses[host]}`).join(" ")} --name own >cluster.yml
        ${program} up --yes 2>&1`),
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}
