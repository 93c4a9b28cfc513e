import { generateKeyPair } from "../../ssh/keys.ts";
import { type BeltError, isBeltError } from "../../util/errors.ts";
import { type Ipv4Network, networksOverlap, parseIpv4Network } from "../../util/net/ipv4-network.ts";
import { nearest } from "../../util/text/nearest.ts";
import type { PlannedMachine, Problem, ProviderContext, ProviderSpec } from "../provider.ts";
import type { Inventory } from "./inventory.ts";
import { buildUserData, refuseSecrets, type UserDataParts } from "./user-data.ts";
import type { CloudContext } from "./waits.ts";

/** The different option blocks of the machines to be created; without any, the cluster's own. */
export function optionBlocks({ requests, options }: ProviderSpec): readonly unknown[] {
  return requests.length > 0 ? distinct(requests.map((request) => request.options)) : [options];
}

/** Each of equal items once. */
export function distinct<T>(items: readonly T[]): readonly T[] {
  return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];
}

/** The problems of the user data and those that the cloud reports, each once. If the credentials are unusable, that comes first. */
export async function checkWith(
  { env }: Pick<CloudContext, "env">,
  userData: readonly Omit<UserDataParts, "hostKey">[],
  queryCloud: () => Promise<readonly Problem[]>,
): Promise<readonly Problem[]> {
  const local = userData.flatMap((parts) => userDataProblems(parts, env));
  try {
    return distinct([...local, ...(await queryCloud())]);
  } catch (error) {
    if (!isBeltError(error, "provider.requirements")) throw error;
    return distinct([asProblem(error), ...local]);
  }
}

export function asProblem({ message, hint = "" }: BeltError): Problem {
  return { message, hint };
}

/** For `catch`: what the cloud would refuse is a problem. */
export function refusalAsProblem(error: unknown): readonly Problem[] {
  if (!isBeltError(error, "provider.refused")) throw error;
  return [asProblem(error)];
}

/** A hint that begins with the known name that is nearest to a wrong one, if one is near. */
export function didYouMean(name: string, known: readonly string[], hint: string): string {
  const near = nearest(name, known);
  return near === undefined ? hint : `Did you mean ${near}? ${hint}`;
}

/** The machines to be created that do not exist yet. */
export async function newMachines(
  inventory: Pick<Inventory, "list">,
  { clusterId, requests }: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly PlannedMachine[]> {
  const there = new Set((await inventory.list(clusterId, signal)).map(({ name }) => name));
  return requests.filter(({ name }) => !there.has(name));
}

/** The problems of machines that do not exist yet. Which those are is looked up only if there is any problem. */
export async function ofNewMachines(
  inventory: Pick<Inventory, "list">,
  spec: ProviderSpec,
  signal: AbortSignal,
  problemsOf: (machine: PlannedMachine) => readonly Problem[],
): Promise<readonly Problem[]> {
  if (spec.requests.every((machine) => problemsOf(machine).length === 0)) return [];
  return (await newMachines(inventory, spec, signal)).flatMap(problemsOf);
}

/** A size that a machine may have. */
export interface SizeCheck {
  readonly size: string;
  /** Whether the cloud knows its name. */
  readonly exists: boolean;
  /** Why it cannot be ordered; empty if it can. */
  readonly problems: readonly Problem[];
}

/**
 * The problems of a machine's sizes, its own first. One that is not on sale is skipped while another is. An unknown name is a typing
 * error, unless it is one of beltkit's `defaults`.
 */
export function problemsOfSizes(sizes: readonly SizeCheck[], defaults: readonly string[]): readonly Problem[] {
  const hasOne = sizes.some(({ problems }) => problems.length === 0);
  const reported = sizes.filter(({ size, exists }, index) => {
    const isDefault = defaults.includes(size);
    return hasOne ? !exists && !isDefault : index === 0 || !isDefault;
  });
  return reported.flatMap(({ problems }) => problems);
}

/** Problems with the user data of these options, found before anything is created. */
function userDataProblems(parts: Omit<UserDataParts, "hostKey">, env: ProviderContext["env"]): readonly Problem[] {
  try {
    refuseSecrets(parts.own, env, parts.limit);
    buildUserData({ ...parts, hostKey: generateKeyPair("check") });
    return [];
  } catch (error) {
    if (isBeltError(error)) return [asProblem(error)];
    throw error;
  }
}

/** Private networks to suggest instead of an overlapping pool. */
const others = ["10.128.0.0/9", "10.0.0.0/9", "172.16.0.0/12", "192.168.0.0/16"] as const;

/**
 * Reports the swarm's address pools that overlap the machines' own network: containers could then not reach the machines in the
 * shared part.
 *
 * @param ranges the networks that the machines are in, such as `10.0.1.0/24`.
 */
export function poolProblems({ pools }: Pick<ProviderSpec, "pools">, ranges: readonly string[]): readonly Problem[] {
  const networks = ranges.flatMap((range) => parseIpv4Network(range) ?? []);
  return pools.flatMap((pool) => {
    const own = parseIpv4Network(pool);
    const network = own && networks.find((one) => networksOverlap(own, one));
    if (!network) return [];
    const free = others.find((other) => isFree(other, networks));
    return [
      {
        message: `the swarm's address pool ${pool} overlaps the machines' network ${network.canonical}`,
        hint: `Set swarm.addressPools to another private network${free === undefined ? "" : `, such as ${free}`}.`,
      },
    ];
  });
}

function isFree(text: string, networks: readonly Ipv4Network[]): boolean {
  const network = parseIpv4Network(text);
  return network !== undefined && !networks.some((one) => networksOverlap(network, one));
}

/** How many machines the cluster's network must hold. */
export function machineCountOf({ machineCount, requests }: Pick<ProviderSpec, "machineCount" | "requests">): number {
  return machineCount ?? requests.length;
}

/** The subnets that machines can be in. */
export interface Room {
  /** The network of one subnet: only its size matters. */
  readonly range: string;
  /** How many subnets of this size there are; 1 by default. */
  readonly subnets?: number;
  /** How many addresses of each subnet the cloud keeps for itself. */
  readonly reserved: number;
  /** How to get more room. */
  readonly hint: string;
}

/** Reports more machines than their subnets have addresses for. */
export function subnetProblems(machines: number, room: Room): readonly Problem[] {
  const { range, subnets = 1, reserved, hint } = room;
  const network = parseIpv4Network(range);
  if (!network) return [];
  const most = subnets * (network.last - network.first + 1 - reserved);
  if (machines <= most) return [];
  return [
    { message: `${machines} machines do not fit into the network, which has only ${most} usable addresses`, hint },
  ];
}
