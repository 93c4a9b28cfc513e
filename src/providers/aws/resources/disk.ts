import { z } from "zod";
import { digest } from "../../../util/digest.ts";
import { BeltError } from "../../../util/errors.ts";
import { hasCode } from "../../cloud/api/fault.ts";
import { belongsTo, type CloudDisk, cloudDisks, diskKeys, diskLabels, diskName } from "../../cloud/disks.ts";
import { findSoon } from "../../cloud/waits.ts";
import type { DiskDriver } from "../../resources/disk.ts";
import { type Client, onceSeen } from "../api/client.ts";
import type { Cloud } from "../cloud.ts";
import { tagSchema } from "../instances.ts";
import { ownTags } from "../options.ts";
import { clusterTags } from "../tags.ts";

const volumeSchema = z.object({
  VolumeId: z.string(),
  Size: z.int(),
  AvailabilityZone: z.string(),
  State: z.string(),
  Attachments: z
    .array(z.object({ InstanceId: z.string().default("unknown"), Device: z.string().optional(), State: z.string() }))
    .default([]),
  Tags: z.array(tagSchema).default([]),
});

/** The last letters of the device names for data volumes: /dev/sdf to /dev/sdp. */
const letters = [..."fghijklmnop"];

/** Encrypted gp3 volumes. EC2 keeps a volume at an instance's termination if it was attached after the launch. */
export function diskDriver(cloud: Cloud, clusterOptions: unknown): DiskDriver {
  const { client, clock } = cloud;
  const list = (clusterName: string, signal: AbortSignal) =>
    findVolumes(client, `tag:${diskKeys.clusterName}`, clusterName, signal);
  return cloudDisks(cloud, {
    name: "EC2",
    sizes: { leastGiB: 1, mostGiB: 65_536 },
    slots: async () => letters.length,
    price: async () => ({}),
    placeBeside: ({ zone }, options) => ({ ...Object(options), zones: [zone] }),
    list,
    find: async (id, signal) => {
      const [volume] = await findVolumes(client, "volume-id", id, signal);
      return volume && { ...volume, isBusy: volume.isBusy || (await isGrowing(client, id, signal)) };
    },
    create: async (order, { zone }, doing, signal) => {
      const labels = Object.entries({ Name: diskName(order), ...diskLabels(order) });
      const Tags = [
        ...labels.map(([Key, Value]) => ({ Key, Value })),
        ...clusterTags(order), // the policy allows changes only with these
        ...ownTags(clusterOptions),
      ];
      const input = {
        AvailabilityZone: zone,
        Size: order.sizeGiB,
        VolumeType: "gp3" as const,
        Encrypted: true,
        TagSpecifications: [{ ResourceType: "volume" as const, Tags }],
      };
      const create = (ClientToken: string) => client.change("createVolume", { ...input, ClientToken }, doing, signal);
      await create(diskName(order)).catch(async (error: unknown) => {
        if (!hasCode(error, /^IdempotentParameterMismatch$/)) throw error;
        // Another command has made this disk. Either it is not listed yet, or it has been deleted since.
        const find = async () => (await list(order.clusterName, signal)).find((one) => belongsTo(order, one));
        if (!(await findSoon(clock, [2000, 4000, 8000, 16_000], signal, find))) await create(`belt-${digest(input)}`);
      });
    },
    attach: async ({ id }, machine, doing, signal) => {
      const others = await findVolumes(client, "attachment.instance-id", machine.id, signal);
      const letter = letters.find((one) => !others.some(({ devices }) => devices.includes(`/dev/xvd${one}`)));
      if (letter === undefined)
        throw new BeltError("provider.refused", `cannot ${doing}: /dev/sdf to /dev/sdp are all in use`, {
          hint: `Detach a volume from the instance ${machine.id}, then run the same command again.`,
        });
      const input = { VolumeId: id, InstanceId: machine.id, Device: `/dev/sd${letter}` };
      await onceSeen(clock, signal, () => client.change("attachVolume", input, doing, signal));
    },
    detach: ({ id, attachedTo }, doing, signal) =>
      client.change("detachVolume", { VolumeId: id, InstanceId: attachedTo }, doing, signal),
    markUsed: ({ id }, doing, signal) =>
      client.change("deleteTags", { Resources: [id], Tags: [{ Key: diskKeys.isNew }] }, doing, signal),
    grow: ({ id }, Size, doing, signal) => client.change("modifyVolume", { VolumeId: id, Size }, doing, signal),
    remove: ({ id }, doing, signal) => client.change("deleteVolume", { VolumeId: id }, doing, signal),
  });
}

async function findVolumes(
  client: Client,
  filter: string,
  value: string,
  signal: AbortSignal,
): Promise<readonly CloudDisk[]> {
  const region = await client.region(signal);
  const input = { Filters: [{ Name: filter, Values: [value] }], MaxResults: 500 };
  const listing = { key: "Volumes", item: volumeSchema, doing: "list the disks" };
  const volumes = await client.list("describeVolumes", input, listing, signal);
  return volumes.flatMap(({ VolumeId, Size, AvailabilityZone, State, Attachments, Tags }) => {
    if (State === "deleting" || State === "deleted") return [];
    const attachment = Attachments.find((one) => one.State !== "detached");
    const onNitro = `/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${VolumeId.replace("-", "")}`;
    const onXen = attachment?.Device?.replace(/^(\/dev\/)?(sd|xvd)/, "/dev/xvd");
    return {
      id: VolumeId,
      sizeGiB: Size,
      region,
      zone: AvailabilityZone,
      attachedTo: attachment?.InstanceId,
      labels: Object.fromEntries(Tags.map(({ Key, Value }) => [Key, Value])),
      isBusy: attachment ? attachment.State !== "attached" : State === "creating" || State === "in-use",
      readsAsNoise: true,
      devices: onXen === undefined ? [onNitro] : [onNitro, onXen],
    };
  });
}

/** The instance sees the new size from the next state on, `optimizing`, which can last for hours. */
async function isGrowing(client: Client, id: string, signal: AbortSignal): Promise<boolean> {
  const item = z.object({ ModificationState: z.string() });
  const listing = { key: "VolumesModifications", item, doing: `read the changes of the disk ${id}` };
  const input = { Filters: [{ Name: "volume-id", Values: [id] }] };
  const changes = await client.list("describeVolumesModifications", input, listing, signal);
  return changes.some(({ ModificationState }) => ModificationState === "modifying");
}
