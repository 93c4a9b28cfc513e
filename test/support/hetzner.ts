import { hetzner } from "../../src/providers/hetzner/index.ts";
import type { Provider } from "../../src/providers/provider.ts";
import type { Clock } from "../../src/util/async/clock.ts";
import { runProcess } from "../../src/util/process/processes.ts";
import { type FakeHetzner, goodToken, type HetznerFakeOptions, startHetzner } from "./clouds/hetzner/fake-hetzner.ts";
import { openProviderBeside, type ProviderBeside, type Variables } from "./clouds/provider-beside.ts";

/** A provider of servers in a fake cloud, in virtual time. */
export type HetznerRig = ProviderBeside<FakeHetzner>;

/** What a test changes about the rig. */
export interface HetznerRigOptions extends Partial<Omit<HetznerFakeOptions, "clock">> {
  readonly env?: Variables | undefined;
  /** The provider's block of the cluster that it is opened for; no cluster unless given. */
  readonly block?: object | undefined;
}

/** Opens a fake cloud and a provider on it. */
export async function openHetznerRig({ env, block, ...options }: HetznerRigOptions = {}): Promise<HetznerRig> {
  return await openProviderBeside(
    (clock) => startHetzner({ clock, serverLimit: 200, ...options }),
    (fake, { clock }, more = env) => openHetznerOn(fake, clock, { env: more, block }),
  );
}

/** Opens the provider on a fake cloud. */
export async function openHetznerOn(
  fake: { readonly url: string },
  clock: Clock,
  { env = {}, block }: Pick<HetznerRigOptions, "env" | "block"> = {},
): Promise<Provider> {
  const connect = () => Promise.reject(new Error("nothing stands behind these servers"));
  const cluster = { name: "shop", options: block, hosts: [], folder: "", hostKeys: async () => [], connect };
  return await hetzner.open({
    clock,
    random: () => 0.5,
    run: runProcess,
    uid: 0,
    platform: "linux",
    ...(block ? { cluster } : {}),
    env: { HCLOUD_TOKEN: goodToken, HCLOUD_ENDPOINT: fake.url, ...env },
  });
}
