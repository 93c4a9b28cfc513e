import { selectMachines } from "../../arguments/select-machines.ts";
import type { OptionSpec } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { openCluster } from "../../open-cluster.ts";
import { say } from "../../output.ts";

/** The flag that waits for `rollout.window`. */
export const wait: OptionSpec = {
  flags: "--wait",
  summary: "Wait until rollout.window in the cluster file opens; asks only then, so add --yes",
  excludes: ["--now"],
};

/** Waits until the first of these machines may be upgraded, or the first of all. Nothing is locked or connected meanwhile. */
export async function untilWindow(context: CliContext, ranges: readonly string[]): Promise<void> {
  const { clock } = context.io;
  const closed = await closedFor(context, ranges);
  if (!closed) return;
  say(context, `Waiting for the window, ${closed.window}`);
  // In short steps: this host may sleep meanwhile.
  for (let left = closed.opensAtMs - clock.now(); left > 0; left = closed.opensAtMs - clock.now())
    await clock.sleep(Math.min(60_000, left), context.signal);
}

async function closedFor(context: CliContext, ranges: readonly string[]) {
  const { closedWindow } = await import("../../../ops/rollout/order.ts");
  await using cluster = await openCluster(context);
  const { spec } = cluster;
  const machines = ranges.length > 0 ? await selectMachines(cluster, ranges, context.signal) : spec.machines;
  const first = machines.find(({ role }) => role === "worker") ?? machines[0];
  return first && closedWindow(first.group, { spec, atMs: context.io.clock.now() }, {});
}
