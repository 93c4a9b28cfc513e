import { digitalocean } from "../../src/providers/digitalocean/index.ts";
import type { Provider } from "../../src/providers/provider.ts";
import type { Clock } from "../../src/util/async/clock.ts";
import { runProcess } from "../../src/util/process/processes.ts";
import { signal } from "./cloud-requests.ts";
import {
  type DigitalOceanOptions,
  type FakeDigitalOcean,
  goodToken,
  startDigitalOcean,
} from "./clouds/digitalocean/fake-digitalocean.ts";
import { openProviderBeside, type ProviderBeside, type Variables } from "./clouds/provider-beside.ts";
import { aMachine } from "./world.ts";

/** A provider of droplets in a fake cloud, in virtual time. */
export type CloudRig = ProviderBeside<FakeDigitalOcean>;

/** What a test changes about the rig. */
export interface RigOptions extends Partial<Omit<DigitalOceanOptions, "clock">> {
  readonly env?: Variables;
}

/** Opens a fake cloud and a provider on it. */
export async function openCloudRig({ env, ...options }: RigOptions = {}): Promise<CloudRig> {
  return await openProviderBeside(
    async (clock) => {
      const fake = await startDigitalOcean({ clock, dropletLimit: 5000, ...options });
      await loadSdk(fake, clock);
      return fake;
    },
    (fake, { clock }, more = env) => openOn(fake, clock, more),
  );
}

/** Reading the SDK from the disk takes no virtual time, so it is done before: by a change that changes nothing. */
async function loadSdk(fake: FakeDigitalOcean, clock: Clock): Promise<void> {
  const provider = await openOn(fake, clock, { DIGITALOCEAN_ACCESS_TOKEN: "of-nobody" });
  await provider.remove([aMachine("nobody")], signal).catch(() => {});
  fake.ledger.clear();
}

/** Opens the provider on a fake cloud. */
export async function openOn(
  fake: { readonly url: string },
  clock: Clock,
  env: RigOptions["env"] = {},
): Promise<Provider> {
  return await digitalocean.open({
    clock,
    random: () => 0.5,
    run: runProcess,
    uid: 0,
    platform: "linux",
    env: { DIGITALOCEAN_ACCESS_TOKEN: goodToken, BELT_DIGITALOCEAN_ENDPOINT: fake.url, ...env },
  });
}
