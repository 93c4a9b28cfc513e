import { z } from "zod";
import type { Clock } from "../../util/async/clock.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { KnownItems } from "../cloud/known-items.ts";
import type { Machine } from "../provider.ts";
import type { Client } from "./api/client.ts";
import type { Fallback } from "./fallback.ts";
import { machineOf, wasMade } from "./map.ts";
import { listPublicAddresses } from "./network/interfaces.ts";
import type { ResourceGroups } from "./resource-groups.ts";
import { readMarks } from "./tags.ts";
import {
  findVm,
  listStatuses,
  listVms,
  type Power,
  readStatus,
  type Vm,
  type VmInGroup,
  type VmRef,
  type VmStatus,
} from "./vms.ts";

/** How many machines are read in parallel. */
const parallel = 8;
/** How long a machine's known power state, or reason of failure, counts as current. */
const freshMs = 60_000;

interface Context {
  readonly client: Client;
  readonly clock: Clock;
  readonly resourceGroups: ResourceGroups;
  readonly fallback: Fallback;
}

interface Noted<T> {
  readonly value: T;
  readonly atMs: number;
}

/**
 * What is known about the machines of clusters. A list of machines contains neither their addresses nor whether they are on;
 * those are requested only if they are not known yet, for all machines at once.
 */
export class Inventory {
  readonly #context: Context;
  /** By machine id. */
  readonly #addresses = new Map<string, Addresses>();
  readonly #powers = new Map<string, Noted<Power>>();
  readonly #failures = new Map<string, Noted<VmStatus>>();
  readonly #creating = new Set<string>();
  readonly #refs = new Map<string, VmRef>();
  readonly #deleted = new Set<string>();
  /** By resource group. */
  readonly #knownItems: KnownItems<VmRef & { readonly id: string }>;

  constructor(context: Context) {
    this.#context = context;
    this.#knownItems = new KnownItems(context.clock);
  }

