import { openInstanceRig } from "../../support/clouds/aws/instance-rig.ts";
import { openMachineRig } from "../../support/clouds/azure/machine-rig.ts";
import type { PluggedDisk } from "../../support/clouds/carried-disks.ts";
import { openDropletRig } from "../../support/clouds/digitalocean/droplet-rig.ts";
import { openServerRig as openHetznerRig } from "../../support/clouds/hetzner/server-rig.ts";
import { openServerRig as openOpenStackRig } from "../../support/clouds/openstack/server-rig.ts";
import {
  disksAtAws,
  disksAtAzure,
  disksAtDigitalOcean,
  disksAtHetzner,
  disksAtOpenStack,
} from "../../support/clouds/plugged-disks.ts";
import type { RealRig, RealRigOptions } from "../../support/clouds/real-rig.ts";

/** A fake cloud, and how QEMU imitates its disks. */
export interface Imitation {
  open(options: RealRigOptions): Promise<RealRig<unknown>>;
  disks(cloud: unknown): readonly PluggedDisk[];
  /** The properties of a disk's device in QEMU. */
  device(serial: string): object;
  /** Stands in for a rule of udev that needs hardware which QEMU lacks. */
  readonly udevRule?: string;
}

const volumeBy = (vendor: string) => (serial: string) => ({
  driver: "scsi-hd",
  vendor,
  product: "Volume",
  device_id: serial,
});

/** The clouds, by the names of their providers. */
export const imitations = {
  hetzner: { open: openHetznerRig, disks: disksAtHetzner, device: volumeBy("HC") },
  digitalocean: { open: openDropletRig, disks: disksAtDigitalOcean, device: volumeBy("DO") },
  openstack: {
    open: openOpenStackRig,
    disks: disksAtOpenStack,
    device: (serial) => ({ driver: "virtio-blk-pci", serial }),
  },
  // QEMU's NVMe controller has a fixed model name, and cannot grow.
  aws: {
    open: openInstanceRig,
    disks: disksAtAws,
    device: (serial) => ({ driver: "nvme", serial }),
    udevRule: 'KERNEL=="nvme*n1", SYMLINK+="disk/by-id/nvme-Amazon_Elastic_Block_Store_$env{ID_SERIAL_SHORT}"',
  },
  // Azure's own rule knows the controller by its id on Hyper-V's bus.
  azure: {
    open: openMachineRig,
    disks: disksAtAzure,
    device: (lun) => ({ driver: "scsi-hd", vendor: "Msft", product: "Virtual Disk", "scsi-id": 0, lun: Number(lun) }),
    udevRule: `KERNEL=="sd?", PROGRAM="/bin/sh -c 'readlink /sys/block/%k/device | cut -d: -f4'", SYMLINK+="disk/azure/scsi1/lun%c"`,
  },
} satisfies Record<string, Imitation>;
