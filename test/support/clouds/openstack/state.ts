import { createHash } from "node:crypto";
import type { Agenda } from "../agenda.ts";
import type { Call, Reply } from "../call.ts";
import type { CloudHosts } from "../hosts.ts";

/** How long things take, in milliseconds. */
export interface Timings {
  /** From the create call until a server has a host, or is known to find none. */
  readonly scheduledMs: number;
  /** From then until its ports are bound to it. */
  readonly boundMs: number;
  /** From then until it is ACTIVE. */
  readonly spawnMs: number;
  /** Power, a resize, its confirmation. */
  readonly actionMs: number;
  /** From the delete call until a server is not listed any more. For as long again, it shows as DELETED by its id. */
  readonly deletedMs: number;
  /** Until Nova shows a change of a floating address. */
  readonly addressMs: number;
  /** Anything that is done to a volume. */
  readonly volumeMs: number;
}

/** The project's limits, in the services' own words; -1 is none. */
export type Quotas = Record<
  "instances" | "cores" | "ram" | "server_groups" | "server_group_members" | "volumes" | "gigabytes" | NeutronKind,
  number
>;

/** An entry of the catalog. */
export interface Service {
  type: string;
  name: string;
  endpoints: { region: string; interface: string; url: string }[];
}

/** A size of servers; memory in MiB, the disk in GiB. */
export interface Flavor {
  readonly id: string;
  readonly name: string;
  readonly vcpus: number;
  readonly ram: number;
  readonly disk: number;
}

/** An image, as Glance shows it. */
export interface Image {
  readonly id: string;
  readonly name: string;
  readonly status: string;
  readonly min_disk: number;
  readonly min_ram: number;
  readonly [property: string]: unknown;
}

/** What becomes of a server that has a host: it may stay in BUILD for ever, or fail there. */
export type Fate = "well" | "stuck" | "broken";

/** A server as Nova knows it. */
export interface Server {
  readonly id: string;
  /** Counts up: lists begin with the highest. */
  readonly number: number;
  readonly projectId: string;
  readonly createdMs: number;
  name: string;
  metadata: Record<string, string>;
  tags: readonly string[];
  flavor: Flavor;
  readonly image: Image;
  /** What it boots from, unless that is its flavor's disk. */
  readonly bootVolume: { readonly size: number; readonly type: string; readonly isDeleted: boolean } | undefined;
  readonly hasConfigDrive: boolean;
  readonly portIds: readonly string[];
  readonly groupId: string | undefined;
  zone: string;
  /** The number of its host in the zone, once it has one. */
  host: number | undefined;
  state:
    | "building"
    | "active"
    | "stopped"
    | "paused"
    | "suspended"
    | "shelved_offloaded"
    | "resized"
    | "error"
    | "soft-delete"
    | "deleted";
  task: string | null;
  /** A resize that is not over, and the state that it leads back to. */
  resize?: { readonly before: "active" | "stopped"; isConfirmed: boolean } | undefined;
  fault?: string;
  isLocked: boolean;
  /** Nova's copy of what Neutron knows, which lags behind. */
  addresses: Readonly<Record<string, readonly object[]>>;
  console: string;
  /** What is being done to the machine behind it, one thing after the other. */
  behind: Promise<void>;
}

/** A server group. */
export interface ServerGroup {
  readonly id: string;
  readonly name: string;
  readonly policy: string;
}

/** A volume as Cinder knows it. */
export interface Volume {
  readonly id: string;
  readonly number: number;
  readonly createdMs: number;
  readonly name: string | null;
  readonly description: string | null;
  readonly zone: string;
  readonly type: string;
  readonly isBootable: boolean;
  readonly metadata: Record<string, string>;
  size: number;
  status: string;
  /** Nova's side of an attachment, which begins before Cinder shows one. */
  holder?: { readonly serverId: string; readonly device: string; readonly isDeletedWithIt: boolean } | undefined;
}

/** What all of Neutron's items have. They are kept as the API shows them. */
export interface Item {
  readonly id: string;
  project_id: string;
  name?: string;
  description: string | null;
  revision_number: number;
}

export interface Network extends Item {
  shared: boolean;
  "router:external": boolean;
  is_default: boolean;
  mtu: number;
  subnets: string[];
}

export interface Subnet extends Item {
  readonly network_id: string;
  readonly cidr: string;
  readonly ip_version: number;
  readonly gateway_ip: string;
  dns_nameservers: readonly string[];
}

export interface Router extends Item {
  external_gateway_info: { readonly network_id: string } | null;
}

