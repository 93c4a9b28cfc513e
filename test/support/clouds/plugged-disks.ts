import { diskKeys } from "../../../src/providers/cloud/disks.ts";
import type { FakeAws } from "./aws/fake-aws.ts";
import { holderOf as instanceOf } from "./aws/volumes.ts";
import { holderOf as vmOf } from "./azure/disks.ts";
import type { FakeAzure } from "./azure/fake-azure.ts";
import type { PluggedDisk } from "./carried-disks.ts";
import type { FakeDigitalOcean } from "./digitalocean/fake-digitalocean.ts";
import { holderOf as dropletOf } from "./digitalocean/volumes.ts";
import type { FakeHetzner } from "./hetzner/fake-hetzner.ts";
import { holderOf as serverOf } from "./hetzner/volumes.ts";
import type { FakeOpenStack } from "./openstack/fake-openstack.ts";

/* The disks of each fake, with the paths at which that cloud's machines find them. */

export function disksAtAws({ account }: FakeAws): readonly PluggedDisk[] {
  account.agenda.catchUp();
  return [...account.volumes.values()]
    .filter(({ state }) => state !== "deleting")
    .map((volume) => ({
      uuid: volume.tags.get(diskKeys.uuid) ?? "",
      sizeGiB: volume.size,
      holder: instanceOf(account, volume)?.id,
      device: `/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${volume.id.replace("-", "")}`,
      serial: volume.id.replace("-", ""),
    }));
}

export function disksAtAzure({ subscription }: FakeAzure): readonly PluggedDisk[] {
  subscription.agenda.catchUp();
  return [...subscription.resources.values()]
    .filter(({ properties }) => "diskSizeGB" in properties)
    .map((disk) => ({
      uuid: disk.tags[diskKeys.uuid] ?? "",
      sizeGiB: Number(disk.properties["diskSizeGB"]),
      holder: vmOf(subscription, disk)?.number.toString(),
      device: `/dev/disk/azure/scsi1/lun${disk.attachment?.lun}`,
      serial: String(disk.attachment?.lun),
    }));
}

export function disksAtDigitalOcean({ account }: FakeDigitalOcean): readonly PluggedDisk[] {
  account.agenda.catchUp();
  return [...account.volumes.values()].map((volume) => ({
    uuid: volume.description.split(" ").at(-1) ?? "",
    sizeGiB: volume.size_gigabytes,
    holder: dropletOf(account, volume)?.id.toString(),
    device: `/dev/disk/by-id/scsi-0DO_Volume_${volume.name}`,
    serial: volume.name,
  }));
}

export function disksAtHetzner({ project }: FakeHetzner): readonly PluggedDisk[] {
  project.agenda.catchUp();
  return [...project.volumes.values()].map((volume) => ({
    uuid: volume.labels[diskKeys.uuid] ?? "",
    sizeGiB: volume.size,
    holder: serverOf(project, volume)?.id.toString(),
    device: `/dev/disk/by-id/scsi-0HC_Volume_${volume.id}`,
    serial: String(volume.id),
  }));
}

export function disksAtOpenStack({ project }: FakeOpenStack): readonly PluggedDisk[] {
  project.agenda.catchUp();
  return [...project.volumes.values()]
    .filter(({ isBootable }) => !isBootable)
    .map((volume) => ({
      uuid: volume.metadata[diskKeys.uuid] ?? "",
      sizeGiB: volume.size,
      holder: volume.holder?.serverId,
      device: `/dev/disk/by-id/virtio-${volume.id.slice(0, 20)}`,
      serial: volume.id,
    }));
}
