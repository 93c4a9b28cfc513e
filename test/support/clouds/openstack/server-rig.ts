import { systemClock } from "../../../../src/util/async/clock.ts";
import { openRealRig, type RealRig, type RealRigOptions } from "../real-rig.ts";
import { type FakeOpenStack, type OpenStackFakeOptions, startOpenStack } from "./fake-openstack.ts";
import type { Timings } from "./state.ts";

/** What a test changes about the rig. */
export type ServerRigOptions = RealRigOptions & Omit<OpenStackFakeOptions, "clock" | "hosts">;

/** An OpenStack with real machines behind its servers. */
export type ServerRig = RealRig<FakeOpenStack>;

const quick: Timings = {
  scheduledMs: 100,
  boundMs: 100,
  spawnMs: 300,
  actionMs: 100,
  deletedMs: 200,
  addressMs: 200,
  volumeMs: 100,
};

/** Opens the rig on a quick cloud. Machines are made from an image with an engine in it. */
export async function openServerRig(options: ServerRigOptions): Promise<ServerRig> {
  const { name, text, block = [], env = {}, timings, ...project } = options;
  return await openRealRig(options, async (hosts) => {
    const cloud = await startOpenStack({ ...project, clock: systemClock, hosts, timings: { ...quick, ...timings } });
    const lines = ["image: docker-debian-13", `ipRange: ${hosts.rangeOf?.(0)}`, ...block];
    return {
      cloud,
      file: { name, provider: "openstack", block: lines, text },
      variables: { ...cloud.env, ...env },
      idOf: (machine) =>
        [...cloud.project.servers.values()].findLast(({ metadata }) => metadata["belt-machine"] === machine)?.id,
    };
  });
}
