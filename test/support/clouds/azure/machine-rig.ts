import { writeFile } from "node:fs/promises";
import path from "node:path";
import { systemClock } from "../../../../src/util/async/clock.ts";
import { openRealRig, type RealRig, type RealRigOptions } from "../real-rig.ts";
import { ownImage } from "./catalog.ts";
import { type AzureOptions, type FakeAzure, type Left, startAzure } from "./fake-azure.ts";

/** A subscription that is as it was before. */
export const nothingLeft: Left = { groups: [], machines: [], parts: [] };

/** What a test changes about the rig. */
export type MachineRigOptions = RealRigOptions & Partial<Omit<AzureOptions, "clock" | "hosts">>;

/** An Azure with real machines behind its own. */
export type MachineRig = RealRig<FakeAzure>;

/** Opens the rig on a quick cloud. Machines are made from an image with an engine in it. */
export async function openMachineRig(options: MachineRigOptions): Promise<MachineRig> {
  const { name, text, block = [], env = {}, timings, ...subscription } = options;
  return await openRealRig(options, async (hosts) => {
    const quick = { allocatedMs: 500, createdMs: 1000, addressMs: 300, actionMs: 300, deletedMs: 500, networkMs: 200 };
    const cloud = await startAzure({
      ...subscription,
      clock: systemClock,
      hosts,
      timings: { ...quick, groupMs: 500, indexMs: 2000, ...timings },
    });
    const ca = path.join(hosts.root, "ca.pem"); // gone with the machines
    await writeFile(ca, cloud.caPem);
    const lines = [`image: ${ownImage}`, `ipRange: ${hosts.rangeOf?.(0)}`, ...block];
    return {
      cloud,
      file: { name, provider: "azure", block: lines, text },
      variables: { ...cloud.env, NODE_EXTRA_CA_CERTS: ca, ...env },
      idOf: (machine) => [...cloud.subscription.vms.values()].find((vm) => vm.name === machine)?.number,
    };
  });
}
