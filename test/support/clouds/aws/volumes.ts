import { type Action, done, tagSet } from "./action.ts";
import { isOpenZone } from "./catalog.ts";
import { filtered } from "./filters.ts";
import type { Query } from "./query.ts";
import { invalid } from "./refusal.ts";
import { type Account, type Instance, mustFind, nextId, tagsIn, type Volume } from "./state.ts";

const hourMs = 3_600_000;

/** EBS volumes. Lists show a new one late, and a new size before the instance has it. */
export const volumeActions: Readonly<Record<string, Action>> = {
  DescribeVolumes: (account, query) => {
    const { agenda, timings, volumes, machinesPerPage } = account;
    const shown = [...volumes.values()].filter(({ createdMs }) => agenda.nowMs() >= createdMs + timings.seenMs);
    const found = matching(account, query, [...rootVolumes(account), ...shown]);
    const start = query.number("NextToken") ?? 0;
    const end = start + Math.min(query.number("MaxResults") ?? 500, machinesPerPage);
    return {
      volumeSet: found.slice(start, end).map((volume) => render(account, volume)),
      ...(end < found.length ? { nextToken: String(end) } : {}),
    };
  },
  DescribeVolumesModifications: (account, query) => ({
    volumeModificationSet: matching(account, query, account.volumes.values())
      .filter(({ changedMs }) => changedMs.length > 0)
      .map((volume) => ({ volumeId: volume.id, modificationState: modificationOf(account, volume) })),
  }),
  CreateVolume: (account, query) => {
    const [token, parameters] = [query.text("ClientToken"), query.fingerprint()];
    const earlier = account.tokens.get(token);
    if (earlier) {
      const same = earlier.parameters === parameters && account.volumes.get(earlier.ids[0] ?? "");
      if (!same) throw invalid("IdempotentParameterMismatch", "The client token was used for another request.");
      return render(account, same);
    }
    const zone = query.text("AvailabilityZone");
    if (!isOpenZone(account.region, zone)) throw invalid("InvalidZone.NotFound", `There is no zone ${zone}`);
    const volume: Volume = {
      id: nextId(account, "vol"),
      tags: tagsIn(query, "volume"),
      createdMs: account.agenda.nowMs(),
      zone,
      size: Number(query.text("Size")),
      type: query.find("VolumeType") ?? "gp2",
      isEncrypted: query.flag("Encrypted"),
      state: "creating",
      changedMs: [],
    };
    account.volumes.set(volume.id, volume);
    account.tokens.set(token, { parameters, ids: [volume.id] });
    later(account, volume, { state: "available" });
    return render(account, volume);
  },
  AttachVolume: (account, query) => {
    const volume = available(account, query);
    const [instanceId, device] = [query.text("InstanceId"), query.text("Device")];
    const instance = account.instances.get(instanceId);
    if (!instance) throw invalid("InvalidInstanceID.NotFound", `The instance ID '${instanceId}' does not exist`);
    if (instance.state !== "running" && instance.state !== "stopped")
      throw invalid("IncorrectState", `Instance '${instanceId}' is not 'running'.`);
    if (instance.zone !== volume.zone) throw invalid("InvalidVolume.ZoneMismatch", "The volume is in another zone.");
    if (
      account.volumes.values().some((one) => holderOf(account, one) === instance && one.attachment?.device === device)
    )
      throw invalid("InvalidParameterValue", `Attachment point ${device} is already in use`);
    volume.attachment = { instanceId, device, status: "attaching" };
    later(account, volume, { attachment: { instanceId, device, status: "attached" } });
    return volume.attachment;
  },
  DetachVolume: (account, query) => {
    const volume = volumeIn(account, query);
    const { attachment } = volume;
    if (query.flag("Force")) throw invalid("InvalidParameterValue", "The fake does not detach by force.");
    if (!holderOf(account, volume) || attachment?.status !== "attached")
      throw invalid("IncorrectState", `Volume '${volume.id}' is not attached.`);
    if ((query.find("InstanceId") ?? attachment.instanceId) !== attachment.instanceId)
      throw invalid("InvalidAttachment.NotFound", "The volume is attached to another instance.");
    volume.attachment = { ...attachment, status: "detaching" };
    later(account, volume, { attachment: undefined });
    return volume.attachment;
  },
  ModifyVolume: (account, query) => {
    const [volume, size, nowMs] = [volumeIn(account, query), Number(query.text("Size")), account.agenda.nowMs()];
    const state = modificationOf(account, volume);
    if (state !== "completed") throw invalid("IncorrectModificationState", `Volume ${volume.id} is ${state}.`);
    if (volume.changedMs.filter((atMs) => nowMs - atMs < 24 * hourMs).length >= 4)
      throw invalid("VolumeModificationRateExceeded", "The volume was modified too often.");
    if (size < volume.size) throw invalid("InvalidParameterValue", "A volume cannot shrink.");
    volume.size = size;
    volume.changedMs.push(nowMs);
    return { volumeModification: { volumeId: volume.id, modificationState: "modifying", targetSize: size } };
  },
  DeleteVolume: (account, query) => {
    const volume = available(account, query);
    volume.state = "deleting";
    account.agenda.after(account.timings.volumeMs, () => account.volumes.delete(volume.id));
    return done;
  },
};

