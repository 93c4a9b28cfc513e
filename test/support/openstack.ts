import { openstack } from "../../src/providers/openstack/index.ts";
import type { Provider, ProviderSpec } from "../../src/providers/provider.ts";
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

/** The same for tests of all clouds, whose requests name no image and no size: they get those of the fake. */
export async function openUsualRig(options: OpenStackRigOptions = {}): Promise<OpenStackRig> {
  const rig = await openOpenStackRig(options);
  return { ...rig, provider: withUsual(rig.provider), reopen: async (env) => withUsual(await rig.reopen(env)) };
}

function withUsual(provider: Provider): Provider {
  const filled = <T extends { readonly options: unknown }>(one: T): T => ({
    ...one,
    options: { image: "debian-13", size: "m1.small", ...Object(one.options) },
  });
  const specOf = (spec: ProviderSpec): ProviderSpec => ({ ...spec, requests: spec.requests.map(filled) });
  return {
    ...provider,
    check: (spec, signal) => provider.check(specOf(spec), signal),
    advise: async (spec, signal) => (await provider.advise?.(specOf(spec), signal)) ?? [],
    create: (requests, signal) => provider.create(requests.map(filled), signal),
  };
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