export interface Port extends Item {
  readonly network_id: string;
  readonly mac_address: string;
  status: string;
  device_id: string;
  device_owner: string;
  fixed_ips: { readonly subnet_id: string; ip_address: string }[];
  security_groups: readonly string[];
}

export interface FloatingIp extends Item {
  readonly floating_network_id: string;
  floating_ip_address: string;
  port_id: string | null;
  router_id: string | null;
  fixed_ip_address: string | null;
  status: string;
}

export interface Rule extends Item {
  readonly security_group_id: string;
  readonly direction: string;
  readonly ethertype: string;
  readonly protocol: string | null;
  readonly port_range_min: number | null;
  readonly port_range_max: number | null;
  readonly remote_ip_prefix: string | null;
  readonly remote_group_id: string | null;
}

/** Neutron's items by their kinds, as its quotas name them. */
export interface Items {
  network: Network;
  subnet: Subnet;
  router: Router;
  port: Port;
  floatingip: FloatingIp;
  security_group: Item;
  security_group_rule: Rule;
}
export type NeutronKind = keyof Items;

/** A project, and what it sees of its cloud. A test may change whatever is not read-only, and what is in the maps and lists. */
export interface Project {
  readonly id: string;
  readonly agenda: Agenda;
  /** What stands behind servers, if anything does. */
  readonly hosts: CloudHosts | undefined;
  readonly timings: Timings;
  /** Milliseconds since the epoch at `elapsed` 0. */
  readonly epochMs: number;
  /** Where the cloud answers. */
  url: string;
  catalog: Service[];
  /** With `admin`, Neutron lists the items of all projects. */
  roles: string[];
  /** When each token expires, in milliseconds of the clock's `elapsed`. Clearing it revokes them. */
  readonly tokens: Map<string, { readonly expiresMs: number; readonly isScoped: boolean }>;
  tokenLifeMs: number;
  /** The highest microversions, as the number after the dot. */
  readonly newest: { compute: number; volume: number };
  pageSize: number;
  /** Whether lists have everything, whatever was asked for. */
  ignoresFilters: boolean;
  /** Whether a deleted server is kept, with its ports and volumes, until it is deleted by force. */
  deletesSoftly: boolean;
  readonly quotas: Quotas;
  zones: string[];
  /** Cinder's zones need not be Nova's. */
  volumeZones: string[];
  /** Whether a volume can be attached to a server of another zone. */
  attachesAcrossZones: boolean;
  /** The first is the default. */
  volumeTypes: string[];
  /** Who fails a growth after it was accepted: the scheduler puts the status back, the driver leaves `error_extending`. */
  growthFailsIn?: "scheduler" | "driver" | undefined;
  hostsPerZone: number;
  /** Whether a zone has room for one more server of a flavor, by their names. */
  hasRoom: (flavor: string, zone: string) => boolean;
  fateOf: (name: string) => Fate;
  flavors: Flavor[];
  images: Image[];
  readonly servers: Map<string, Server>;
  /** A deleted server is still good as a marker. */
  readonly deleted: Map<string, { readonly server: Server; readonly atMs: number }>;
  readonly serverGroups: Map<string, ServerGroup>;
  readonly volumes: Map<string, Volume>;
  readonly items: { readonly [Kind in NeutronKind]: Map<string, Items[Kind]> };
  /** How many addresses each subnet has given out. */
  readonly givenOut: Map<string, number>;
  /** That of every server so far, decoded. */
  readonly userData: string[];
  readonly underWay: Set<Promise<void>>;
  /** What went wrong with machines behind servers. */
  readonly failures: unknown[];
  lastNumber: number;
}

/** Operations by their names in the ledger. */
export type Operations = Readonly<Record<string, (project: Project, call: Call) => Reply>>;

/** The id of the project that owns whatever is not ours. */
export const otherProject = "0ddba11c0ffee0ddba11c0ffee0ddba1";

/** A new UUID. They are the same in each run, but have no order. */
export function nextId(project: Project): string {
  project.lastNumber += 1;
  return idFrom(String(project.lastNumber));
}

/** The UUID that stands for a text. */
export function idFrom(text: string): string {
  const digits = createHash("sha256").update(text).digest("hex");
  return digits.replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, "$1-$2-4$3-8$4-$5");
}

/** A time of the clock in UTC, to the second and without its zone: the services end it differently. */
export function timeAt({ epochMs }: Project, atMs: number): string {
  return new Date(epochMs + atMs).toISOString().slice(0, 19);
}

/** Whether so much is more than a quota allows. */
export function exceeds({ quotas }: Project, quota: keyof Quotas, amount: number): boolean {
  return quotas[quota] >= 0 && amount > quotas[quota];
}
