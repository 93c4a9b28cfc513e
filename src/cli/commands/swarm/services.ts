import type { Cluster } from "../../../api/types.ts";
import type { Shift } from "../../../ops/drain/rebalance-plan.ts";
import { BeltError } from "../../../util/errors.ts";
import { dryRun } from "../../arguments/options.ts";
import { count, parseDuration } from "../../arguments/units.ts";
import { firstArgument } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, say } from "../../output.ts";
import { perform } from "../../perform.ts";

/** Spreads tasks evenly over the nodes. */
export const rebalance: CliCommand = {
  usage: "[service...]",
  details:
    "Moves tasks from full nodes to emptier ones, for example after machines were added, which Docker does not do by itself. New tasks start before the old ones stop. Constraints, placement preferences and reservations are respected; services with data on their nodes, or with the label belt.move=stop-first, stay where they are.",
  options: [
    { flags: "--dry-run", summary: "Show which tasks would move and stop" },
    {
      flags: "--parallelism <number>",
      alias: "--at-once",
      summary: "How many tasks of a service move at a time (default: 1)",
    },
  ],
  examples: [
    ["belt rebalance", "All services"],
    ["belt rebalance web --parallelism 5", "One service, five tasks at a time"],
  ],
  json: "lines",
  run: async (call, context) => {
    const atOnce = Number(call.text("--parallelism") ?? "1");
    if (!Number.isInteger(atOnce) || atOnce < 1)
      throw new BeltError("usage.invalid", "--parallelism must be a whole number above 0");
    if (call.flag("--dry-run")) {
      await using cluster = await openCluster(context);
      const shifts = await reportMoves(context, cluster, call.args);
      if (context.globals.json) printJson(context, { cluster: cluster.name, shifts });
      else if (shifts.length === 0) say(context, `Nothing to move: ${even}`);
      return exitCodes.done;
    }
    return await perform(context, async (cluster) => {
      const shifts = await reportMoves(context, cluster, call.args);
      const outcome = await cluster.nodes.rebalance({ services: call.args, atOnce }, context.signal);
      return {
        outcome,
        done: `Moved ${count(shifts.length, "task")}`,
        unchanged: `Nothing changed: ${even}`,
        next: "belt docker service ls",
      };
    });
  },
};

const even = "the tasks that can move are spread evenly";

async function reportMoves(
  context: CliContext,
  cluster: Cluster,
  services: readonly string[],
): Promise<readonly Shift[]> {
  const shifts = await cluster.nodes.shifts(services, context.signal);
  const lines = Map.groupBy(
    shifts,
    ({ service, from, to, fromMachine = from, toMachine = to }) => `${service}: ${fromMachine} → ${toMachine}`,
  );
  for (const [line, same] of lines) say(context, `${line} (${count(same.length, "task")})`);
  return shifts;
}

const defaultTimeout = "5m";

/** Returns a service to its owner's previous spec. */
export const rollback: CliCommand = {
  usage: "<service>",
  details:
    "Undoes the last update of a service, and waits until its tasks run. Unlike docker service rollback, this also works after belt has moved the service's tasks. Running it again reapplies the update.",
  options: [
    dryRun,
    { flags: "--timeout <duration>", summary: `How long to wait for the result (default: ${defaultTimeout})` },
  ],
  examples: [["belt rollback web", "Undo the last update of the service web"]],
  seeAlso: [
    ["belt stack rollback STACK", "To undo the last deploy of a whole stack"],
    ["belt rollout undo", "To undo an upgrade of Docker Engine or its settings on machines"],
  ],
  json: "lines",
  run: async (call, context) => {
    const service = firstArgument(call);
    const timeoutMs = parseDuration(call.text("--timeout") ?? defaultTimeout, "--timeout");
    return await perform(context, async ({ nodes }) => {
      wouldDo(context, `undo the last update of the service ${service}`);
      return {
        outcome: await nodes.rollback(service, { timeoutMs }, context.signal),
        done: `Rolled back ${service}`,
        unchanged: "Nothing changed",
        next: `belt docker service ps ${service}`,
      };
    });
  },
};
