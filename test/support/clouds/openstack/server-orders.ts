import { z } from "zod";
import type { Call, Reply } from "../call.ts";
import { microversion } from "./microversions.ts";
import { fault, parsed } from "./refusals.ts";
import { membersOf } from "./server-groups.ts";
import { addServer, build } from "./server-life.ts";
import { usageOf } from "./servers.ts";
import { exceeds, type Flavor, type Image, idFrom, type Project, type Server } from "./state.ts";

/** A server's metadata. */
export const metadataSchema = z.record(z.string().regex(/^[a-zA-Z0-9-_:. ]{1,255}$/), z.string().max(255));

const tagSchema = z.string().regex(/^[^,/]{1,60}$/);

/** Fields that a microversion does not have yet make the whole object wrong. */
const since =
  (version: number, first: number, key: string) =>
  (fields: object): boolean =>
    version >= first || !(key in fields);

function orderSchemaAt(version: number) {
  const mapping = z
    .strictObject({
      boot_index: z.union([z.literal(0), z.literal("0")]),
      uuid: z.string(),
      source_type: z.literal("image"),
      destination_type: z.literal("volume"),
      volume_size: z.int().min(1),
      volume_type: z.string().optional(),
      delete_on_termination: z.boolean().default(false),
    })
    .refine(since(version, 67, "volume_type"), "'volume_type' was unexpected");
  const server = z
    .strictObject({
      name: z.string().min(1).max(255),
      flavorRef: z.string().min(1),
      imageRef: z.union([z.guid(), z.literal("")]).optional(),
      block_device_mapping_v2: z.array(mapping).max(1).optional(),
      networks: z.union([z.array(z.strictObject({ port: z.guid() })), z.literal("none")]),
      availability_zone: z.string().min(1).optional(),
      metadata: metadataSchema.default({}),
      tags: z.array(tagSchema).max(50).optional(),
      user_data: z.base64().max(65_535).optional(),
      config_drive: z.boolean().default(false),
    })
    .refine(since(version, 52, "tags"), "'tags' was unexpected");
  return z.strictObject({ server, "os:scheduler_hints": z.object({ group: z.guid().optional() }).optional() });
}
type Order = z.infer<ReturnType<typeof orderSchemaAt>>["server"];

/** A schema is slow at its first use, so each is made once. */
const orderSchemas = new Map<number, ReturnType<typeof orderSchemaAt>>();

/** Accepts a server. Whether there is room for it shows later. @throws Refusal */
export function createServer(project: Project, call: Call): Reply {
  const version = microversion(project, call, "compute");
  const schema = orderSchemas.get(version) ?? orderSchemaAt(version);
  orderSchemas.set(version, schema);
  const { server: order, "os:scheduler_hints": { group: groupId } = {} } = parsed(schema, call.body);
  const zone = order.availability_zone ?? "";
  if (zone && !project.zones.includes(zone)) throw fault(400, "The requested availability zone is not available");
  const flavor = mustFindFlavor(project, order.flavorRef);
  const { image, bootVolume } = diskOf(project, order, flavor);
  const portIds = order.networks === "none" ? [] : order.networks.map(({ port }) => port);
  for (const id of portIds) checkPort(project, id);
  checkServerQuota(project, { instances: 1, cores: flavor.vcpus, ram: flavor.ram });
  if (groupId !== undefined) checkGroup(project, groupId);

  const { name, metadata, tags = [], config_drive: hasConfigDrive } = order;
  const fields = { name, metadata, tags, hasConfigDrive, flavor, image, bootVolume, portIds, groupId, zone };
  const server = addServer(project, { ...fields, state: "building", task: "scheduling", host: undefined });
  const userData = order.user_data && Buffer.from(order.user_data, "base64").toString("utf8");
  if (userData) project.userData.push(userData);
  build(project, server, userData);
  return { status: 202, body: { server: { id: server.id, links: [], adminPass: "Xk3vTq9bWm2L" } } };
}

/** Flavors go by their ids only. @throws Refusal */
export function mustFindFlavor({ flavors }: Project, id: string): Flavor {
  const flavor = flavors.find((one) => one.id === id);
  if (!flavor) throw fault(400, `Flavor ${id} could not be found.`);
  return flavor;
}

/** @throws Refusal if the project may not have so much more. */
export function checkServerQuota(project: Project, more: ReturnType<typeof usageOf>): void {
  const used = usageOf(project);
  const over = (["cores", "instances", "ram"] as const).filter(
    (key) => more[key] > 0 && exceeds(project, key, used[key] + more[key]),
  );
  if (over.length === 0) return;
  const [asked, had, most] = [more, used, project.quotas].map((amounts) => over.map((key) => amounts[key]).join(", "));
  const names = over.join(", ");
  throw fault(403, `Quota exceeded for ${names}: Requested ${asked}, but already used ${had} of ${most} ${names}`);
}

function diskOf(project: Project, order: Order, flavor: Flavor): Pick<Server, "image" | "bootVolume"> {
  const [mapping] = order.block_device_mapping_v2 ?? [];
  if (mapping && order.imageRef) throw fault(400, "Block Device Mapping is Invalid: two disks to boot from.");
  const image = mustFindImage(project, mapping?.uuid ?? order.imageRef);
  if (flavor.ram < image.min_ram) throw fault(400, "Flavor's memory is too small for requested image.");
  if (!mapping) {
    if (flavor.disk === 0) throw fault(403, "Only volume-backed servers are allowed for flavors with zero disk.");
    if (flavor.disk < image.min_disk) throw fault(400, "Flavor's disk is smaller than the image's minimum size.");
    return { image, bootVolume: undefined };
  }
  const { volume_size: size, volume_type: wanted } = mapping;
  const type = project.volumeTypes.find((name) => !wanted || [name, idFrom(name)].includes(wanted));
  if (type === undefined) throw fault(400, `Volume type ${wanted} could not be found.`);
  if (size < image.min_disk) throw fault(400, "Volume is smaller than the image's minimum size.");
  return { image, bootVolume: { size, type, isDeleted: mapping.delete_on_termination } };
}

function mustFindImage({ images }: Project, id: string | undefined): Image {
  const image = images.find((one) => one.id === id);
  if (!image) throw fault(400, "Can not find requested image");
  if (image.status !== "active") throw fault(400, `Image ${id} is not active.`);
  return image;
}

function checkPort(project: Project, id: string): void {
  const port = project.items.port.get(id);
  if (port?.project_id !== project.id) throw fault(400, `Port id ${id} could not be found.`);
  if (port.device_id !== "") throw fault(409, `Port ${id} is still in use.`);
}

function checkGroup(project: Project, id: string): void {
  if (!project.serverGroups.has(id)) throw fault(400, `Instance group ${id} could not be found.`);
  if (exceeds(project, "server_group_members", membersOf(project, id).length + 1))
    throw fault(403, "Quota exceeded, too many servers in group");
}
