import { z } from "zod";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { mayHaveHappened, unlessGone } from "../../cloud/api/fault.ts";
import {
  belongsTo,
  type CloudDisk,
  cloudDisks,
  type DiskOrder,
  diskKeys,
  diskLabels,
  diskName,
} from "../../cloud/disks.ts";
import { findSoon } from "../../cloud/waits.ts";
import type { Machine, PlannedMachine } from "../../provider.ts";
import type { DiskDriver, DiskWish } from "../../resources/disk.ts";
import type { ResourceProblem } from "../../resources/resource.ts";
import type { Client } from "../api/client.ts";
import { type Cloud, mustFind } from "../cloud.ts";
import { refused } from "../names.ts";
import { optionsOf } from "../options.ts";
import { volumeShortages } from "../quotas.ts";
import { findServer, serverPath } from "../servers.ts";

/** The zone of its first machine, if Cinder has that zone too. Otherwise a volume serves the whole region. */
const zoneKey = "belt-disk-zone";

const volumeSchema = z.object({
  id: z.string(),
  size: z.number(),
  status: z.string(),
  encrypted: z.boolean().nullish(),
  metadata: z.record(z.string(), z.string()),
  attachments: z.array(z.object({ server_id: z.string().nullish() })),
});

type Volume = CloudDisk & { readonly status: string };

/** Cinder's volumes. */
export function diskDriver(cloud: Cloud): DiskDriver {
  const { client } = cloud;
  const driver = cloudDisks(cloud, {
    name: "OpenStack",
    sizes: { leastGiB: 1, mostGiB: 65_536 },
    showsGrowthAtOnce: true,
    slots: async () => 24, // virtio has 26 devices, two of which the server may use itself
    price: async () => ({}), // a cloud may bill it, and none tells
    placeBeside: ({ zone }, options) => ({ ...Object(options), ...(zone !== undefined && { zones: [zone] }) }),
    list: (clusterName, signal) => listVolumes(client, clusterName, signal),
    find: (id, signal) => findVolume(client, id, signal),
    create: (order, beside, doing, signal) => createVolume(cloud, order, { beside, doing }, signal),
    attach: async ({ id, labels }, machine, doing, signal) => {
      const [volume] = await Promise.all([findVolume(client, id, signal), mustFind(cloud, machine, signal)]);
      if (volume?.status.startsWith("error"))
        throw refused(
          `cannot ${doing}: its volume ${id} has the status ${volume.status}`,
          diskKeys.isNew in labels
            ? `It holds no data yet. Delete it with belt disk rm ${id}, then run the same command again.`
            : "Ask the cloud's operator to repair the volume.",
        );
      const call = { path: attachmentsOf(machine.id), body: { volumeAttachment: { volumeId: id } }, doing };
      await client.change({ service: "compute", method: "POST", ...call }, signal);
    },
    detach: async ({ id, attachedTo = "", labels }, doing, signal) => {
      if ((await findServer(client, attachedTo, signal))?.marks.clusterName !== labels[diskKeys.clusterName])
        throw new BeltError(
          "provider.refused",
          `cannot ${doing}: it is attached to ${attachedTo}, which is no machine of the cluster`,
          {
            hint: "Unmount the disk on that server and detach it, then run the same command again.",
            retryable: true, // a server that was just deleted lets go by itself
          },
        );
      const path = `${attachmentsOf(attachedTo)}/${id}`;
      await client.change({ service: "compute", method: "DELETE", path, doing }, signal);
    },
    markUsed: ({ id }, doing, signal) => {
      const path = `${volumePath(id)}/metadata/${diskKeys.isNew}`;
      return client.change({ service: "volume", method: "DELETE", path, doing }, signal).catch(unlessGone);
    },
    grow: ({ id }, size, doing, signal) => {
      const call = { path: `${volumePath(id)}/action`, body: { "os-extend": { new_size: size } }, doing };
      return client.change({ service: "volume", method: "POST", ...call }, signal);
    },
    remove: ({ id }, doing, signal) =>
      client.change({ service: "volume", method: "DELETE", path: volumePath(id), doing }, signal),
  });
  return {
    ...driver,
    check: async (wishes, signal) => [
      ...(await driver.check(wishes, signal)),
      ...(await cloudProblems(cloud, wishes, signal)),
    ],
  };
}

/** How many more volumes and GiB these machines' disks need. */
export async function diskNeeds(
  client: Client,
  clusterName: string,
  machines: readonly PlannedMachine[],
  signal: AbortSignal,
): Promise<{ readonly volumes: number; readonly gibibytes: number }> {
  const wanted = machines.flatMap(({ name: machine, disks = [] }) => disks.map((disk) => ({ ...disk, machine })));
  const there = wanted.length === 0 ? [] : await listVolumes(client, clusterName, signal);
  const sizes = new Map(
    there.map(({ labels, sizeGiB }) => [`${labels[diskKeys.machine]}/${labels[diskKeys.name]}`, sizeGiB]),
  );
  const now = wanted.map(({ machine, name, sizeGiB }) => ({ sizeGiB, has: sizes.get(`${machine}/${name}`) ?? 0 }));
  return {
    volumes: now.filter(({ has }) => has === 0).length,
    gibibytes: now.reduce((sum, { sizeGiB, has }) => sum + Math.max(0, sizeGiB - has), 0),
  };
}

