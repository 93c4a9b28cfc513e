import { z } from "zod";
import { BeltError } from "../../../util/errors.ts";
import { describeChanges, desiredFirewalls } from "../../cloud/firewall-rules.ts";
import { nameFor } from "../../cloud/names.ts";
import type { ProviderSpec } from "../../provider.ts";
import { onceSeen, unlessCode } from "../api/codes.ts";
import type { Client } from "../client.ts";
import type { Cloud } from "../cloud.ts";
import { ownTags } from "../options.ts";
import { atomsOf, minus, type Permission, permissionsFrom, rulesFrom } from "../permissions.ts";
import { clusterIdKey, clusterTags } from "../tags.ts";
import { removeOnceUnused } from "./remove-vpcs.ts";
import { listGroups, type SecurityGroup } from "./security-group-list.ts";
import { setRules } from "./security-group-rules.ts";

/** After a lost reply: the pauses before each check for the group that the call created. */
const lookAfterMs: readonly number[] = [0, 1000, 3000, 5000, 8000];

type Named = Pick<ProviderSpec, "clusterId" | "clusterName">;

/** The ids of a cluster's security groups, by name. */
export async function securityGroupsOf(
  client: Client,
  clusterId: string,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  return new Map((await listOwn(client, clusterId, signal)).map(({ GroupName, GroupId }) => [GroupName, GroupId]));
}

/** Which of these security groups a VPC does not have. */
export async function missingGroups(
  client: Client,
  { ids, vpcId }: { readonly ids: readonly string[]; readonly vpcId: string },
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (ids.length === 0) return [];
  const filters = [
    { Name: "group-id", Values: ids },
    { Name: "vpc-id", Values: [vpcId] },
  ];
  const there = new Set((await listGroups(client, filters, signal)).map(({ GroupId }) => GroupId));
  return ids.filter((id) => !there.has(id));
}

/** The possible names of the security groups around the machines of a group. */
export function securityGroupNames(cluster: Named, group: string): readonly string[] {
  return [nameFor(cluster), nameFor(cluster, group)];
}

/** What {@link ensureSecurityGroups} would change, in the user's words. */
export async function inspectSecurityGroups(
  client: Client,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const own = await listOwn(client, spec.clusterId, signal);
  const { steps, surplus } = compare(own, spec);
  return [
    ...steps.flatMap(({ where, inbound, found }) => describeChanges(where, found ? rulesOf(found) : [], inbound)),
    ...surplus.flatMap((group) => describeChanges(groupIn(group, spec), rulesOf(group), [])),
  ];
}

/**
 * Makes a cluster's security groups match its file, with one call for all missing rules of a group. Those that already match are
 * not changed.
 *
 * @returns the ids of the groups by name.
 */
export async function ensureSecurityGroups(
  { client, clock }: Cloud,
  { spec, vpcId }: { readonly spec: ProviderSpec; readonly vpcId: string },
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const { steps, surplus } = compare(await listOwn(client, spec.clusterId, signal), spec);
  const ids = new Map<string, string>();
  for (const { name, inbound, found } of steps) {
    const id =
      found?.GroupId ?? (await onceSeen(clock, signal, () => make({ client, clock }, { name, spec, vpcId }, signal)));
    ids.set(name, id);
    const [there, wanted] = [found ? atomsOf(found.IpPermissions) : [], permissionsFrom(inbound, id)];
    const change = async (action: "Authorize" | "Revoke", permissions: readonly Permission[]): Promise<void> => {
      if (permissions.length > 0) await setRules({ client, clock }, { id, name, action }, permissions, signal);
    };
    await change("Authorize", minus(wanted, there));
    await change("Revoke", minus(there, wanted));
  }
  // A group that is on instances cannot be removed, but it can let nobody in. It is removed with the cluster.
  for (const { GroupId: id, GroupName: name, IpPermissions } of surplus) {
    if (IpPermissions.length > 0)
      await setRules({ client, clock }, { id, name, action: "Revoke" }, atomsOf(IpPermissions), signal);
    ids.set(name, id);
  }
  return ids;
}

