import type { Clock } from "../../util/clock.ts";
import type { WantedMachine } from "../world/wanted.ts";

/** In milliseconds: less than the half second that an engine idles when it starts a swarm, which workers wait for in any case. */
const headStartMs = 400;

type Wanted = Pick<WantedMachine, "role" | "host">;

/**
 * Gives the managers of a new swarm of existing hosts a head start. Each login with OpenSSH takes processor time on this host: if all
 * begin together, all end together, and nothing is left to do while the swarm starts.
 *
 * @returns a function that resolves when some of the wanted machines may begin; `undefined` if none has to wait.
 */
export function headStart(
  { wanted, hasSwarm }: { readonly wanted: readonly Wanted[]; readonly hasSwarm: boolean },
  clock: Clock,
  signal: AbortSignal,
): ((some: readonly Wanted[]) => Promise<void>) | undefined {
  if (hasSwarm || !wanted.some(({ role, host }) => role === "manager" && host)) return undefined;
  let over: Promise<void> | undefined;
  return async (some) => {
    if (some.some(({ role }) => role !== "worker")) return;
    over ??= clock.sleep(headStartMs, signal);
    await over;
  };
}
