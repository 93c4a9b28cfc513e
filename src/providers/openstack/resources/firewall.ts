import { forAll } from "../../../util/async/concurrency.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { hasCode, mayHaveHappened, unlessGone } from "../../cloud/api/fault.ts";
import {
  describeChanges,
  type FirewallPlan,
  type FirewallStep,
  type InboundRule,
  isIpv6,
  members,
  planFirewalls,
} from "../../cloud/firewalls.ts";
import { nameFor } from "../../cloud/names.ts";
import type { ProviderSpec } from "../../provider.ts";
import { type ResourceKind, toOpenAndClose } from "../../resources/resource.ts";
import type { Client } from "../api/client.ts";
import type { Cloud } from "../cloud.ts";
import { changeItem, type Item, listOwn, makeItem, pathOf, removeItem } from "../network/items.ts";
import { ownerOfPort, type Port } from "../network/ports.ts";
import { groupsAround } from "../network/site.ts";

type Group = Item<"security_group">;
type Step = FirewallStep<Group>;

/** The cluster's security groups: one around all its ports, and one around each group that publishes more. */
export function firewallKind(cloud: Cloud): ResourceKind {
  const { client } = cloud;
  const read = (clusterId: string, signal: AbortSignal) =>
    Promise.all([
      listOwn(client, "security_group", { clusterId }, signal),
      listOwn(client, "port", { clusterId }, signal),
    ]);
  return {
    kind: "firewall",
    stage: "before",
    inspect: async (scope, signal) => {
      const [own, ports] = await read(scope.clusterId, signal);
      const bare = ports.filter((port) => around(own, scope, port).some((id) => !port.security_groups.includes(id)));
      const names = compressNames(bare.map((port) => ownerOfPort(port).name));
      return toOpenAndClose([...compare(scope, own).changes, ...(names ? [`apply the firewall to ${names}`] : [])]);
    },
    ensure: async (scope, signal) => {
      await ensure(cloud, scope, await read(scope.clusterId, signal), signal);
      cloud.sites.forget(scope.clusterId);
    },
    remove: async (clusterId, signal) => {
      const removed: string[] = [];
      for (const group of await listOwn(client, "security_group", { clusterId }, signal))
        removed.push(await removeItem(cloud, "security_group", group, signal));
      cloud.sites.forget(clusterId);
      return removed;
    },
  };
}

/** How many more security groups and rules the cluster file needs. Neutron gives each new group two rules for outgoing traffic. */
export async function firewallNeeds(client: Client, spec: ProviderSpec, signal: AbortSignal) {
  const own = await listOwn(client, "security_group", { clusterId: spec.clusterId }, signal);
  const { steps } = compare(spec, own);
  const groups = steps.filter(({ found }) => !found).length;
  const rules = steps.flatMap((step) => missingRules(step, step.found, commonId(spec, own)));
  return { groups, rules: rules.length + 2 * groups };
}

function compare(spec: ProviderSpec, own: readonly Group[]): FirewallPlan<Group> {
  const inboundOf = (group: Group | undefined) => rulesOf(group, commonId(spec, own));
  return planFirewalls<Group>(spec, own, {
    nameOf: ({ name }) => name,
    inboundOf,
    changesOf: (step) => describeChanges(step.where, inboundOf(step.found), desiredRules(step)),
  });
}

/** Ports are opened before any are closed, so that no traffic is cut that both the old rules and the new ones allow. */
async function ensure(
  cloud: Cloud,
  spec: ProviderSpec,
  [own, ports]: readonly [readonly Group[], readonly Port[]],
  signal: AbortSignal,
): Promise<void> {
  const { client } = cloud;
  const { steps, surplus } = compare(spec, own);
  const made: (Step & { readonly found: Group })[] = [];
  for (const step of steps) {
    const fields = { clusterId: spec.clusterId, name: step.name };
    made.push({ ...step, found: step.found ?? (await makeItem(cloud, "security_group", fields, signal)) });
  }
  const groups = made.map(({ found }) => found);
  const membersId = commonId(spec, groups);
  for (const step of made) await addRules(client, spec, step, membersId, signal);
  await forAll(ports, async (port) => {
    const others = port.security_groups.filter((id) => !own.some((group) => group.id === id));
    const wanted = [...around(groups, spec, port), ...others];
    if (wanted.toSorted().join() !== port.security_groups.toSorted().join())
      await changeItem(client, "port", port, { security_groups: wanted }, signal).catch(unlessGone);
  });
  for (const step of made) await removeOtherRules(client, step, membersId, signal);
  for (const group of surplus) await removeItem(cloud, "security_group", group, signal);
}

