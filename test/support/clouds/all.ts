import { aws } from "../../../src/providers/aws/index.ts";
import { azure } from "../../../src/providers/azure/index.ts";
import { digitalocean } from "../../../src/providers/digitalocean/index.ts";
import { hetzner } from "../../../src/providers/hetzner/index.ts";
import { openstack } from "../../../src/providers/openstack/index.ts";
import type { ProviderPlugin } from "../../../src/providers/provider.ts";
import { openAwsRig } from "../aws.ts";
import { openAzureRig } from "../azure.ts";
import { openCloudRig } from "../digitalocean.ts";
import { openHetznerRig } from "../hetzner.ts";
import { openUsualRig } from "../openstack.ts";
import type { Faults } from "./faults.ts";
import type { Ledger } from "./ledger.ts";
import type { ProviderBeside } from "./provider-beside.ts";

/** A provider on any of the fake clouds. */
export type Rig = ProviderBeside<{
  readonly ledger: Ledger;
  readonly faults: Faults;
  /** What is left in the account, by kind. */
  left(): object;
}>;

/** What the tests of all clouds take from each of them. */
export interface CloudUnderTest {
  readonly plugin: ProviderPlugin;
  /** Opens its fake, with room for thousands of machines; `machinesPerPage` is for pages smaller than its own. */
  open(options?: { readonly machinesPerPage: number }): Promise<Rig>;
  /** The operations that make machines, list them and delete them, and how many of each are enough. */
  readonly calls: {
    readonly create: readonly [operation: string, forMachines: (count: number) => number];
    readonly list: readonly [operation: string, aPage: number, aPoll?: number];
    readonly remove: readonly [operation: string, forMachines: (count: number) => number];
  };
  /** How many machines are many for it: a hundred and a thousand unless given. */
  readonly counts?: readonly number[];
  /** In how much virtual time so many machines run. */
  readonly withinMs: (count: number) => number;
  /** The most calls that may begin within a span of milliseconds, where the cloud counts so. */
  readonly budgets?: readonly (readonly [spanMs: number, calls: number])[];
}

const machines = "/resourceGroups/{group}/providers/Microsoft.Compute/virtualMachines";

/** Every cloud that has a fake. */
export const clouds: Readonly<Record<string, CloudUnderTest>> = {
  aws: {
    plugin: aws,
    open: (options) => openAwsRig(options),
    calls: {
      create: ["RunInstances", (count) => Math.ceil(count / aws.pace.batch)],
      list: ["DescribeInstances", 1000],
      remove: ["TerminateInstances", () => 1],
    },
    withinMs: () => 60_000,
  },
  azure: {
    plugin: azure,
    open: (options) => openAzureRig({ cores: 100_000, ...options }),
    calls: {
      create: [`PUT ${machines}/{name}`, (count) => count],
      list: [`GET ${machines}`, 100],
      remove: [`DELETE ${machines}/{name}`, (count) => count],
    },
    // A bucket of 200 that refills with 10 a second sets the pace of a thousand.
    withinMs: (count) => 90_000 + (count / 9) * 1000,
  },
  digitalocean: {
    plugin: digitalocean,
    open: (options) => openCloudRig(options),
    calls: {
      create: ["POST /v2/droplets", (count) => Math.ceil(count / 10)],
      list: ["GET /v2/droplets", 200],
      remove: ["DELETE /v2/droplets", () => 1],
    },
    withinMs: () => 5 * 60_000,
    budgets: [
      [60_000, 250],
      [3_600_000, 5000],
    ],
  },
  hetzner: {
    plugin: hetzner,
    open: (options) => openHetznerRig(options),
    calls: {
      create: ["POST /v1/servers", (count) => count],
      list: ["GET /v1/servers", 50],
      remove: ["DELETE /v1/servers/{id}", (count) => count],
    },
    counts: [100], // a network has no room for more
    withinMs: () => 60_000,
  },
  openstack: {
    plugin: openstack,
    open: (options) => openUsualRig(options && { pageSize: options.machinesPerPage }),
    calls: {
      create: ["POST /compute/v2.1/servers", (count) => count],
      list: ["GET /compute/v2.1/servers/detail", 999, 2], // for hosts and addresses; a full page of 1000 links to another
      remove: ["DELETE /compute/v2.1/servers/{id}", (count) => count],
    },
    withinMs: () => 90_000,
  },
};
