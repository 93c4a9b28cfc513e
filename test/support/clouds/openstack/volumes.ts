import { fault } from "./refusals.ts";
import { exceeds, nextId, type Project, timeAt, type Volume } from "./state.ts";

type Amounts = Readonly<Record<"volumes" | "gigabytes", number>>;

/** Stores a volume without a call. Unless the fields say otherwise, it is available in the first zone. */
export function addVolume(project: Project, fields: Partial<Volume>): Volume {
  const volume: Volume = {
    id: nextId(project),
    number: project.lastNumber,
    createdMs: project.agenda.nowMs(),
    name: null,
    description: null,
    zone: project.volumeZones[0] ?? "",
    type: project.volumeTypes[0] ?? "",
    isBootable: false,
    metadata: {},
    size: 1,
    status: "available",
    ...fields,
  };
  project.volumes.set(volume.id, volume);
  return volume;
}

/** @throws Refusal if there is no such volume. */
export function mustFindVolume(project: Project, id = ""): Volume {
  const volume = project.volumes.get(id);
  if (!volume) throw fault(404, `Volume ${id} could not be found.`);
  return volume;
}

/** Gives a volume a status for a while, and then the outcome, unless something else has happened to it. */
export function passThrough(project: Project, volume: Volume, status: string, outcome: Partial<Volume>): void {
  volume.status = status;
  project.agenda.after(project.timings.volumeMs, () => {
    if (volume.status === status) Object.assign(volume, outcome);
  });
}

/** Begins to delete a volume. */
export function removeVolume(project: Project, volume: Volume): void {
  volume.status = "deleting";
  project.agenda.after(project.timings.volumeMs, () => project.volumes.delete(volume.id));
}

/** What counts against the quotas. */
export function volumeUsage({ volumes }: Project): Amounts {
  return { volumes: volumes.size, gigabytes: [...volumes.values()].reduce((sum, { size }) => sum + size, 0) };
}

/** What Cinder says if the project may not have so much more. */
export function quotaInTheWay(project: Project, more: Amounts): string | undefined {
  const [used, { quotas }] = [volumeUsage(project), project];
  if (exceeds(project, "gigabytes", used.gigabytes + more.gigabytes))
    return `VolumeSizeExceedsAvailableQuota: Requested ${more.gigabytes}G, quota is ${quotas.gigabytes}G and ${used.gigabytes}G has been consumed.`;
  if (more.volumes > 0 && exceeds(project, "volumes", used.volumes + more.volumes))
    return `VolumeLimitExceeded: Maximum number of volumes allowed (${quotas.volumes}) exceeded for quota 'volumes'.`;
  return undefined;
}

/** A volume as the API shows it. Its times name no zone. */
export function renderVolume(project: Project, volume: Volume): object {
  const { id, name, description, size, status, holder } = volume;
  const isShown = holder && status !== "reserved";
  return {
    id,
    name,
    description,
    size,
    status,
    availability_zone: volume.zone,
    volume_type: volume.type,
    created_at: `${timeAt(project, volume.createdMs)}.000000`,
    metadata: { ...volume.metadata },
    bootable: String(volume.isBootable),
    encrypted: volume.type === "luks",
    multiattach: false,
    attachments: isShown ? [{ id, volume_id: id, server_id: holder.serverId, device: holder.device }] : [],
  };
}