/** One call adds all rules or none, and a rule that exists fails it. So after a lost reply the group is read again. */
async function addRules(
  client: Client,
  { clusterId }: ProviderSpec,
  step: Step & { readonly found: Group },
  membersId: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const { id, name } = step.found;
  let group: Group | undefined = step.found;
  for (let attempt = 1; ; attempt += 1) {
    const rules = missingRules(step, group, membersId).map((rule) => asNeutronRule(rule, id, membersId));
    if (rules.length === 0) return;
    const call = { path: pathOf("security_group_rule"), doing: `change the security group ${name}` };
    try {
      return await client.change(
        { service: "network", method: "POST", ...call, body: { security_group_rules: rules } },
        signal,
      );
    } catch (error) {
      if (attempt === 3 || !(mayHaveHappened(error) || hasCode(error, /^SecurityGroupRuleExists$/))) throw error;
      [group] = await listOwn(client, "security_group", { clusterId, filter: { id } }, signal);
    }
  }
}

async function removeOtherRules(
  client: Client,
  step: Step & { readonly found: Group },
  membersId: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const wanted = new Set(desiredRules(step).map(keyOf));
  const doing = `change the security group ${step.name}`;
  for (const rule of rulesOf(step.found, membersId).filter((one) => !wanted.has(keyOf(one))))
    await client
      .change({ service: "network", method: "DELETE", path: pathOf("security_group_rule", rule.id), doing }, signal)
      .catch(unlessGone);
}

function around(own: readonly Group[], spec: ProviderSpec, port: Port): readonly string[] {
  return groupsAround(own, spec, ownerOfPort(port).group);
}

/** The group around all machines also stands for them in rules. */
function commonId(spec: ProviderSpec, own: readonly Group[]): string | undefined {
  return own.find(({ name }) => name === nameFor(spec))?.id;
}

/** The rules as Neutron has them, each with one source. Encrypted overlay networks need ESP. */
function desiredRules({ group, inbound }: Step): readonly InboundRule[] {
  const esp: InboundRule = { protocol: "esp", ports: "0", addresses: [], peers: [members] };
  return [...inbound, ...(group === undefined ? [esp] : [])].flatMap(({ protocol, ports, addresses, peers }) => {
    return [
      ...addresses.map((address) => ({ protocol, ports, addresses: [address], peers: [] })),
      ...peers.map((peer) => ({ protocol, ports, addresses: [], peers: [peer] })),
    ];
  });
}

function missingRules(step: Step, group: Group | undefined, membersId: string | undefined): readonly InboundRule[] {
  const there = new Set(rulesOf(group, membersId).map(keyOf));
  return desiredRules(step).filter((rule) => !there.has(keyOf(rule)));
}

function keyOf({ protocol, ports, addresses, peers }: InboundRule): string {
  return [protocol, ports, ...addresses, ...peers].join(" ");
}

const protocols: Readonly<Record<string, InboundRule["protocol"]>> = {
  "": "all",
  1: "icmp",
  6: "tcp",
  17: "udp",
  47: "gre",
  50: "esp",
};

function rulesOf(group: Group | undefined, membersId: string | undefined): readonly (InboundRule & { id: string })[] {
  const inbound = group?.security_group_rules.filter(({ direction }) => direction === "ingress") ?? [];
  return inbound.map(({ id, protocol, ethertype, port_range_min: from, port_range_max: to, ...rule }) => {
    const peer = rule.remote_group_id || rule.remote_address_group_id;
    return {
      id,
      // A rule that somebody added may have any protocol. It is only shown, and then removed.
      protocol: protocols[protocol] ?? (protocol as InboundRule["protocol"]),
      ports: !from ? "0" : from === to ? String(from) : `${from}-${to}`,
      addresses: peer ? [] : [rule.remote_ip_prefix || (ethertype === "IPv6" ? "::/0" : "0.0.0.0/0")],
      peers: peer ? [peer === membersId && ethertype === "IPv4" ? members : `the ${ethertype} group ${peer}`] : [],
    };
  });
}

function asNeutronRule({ protocol, ports, addresses }: InboundRule, groupId: string, membersId?: string): object {
  const [address] = addresses;
  const [from, to = from] = ports.split("-").map(Number);
  return {
    security_group_id: groupId,
    direction: "ingress",
    ethertype: address !== undefined && isIpv6(address) ? "IPv6" : "IPv4",
    protocol,
    ...(from && { port_range_min: from, port_range_max: to }),
    ...(address === undefined ? { remote_group_id: membersId } : { remote_ip_prefix: address }),
  };
}
