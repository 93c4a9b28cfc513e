import { z } from "zod";
import type { Call, Reply } from "../call.ts";
import { floatingIps } from "./floating-ips.ts";
import { allItems, type Handling, isVisible, mustFind, ownItems } from "./items.ts";
import { filtersOf, firstPage, isLike } from "./markers.ts";
import { networks, subnets } from "./networks.ts";
import { ports } from "./ports.ts";
import { neutronError, parsedByNeutron } from "./refusals.ts";
import { addInterface, removeInterface, routers } from "./routers.ts";
import { createRules, rules, securityGroups } from "./security-groups.ts";
import type { Items, NeutronKind, Operations, Project } from "./state.ts";

const root = "/network/v2.0";

const handlings: { readonly [Kind in NeutronKind]: Handling<Items[Kind]> } = {
  network: networks,
  subnet: subnets,
  router: routers,
  port: ports,
  floatingip: floatingIps,
  security_group: securityGroups,
  security_group_rule: rules,
};
const kinds = Object.keys(handlings) as NeutronKind[];

/** What each kind can be filtered by, besides what all can. */
const filterKeys: Readonly<Record<NeutronKind, readonly string[]>> = {
  network: ["name", "status", "shared", "router:external", "is_default"],
  subnet: ["name", "network_id", "ip_version", "cidr"],
  router: ["name", "status"],
  port: ["name", "status", "network_id", "device_id", "device_owner", "security_groups"],
  floatingip: ["status", "port_id", "router_id", "floating_network_id", "floating_ip_address"],
  security_group: ["name"],
  security_group_rule: ["security_group_id", "direction", "ethertype", "protocol", "remote_group_id"],
};
const commonKeys = ["id", "project_id", "tenant_id", "description", "tags"];

const labelSchema = z.object({ name: z.string().max(255).optional(), description: z.string().max(255).optional() });

/** Neutron's operations. */
export const neutron: Operations = {
  ...Object.assign({}, ...kinds.map(operationsOn)),
  [`PUT ${root}/routers/{id}/add_router_interface`]: addInterface,
  [`PUT ${root}/routers/{id}/remove_router_interface`]: removeInterface,
  [`GET ${root}/quotas/{project}/details`]: (project, { parameters }) => {
    if (parameters["project"] !== project.id) throw neutronError(403, "AdminRequired", "That is another project.");
    const usage = (kind: NeutronKind) => ({
      limit: project.quotas[kind],
      used: ownItems(project, kind).length,
      reserved: 0,
    });
    return { status: 200, body: { quota: Object.fromEntries(kinds.map((kind) => [kind, usage(kind)])) } };
  },
};

function operationsOn<Kind extends NeutronKind>(kind: Kind): Operations {
  const path = `${root}/${kind.replaceAll("_", "-")}s`;
  const handling: Handling<Items[Kind]> = handlings[kind];
  const reply = (project: Project, status: number, item: Items[Kind]): Reply => ({
    status,
    body: { [kind]: render(project, kind, item) },
  });
  return {
    [`GET ${path}`]: (project, call) => list(project, kind, call),
    [`GET ${path}/{id}`]: (project, call) => reply(project, 200, mustFind(project, kind, call.parameters["id"])),
    [`POST ${path}`]: (project, { body }) => {
      const batch = Object(body)["security_group_rules"];
      if (kind === "security_group_rule" && Array.isArray(batch))
        return { status: 201, body: { security_group_rules: createRules(project, batch) } };
      const [label, fields] = fieldsIn(body, kind);
      return reply(project, 201, Object.assign(handling.create(project, fields), label));
    },
    [`PUT ${path}/{id}`]: (project, call) => {
      const item = toChange(project, kind, call);
      const [label, fields] = fieldsIn(call.body, kind);
      if (handling.update) handling.update(project, item, fields);
      else parsedByNeutron(z.strictObject({}), fields);
      return reply(project, 200, Object.assign(item, label, { revision_number: item.revision_number + 1 }));
    },
    [`DELETE ${path}/{id}`]: (project, call) => {
      const item = toChange(project, kind, call);
      handling.release?.(project, item);
      project.items[kind].delete(item.id);
      return { status: 204 };
    },
  };
}

/** The name and description in a body, and its other fields. */
function fieldsIn(body: unknown, kind: NeutronKind): readonly [label: object, fields: object] {
  const all = parsedByNeutron(labelSchema.loose(), Object(body)[kind]);
  if ("name" in all && !filterKeys[kind].includes("name"))
    throw neutronError(400, "HTTPBadRequest", "Unrecognized attribute(s) 'name'");
  if (kind === "security_group" && all.name === "default")
    throw neutronError(409, "SecurityGroupDefaultAlreadyExists", "The project has its default group.");
  const { name: _name, description: _description, ...fields } = all;
  return [labelSchema.parse(all), fields];
}

function toChange<Kind extends NeutronKind>(project: Project, kind: Kind, call: Call): Items[Kind] {
  const item = mustFind(project, kind, call.parameters["id"]);
  if (item.project_id !== project.id && !project.roles.includes("admin"))
    throw neutronError(403, "PolicyNotAuthorized", `The policy forbids a change of this ${kind}.`);
  const wanted = /^revision_number=(\d+)$/.exec(call.headers["if-match"] ?? "")?.[1];
  if (wanted === undefined || Number(wanted) === item.revision_number) return item;
  const message = `Constrained to ${wanted}, but current revision is ${item.revision_number}`;
  throw neutronError(412, "RevisionNumberConstraintFailed", message);
}

function list<Kind extends NeutronKind>(project: Project, kind: Kind, call: Call): Reply {
  const filters = filtersOf(project, call);
  const wanted = [...new Set(filters.keys())].map((key) => {
    if (![...commonKeys, ...filterKeys[kind]].includes(key))
      throw neutronError(400, "HTTPBadRequest", `['${key}'] is invalid attribute for filtering`);
    return [key, filters.getAll(key)] as const;
  });
  const after = call.query.has("marker") ? mustFind(project, kind, call.query.get("marker") ?? "").id : "";
  const found = allItems(project, kind)
    .filter((item) => item.id > after && isVisible(project, item))
    .filter((item) =>
      wanted.every(([key, values]) =>
        [Object(item)[key]].flat().some((one) => values.some((value) => isLike(one, value))),
      ),
    )
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  const { items, next } = firstPage(project, call, found);
  const links = [
    ...(next ? [{ rel: "next", href: `${project.url}${next}` }] : []),
    // Even the first page has this one.
    { rel: "previous", href: `${project.url}${call.path}?page_reverse=True` },
  ];
  const fields = call.query.getAll("fields");
  const shown = items.map((item) => {
    const entries = Object.entries(render(project, kind, item));
    return Object.fromEntries(entries.filter(([key]) => fields.length === 0 || fields.includes(key)));
  });
  return { status: 200, body: { [`${kind}s`]: shown, [`${kind}s_links`]: links } };
}

/** A copy, so that a late reply and the ledger show the item as it was. */
function render<Kind extends NeutronKind>(project: Project, kind: Kind, item: Items[Kind]): object {
  const handling: Handling<Items[Kind]> = handlings[kind];
  return structuredClone({ ...item, ...handling.derive?.(project, item) });
}