  /** The current machines of a cluster. */
  async list(clusterId: string, signal: AbortSignal): Promise<readonly Machine[]> {
    const { resourceGroups, fallback } = this.#context;
    const groups = await resourceGroups.groupsOf(clusterId, signal);
    const lists = await Promise.all(
      groups.map(async (resourceGroup) => {
        const vms = await this.#listWhole(resourceGroup, signal);
        const own = vms.filter((vm) => readMarks(clusterId, vm.tags ?? {}) !== undefined);
        return await this.#known(clusterId, resourceGroup, own, signal);
      }),
    );
    const failures = new Map([...this.#failures].map(([id, { value }]) => [id, value.failure?.id ?? ""]));
    return await fallback.follow(clusterId, { machines: lists.flat(), failures }, signal);
  }

  /** Remembers a machine that Azure has accepted. */
  promise(machine: Machine, ref: VmRef): void {
    this.#creating.add(machine.id);
    this.#refs.set(machine.id, ref);
    this.#knownItems.expect(ref.resourceGroup, machine.id, { ...ref, id: machine.id });
  }

  /** Remembers machines whose deletion Azure has accepted. */
  drop(machines: readonly Machine[]): void {
    for (const { id } of machines) {
      this.#deleted.add(id);
      this.#knownItems.strike(this.#refs.get(id)?.resourceGroup ?? "", id);
    }
  }

  /** Remembers a change of a machine's power state. */
  notePower({ id }: Machine, power: Power): void {
    this.#powers.set(id, { value: power, atMs: this.#context.clock.elapsed() });
  }

  /** Where a machine is; `undefined` if it is gone. */
  async refOf(machine: Machine, signal: AbortSignal): Promise<VmRef | undefined> {
    if (!this.#refs.has(machine.id)) await this.list(machine.clusterId, signal);
    return this.#refs.get(machine.id);
  }

  /** Those of these machines that exist, by their ids; one list covers all. */
  async present(
    clusterId: string,
    machines: readonly Machine[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, VmInGroup>> {
    const { resourceGroups } = this.#context;
    const desired = new Set(machines.map(({ id }) => id));
    const groups = await resourceGroups.groupsOf(clusterId, signal);
    const found = await Promise.all(
      groups.map(async (resourceGroup) =>
        (await this.#listWhole(resourceGroup, signal)).map((vm) => [vm.vmId, { ...vm, resourceGroup }] as const),
      ),
    );
    return new Map(found.flat().filter(([id]) => desired.has(id)));
  }

  /** Every machine of a resource group that exists, once, even if the pages of the list shift while they are read. */
  async #listWhole(resourceGroup: string, signal: AbortSignal): Promise<readonly Vm[]> {
    const { client, clock } = this.#context;
    const beganMs = clock.elapsed();
    const vms = new Map((await listVms(client, resourceGroup, signal)).map((vm) => [vm.vmId, vm]));
    const lacking = this.#knownItems.lacking(resourceGroup, new Set(vms.keys()), beganMs);
    const found = await mapBounded(lacking, parallel, (ref) => findVm(client, ref, signal));
    for (const [index, { id }] of lacking.entries()) {
      const result = found[index];
      if (result?.status === "rejected") throw result.reason;
      if (result?.value?.vmId === id) vms.set(id, result.value);
      else this.#knownItems.strike(resourceGroup, id);
    }
    for (const { vmId: id, name } of vms.values())
      if (!this.#deleted.has(id)) this.#knownItems.see(resourceGroup, id, { resourceGroup, name, id });
    return [...vms.values()];
  }

  async #known(
    clusterId: string,
    resourceGroup: string,
    vms: readonly Vm[],
    signal: AbortSignal,
  ): Promise<readonly Machine[]> {
    this.#noteRefs(resourceGroup, vms);
    const settled = vms.filter(isSettled);
    await this.#readPowers(settled, signal);
    await this.#readAddresses(resourceGroup, settled, signal);
    await this.#readFailures(resourceGroup, vms, signal);
    return vms.flatMap((vm) => {
      const { publicAddress, privateAddress } = this.#addresses.get(vm.vmId) ?? {};
      const failure = this.#failures.get(vm.vmId)?.value.failure;
      const reason = failure && `${failure.message} (${failure.id})`;
      const power = this.#powers.get(vm.vmId)?.value;
      return machineOf(vm, clusterId, { power, publicAddress, privateAddress, reason }) ?? [];
    });
  }

  #noteRefs(resourceGroup: string, vms: readonly Vm[]): void {
    for (const { vmId, name, provisioningState } of vms) {
      this.#refs.set(vmId, { resourceGroup, name });
      if (provisioningState === "Creating") this.#creating.add(vmId);
    }
  }

  /** A machine that was being created a moment ago, and exists now, is on. */
  async #readPowers(vms: readonly Vm[], signal: AbortSignal): Promise<void> {
    const atMs = this.#context.clock.elapsed();
    for (const { vmId, provisioningState } of vms)
      if (this.#creating.delete(vmId) && provisioningState === "Succeeded")
        this.#powers.set(vmId, { value: "on", atMs });
    if (vms.every(({ vmId }) => this.#isFresh(this.#powers.get(vmId)))) return;
    const statuses = await listStatuses(this.#context.client, signal);
    for (const { vmId, id } of vms) {
      const power = statuses.get(id.toLowerCase())?.power;
      if (power !== undefined) this.#powers.set(vmId, { value: power, atMs });
    }
  }

  async #readAddresses(resourceGroup: string, vms: readonly Vm[], signal: AbortSignal): Promise<void> {
    const isComplete = ({ vmId, tags }: Vm): boolean => {
      const known = this.#addresses.get(vmId);
      const isPrivate = tags?.["belt-reach"] === "private";
      return known?.privateAddress !== undefined && (isPrivate || known.publicAddress !== undefined);
    };
    if (vms.every(isComplete)) return;
    const found = await listAddresses(this.#context.client, resourceGroup, signal);
    for (const { vmId, id } of vms) {
      const addresses = found.get(id.toLowerCase());
      if (addresses) this.#addresses.set(vmId, addresses);
    }
  }

  async #readFailures(resourceGroup: string, vms: readonly Vm[], signal: AbortSignal): Promise<void> {
    const failed = vms.filter((vm) => isFailed(vm) && !wasMade(vm) && !this.#isFresh(this.#failures.get(vm.vmId)));
    const atMs = this.#context.clock.elapsed();
    await mapBounded(failed, parallel, async ({ vmId, name }) => {
      const value = await readStatus(this.#context.client, { resourceGroup, name }, signal);
      this.#failures.set(vmId, { value, atMs });
    });
  }

  #isFresh(noted: Noted<unknown> | undefined): boolean {
    return noted !== undefined && this.#context.clock.elapsed() - noted.atMs < freshMs;
  }
}

function isFailed({ provisioningState }: Vm): boolean {
  return provisioningState === "Failed" || provisioningState === "Canceled";
}

/** Whether a machine has been created, whatever happened to it since. */
function isSettled(vm: Vm): boolean {
  if (vm.provisioningState === "Creating" || vm.provisioningState === "Deleting") return false;
  return !isFailed(vm) || wasMade(vm);
}

/** The addresses of one machine. */
export interface Addresses {
  readonly privateAddress: string | undefined;
  readonly publicAddress: string | undefined;
}

const reference = z.object({ id: z.string().optional() }).nullish();

const interfaceSchema = z.object({
  virtualMachine: reference,
  ipConfigurations: z.array(z.object({ privateIPAddress: z.string().nullish(), publicIPAddress: reference })).nullish(),
});

/** The addresses of all machines in a resource group, by machine id in lowercase; two lists cover all of them. */
async function listAddresses(
  client: Client,
  resourceGroup: string,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Addresses>> {
  const [interfaces, addresses] = await Promise.all([
    client.listInGroup(
      interfaceSchema,
      ({ network }, options) => network.networkInterfaces.list(resourceGroup, options),
      { doing: "list network interfaces", action: "Microsoft.Network/networkInterfaces/read" },
      signal,
    ),
    listPublicAddresses(client, resourceGroup, signal),
  ]);
  const byId = new Map(addresses.map(({ id, ipAddress }) => [id.toLowerCase(), ipAddress ?? undefined]));
  return new Map(
    interfaces.flatMap(({ virtualMachine, ipConfigurations }) => {
      const [first] = ipConfigurations ?? [];
      if (!virtualMachine?.id || !first) return [];
      const publicAddress = byId.get(first.publicIPAddress?.id?.toLowerCase() ?? "");
      return [
        [
          virtualMachine.id.toLowerCase(),
          { privateAddress: first.privateIPAddress ?? undefined, publicAddress },
        ] as const,
      ];
    }),
  );
}
