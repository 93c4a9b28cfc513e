import type { Agenda } from "../agenda.ts";
import type { HasBehind } from "../behind.ts";
import type { CloudHosts } from "../hosts.ts";
import type { Query } from "./query.ts";
import { invalid } from "./refusal.ts";

/** Tags of a thing. */
export type Tags = Map<string, string>;

/** How long things take, in milliseconds. Tests may change them at any time; what has begun keeps its pace. */
export interface Timings {
  /** From the call until the instance runs. */
  runningMs: number;
  /** From running until the public address is shown. */
  publicMs: number;
  /** From the call until lists show an instance at all. */
  seenMs: number;
  /** From the call until an instance can be tagged, or terminated. */
  taggableMs: number;
  /** Until a stop, or a start of a stopped one, is done. */
  powerMs: number;
  /** Until a termination is done. */
  terminatedMs: number;
  /** Until what instances share is known to other calls. */
  partsMs: number;
  /** Until a new balancer is active. */
  activeMs: number;
  /** Until a target that was registered passes its check. */
  healthyMs: number;
  /** How long a target still gets new connections after it was deregistered. */
  deregisteredMs: number;
  /** How long a deleted balancer still holds its security groups and subnets. */
  releasedMs: number;
  /** Until a volume is made, attached, detached, grown or deleted. */
  volumeMs: number;
}

/** What becomes of an instance that was accepted. */
export type Fate =
  | "well"
  /** It stays pending for ever. */
  | "stuck"
  /** It runs, and ignores a request to reboot. */
  | "frozen"
  /** It is terminated at launch. */
  | "fails";

/** An instance as the cloud knows it. */
export interface Instance extends HasBehind {
  readonly id: string;
  type: string;
  readonly zone: string;
  readonly vpcId: string;
  readonly subnetId: string;
  readonly groupIds: readonly string[];
  readonly imageId: string;
  readonly keyName: string | undefined;
  /** The name of its instance profile. */
  readonly profile: string | undefined;
  readonly launchIndex: number;
  readonly token: string;
  readonly isSpot: boolean;
  readonly hasPublicAddress: boolean;
  readonly userData: string | undefined;
  readonly metadata: { readonly tokens: string; readonly hopLimit: number };
  readonly diskGiB: number | undefined;
  readonly createdMs: number;
  /** When it was last started. The accounts that releases have recorded lack this and `volumeTags`. */
  launchedMs?: number;
  readonly tags: Tags;
  /** The tags of its root volume. */
  readonly volumeTags?: Tags;
  state: "pending" | "running" | "shutting-down" | "terminated" | "stopping" | "stopped";
  reason: { readonly code: string; readonly message: string } | undefined;
  publicFromMs: number;
  goneMs: number;
}

/** A part of what instances share. */
interface Part {
  readonly id: string;
  readonly tags: Tags;
  readonly createdMs: number;
}

/** A private network. */
export interface Vpc extends Part {
  readonly range: string;
  readonly isDefault: boolean;
}

/** A part of a private network. */
export interface Subnet extends Part {
  readonly vpcId: string;
  readonly zone: string;
  readonly range: string;
}

/** An internet gateway. */
export interface Gateway extends Part {
  vpcId: string | undefined;
}

/** A VPC's main route table. */
export interface RouteTable extends Part {
  readonly vpcId: string;
  readonly routes: { readonly destination: string; readonly gatewayId: string }[];
}

/** A rule with one source. */
export interface Rule {
  readonly protocol: string;
  readonly from: number | undefined;
  readonly to: number | undefined;
  readonly source: { readonly kind: "ipv4" | "ipv6" | "group"; readonly value: string };
}

/** A security group. */
export interface Group extends Part {
  readonly name: string;
  readonly vpcId: string;
  rules: readonly Rule[];
}

/** A key pair. */
export interface Key extends Part {
  readonly name: string;
  readonly publicKey: string;
}

/** An EBS volume. */
export interface Volume extends Part {
  readonly zone: string;
  readonly type: string;
  readonly isEncrypted: boolean;
  size: number;
  state: "creating" | "available" | "deleting";
  attachment?: { readonly instanceId: string; readonly device: string; readonly status: string } | undefined;
  /** When it was modified. */
  readonly changedMs: number[];
}

/** An elastic address. */
export interface Address extends Part {
  readonly publicIp: string;
  instanceId: string | undefined;
}

/** A network load balancer, whose id is its ARN. It is billed. */
export interface Balancer extends Part {
  readonly name: string;
  readonly vpcId: string;
  readonly scheme: string;
  readonly groupIds: readonly string[];
  readonly attributes: Map<string, string>;
  subnetIds: readonly string[];
  hasFailed: boolean;
}

