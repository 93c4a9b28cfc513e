import type { Clock } from "../../../../src/util/async/clock.ts";
import { Agenda } from "../agenda.ts";
import type { CloudHosts } from "../hosts.ts";
import { imageNamed } from "./glance.ts";
import { account } from "./keystone.ts";
import { addNetwork } from "./networks.ts";
import { addGroup } from "./security-groups.ts";
import { type Flavor, idFrom, type Project, type Quotas, type Timings } from "./state.ts";

/** How a project differs from a new one with the usual limits. */
export interface ProjectOptions {
  readonly clock: Clock;
  /** What stands behind servers; nothing unless given. Disposed with the fake. */
  readonly hosts?: CloudHosts;
  readonly timings?: Partial<Timings>;
  /** How many items a page has at most; 1,000 unless given. */
  readonly pageSize?: number;
  /** Those of a new installation unless given: ten servers, for one. */
  readonly quotas?: Partial<Quotas>;
  /** `az1`, `az2` and `az3` unless given. */
  readonly zones?: readonly string[];
  /** How many servers of an anti-affinity group fit into a zone; 100 unless given. */
  readonly hostsPerZone?: number;
}

const usualQuotas: Quotas = {
  instances: 10,
  cores: 20,
  ram: 51_200,
  server_groups: 10,
  server_group_members: 10,
  volumes: 10,
  gigabytes: 1000,
  network: 100,
  subnet: 100,
  router: 10,
  port: 500,
  floatingip: 50,
  security_group: 10,
  security_group_rule: 100,
};

/** Quotas that allow anything. */
export const noQuotas = Object.fromEntries(Object.keys(usualQuotas).map((key) => [key, -1])) as Quotas;

const usualTimings: Timings = {
  scheduledMs: 2000,
  boundMs: 3000,
  spawnMs: 10_000,
  actionMs: 5000,
  deletedMs: 4000,
  addressMs: 4000,
  volumeMs: 2000,
};

/** A flavor; memory in MiB, the disk in GiB. */
export function flavorNamed(name: string, vcpus: number, ram: number, disk: number): Flavor {
  return { id: idFrom(`flavor ${name}`), name, vcpus, ram, disk };
}

/** An empty project in a cloud with one external network, `public`. */
export function newProject(options: ProjectOptions): Project {
  const { clock, hosts, pageSize = 1000, zones = ["az1", "az2", "az3"], hostsPerZone = 100 } = options;
  const debian = { os_distro: "debian", os_version: "13", os_admin_user: "debian" };
  const project: Project = {
    id: account.project.id,
    agenda: new Agenda(clock),
    hosts,
    timings: { ...usualTimings, ...options.timings },
    epochMs: clock.now() - clock.elapsed(),
    url: "",
    catalog: [],
    roles: ["member", "reader"],
    tokens: new Map(),
    tokenLifeMs: 3_600_000,
    newest: { compute: 100, volume: 71 },
    pageSize,
    ignoresFilters: false,
    deletesSoftly: false,
    quotas: { ...usualQuotas, ...options.quotas },
    zones: [...zones],
    volumeZones: [...zones],
    attachesAcrossZones: false,
    volumeTypes: ["__DEFAULT__", "fast", "luks"],
    hostsPerZone,
    hasRoom: (flavor) => flavor !== "too-large",
    fateOf: () => "well",
    flavors: [
      flavorNamed("m1.small", 1, 2048, 20),
      flavorNamed("m1.medium", 2, 4096, 40),
      flavorNamed("diskless", 1, 2048, 0),
      flavorNamed("too-large", 1, 2048, 9_999_999),
    ],
    images: [imageNamed("debian-13", debian), imageNamed("docker-debian-13", debian)],
    servers: new Map(),
    deleted: new Map(),
    serverGroups: new Map(),
    volumes: new Map(),
    items: {
      network: new Map(),
      subnet: new Map(),
      router: new Map(),
      port: new Map(),
      floatingip: new Map(),
      security_group: new Map(),
      security_group_rule: new Map(),
    },
    givenOut: new Map(),
    userData: [],
    underWay: new Set(),
    failures: [],
    lastNumber: 0,
  };
  // Half of the range for benchmarks, which nobody has on the Internet.
  addNetwork(project, "public", "198.18.0.0/16", { "router:external": true, mtu: 1500 });
  addGroup(project, { name: "default", description: "Default security group" });
  return project;
}