async function cloudProblems(
  { client, catalog, cluster }: Cloud,
  wishes: readonly DiskWish[],
  signal: AbortSignal,
): Promise<readonly ResourceProblem[]> {
  const machines = [...new Map(wishes.map(({ planned }) => [planned.name, planned])).values()];
  const [first] = machines;
  if (!first) return [];
  const key = ["groups", first.group, "disks"];
  try {
    const { volumeType } = optionsOf(first.options);
    if (volumeType !== undefined) await catalog.volumeType(volumeType, signal);
    const needs = await diskNeeds(client, cluster?.name ?? "", machines, signal);
    return (await volumeShortages(client, needs, signal)).map((problem) => ({ ...problem, key }));
  } catch (error) {
    if (!isBeltError(error, "provider.refused")) throw error;
    return [{ key, message: error.message, hint: error.hint ?? "" }];
  }
}

/** Names are not unique, so the call is not given up before a volume that it may have made had time to show. */
async function createVolume(
  { client, catalog, clock, cluster }: Cloud,
  order: DiskOrder,
  { beside: { zone }, doing }: { readonly beside: Machine; readonly doing: string },
  signal: AbortSignal,
): Promise<void> {
  const { volumeType, metadata } = optionsOf(cluster?.options);
  const inZone = zone !== undefined && (await catalog.zones("volume", signal)).includes(zone) ? zone : undefined;
  const volume = {
    name: diskName(order),
    size: order.sizeGiB,
    availability_zone: inZone,
    volume_type: volumeType && (await catalog.volumeType(volumeType, signal)),
    metadata: { ...metadata, ...diskLabels(order), ...(inZone && { [zoneKey]: inZone }) },
  };
  try {
    await client.change({ service: "volume", method: "POST", path: "/volumes", body: { volume }, doing }, signal);
  } catch (error) {
    const find = async () =>
      (await listVolumes(client, order.clusterName, signal)).find((one) => belongsTo(order, one));
    if (!mayHaveHappened(error) || !(await findSoon(clock, [1000, 3000, 8000], signal, find))) throw error;
  }
}

async function listVolumes(client: Client, clusterName: string, signal: AbortSignal): Promise<readonly Volume[]> {
  const query = { metadata: JSON.stringify({ [diskKeys.clusterName]: clusterName }) };
  const listing = { path: "/volumes/detail", key: "volumes", item: volumeSchema, query, doing: "list the disks" };
  const all = await client.list({ service: "volume", ...listing }, signal);
  const { region } = await client.session(signal);
  return all.flatMap((one) => (one.metadata[diskKeys.clusterName] === clusterName ? volumeOf(one, region) : []));
}

async function findVolume(client: Client, id: string, signal: AbortSignal): Promise<Volume | undefined> {
  const listing = { path: volumePath(id), key: "volume", item: volumeSchema, doing: `read the disk ${id}` };
  const found = await client.find({ service: "volume", ...listing }, signal);
  return found && volumeOf(found, (await client.session(signal)).region);
}

/** The device that Nova reports is only a wish. The serial number is the volume's id, which virtio cuts to 20 characters. */
function volumeOf(
  { id, size, status, encrypted, metadata, attachments }: z.infer<typeof volumeSchema>,
  region: string,
): Volume {
  const short = id.slice(0, 20);
  const names = [`virtio-${short}`, `scsi-0QEMU_QEMU_HARDDISK_${id}`, `scsi-0QEMU_QEMU_HARDDISK_${short}`];
  const fault = {
    message: `its volume ${id} has the status ${status}, in which it can neither grow nor be detached`,
    hint: "Ask the cloud's operator to check the volume and reset its status, then run the same command again.",
  };
  return {
    ...(status.startsWith("error") && attachments.length > 0 && { fault }),
    readsAsNoise: encrypted === true,
    id,
    status,
    sizeGiB: size,
    region,
    zone: metadata[zoneKey],
    attachedTo: attachments[0]?.server_id ?? undefined,
    labels: metadata,
    isBusy: !/^(available|in-use|error.*)$/.test(status),
    devices: names.map((name) => `/dev/disk/by-id/${name}`),
  };
}

function volumePath(id: string): string {
  return `/volumes/${encodeURIComponent(id)}`;
}

function attachmentsOf(serverId: string): string {
  return `${serverPath(serverId)}/os-volume_attachments`;
}
