import { systemClock } from "../../../../src/util/async/clock.ts";
import { openRealRig, type RealRig, type RealRigOptions } from "../real-rig.ts";
import type { Left } from "./account.ts";
import { type DigitalOceanOptions, type FakeDigitalOcean, goodToken, startDigitalOcean } from "./fake-digitalocean.ts";

/** An account that is as it was before. */
export const nothingLeft: Left = {
  droplets: [],
  keys: [],
  tags: [],
  firewalls: [],
  vpcs: [],
  projects: [],
  reservedIps: [],
};

/** What a test changes about the rig; `block` takes the place of the marketplace image with an engine. */
export type DropletRigOptions = RealRigOptions & Partial<Omit<DigitalOceanOptions, "clock" | "hosts">>;

/** A DigitalOcean with real machines behind its droplets. */
export interface DropletRig extends RealRig<FakeDigitalOcean> {
  /** The names of all droplets that were ever accepted, in their order. */
  made(): readonly string[];
}

/** Opens the rig on a quick cloud. */
export async function openDropletRig(options: DropletRigOptions): Promise<DropletRig> {
  const { name, text, block = ["image: docker", "size: 2gb"], env, timings, ...account } = options;
  const rig = await openRealRig(options, async (hosts) => {
    const quick = { activeMs: 300, addressMs: 100, actionMs: 100, releasedMs: 100, firewallMs: 100 };
    const cloud = await startDigitalOcean({ ...account, clock: systemClock, hosts, timings: { ...quick, ...timings } });
    return {
      cloud,
      file: { name, provider: "digitalocean", block, text },
      variables: { DIGITALOCEAN_ACCESS_TOKEN: goodToken, BELT_DIGITALOCEAN_ENDPOINT: cloud.url, ...env },
      idOf: (droplet) => [...cloud.account.droplets.values()].find((one) => one.name === droplet && !one.deleted)?.id,
    };
  });
  return { ...rig, made: () => namesAccepted(rig.cloud) };
}

function namesAccepted({ ledger }: FakeDigitalOcean): readonly string[] {
  return ledger.calls("POST /v2/droplets").flatMap(({ call, reply }) => {
    const { body } = call;
    const names = typeof body === "object" && body !== null && "names" in body ? body.names : [];
    return reply?.status === 202 && Array.isArray(names) ? names.map(String) : [];
  });
}
