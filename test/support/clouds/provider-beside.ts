import type { Provider } from "../../../src/providers/provider.ts";
import type { Clock } from "../../../src/util/async/clock.ts";
import { type NetworkClock, openNetworkClock } from "./network-clock.ts";

/** What belt finds in its environment. */
export type Variables = Readonly<Record<string, string>>;

/** A provider on its fake cloud, in virtual time. */
export interface ProviderBeside<Fake> extends AsyncDisposable {
  readonly fake: Fake;
  readonly network: NetworkClock;
  readonly provider: Provider;
  /** Another opening of the provider, as another run of the command has it; the variables are those of the rig unless given. */
  reopen(env?: Variables): Promise<Provider>;
  /** Runs time forward until the work is done. */
  run<T>(work: Promise<T>): Promise<T>;
}

/** A fake cloud, as far as the clock looks at it. */
interface Waiting extends AsyncDisposable {
  readonly waiting: () => number;
}

/** Starts a fake cloud on a clock of its own, and opens a provider on it. */
export async function openProviderBeside<Fake extends Waiting>(
  start: (clock: Clock) => Promise<Fake>,
  open: (fake: Fake, network: NetworkClock, env?: Variables) => Promise<Provider>,
): Promise<ProviderBeside<Fake>> {
  const network = openNetworkClock();
  const fake = await start(network.clock);
  network.watch(fake);
  const reopen = (env?: Variables) => open(fake, network, env);
  return {
    fake,
    network,
    provider: await reopen(),
    reopen,
    run: (work) => network.clock.runUntil(work),
    [Symbol.asyncDispose]: async () => {
      await fake[Symbol.asyncDispose]();
      network[Symbol.dispose]();
    },
  };
}
