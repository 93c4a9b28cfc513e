import path from "node:path";
import { type CloudFixture, type CloudRig, openCloudRig } from "./cloud-rig.ts";
import { type Belt, listed } from "./program.ts";
import { today } from "./today.ts";

export const changesOf = async (belt: Belt) => JSON.parse(await belt("plan", "--json")).changes;

export const restartsIn = (rig: CloudRig) => rig.world().ledger.filter((entry) => entry.startsWith("restart "));

/** What the cloud itself made each machine from, beside what belt lists. */
export async function makesOf(belt: Belt, rig: CloudRig) {
  const machines = await listed(belt);
  const own = machines.map(({ image, size, region }) => JSON.stringify([image, size, region]));
  return {
    count: machines.length,
    listed: new Set(own).size,
    made: new Set(rig.save().started.map(({ image, size }) => `${image} ${size}`)).size,
  };
}

export const threeAlike = { count: 3, listed: 1, made: 1 };

/** Opens what a release has left, with today's belt. */
export async function openStored(provider: string, fixture: CloudFixture) {
  const rig = await openCloudRig(today, provider, fixture);
  return Object.assign(rig, {
    belt: rig.beltWith("--trust-folder"),
    at: (name: string) => path.join(rig.project, name),
  });
}
