import { systemClock } from "../../../../src/util/async/clock.ts";
import { openRealRig, type RealRig, type RealRigOptions } from "../real-rig.ts";
import { type FakeHetzner, goodToken, type HetznerFakeOptions, startHetzner } from "./fake-hetzner.ts";

/** What a test changes about the rig. */
export type ServerRigOptions = RealRigOptions & Partial<Omit<HetznerFakeOptions, "clock" | "hosts">>;

/** A Hetzner Cloud with real machines behind its servers. */
export type ServerRig = RealRig<FakeHetzner>;

/** Opens the rig on a quick cloud. Machines are made from an image with an engine in it. */
export async function openServerRig(options: ServerRigOptions): Promise<ServerRig> {
  const { name, text, block = [], env = {}, timings, ...project } = options;
  return await openRealRig(options, async (hosts) => {
    const quick = { runningMs: 300, attachedMs: 200, actionMs: 100, unlistedMs: 200 };
    const cloud = await startHetzner({ ...project, clock: systemClock, hosts, timings: { ...quick, ...timings } });
    const lines = ["image: docker-ce", `ipRange: ${hosts.rangeOf?.(0)}`, ...block];
    return {
      cloud,
      file: { name, provider: "hetzner", block: lines, text },
      variables: { HCLOUD_TOKEN: goodToken, HCLOUD_ENDPOINT: cloud.url, ...env },
      // A server's name has digits after the machine's that no other cluster has.
      idOf: (machine) =>
        [...cloud.project.servers.values()].find((server) => server.name.replace(/-[^-]+$/, "") === machine)?.id,
    };
  });
}
