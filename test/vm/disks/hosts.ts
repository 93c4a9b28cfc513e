import path from "node:path";
import { openHost } from "../../../src/providers/local/host/host.ts";
import { addressing } from "../../../src/providers/local/host/network.ts";
import { Mutex } from "../../../src/util/async/concurrency.ts";
import type { PluggedDisk } from "../../support/clouds/carried-disks.ts";
import type { CloudAddresses } from "../../support/clouds/hosts.ts";
import { type LocalHosts, openLocalHosts } from "../../support/clouds/local-hosts.ts";
import { mapPublicAddress, unmapPublicAddress } from "../../support/clouds/world-side.ts";
import { localContext } from "../../support/local.ts";
import type { Imitation } from "./clouds.ts";
import { type Guest, makeGuest } from "./guest.ts";

/** The machines behind a fake cloud: the first is a local one, which is cheap, and the others are virtual ones on its bridge. */
export interface MixedHosts extends LocalHosts {
  /** Makes the devices of the virtual machines match these disks. New ones are plugged in in this order. */
  carry(disks: () => readonly PluggedDisk[]): Promise<void>;
  /** Cuts the power of the virtual machines, unknown to the cloud, and boots them again. */
  cutPower(whileOff: () => void): Promise<void>;
  /** This host's address on the bridge. */
  gateway(): Promise<string>;
}

const { signal } = new AbortController();

/** Opens them; `folder` gets the logs of the virtual machines. */
export async function openMixedHosts(folder: string, { device, udevRule }: Imitation): Promise<MixedHosts> {
  const local = await openLocalHosts();
  const host = openHost(localContext({ ...process.env, BELT_LOCAL_ROOT: local.root }));
  const guests = new Map<string, Guest & CloudAddresses & { readonly unmap: () => Promise<void> }>();
  const turn = new Mutex();
  let count = 0;
  const network = async () => {
    const [cluster] = await host.store.clusters();
    return cluster && { ...cluster, ...addressing(cluster) };
  };
  const remove = async (id: string): Promise<void> => {
    await using guest = guests.get(id);
    guests.delete(id);
    await (guest?.unmap() ?? local.remove(id));
  };
  return {
    ...local,
    start: async (machine, userData) => {
      const shared = await network();
      if (!shared) return await local.start(machine, userData);
      count += 1;
      const address = shared.gateway.replace(/\d+$/, `${100 + count}`);
      const order = { machine, userData, udevRule, network: { ...shared, address } };
      const guest = await makeGuest({ ...order, folder: path.join(folder, `vm${count}`) });
      await guest.powerOn();
      const mapping = { id: `${shared.clusterId}-${machine.id}`, privateAddress: address, bridge: shared.bridge };
      const publicAddress = await host.locked(signal, () => mapPublicAddress(host, mapping, signal));
      const unmap = () => host.locked(signal, () => unmapPublicAddress(host, { ...mapping, publicAddress }, signal));
      guests.set(machine.id, { ...guest, privateAddress: address, publicAddress, unmap });
    },
    restart: (id) => turn.run(() => guests.get(id)?.powerOn() ?? local.restart(id)),
    stop: (id, how) => turn.run(() => guests.get(id)?.powerOff(how) ?? local.stop(id, how)),
    remove: (id) => turn.run(() => remove(id)),
    addresses: (id) => guests.get(id) ?? local.addresses(id),
    gateway: async () => (await network())?.gateway ?? "",
    carry: (disks) =>
      turn.run(async () => {
        const devices = disks().map(({ uuid, sizeGiB, serial, holder }) => ({
          holder,
          id: `disk-${uuid.slice(0, 8)}`,
          file: path.join(local.root, uuid),
          size: sizeGiB * 2 ** 30,
          properties: device(serial),
        }));
        for (const [id, guest] of guests) await guest.carry(devices.filter(({ holder }) => holder === id));
      }),
    cutPower: (whileOff) =>
      turn.run(async () => {
        for (const guest of guests.values()) await guest.powerOff("plug");
        whileOff();
        for (const guest of guests.values()) await guest.powerOn();
      }),
    [Symbol.asyncDispose]: async () => {
      await using _local = local;
      for (const id of guests.keys()) await remove(id);
    },
  };
}
