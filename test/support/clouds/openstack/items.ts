import { neutronError } from "./refusals.ts";
import {
  exceeds,
  type Item,
  type Items,
  type NeutronKind,
  nextId,
  type Project,
  type Subnet,
  timeAt,
} from "./state.ts";

/** What is special about one kind of Neutron's items. */
export interface Handling<T> {
  create(project: Project, fields: unknown): T;
  /** Changes what is not the name or the description. */
  update?(project: Project, item: T, fields: unknown): void;
  /** Refuses while the item is in use, or removes what goes with it. */
  release?(project: Project, item: T): void;
  /** The fields that follow from other items. */
  derive?(project: Project, item: T): object;
}

const titles: Readonly<Record<NeutronKind, string>> = {
  network: "Network",
  subnet: "Subnet",
  router: "Router",
  port: "Port",
  floatingip: "FloatingIP",
  security_group: "SecurityGroup",
  security_group_rule: "SecurityGroupRule",
};

/** Stores a new item, which is ours unless it says otherwise. @throws Refusal if the quota is used up. */
export function addItem<Kind extends NeutronKind>(
  project: Project,
  kind: Kind,
  fields: Omit<Items[Kind], keyof Item> & Partial<Item>,
): Items[Kind] {
  const { project_id = project.id } = fields;
  if (project_id === project.id) checkQuota(project, kind, 1);
  const created_at = `${timeAt(project, project.agenda.nowMs())}Z`;
  const usual = { id: nextId(project), description: "", revision_number: 0, tags: [], created_at };
  const item = { ...usual, ...fields, project_id, tenant_id: project_id } as unknown as Items[Kind];
  project.items[kind].set(item.id, item);
  return item;
}

/** @throws Refusal if the project may not have so many more. */
export function checkQuota(project: Project, kind: NeutronKind, more: number): void {
  if (project.quotas[kind] >= 0 && exceeds(project, kind, ownItems(project, kind).length + more))
    throw neutronError(409, "OverQuota", `Quota exceeded for resources: ['${kind}'].`);
}

/** The items of a kind, whoever owns them. */
export function allItems<Kind extends NeutronKind>(project: Project, kind: Kind): Items[Kind][] {
  return [...project.items[kind].values()];
}

/** The project's own items of a kind. */
export function ownItems<Kind extends NeutronKind>(project: Project, kind: Kind): Items[Kind][] {
  return allItems(project, kind).filter(({ project_id }) => project_id === project.id);
}

/** Whether the project's token shows an item. */
export function isVisible(project: Project, item: Item & Partial<Pick<Subnet, "network_id" | "cidr">>): boolean {
  if (item.project_id === project.id || project.roles.includes("admin")) return true;
  const network = project.items.network.get(item.cidr ? (item.network_id ?? "") : item.id);
  return network !== undefined && (network.shared || network["router:external"]);
}

/** @throws Refusal if the project sees no such item. */
export function mustFind<Kind extends NeutronKind>(project: Project, kind: Kind, id = ""): Items[Kind] {
  const item = project.items[kind].get(id);
  if (item && isVisible(project, item)) return item;
  throw neutronError(404, `${titles[kind]}NotFound`, `${titles[kind]} ${id} could not be found.`);
}
