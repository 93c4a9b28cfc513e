import { openstack } from "../../src/providers/openstack/index.ts";
import type { Provider } from "../../src/providers/provider.ts";
import type { Clock } from "../../src/util/async/clock.ts";
import { runProcess } from "../../src/util/process/processes.ts";
import { type FakeOpenStack, type OpenStackFakeOptions, startOpenStack } from "./clouds/openstack/fake-openstack.ts";
import { noQuotas } from "./clouds/openstack/new-project.ts";
import { openProviderBeside, type ProviderBeside, type Variables } from "./clouds/provider-beside.ts";

/** A provider of servers in a fake cloud, in virtual time. */
export type OpenStackRig = ProviderBeside<FakeOpenStack>;

/** What a test changes about the rig. It has no quotas but those that are given. */
export interface OpenStackRigOptions extends Omit<OpenStackFakeOptions, "clock"> {
  readonly env?: Variables | undefined;
  /** The provider's block of the cluster that it is opened for; no cluster unless given. */
  readonly block?: object | undefined;
}

/** Opens a fake cloud and a provider on it. */
export async function openOpenStackRig({
  env,
  block,
  quotas,
  ...options
}: OpenStackRigOptions = {}): Promise<OpenStackRig> {
  return await openProviderBeside(
    (clock) => startOpenStack({ clock, quotas: { ...noQuotas, ...quotas }, ...options }),
    (fake, { clock }, more = env) => openOpenStackOn(fake, clock, { env: more, block }),
  );
}

/** Opens the provider on a fake cloud. */
export async function openOpenStackOn(
  fake: Pick<FakeOpenStack, "env">,
  clock: Clock,
  { env = {}, block }: Pick<OpenStackRigOptions, "env" | "block"> = {},
): Promise<Provider> {
  const connect = () => Promise.reject(new Error("nothing stands behind these servers"));
  const cluster = { name: "shop", options: block, hosts: [], folder: "", hostKeys: async () => [], connect };
  return await openstack.open({
    clock,
    random: () => 0.5,
    run: runProcess,
    uid: 0,
    platform: "linux",
    ...(block ? { cluster } : {}),
    env: { ...fake.env, ...env },
  });
}
