import { z } from "zod";
import { mayHaveHappened, unlessGone } from "../../cloud/api/fault.ts";
import { isNameOf, nameFor, type Tenant, tenantOf } from "../../cloud/names.ts";
import { findSoon } from "../../cloud/waits.ts";
import type { ProviderSpec } from "../../provider.ts";
import { type ResourceKind, type ResourceScope, toCreate } from "../../resources/resource.ts";
import type { Client } from "../api/client.ts";
import type { Cloud } from "../cloud.ts";
import { optionsOf } from "../options.ts";

const groupSchema = z.object({
  id: z.string(),
  name: z.string(),
  project_id: z.string(),
  policies: z.array(z.string()),
});
type ServerGroup = z.infer<typeof groupSchema>;

const policies = { prefer: "soft-anti-affinity", require: "anti-affinity", none: undefined } as const;
const groups = { service: "compute", path: "/os-server-groups" } as const;

/** The server group that keeps managers on different physical hosts. It has no marks but its name. */
export function placementKind({ client, clock }: Cloud): ResourceKind {
  return {
    kind: "placement",
    stage: "before",
    inspect: async (scope, signal) => {
      const policy = policyFor(scope);
      const found = policy && (await managersGroup(client, scope, signal));
      if (!found) return toCreate(policy ? ["create a server group that keeps the managers on different hosts"] : []);
      if (policy !== policies.require || found.policies.includes(policy)) return { changes: [] };
      const problem = {
        key: ["openstack", "spread"],
        message: "the managers' server group only prefers different hosts, and Nova cannot change that",
        hint: "Set openstack.spread to prefer, or create a new cluster.",
      };
      return { changes: [], problems: [problem] };
    },
    ensure: async (scope, signal) => {
      if (!(await lacksGroup(client, scope, signal))) return;
      const body = { server_group: { name: nameFor(scope, "managers"), policies: [policyFor(scope)] } };
      try {
        await client.change({ ...groups, method: "POST", body, doing: "create the managers' server group" }, signal);
      } catch (error) {
        const find = () => managersGroup(client, scope, signal);
        if (!mayHaveHappened(error) || !(await findSoon(clock, [1000, 3000, 8000], signal, find))) throw error;
      }
    },
    remove: async (clusterId, signal) => {
      const own = await listGroups(client, clusterId, signal);
      for (const { id, name } of own) {
        const call = { ...groups, path: `${groups.path}/${id}`, doing: `remove the server group ${name}` };
        await client.change({ ...call, method: "DELETE" }, signal).catch(unlessGone);
      }
      return own.map(({ name }) => `the server group ${name}`);
    },
  };
}

/** Whether the machines to be created need a server group that does not exist yet. */
export async function lacksGroup(client: Client, spec: ProviderSpec, signal: AbortSignal): Promise<boolean> {
  return policyFor(spec) !== undefined && !(await managersGroup(client, spec, signal));
}

/** The server group of a cluster's managers, if it exists. */
export async function managersGroup(
  client: Client,
  tenant: Tenant,
  signal: AbortSignal,
): Promise<ServerGroup | undefined> {
  return (await listGroups(client, tenant.clusterId, signal))[0];
}

function policyFor(spec: ProviderSpec & Partial<Pick<ResourceScope, "planned">>): string | undefined {
  const hasManager = [...spec.requests, ...(spec.planned ?? [])].some(({ role }) => role === "manager");
  return hasManager ? policies[optionsOf(tenantOf(spec).options).spread] : undefined;
}

/** This list has no links to further pages, and a short page need not be the last. */
async function listGroups(client: Client, clusterId: string, signal: AbortSignal): Promise<readonly ServerGroup[]> {
  const all = new Map<string, ServerGroup>();
  const listing = { ...groups, key: "server_groups", item: groupSchema, doing: "list the server groups" };
  for (let offset = -1; offset < all.size;) {
    offset = all.size;
    for (const group of await client.list({ ...listing, query: { offset } }, signal)) all.set(group.id, group);
  }
  const { projectId } = await client.session(signal);
  return [...all.values()]
    .filter(({ name, project_id }) => project_id === projectId && isNameOf(clusterId, name))
    .sort((left, right) => left.id.localeCompare(right.id));
}
