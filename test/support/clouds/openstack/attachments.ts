import { z } from "zod";
import type { Call, Reply } from "../call.ts";
import { fault, parsed } from "./refusals.ts";
import { mustFindServer, refuseUnless, volumesOf } from "./servers.ts";
import type { Project, Server } from "./state.ts";
import { mustFindVolume, passThrough } from "./volumes.ts";

const attachmentSchema = z.strictObject({
  volumeAttachment: z.strictObject({ volumeId: z.guid(), device: z.string().nullish() }),
});
const fitStates: readonly Server["state"][] = ["active", "stopped", "paused", "resized", "shelved_offloaded"];

/** Begins to attach a volume. A repeat is refused in the same words as another server's attempt. @throws Refusal */
export function attachVolume(project: Project, call: Call): Reply {
  const { volumeId } = parsed(attachmentSchema, call.body).volumeAttachment;
  const server = mustFindServer(project, call);
  refuseUnless(server, "attach_volume", fitStates);
  const volume = mustFindVolume(project, volumeId);
  const invalid = (reason: string) => fault(400, `Invalid volume: volume ${volumeId} ${reason}`);
  if (volume.holder) throw invalid(`is already attached to instances: ${volume.holder.serverId}`);
  if (volume.status !== "available") throw invalid(`status must be available, but is ${volume.status}`);
  if (!project.attachesAcrossZones && volume.zone !== server.zone) throw invalid("is in another availability zone");
  const taken = volumesOf(project, server).map(({ holder }) => holder?.device);
  const device = [..."bcdefghijklmnopqrstuvwxyz"]
    .map((letter) => `/dev/sd${letter}`)
    .find((one) => !taken.includes(one));
  if (!device) throw fault(403, "The server has no room for another disk.");
  volume.holder = { serverId: server.id, device, isDeletedWithIt: false };
  passThrough(project, volume, "reserved", { status: "in-use" });
  return { status: 200, body: { volumeAttachment: { id: volumeId, volumeId, serverId: server.id, device } } };
}

/** Begins to detach a volume. @throws Refusal */
export function detachVolume(project: Project, call: Call): Reply {
  const server = mustFindServer(project, call);
  const volume = mustFindVolume(project, call.parameters["volume"]);
  if (volume.holder?.serverId !== server.id)
    throw fault(404, `Instance ${server.id} is not attached to volume ${volume.id}`);
  if (volume.holder.device === "/dev/sda") throw fault(400, "Cannot detach a root device volume");
  refuseUnless(server, "detach_volume", fitStates);
  if (volume.status !== "in-use") throw fault(400, `Invalid volume: status must be in-use, but is ${volume.status}`);
  passThrough(project, volume, "detaching", { status: "available", holder: undefined });
  return { status: 202 };
}
