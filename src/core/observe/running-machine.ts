import type { Machine } from "../../providers/provider.ts";
import { waitFor } from "../../util/async/wait.ts";
import { bootDeadlineMs, type ClusterContext } from "../context.ts";

/**
 * A machine as its provider lists it once it runs. This must be asked after every change of power: some clouds give a machine another
 * public address at each start.
 *
 * @throws BeltError `timeout`
 */
export async function runningMachine(
  { fleet, deps }: Pick<ClusterContext, "fleet" | "deps">,
  machine: Machine,
  signal: AbortSignal,
): Promise<Machine> {
  const { plugin } = await fleet.open(machine.provider);
  const what = `${machine.name} was started, but its provider does not list it as running`;
  const wait = {
    ms: bootDeadlineMs,
    everyMs: plugin.pace.pollMs,
    what,
    hint: "Run the same command again in a minute.",
  };
  return await waitFor(deps, wait, signal, async (inner) => {
    const now = await fleet.lookAt(machine, inner);
    return now?.state.kind === "running" && now;
  });
}
