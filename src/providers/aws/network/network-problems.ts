import { isBeltError } from "../../../util/errors.ts";
import { poolProblems } from "../../cloud/pools.ts";
import { subnetProblems } from "../../cloud/subnet-room.ts";
import type { Problem, ProviderSpec } from "../../provider.ts";
import type { Client } from "../client.ts";
import { hasOwnVpc, optionsOf } from "../options.ts";
import type { Ground, Tenant } from "./networks.ts";
import { missingGroups } from "./security-groups.ts";
import type { SharedInfrastructure } from "./shared.ts";
import { listRoutes, routesOf } from "./vpc-calls.ts";

interface Around {
  readonly client: Client;
  readonly ground: SharedInfrastructure;
}

/**
 * Checks the machines' networks: that those in the file exist, with its security groups, have a subnet in every requested zone and a way out to the
 * internet, and that none overlaps the swarm's address pools.
 */
export async function networkProblems(
  around: Around,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const { clusterId, clusterName, requests } = spec;
  const all = requests.length > 0 ? requests.map(({ options }) => options) : [spec.options];
  const distinct = new Map(all.map((options) => [JSON.stringify(options), options])).values();
  const problems = [...distinct].map(async (options): Promise<readonly Problem[]> => {
    const parsed = optionsOf(options);
    if (hasOwnVpc(parsed)) return poolProblems(spec, [parsed.ipRange]);
    return await problemsOfGiven(around, spec, { clusterId, clusterName, options }, signal);
  });
  return [...(await roomProblems(around, spec, signal)), ...(await Promise.all(problems)).flat()];
}

/**
 * Reports instances that the cluster's own VPC has no addresses for in the zones that they may be in. Each zone has a sixteenth of
 * it; EC2 keeps the first four addresses of a subnet and the last one. Source: Amazon VPC's user guide, Subnet CIDR blocks.
 */
async function roomProblems(
  { ground }: Around,
  { clusterId, clusterName, requests }: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const alike = Map.groupBy(requests, ({ options }) => JSON.stringify(optionsOf(options).zones));
  const problems = [...alike.values()].map(async (some): Promise<readonly Problem[]> => {
    const options = some[0]?.options;
    const { ipRange } = optionsOf(options);
    const [address, prefix] = ipRange.split("/");
    if (!hasOwnVpc(optionsOf(options)) || some.length <= 2 ** (28 - Number(prefix)) - 5) return [];
    const zones = await ground.networks.zonesFor({ clusterId, clusterName, options }, signal);
    const room = { range: `${address}/${Number(prefix) + 4}`, subnets: zones.length, reserved: 5 };
    return subnetProblems(some.length, { ...room, hint: "Allow more zones, or name larger subnets in aws.subnets." });
  });
  return (await Promise.all(problems)).flat();
}

async function problemsOfGiven(
  { client, ground }: Around,
  spec: ProviderSpec,
  tenant: Tenant,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  try {
    const given = await ground.networks.groundFor(tenant, signal);
    const zones = await ground.networks.zonesFor(tenant, signal);
    const bare = zones.filter((zone) => !given.subnets.has(zone));
    return [
      ...(bare.length === 0 ? [] : [noSubnet(bare, given)]),
      ...(await groupProblems(client, given, optionsOf(tenant.options).securityGroups, signal)),
      ...(await closedSubnets(client, given, { zones, isPublic: optionsOf(tenant.options).publicAddress }, signal)),
      ...poolProblems(spec, given.ranges),
    ];
  } catch (error) {
    if (!isBeltError(error, "provider.refused")) throw error;
    return [{ message: error.message, hint: error.hint ?? "" }];
  }
}

async function groupProblems(
  client: Client,
  { vpcId }: Ground,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const missing = await missingGroups(client, { ids, vpcId }, signal);
  if (missing.length === 0) return [];
  return [
    {
      message: `the network ${vpcId} has no security group ${missing.join(", ")}`,
      hint: "Correct aws.securityGroups.",
    },
  ];
}

function noSubnet(zones: readonly string[], { subnets }: Ground): Problem {
  return {
    message: `the network has no subnet in ${zones.join(", ")}`,
    hint: `It has subnets in ${[...subnets.keys()].sort().join(", ")}.`,
  };
}

/**
 * Subnets without a route to the internet, which machines need to install an engine. An internet gateway serves only machines with
 * public addresses, and these are reachable only through one.
 */
async function closedSubnets(
  client: Client,
  { vpcId, subnets }: Ground,
  { zones, isPublic }: { readonly zones: readonly string[]; readonly isPublic: boolean },
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const tables = await listRoutes(client, vpcId, signal);
  const closed = zones.flatMap((zone) => {
    const id = subnets.get(zone);
    const out = id && routesOf(tables, id)?.Routes.find((one) => one.DestinationCidrBlock === "0.0.0.0/0");
    const isOpen = out && out.State === "active" && (out.GatewayId?.startsWith("igw-") ?? false) === isPublic;
    return id === undefined || isOpen ? [] : [id];
  });
  if (closed.length === 0) return [];
  const [gateway, other] = isPublic
    ? ["an internet gateway", "set publicAddress: false for a subnet behind a NAT gateway"]
    : ["a NAT gateway", "set publicAddress: true for a subnet with an internet gateway"];
  return [
    {
      message: `${closed.join(", ")} has no way out to the internet: no route to 0.0.0.0/0 through ${gateway}`,
      hint: `Add the route, choose other subnets, or ${other}.`,
    },
  ];
}