/** The instance that has a volume, until it is terminated. */
export function holderOf({ instances }: Account, { attachment }: Volume): Instance | undefined {
  const instance = instances.get(attachment?.instanceId ?? "");
  return instance?.state === "terminated" ? undefined : instance;
}

/** They go with their instances. */
function rootVolumes({ instances }: Account): readonly Volume[] {
  return [...instances.values()]
    .filter(({ state }) => state !== "terminated")
    .map((instance) => ({
      ...instance,
      id: instance.id.replace("i-", "vol-"),
      tags: instance.volumeTags ?? new Map(),
      size: instance.diskGiB ?? 8,
      type: "gp3",
      isEncrypted: false,
      state: "available",
      changedMs: [],
      attachment: { instanceId: instance.id, device: "/dev/sda1", status: "attached" },
    }));
}

function matching(account: Account, query: Query, volumes: Iterable<Volume>): readonly Volume[] {
  return filtered<Volume>(query, volumes, {
    values: { "volume-id": ({ id }) => [id], "attachment.instance-id": (one) => [holderOf(account, one)?.id] },
    tags: ({ tags }) => tags,
  });
}

function modificationOf({ agenda, timings }: Account, { changedMs }: Volume): string {
  const sinceMs = agenda.nowMs() - Math.max(...changedMs);
  if (sinceMs < timings.volumeMs) return "modifying";
  return sinceMs < hourMs ? "optimizing" : "completed";
}

function volumeIn(account: Account, query: Query): Volume {
  return mustFind(account, account.volumes, query.text("VolumeId"), "InvalidVolume.NotFound");
}

function available(account: Account, query: Query): Volume {
  const volume = volumeIn(account, query);
  if (holderOf(account, volume)) throw invalid("VolumeInUse", `${volume.id} is attached to an instance`);
  if (volume.state !== "available") throw invalid("IncorrectState", `${volume.id} is not 'available'.`);
  return volume;
}

function later({ agenda, timings }: Account, volume: Volume, change: Partial<Volume>): void {
  agenda.after(timings.volumeMs, () => Object.assign(volume, change));
}

function render(account: Account, volume: Volume): ReturnType<Action> {
  const attachment = holderOf(account, volume) && volume.attachment;
  return {
    volumeId: volume.id,
    size: volume.size,
    volumeType: volume.type,
    encrypted: volume.isEncrypted,
    availabilityZone: volume.zone,
    status: attachment ? "in-use" : volume.state,
    attachmentSet: attachment ? [attachment] : [],
    tagSet: tagSet(volume.tags),
  };
}
