/**
 * Runs a program on a simulated cluster: `node --import simulated.ts PROGRAM`, in the folder of a world. The program imports today's
 * sources as `beltkit`; only the provider `world`, SSH and the clock are simulated.
 */
import { registerHooks } from "node:module";
import { providers } from "../../src/providers/registry.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { worldConnect } from "../support/world/host.ts";
import { worldProvider } from "../support/world/provider.ts";
import { readWorld } from "../support/world/state.ts";

const folder = process.cwd();
const clock = new JumpingClock(Math.max(Date.now(), readWorld(folder).nowMs));
const around = { now: () => clock.now() };

Object.assign(systemClock, { ...around, elapsed: () => clock.elapsed(), sleep: clock.sleep.bind(clock) });
Object.assign(providers, { world: async () => worldProvider(folder, {}, around) });

/**
 * Takes the place of `src/ssh/connect.ts`.
 *
 * @public
 */
export const createConnect = () => worldConnect(folder, around);

const source = (file: string): string => new URL(`../../src/${file}`, import.meta.url).href;
registerHooks({
  resolve: (specifier, context, next) => {
    const found = next(specifier === "beltkit" ? source("index.ts") : specifier, context);
    return found.url === source("ssh/connect.ts") ? { ...found, url: import.meta.url } : found;
  },
});