/** Removes a cluster's security groups. */
export async function removeSecurityGroups(
  cloud: Cloud,
  clusterId: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const own = await listOwn(cloud.client, clusterId, signal);
  for (const { GroupId, GroupName } of own)
    await removeOnceUnused(
      cloud,
      { what: `security group ${GroupName}`, action: "DeleteSecurityGroup" },
      signal,
      (ec2, options) => ec2.deleteSecurityGroup({ GroupId }, options),
    );
  return own.map(({ GroupName }) => `the security group ${GroupName}`);
}

function compare(own: readonly SecurityGroup[], spec: ProviderSpec) {
  const steps = desiredFirewalls(spec).map(({ group, where, inbound }) => {
    const name = group === undefined ? nameFor(spec) : nameFor(spec, group);
    // Encrypted overlay networks use ESP.
    const all = group === undefined ? [...inbound, ...encrypted] : inbound;
    return { name, where, inbound: all, found: own.find(({ GroupName }) => GroupName === name) };
  });
  const names = new Set(steps.map(({ name }) => name));
  return { steps, surplus: own.filter(({ GroupName }) => !names.has(GroupName)) };
}

const encrypted = [{ protocol: "esp", ports: "0", addresses: [], peers: ["the cluster's machines"] }] as const;

function rulesOf({ IpPermissions, GroupId }: SecurityGroup) {
  return rulesFrom(IpPermissions, GroupId);
}

/** The group that a security group covers, from its name. */
function groupIn({ GroupName }: SecurityGroup, { clusterId, clusterName }: ProviderSpec): string {
  return GroupName.slice(`belt-${clusterName}-`.length, -`-${clusterId}`.length);
}

async function listOwn(client: Client, clusterId: string, signal: AbortSignal): Promise<readonly SecurityGroup[]> {
  return await listGroups(client, [{ Name: `tag:${clusterIdKey}`, Values: [clusterId] }], signal);
}

/** Names are unique in a VPC: after a lost reply, the second call reports a duplicate if the first one took effect. */
async function make(
  { client, clock }: Pick<Cloud, "client" | "clock">,
  { name, spec, vpcId }: { readonly name: string; readonly spec: ProviderSpec; readonly vpcId: string },
  signal: AbortSignal,
): Promise<string> {
  const about = { doing: `create the security group ${name}`, action: "CreateSecurityGroup" };
  const input = {
    GroupName: name,
    VpcId: vpcId,
    Description: `The machines of the beltkit cluster ${spec.clusterName}`,
    TagSpecifications: [
      { ResourceType: "security-group" as const, Tags: [...clusterTags(spec), ...ownTags(spec.options)] },
    ],
  };
  const made = await client
    .call(z.object({ GroupId: z.string() }), (ec2, options) => ec2.createSecurityGroup(input, options), about, signal)
    .catch(unlessCode(/^InvalidGroup\.Duplicate$/));
  return made?.GroupId ?? (await findSoon({ client, clock }, { name, vpcId }, signal));
}

/** A new group may not be listed yet. */
async function findSoon(
  { client, clock }: Pick<Cloud, "client" | "clock">,
  { name, vpcId }: { readonly name: string; readonly vpcId: string },
  signal: AbortSignal,
): Promise<string> {
  const filters = [
    { Name: "group-name", Values: [name] },
    { Name: "vpc-id", Values: [vpcId] },
  ];
  for (const pauseMs of lookAfterMs) {
    await clock.sleep(pauseMs, signal);
    const [found] = await listGroups(client, filters, signal);
    if (found) return found.GroupId;
  }
  throw new BeltError(
    "provider.unavailable",
    `EC2 reports that the security group ${name} exists, but does not list it`,
    {
      hint: "Run the same command again in a minute.",
      retryable: true,
    },
  );
}
