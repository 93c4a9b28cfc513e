import { reservesAddress } from "../../cloud/addresses.ts";
import type { Machine, PlannedMachine, ReservedAddresses } from "../../provider.ts";
import type { ResourceChange, ResourceKind } from "../../resources/resource.ts";
import { type Cloud, mustFind } from "../cloud.ts";
import { changeItem, listItems, listOwn, removeItem } from "../network/items.ts";
import { addressMark, type FloatingIp, ownerOfAddress, ownerOfPort, type Port, releasePort } from "../network/ports.ts";
import { optionsOf } from "../options.ts";

/** What a cluster has, and which of it no machine has or will get. */
interface Holdings {
  readonly ports: readonly Port[];
  readonly addresses: readonly FloatingIp[];
  readonly sparePorts: readonly Port[];
  readonly spareAddresses: readonly FloatingIp[];
}

/** Floating addresses. A machine gets its own before it is created, so `attach` only completes what is listed. */
export function openAddresses(cloud: Cloud): ReservedAddresses {
  return {
    attach: (machine, planned, signal) => attach(cloud, machine, planned, signal),
    release: async (clusterId, planned, signal) => {
      const { sparePorts, spareAddresses } = await holdingsOf(cloud, clusterId, planned, signal);
      for (const port of sparePorts) await releasePort(cloud, clusterId, port, signal);
      for (const address of spareAddresses) await removeItem(cloud, "floatingip", address, signal);
      return spareAddresses.map((address) => titleOf(address, clusterId));
    },
  };
}

/** The ports and floating addresses of machines, as far as they are not removed with them. */
export function addressKind(cloud: Cloud): ResourceKind {
  const { attach, release } = openAddresses(cloud);
  return {
    kind: "address",
    stage: "with",
    needs: ["network", "firewall"],
    attach,
    inspect: async ({ clusterId, planned }, signal) => {
      const holdings = await holdingsOf(cloud, clusterId, planned, signal);
      const released = holdings.spareAddresses.map((address): ResourceChange => {
        const risk = ownerOfAddress(address, clusterId).isReserved ? "address-loss" : "none";
        return { verb: "remove", what: `release ${titleOf(address, clusterId)}`, risk, follows: true };
      });
      return { changes: released };
    },
    ensure: async ({ clusterId, planned }, signal) =>
      (await release(clusterId, planned, signal)).map((what) => `released ${what}`),
    remove: async (clusterId, signal) => {
      const { ports, addresses } = await holdingsOf(cloud, clusterId, [], signal);
      const removed: string[] = [];
      // What somebody has given to another server stays with that server.
      const free = ports.filter(({ device_id }) => device_id === "");
      for (const address of addresses)
        if (address.port_id === "" || free.some(({ id }) => id === address.port_id))
          removed.push(await removeItem(cloud, "floatingip", address, signal));
        else cloud.note(`kept ${titleOf(address, clusterId)}, because the port ${address.port_id} uses it`);
      for (const port of ports)
        if (free.includes(port)) removed.push(await removeItem(cloud, "port", port, signal));
        else cloud.note(`kept the port ${port.name}, because the device ${port.device_id} uses it`);
      return removed;
    },
  };
}

/** Nova shows a floating address seconds after Neutron has it. */
async function attach(cloud: Cloud, machine: Machine, planned: PlannedMachine, signal: AbortSignal): Promise<Machine> {
  const options = optionsOf(planned.options);
  const isReserved = reservesAddress(planned, options);
  if (!isReserved && (machine.publicAddress !== undefined || !options.publicAddress)) return machine;
  const { marks } = await mustFind(cloud, machine, signal);
  const [address] = await listItems(cloud.client, "floatingip", { port_id: marks.port }, signal);
  if (!address) return machine;
  if (isReserved && address.description === addressMark(machine, false))
    await changeItem(cloud.client, "floatingip", address, { description: addressMark(machine, true) }, signal);
  return { ...machine, publicAddress: address.floating_ip_address };
}

async function holdingsOf(
  { client }: Cloud,
  clusterId: string,
  planned: readonly PlannedMachine[],
  signal: AbortSignal,
): Promise<Holdings> {
  const [ports, addresses] = await Promise.all([
    listOwn(client, "port", { clusterId }, signal),
    listOwn(client, "floatingip", { clusterId }, signal),
  ]);
  const byName = new Map(planned.map((machine) => [machine.name, machine]));
  const served = new Set(ports.flatMap((port) => (port.device_id === "" ? [] : port.name)));
  const sparePorts = ports.filter((port) => {
    const { name, group } = ownerOfPort(port);
    return port.device_id === "" && (byName.get(name)?.group !== group || served.has(port.name));
  });
  const spareIds = new Set(["", ...sparePorts.map(({ id }) => id)]);
  const inUse = new Set(addresses.flatMap(({ port_id, description }) => (spareIds.has(port_id) ? [] : description)));
  const spareAddresses = addresses.filter((address) => {
    const { name, isReserved } = ownerOfAddress(address, clusterId);
    const machine = byName.get(name);
    const isWanted = machine !== undefined && (!isReserved || reservesAddress(machine, optionsOf(machine.options)));
    return spareIds.has(address.port_id) && (!isWanted || inUse.has(address.description));
  });
  return { ports, addresses, sparePorts, spareAddresses };
}

function titleOf(address: FloatingIp, clusterId: string): string {
  const { name, isReserved } = ownerOfAddress(address, clusterId);
  return `the ${isReserved ? "reserved address" : "floating IP"} ${address.floating_ip_address} of ${name}`;
}