/** A port of a balancer. */
export interface Listener extends Part {
  readonly balancerId: string;
  readonly port: number;
  targetGroupId: string;
}

/** A target group. */
export interface TargetGroup extends Part {
  readonly name: string;
  readonly vpcId: string;
  readonly port: number;
  /** The parameters of its check, by their names in the API. */
  readonly check: Map<string, string>;
  readonly attributes: Map<string, string>;
  /** When each instance was registered, and deregistered. */
  readonly targets: Map<string, { readonly sinceMs: number; readonly leftMs?: number }>;
}

/** A record set of Route 53. Its name is full, with a final dot, and has `\\052` for `*`. */
export interface StoredSet {
  readonly name: string;
  readonly type: string;
  readonly ttl?: number | undefined;
  readonly values: readonly string[];
  readonly alias?: { readonly zone: string; readonly name: string; readonly evaluates: boolean } | undefined;
  /** The identifier of a weighted set. */
  readonly weighted?: string | undefined;
}

/** A hosted zone. */
export interface HostedZone {
  readonly id: string;
  readonly name: string;
  readonly isPrivate: boolean;
  sets: readonly StoredSet[];
}

/** An account at the cloud, and everything in it. */
export interface Account {
  readonly agenda: Agenda;
  readonly hosts: CloudHosts;
  readonly timings: Timings;
  /** Milliseconds since the epoch at `elapsed` 0. */
  readonly epochMs: number;
  readonly region: string;
  /** How many vCPUs may run. */
  vcpuQuota: number;
  /** How many machines a page of their list has at most: a few stand for thousands. */
  readonly machinesPerPage: number;
  /** How many more instances of a type a zone has room for. */
  roomIn: (zone: string, type: string) => number;
  fateOf: (instance: Instance) => Fate;
  readonly instances: Map<string, Instance>;
  readonly tokens: Map<string, { readonly parameters: string; readonly ids: readonly string[] }>;
  readonly vpcs: Map<string, Vpc>;
  readonly subnets: Map<string, Subnet>;
  readonly gateways: Map<string, Gateway>;
  readonly routeTables: Map<string, RouteTable>;
  readonly groups: Map<string, Group>;
  readonly keys: Map<string, Key>;
  readonly addresses: Map<string, Address>;
  readonly volumes: Map<string, Volume>;
  readonly balancers: Map<string, Balancer>;
  /** Deleted balancers whose network interfaces still exist. */
  readonly lingering: Set<Balancer>;
  readonly listeners: Map<string, Listener>;
  readonly targetGroups: Map<string, TargetGroup>;
  readonly zones: Map<string, HostedZone>;
  /** How many items a page of Elastic Load Balancing or Route 53 has at most. */
  itemsPerPage: number;
  /** Whether an instance passes a balancer's check. */
  isHealthy: (instance: Instance) => boolean;
  readonly counters: { id: number };
  readonly underWay: Set<Promise<void>>;
  /** What went wrong behind instances. */
  readonly failures: unknown[];
}

/** An id that no other thing of this account has, and the same in every run. */
export function nextId(account: Account, prefix: string): string {
  account.counters.id += 1;
  return `${prefix}-0${account.counters.id.toString(16).padStart(16, "0")}`;
}

/** The tags that a call gives to things of a kind. */
export function tagsIn(query: Query, kind: string): Tags {
  const specs = query.items("TagSpecification").filter((one) => one.text("ResourceType") === kind);
  const tags = new Map(
    specs.flatMap((one) => one.items("Tag").map((tag) => [tag.text("Key"), tag.find("Value") ?? ""])),
  );
  for (const [key, value] of tags)
    if (key.length > 128 || value.length > 256 || key.startsWith("aws:"))
      throw invalid("InvalidParameterValue", `Tag ${key} is not valid`);
  return tags;
}

/** A part that other calls know by now. @throws Refusal with this code. */
export function mustFind<T extends Part>(account: Account, parts: ReadonlyMap<string, T>, id: string, code: string): T {
  const part = parts.get(id);
  if (part && account.agenda.nowMs() >= part.createdMs + account.timings.partsMs) return part;
  throw invalid(code, `The ID '${id}' does not exist`);
}

/** The balancers that have network interfaces. */
export function attachedBalancers({ balancers, lingering }: Account): readonly Balancer[] {
  return [...balancers.values(), ...lingering];
}

/** The parts that lists show by now. */
export function seen<T extends Part>(account: Account, parts: ReadonlyMap<string, T>): readonly T[] {
  return [...parts.values()].filter(({ createdMs }) => account.agenda.nowMs() >= createdMs + account.timings.partsMs);
}

/** A point of the clock's time as the API writes it. */
export function timestamp(account: Account, elapsedMs: number): string {
  return new Date(account.epochMs + elapsedMs).toISOString();
}
