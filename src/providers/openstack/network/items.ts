import { z } from "zod";
import { mayHaveHappened, unlessGone, unlessRetryable } from "../../cloud/api/fault.ts";
import { type CloudContext, findSoon, removeWhenUnused } from "../../cloud/waits.ts";
import type { Client } from "../api/client.ts";
import { isConflict } from "../api/errors.ts";
import { descriptionOf, detailsIn } from "../marks.ts";

const text = z
  .string()
  .nullish()
  .transform((value) => value ?? "");

const item = z.object({ id: z.string(), name: text, description: text, project_id: text, created_at: text });

const ruleSchema = z.object({
  id: z.string(),
  direction: z.string(),
  ethertype: z.string(),
  protocol: text,
  port_range_min: z.int().nullish(),
  port_range_max: z.int().nullish(),
  remote_ip_prefix: text,
  remote_group_id: text,
  remote_address_group_id: text,
});

const schemas = {
  network: item.extend({
    shared: z.boolean().default(false),
    "router:external": z.boolean().default(false),
    port_security_enabled: z.boolean().default(true),
  }),
  subnet: item.extend({
    network_id: z.string(),
    cidr: z.string(),
    ip_version: z.int(),
    enable_dhcp: z.boolean().default(true),
    dns_nameservers: z.array(z.string()).default([]),
  }),
  router: item.extend({ external_gateway_info: z.object({ network_id: z.string() }).nullish() }),
  security_group: item.extend({ security_group_rules: z.array(ruleSchema) }),
  port: item.extend({
    network_id: z.string(),
    device_id: text,
    device_owner: text,
    security_groups: z.array(z.string()).default([]),
  }),
  floatingip: item.extend({
    floating_ip_address: z.string(),
    floating_network_id: z.string(),
    port_id: text,
    revision_number: z.int().optional(),
  }),
};

/** A kind of item in Neutron, as its API spells it. */
export type Kind = keyof typeof schemas;
export type Item<K extends Kind> = z.infer<(typeof schemas)[K]>;

/** Values that items must have. Neutron filters by them, and they are compared again here, in case it did not. */
type Filter<K extends Kind> = Partial<Record<keyof Item<K> & string, string | boolean>>;

type Caller = CloudContext & { readonly client: Client };

/** The items of a kind that the project can see, oldest first. An administrator sees those of all projects. */
export async function listItems<K extends Kind>(
  client: Client,
  kind: K,
  filter: Filter<K>,
  signal: AbortSignal,
): Promise<readonly Item<K>[]> {
  const query = Object.fromEntries(Object.entries(filter).map(([key, value]) => [key, String(value)]));
  const listing = { path: pathOf(kind), key: `${kind}s`, item: schemaOf(kind), doing: `list the ${nounOf(kind)}s` };
  const all = await client.list({ service: "network", ...listing, query }, signal);
  return all
    .filter((one) => Object.entries(filter).every(([key, value]) => Reflect.get(one, key) === value))
    .sort((left, right) => left.created_at.localeCompare(right.created_at) || left.id.localeCompare(right.id));
}

/** The items that belt made for a cluster in this project. Nothing else is ever changed or deleted. */
export async function listOwn<K extends Kind>(
  client: Client,
  kind: K,
  { clusterId, filter }: { readonly clusterId: string; readonly filter?: Filter<K> },
  signal: AbortSignal,
): Promise<readonly Item<K>[]> {
  const { projectId } = await client.session(signal);
  // A floating address has no name, so its description also says whose it is.
  const mark = kind === "floatingip" ? {} : { description: descriptionOf(clusterId) };
  const all = await listItems(client, kind, { project_id: projectId, ...mark, ...filter } as Filter<K>, signal);
  return all.filter(({ description }) => detailsIn(description, clusterId) !== undefined);
}

/** Creates an item. A second call would make a second one, so after a lost reply the first is looked for. */
export async function makeItem<K extends Kind>(
  { client, clock }: Caller,
  kind: K,
  { clusterId, ...fields }: { readonly clusterId: string; readonly name?: string; readonly [field: string]: unknown },
  signal: AbortSignal,
): Promise<Item<K>> {
  const body = { description: descriptionOf(clusterId), ...fields };
  const { name, description } = body;
  const doing = `create ${name === undefined ? `a ${nounOf(kind)}` : titleOf(kind, { name })}`;
  const call = { service: "network", method: "POST", path: pathOf(kind), body: { [kind]: body }, doing } as const;
  const filter = { description, ...(name !== undefined && { name }) } as Filter<K>;
  for (let attempt = 1; ; attempt += 1) {
    try {
      return (await client.send(call, z.object({ [kind]: schemaOf(kind) }), signal))[kind] as Item<K>;
    } catch (error) {
      if (!mayHaveHappened(error)) throw error;
      let isAbsent = false;
      const found = await findSoon(clock, [1000, 3000, 8000], signal, async () => {
        const all = await listOwn(client, kind, { clusterId, filter }, signal).catch(unlessRetryable);
        isAbsent = all?.length === 0;
        return all?.at(-1);
      });
      if (found) return found;
      if (!isAbsent || attempt === 3) throw error;
    }
  }
}

/** Changes fields of an item from {@link listOwn}. With a `revision_number`, only if nobody has changed it since. */
export async function changeItem(
  client: Client,
  kind: Kind,
  one: Titled & { readonly id: string; readonly revision_number?: number | undefined },
  fields: object,
  signal: AbortSignal,
): Promise<void> {
  const headers = one.revision_number === undefined ? {} : { "if-match": `revision_number=${one.revision_number}` };
  const call = { path: pathOf(kind, one.id), headers, body: { [kind]: fields }, doing: `change ${titleOf(kind, one)}` };
  await client.change({ service: "network", method: "PUT", ...call }, signal);
}

/** Deletes an item from {@link listOwn} once nothing uses it. Resolves with what it was, for the user. */
export async function removeItem(
  cloud: Caller,
  kind: Kind,
  one: Titled & { readonly id: string },
  signal: AbortSignal,
): Promise<string> {
  const what = titleOf(kind, one);
  const call = { service: "network", method: "DELETE", path: pathOf(kind, one.id), doing: `remove ${what}` } as const;
  const remove = () => cloud.client.change(call, signal).catch(unlessGone);
  // The last attempt fails with Neutron's own reason.
  if (!(await removeWhenUnused(cloud, { what, ms: 30_000, isInUse: isConflict }, signal, remove))) await remove();
  return what;
}

export function pathOf(kind: Kind | "security_group_rule", id?: string): string {
  return `/${kind.replaceAll("_", "-")}s${id === undefined ? "" : `/${encodeURIComponent(id)}`}`;
}

interface Titled {
  readonly name: string;
  readonly floating_ip_address?: string;
}

function titleOf(kind: Kind, { name, floating_ip_address: address }: Titled): string {
  return `the ${nounOf(kind)} ${address ?? name}`;
}

function nounOf(kind: Kind): string {
  return kind === "floatingip" ? "floating IP" : kind.replace("_", " ");
}

function schemaOf<K extends Kind>(kind: K): z.ZodType<Item<K>> {
  return schemas[kind] as z.ZodType as z.ZodType<Item<K>>;
}
