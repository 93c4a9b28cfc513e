import { z } from "zod";
import type { Call, Reply } from "../call.ts";
import { attachVolume, detachVolume } from "./attachments.ts";
import { filtersOf, firstPage, isLike, linked } from "./markers.ts";
import { microversion } from "./microversions.ts";
import { fault, parsed } from "./refusals.ts";
import { actOnServer } from "./server-actions.ts";
import { serverGroups } from "./server-groups.ts";
import { deleteServer } from "./server-life.ts";
import { createServer, metadataSchema } from "./server-orders.ts";
import { mustFindServer, refuseUnless, renderServer, statusOf, usageOf } from "./servers.ts";
import type { Operations, Project, Server } from "./state.ts";

const root = "/compute/v2.1";

/** Nova's operations. */
export const nova: Operations = {
  [`GET ${root}`]: (project) => ({
    status: 200,
    body: { version: { id: "v2.1", status: "CURRENT", min_version: "2.1", version: `2.${project.newest.compute}` } },
  }),
  [`GET ${root}/flavors/detail`]: (project, call) => {
    const marker = call.query.get("marker") ?? "";
    const rest = project.flavors.filter(({ id }) => id > marker).sort((a, b) => (a.id < b.id ? -1 : 1));
    const more = { "OS-FLV-DISABLED:disabled": false, "OS-FLV-EXT-DATA:ephemeral": 0, swap: "" };
    const page = firstPage(project, call, rest);
    return { status: 200, body: linked(project, "flavors", page, (flavor) => ({ ...more, ...flavor })) };
  },
  [`GET ${root}/os-availability-zone`]: ({ zones }) => {
    const availabilityZoneInfo = zones.map((zoneName) => ({ zoneName, zoneState: { available: true }, hosts: null }));
    return { status: 200, body: { availabilityZoneInfo } };
  },
  [`GET ${root}/limits`]: showLimits,
  [`GET ${root}/servers/detail`]: listServers,
  [`POST ${root}/servers`]: createServer,
  [`GET ${root}/servers/{id}`]: (project, call) => {
    const gone = project.deleted.get(call.parameters["id"] ?? "");
    const lingers = gone?.server.host !== undefined && project.agenda.nowMs() < gone.atMs + project.timings.deletedMs;
    const server = lingers ? gone.server : mustFindServer(project, call);
    return { status: 200, body: { server: renderServer(project, server, microversion(project, call, "compute")) } };
  },
  [`DELETE ${root}/servers/{id}`]: (project, call) => {
    deleteServer(project, mustFindServer(project, call), { isForced: false });
    return { status: 204 };
  },
  [`POST ${root}/servers/{id}/metadata`]: (project, call) => {
    const { metadata } = parsed(z.strictObject({ metadata: metadataSchema }), call.body);
    const server = mustFindServer(project, call);
    refuseUnless(server, "update metadata", ["active", "stopped", "paused", "suspended"]);
    server.metadata = { ...server.metadata, ...metadata };
    return { status: 200, body: { metadata: server.metadata } };
  },
  [`POST ${root}/servers/{id}/action`]: actOnServer,
  [`POST ${root}/servers/{id}/os-volume_attachments`]: attachVolume,
  [`DELETE ${root}/servers/{id}/os-volume_attachments/{volume}`]: detachVolume,
  ...serverGroups,
};

function showLimits(project: Project): Reply {
  const [{ quotas }, used] = [project, usageOf(project)];
  const absolute = {
    maxTotalInstances: quotas.instances,
    maxTotalCores: quotas.cores,
    maxTotalRAMSize: quotas.ram,
    maxServerGroups: quotas.server_groups,
    maxServerGroupMembers: quotas.server_group_members,
    maxServerMeta: 128,
    totalInstancesUsed: used.instances,
    totalCoresUsed: used.cores,
    totalRAMUsed: used.ram,
    totalServerGroupsUsed: project.serverGroups.size,
  };
  return { status: 200, body: { limits: { rate: [], absolute } } };
}

/** A filter that Nova does not know, or not at this microversion, is ignored. */
function listServers(project: Project, call: Call): Reply {
  const version = microversion(project, call, "compute");
  const filters = filtersOf(project, call);
  const tags = version >= 26 ? (filters.get("tags")?.split(",") ?? []) : [];
  const name = new RegExp(filters.get("name") ?? "", "i");
  const status = filters.get("status")?.toUpperCase();
  const before = markerOf(project, call)?.number ?? Number.POSITIVE_INFINITY;
  const found = [...project.servers.values()]
    .filter((server) => server.number < before && server.projectId === project.id && server.state !== "soft-delete")
    .filter((server) => name.test(server.name) && tags.every((tag) => server.tags.some((its) => isLike(its, tag))))
    .filter((server) => status === undefined || statusOf(server) === status)
    .reverse();
  const page = firstPage(project, call, found);
  return { status: 200, body: linked(project, "servers", page, (server) => renderServer(project, server, version)) };
}

function markerOf({ servers, deleted }: Project, { query }: Call): Server | undefined {
  const id = query.get("marker");
  if (id === null) return undefined;
  const server = servers.get(id) ?? deleted.get(id)?.server;
  if (!server) throw fault(400, `marker [${id}] not found`);
  return server;
}
