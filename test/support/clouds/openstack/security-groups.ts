import { z } from "zod";
import { addItem, allItems, checkQuota, type Handling, mustFind } from "./items.ts";
import { neutronError, parsedByNeutron } from "./refusals.ts";
import type { Item, Project, Rule } from "./state.ts";

const portSchema = z.int().min(0).max(65_535).nullable().default(null);
const ruleSchema = z.strictObject({
  security_group_id: z.string(),
  direction: z.enum(["ingress", "egress"]),
  ethertype: z.enum(["IPv4", "IPv6"]).default("IPv4"),
  protocol: z.union([z.string(), z.int()]).nullable().default(null),
  port_range_min: portSchema,
  port_range_max: portSchema,
  remote_ip_prefix: z.union([z.cidrv4(), z.cidrv6(), z.ipv4(), z.ipv6()]).nullable().default(null),
  remote_group_id: z.string().nullable().default(null),
  description: z.string().max(255).default(""),
});
type RuleFields = Omit<Rule, keyof Item>;

const protocolNumbers: Readonly<Record<string, string>> = { icmp: "1", tcp: "6", udp: "17", esp: "50", sctp: "132" };
const withPorts = ["6", "17", "132"];

/** Security groups. A new one lets everything out. */
export const securityGroups: Handling<Item> = {
  create: (project, fields) => {
    parsedByNeutron(z.strictObject({ stateful: z.boolean().optional() }), fields);
    return addGroup(project, {});
  },
  release: (project, { id }) => {
    if (allItems(project, "port").some(({ security_groups }) => security_groups.includes(id)))
      throw neutronError(409, "SecurityGroupInUse", `Security Group ${id} in use.`);
    for (const rule of allItems(project, "security_group_rule"))
      if (rule.security_group_id === id || rule.remote_group_id === id)
        project.items.security_group_rule.delete(rule.id);
  },
  derive: (project, { id }) => ({ security_group_rules: rulesOf(project, id) }),
};

/** Their rules, one at a time. */
export const rules: Handling<Rule> = { create: (project, fields) => createRules(project, [fields])[0] as Rule };

/** Adds all rules of a batch, or none. @throws Refusal */
export function createRules(project: Project, batch: readonly unknown[]): readonly Rule[] {
  const wanted = batch.map((fields) => normalized(project, parsedByNeutron(ruleSchema, fields)));
  const [first] = wanted;
  if (!first) throw neutronError(400, "HTTPBadRequest", "The batch is empty.");
  checkQuota(project, "security_group_rule", wanted.length);
  if (wanted.some(({ security_group_id }) => security_group_id !== first.security_group_id))
    throw neutronError(400, "SecurityGroupNotSingleGroupRules", "A batch is for one group.");
  const keys = new Set(wanted.map(keyOf));
  if (keys.size < wanted.length) throw neutronError(409, "DuplicateSecurityGroupRuleInPost", "A rule is there twice.");
  const twin = rulesOf(project, first.security_group_id).find((rule) => keys.has(keyOf(rule)));
  if (twin) throw neutronError(409, "SecurityGroupRuleExists", `The rule already exists. Rule id is ${twin.id}.`);
  return wanted.map((rule) => addItem(project, "security_group_rule", rule));
}

/** Adds a group with the rules that it has at first. The one named `default` also lets its members in. */
export function addGroup(project: Project, fields: Partial<Item>): Item {
  const group = addItem(project, "security_group", { name: "", ...fields });
  const open = { protocol: null, port_range_min: null, port_range_max: null, remote_ip_prefix: null };
  const common = { ...open, security_group_id: group.id, project_id: group.project_id, description: null };
  for (const ethertype of ["IPv4", "IPv6"]) {
    addItem(project, "security_group_rule", { ...common, ethertype, direction: "egress", remote_group_id: null });
    if (group.name === "default")
      addItem(project, "security_group_rule", {
        ...common,
        ethertype,
        direction: "ingress",
        remote_group_id: group.id,
      });
  }
  return group;
}

function rulesOf(project: Project, groupId: string): readonly Rule[] {
  return allItems(project, "security_group_rule").filter(({ security_group_id }) => security_group_id === groupId);
}

/** A rule as it is stored. @throws Refusal */
function normalized(project: Project, rule: z.infer<typeof ruleSchema>): RuleFields {
  const { port_range_min: min, port_range_max: max, remote_ip_prefix: prefix, remote_group_id: remote } = rule;
  for (const id of [rule.security_group_id, remote]) if (id !== null) mustFind(project, "security_group", id);
  const protocol = rule.protocol === null ? null : String(rule.protocol).toLowerCase();
  const number = numberOf(protocol);
  const refuse = (type: string, message: string) => neutronError(400, `SecurityGroup${type}`, message);
  if (number !== null && !(Number(number) <= 255)) throw refuse("RuleInvalidProtocol", `${protocol} is not known.`);
  if ((min !== null || max !== null) && number !== "1") {
    if (number === null) throw refuse("ProtocolRequiredWithPorts", "Ports need a protocol.");
    if (!withPorts.includes(number)) throw refuse("InvalidProtocolForPort", `Protocol ${number} has no ports.`);
    if (min === 0 || max === 0) throw refuse("InvalidPortValue", "0 is no port.");
    if (min === null || max === null || min > max) throw refuse("InvalidPortRange", "The ports are no range.");
  }
  if (prefix !== null && remote !== null) throw refuse("MultipleRemoteEntites", "A rule has one source.");
  if (prefix !== null && prefix.includes(":") !== (rule.ethertype === "IPv6"))
    throw refuse("RuleParameterConflict", `${prefix} is not ${rule.ethertype}.`);
  return {
    ...rule,
    protocol,
    ...(min === 1 && max === 65_535 ? { port_range_min: null, port_range_max: null } : {}),
    remote_ip_prefix: prefix === null || prefix.includes("/") ? prefix : `${prefix}/${prefix.includes(":") ? 128 : 32}`,
  };
}

/** What two rules have in common that count as the same. */
function keyOf(rule: RuleFields): string {
  const source = ["0.0.0.0/0", "::/0"].includes(rule.remote_ip_prefix ?? "") ? null : rule.remote_ip_prefix;
  const { direction, ethertype, protocol, port_range_min, port_range_max, remote_group_id } = rule;
  return [direction, ethertype, numberOf(protocol), port_range_min, port_range_max, source, remote_group_id].join();
}

function numberOf(protocol: string | null): string | null {
  return protocolNumbers[protocol ?? ""] ?? protocol;
}
