import type { ProviderContext } from "../providers/provider.ts";
import { systemClock } from "../util/async/clock.ts";
import { runProcess } from "../util/process/processes.ts";
import { surroundings } from "../util/process/surroundings.ts";
import { jitter } from "../util/random.ts";

/** How a test changes the provider's context. */
export interface ContextOptions {
  /** The environment; that of this process by default. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** How much faster than real time the provider's clock runs, to shorten pauses meant for a real cloud; 1 by default. */
  readonly speed?: number;
}

/** The context of a provider opened without a cluster, for `plugin.open(…)` in a test. */
export function providerContext({ env, speed = 1 }: ContextOptions = {}): ProviderContext {
  const own = surroundings();
  return {
    env: env ?? own.env,
    uid: own.uid,
    platform: own.platform,
    run: runProcess,
    random: jitter,
    clock: {
      now: () => systemClock.now(),
      elapsed: () => systemClock.elapsed() * speed,
      sleep: (ms, signal) => systemClock.sleep(ms / speed, signal),
    },
  };
}
