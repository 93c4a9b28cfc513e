import { z } from "zod";
import type { Call } from "../call.ts";
import { pageSizeFor } from "./markers.ts";
import { microversion } from "./microversions.ts";
import { fault, parsed } from "./refusals.ts";
import { exceeds, nextId, type Operations, type Project, type Server, type ServerGroup } from "./state.ts";

const path = "/compute/v2.1/os-server-groups";
const name = z.string().min(1).max(255);
const policy = z.enum(["affinity", "anti-affinity", "soft-affinity", "soft-anti-affinity"]);
const olderSchema = z.strictObject({ name, policies: z.tuple([policy]) });
const newerSchema = z.strictObject({ name, policy });

/** The operations on server groups. Their pages have no links, and a group with members can be deleted. */
export const serverGroups: Operations = {
  [`GET ${path}`]: (project, call) => {
    const offset = Number(call.query.get("offset"));
    const page = [...project.serverGroups.values()].slice(offset, offset + pageSizeFor(project, call));
    return { status: 200, body: { server_groups: page.map((group) => render(project, call, group)) } };
  },
  [`POST ${path}`]: (project, call) => {
    const schema = isNewer(project, call) ? newerSchema : olderSchema;
    const wanted = parsed(z.strictObject({ server_group: schema }), call.body).server_group;
    if (exceeds(project, "server_groups", project.serverGroups.size + 1))
      throw fault(403, "Quota exceeded, too many server groups.");
    const policy = "policy" in wanted ? wanted.policy : wanted.policies[0];
    const group = { id: nextId(project), name: wanted.name, policy };
    project.serverGroups.set(group.id, group);
    return { status: 200, body: { server_group: render(project, call, group) } };
  },
  [`DELETE ${path}/{id}`]: (project, { parameters: { id = "" } }) => {
    if (!project.serverGroups.delete(id)) throw fault(404, `Instance group ${id} could not be found.`);
    return { status: 204 };
  },
};

/** The servers in a group. */
export function membersOf(project: Project, id: string): readonly Server[] {
  return [...project.servers.values()].filter(({ groupId }) => groupId === id);
}

function isNewer(project: Project, call: Call): boolean {
  return microversion(project, call, "compute") >= 64;
}

function render(project: Project, call: Call, { id, name, policy }: ServerGroup): object {
  const members = membersOf(project, id).map((server) => server.id);
  const policies = isNewer(project, call) ? { policy, rules: {} } : { policies: [policy], metadata: {} };
  return { id, name, ...policies, members, project_id: project.id };
}
