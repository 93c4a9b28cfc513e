import { z } from "zod";
import type { Call, Reply } from "../call.ts";
import { filtersOf, firstPage, isLike, linked } from "./markers.ts";
import { microversion } from "./microversions.ts";
import { fault, parsed } from "./refusals.ts";
import { idFrom, type Operations, type Project, type Volume } from "./state.ts";
import {
  addVolume,
  mustFindVolume,
  passThrough,
  quotaInTheWay,
  removeVolume,
  renderVolume,
  volumeUsage,
} from "./volumes.ts";

const root = "/volume/v3/{project}";
const text = z.string().max(255);
const orderSchema = z.object({
  volume: z.object({
    size: z.int().min(1),
    name: text.nullable().default(null),
    description: text.nullable().default(null),
    availability_zone: text.nullish(),
    volume_type: text.nullish(),
    metadata: z.record(z.string().regex(/^[a-zA-Z0-9-_:. ]{1,255}$/), text).default({}),
  }),
});
const extensionSchema = z.strictObject({ "os-extend": z.strictObject({ new_size: z.int() }) });

/** Cinder's operations. */
export const cinder: Operations = {
  [`GET ${root}/limits`]: (project) => {
    const [{ quotas }, used] = [project, volumeUsage(project)];
    const most = { maxTotalVolumes: quotas.volumes, maxTotalVolumeGigabytes: quotas.gigabytes };
    const absolute = { ...most, totalVolumesUsed: used.volumes, totalGigabytesUsed: used.gigabytes };
    return { status: 200, body: { limits: { rate: [], absolute } } };
  },
  [`GET ${root}/os-availability-zone`]: ({ volumeZones }) => ({
    status: 200,
    body: { availabilityZoneInfo: volumeZones.map((zoneName) => ({ zoneName, zoneState: { available: true } })) },
  }),
  [`GET ${root}/types`]: ({ volumeTypes }) => ({
    status: 200,
    body: { volume_types: volumeTypes.map((name) => ({ id: idFrom(name), name, is_public: true })) },
  }),
  [`GET ${root}/volumes/detail`]: listVolumes,
  [`POST ${root}/volumes`]: createVolume,
  [`GET ${root}/volumes/{id}`]: (project, { parameters }) => ({
    status: 200,
    body: { volume: renderVolume(project, mustFindVolume(project, parameters["id"])) },
  }),
  [`DELETE ${root}/volumes/{id}`]: (project, { parameters }) => {
    const volume = mustFindVolume(project, parameters["id"]);
    if (!/^(available|error)/.test(volume.status))
      throw fault(400, "Invalid volume: Volume status must be available or error, and it must not be attached.");
    removeVolume(project, volume);
    return { status: 202 };
  },
  [`POST ${root}/volumes/{id}/metadata`]: (project, { parameters, body }) => {
    const { metadata } = mustFindVolume(project, parameters["id"]);
    Object.assign(metadata, parsed(orderSchema.shape.volume.pick({ metadata: true }), body).metadata);
    return { status: 200, body: { metadata: { ...metadata } } };
  },
  [`DELETE ${root}/volumes/{id}/metadata/{key}`]: (project, { parameters: { id, key = "" } }) => {
    const { metadata } = mustFindVolume(project, id);
    if (!(key in metadata)) throw fault(404, `Volume ${id} has no metadata with key ${key}.`);
    delete metadata[key];
    return { status: 200 };
  },
  [`POST ${root}/volumes/{id}/action`]: extendVolume,
};

function listVolumes(project: Project, call: Call): Reply {
  const tests = [...filtersOf(project, call)].map(([key, value]) => filterFor(key, value));
  const marker = call.query.get("marker");
  // Unlike Nova, Cinder forgets a deleted marker.
  const before = marker === null ? Number.POSITIVE_INFINITY : mustFindVolume(project, marker).number;
  const found = [...project.volumes.values()].filter((one) => one.number < before && tests.every((test) => test(one)));
  const page = firstPage(project, call, found.reverse());
  return { status: 200, body: linked(project, "volumes", page, (volume) => renderVolume(project, volume)) };
}

function filterFor(key: string, value: string): (volume: Volume) => boolean {
  if (key === "name" || key === "status") return (volume) => isLike(volume[key], value);
  if (key !== "metadata") throw fault(400, `Invalid filters ${key} are found in query options.`);
  try {
    const wanted = Object.entries(z.record(z.string(), z.string()).parse(JSON.parse(value.replaceAll("'", '"'))));
    return ({ metadata }) => wanted.every(([name, its]) => isLike(metadata[name], its));
  } catch {
    // What is no dictionary finds nothing, without an error.
    return () => false;
  }
}

function createVolume(project: Project, { body }: Call): Reply {
  const { availability_zone, volume_type, ...fields } = parsed(orderSchema, body).volume;
  const zone = availability_zone ?? project.volumeZones[0] ?? "";
  const type = project.volumeTypes.find((name) => !volume_type || [name, idFrom(name)].includes(volume_type));
  if (!type) throw fault(404, `Volume type with name ${volume_type} could not be found.`);
  if (!project.volumeZones.includes(zone)) throw fault(400, `Availability zone '${zone}' is invalid.`);
  checkQuota(project, 1, fields.size);
  const volume = addVolume(project, { ...fields, zone, type });
  passThrough(project, volume, "creating", { status: "available" });
  return { status: 202, body: { volume: renderVolume(project, volume) } };
}

function extendVolume(project: Project, call: Call): Reply {
  const size = parsed(extensionSchema, call.body)["os-extend"].new_size;
  const volume = mustFindVolume(project, call.parameters["id"]);
  const { status } = volume;
  if (size <= volume.size) throw fault(400, "New size for extend must be greater than current size.");
  if (status !== "available" && !(status === "in-use" && microversion(project, call, "volume") >= 42))
    throw fault(400, `Invalid volume: Volume ${volume.id} must be available to extend, currently ${status}.`);
  checkQuota(project, 0, size - volume.size);
  const outcomes = { none: { status, size }, scheduler: { status }, driver: { status: "error_extending" } };
  passThrough(project, volume, "extending", outcomes[project.growthFailsIn ?? "none"]);
  return { status: 202 };
}

function checkQuota(project: Project, volumes: number, gigabytes: number): void {
  const trouble = quotaInTheWay(project, { volumes, gigabytes });
  if (trouble) throw fault(413, trouble);
}
