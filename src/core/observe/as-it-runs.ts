import type { Machine } from "../../providers/provider.ts";
import { BeltError } from "../../util/errors.ts";
import { bootDeadlineMs, type ClusterContext } from "../context.ts";

/**
 * A machine as its provider lists it once it runs. This must be asked after every change of power: some clouds give a machine another
 * public address at each start.
 *
 * @throws BeltError `timeout`
 */
export async function asItRuns(
  { fleet, deps: { clock } }: Pick<ClusterContext, "fleet" | "deps">,
  machine: Machine,
  signal: AbortSignal,
): Promise<Machine> {
  const { plugin } = await fleet.open(machine.provider);
  for (const until = clock.elapsed() + bootDeadlineMs; ; ) {
    const now = await fleet.lookAt(machine, signal);
    if (now?.state.kind === "running") return now;
    if (clock.elapsed() >= until)
      throw new BeltError("timeout", `${machine.name} was started, and its provider does not list it as running`, {
        hint: "Run the same command again in a minute.",
        retryable: true,
      });
    await clock.sleep(plugin.pace.pollMs, signal);
  }
}
