import { newMachines } from "../cloud/check.ts";
import type { PlannedMachine, Problem, ProviderSpec } from "../provider.ts";
import { quotasPage } from "./api/errors.ts";
import type { Cloud } from "./cloud.ts";
import { findInstances } from "./instances.ts";
import { listVpcs } from "./network/vpc-calls.ts";
import { hasOwnVpc, optionsOf } from "./options.ts";
import { instanceType } from "./sizes.ts";
import { ofCluster } from "./tags.ts";

/** The quotas that new clusters run into. Source: Service Quotas, for EC2 and Amazon VPC. */
const quotas = {
  onDemand: { service: "ec2", code: "L-1216C47A" },
  spot: { service: "ec2", code: "L-34B43A08" },
  vpcs: { service: "vpc", code: "L-F678F1CE" },
} as const;

/** The families of instance types that the quotas of vCPUs count together. */
const standard = /^[acdhimrtz]\d/;

/** Reports quotas that the new ones of these machines would exceed, as far as the account may read its quotas. */
export async function quotaProblems(
  cloud: Cloud,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  if (spec.requests.length === 0) return [];
  const missing = await newMachines(cloud.inventory, spec, signal);
  if (missing.length === 0) return [];
  const kinds = Map.groupBy(missing, ({ options }) => (optionsOf(options).spot ? "spot" : "onDemand"));
  const cores = [...kinds].map(([kind, machines]) => coreProblems(cloud, kind, machines, signal));
  return (await Promise.all([...cores, vpcProblems(cloud, spec, missing, signal)])).flat();
}

async function coreProblems(
  cloud: Cloud,
  kind: "onDemand" | "spot",
  machines: readonly PlannedMachine[],
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const types = machines.map(({ size, options }) => instanceType(size ?? optionsOf(options).size));
  const needed = await coresOf(cloud, types, signal);
  const limit = needed === 0 ? undefined : await cloud.client.quota(quotas[kind], signal);
  if (limit === undefined) return [];
  const filters = [{ Name: "instance-state-name", Values: ["pending", "running"] }];
  const running = (await findInstances(cloud.client, filters, signal)).filter(
    ({ InstanceLifecycle }) => (InstanceLifecycle === "spot") === (kind === "spot"),
  );
  const used = await coresOf(
    cloud,
    running.map(({ InstanceType }) => InstanceType),
    signal,
  );
  if (used + needed <= limit) return [];
  const what = kind === "spot" ? "vCPUs of spot instances" : "vCPUs of on-demand instances";
  return [exceeded(what, { limit, used, needed })];
}

async function coresOf({ catalog }: Cloud, types: readonly string[], signal: AbortSignal): Promise<number> {
  const counted = types.filter((type) => standard.test(type));
  if (counted.length === 0) return 0;
  const cores = await catalog.cores(counted, signal);
  return counted.reduce((sum, type) => sum + (cores.get(type) ?? 0), 0);
}

async function vpcProblems(
  { client }: Cloud,
  { clusterId }: ProviderSpec,
  machines: readonly PlannedMachine[],
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  if (!machines.some(({ options }) => hasOwnVpc(optionsOf(options)))) return [];
  const limit = await client.quota(quotas.vpcs, signal);
  if (limit === undefined) return [];
  const [all, own] = await Promise.all([listVpcs(client, [], signal), listVpcs(client, ofCluster(clusterId), signal)]);
  if (own.length > 0 || all.length < limit) return [];
  return [exceeded("VPCs", { limit, used: all.length, needed: 1 })];
}

function exceeded(
  what: string,
  { limit, used, needed }: { readonly limit: number; readonly used: number; readonly needed: number },
): Problem {
  return {
    message: `the account's quota of ${what} in this region is ${limit}, with ${used} in use; this needs ${needed} more`,
    hint: `Ask for a higher quota at ${quotasPage}, or choose fewer or smaller machines, or another region.`,
  };
}
