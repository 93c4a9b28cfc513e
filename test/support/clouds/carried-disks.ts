import path from "node:path";
import type { Disk } from "../../../src/providers/resources/disk.ts";
import { quoteArgument } from "../../../src/util/process/shell.ts";
import { outside } from "../outside.ts";
import type { LocalHosts } from "./local-hosts.ts";

/** A data disk of a fake cloud, as a machine meets it. */
export interface PluggedDisk {
  /** The UUID that belt chose for its file system. */
  readonly uuid: string;
  readonly sizeGiB: number;
  /** The id by which {@link LocalHosts} know the machine that has it. */
  readonly holder: string | undefined;
  /** Where that machine finds it. */
  readonly device: string;
  /** What the hypervisor tells that machine about it: its serial number, or on Azure its LUN. */
  readonly serial: string;
}

const { signal } = new AbortController();
const clusterName = "cloud";

/**
 * Makes the block devices of these machines match the disks of their cloud. Each disk is one of the local provider's, with a link at
 * the cloud's own path for it.
 */
export function carryDisks(hosts: LocalHosts): (disks: readonly PluggedDisk[]) => Promise<void> {
  const { disks: driver } = hosts;
  /** The holders, by the disks' UUIDs. */
  const plugged = new Map<string, string>();

  /** The link stays, and leads nowhere: the cloud may be deleting the machine already. */
  const unplug = async (disk: Disk): Promise<void> => {
    await driver.detach(disk, signal);
    plugged.delete(disk.uuid);
  };

  const plug = async ({ uuid, sizeGiB, holder = "", device }: PluggedDisk): Promise<void> => {
    const machine = hosts.machine(holder);
    if (!machine || plugged.has(uuid)) return;
    const order = { clusterId: clusterName, clusterName, machine: uuid, name: "data", sizeGiB, uuid };
    const [node = ""] = await driver.attach(await driver.create(order, machine, signal), machine, signal);
    plugged.set(uuid, holder);
    await outside(machine).script(`mkdir -p ${path.dirname(device)}; ln -sf ${node} ${quoteArgument(device)}`);
  };

  return async (disks) => {
    for (const made of await driver.list(clusterName, signal)) {
      const wanted = disks.find(({ uuid }) => uuid === made.uuid);
      if (plugged.has(made.uuid) && plugged.get(made.uuid) !== wanted?.holder) await unplug(made);
      if (!wanted) await driver.remove(made, signal);
    }
    for (const disk of disks) await plug(disk);
  };
}
