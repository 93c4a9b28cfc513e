import type { Cluster } from "../../../api/types.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { allowDataLoss, copying, copyVolumes } from "../../arguments/options.ts";
import { count, parseDuration } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { wouldDo } from "../../dry-run.ts";
import { emptying, workOnNamed } from "../../named-work.ts";
import { printJson, say } from "../../output.ts";
import { copyForecast, shortageLine } from "../../render/forecast.ts";

const defaultTimeout = "5m";

/** Moves all tasks away from nodes, the new ones starting first. */
export const evacuate: CliCommand = {
  usage: "<range...>",
  details:
    "Drains nodes, but starts new tasks elsewhere before the old ones stop, so that services keep all their replicas. belt lists the services for which that is impossible, such as those with the label belt.move=stop-first. If the new tasks do not start, the old ones keep running.\n\nbelt refuses to move a task away from its data, waits up to an hour for running jobs, and asks first if no other node could run tasks. The nodes stay drained until belt swarm activate.",
  options: [
    { flags: "--dry-run", summary: "Show what would happen to each service and stop" },
    copyVolumes,
    allowDataLoss,
    { flags: "--force", summary: "Continue even if tasks have not left the nodes in time, and do not wait for jobs" },
    { flags: "--timeout <duration>", summary: `How long new tasks may take to start (default: ${defaultTimeout})` },
  ],
  examples: [
    ["belt evacuate node3", "One node, for example before you repair its machine"],
    ["belt evacuate 'node[3:5]' --dry-run", "What would happen to each service"],
  ],
  seeAlso: [
    ["belt swarm drain", "To drain as drain.how in the cluster file says, without --timeout or --force"],
    ["belt swarm activate", "To let the nodes run tasks again"],
  ],
  json: "lines",
  completes: "machines",
  run: async (call, context) => {
    const options = {
      allowDataLoss: call.flag("--allow-data-loss"),
      ...copying(call),
      force: call.flag("--force"),
      deadlineMs: parseDuration(call.text("--timeout") ?? defaultTimeout, "--timeout"),
    };
    return await workOnNamed(context, {
      ranges: call.args,
      doing: "Evacuating",
      would: "evacuate",
      ...emptying(context, undefined, async (cluster, names) => {
        const [{ lines, stays }, shortages] = await Promise.all([
          copyForecast(context, call, cluster, { names }),
          cluster.nodes.shortages(names, context.signal),
        ]);
        // The table of moves shows the gaps that pass.
        const lasting = shortages.filter((one) => one.kind !== "away" && stays(one));
        return { lines: [...lasting.map(shortageLine), ...lines], stays };
      }),
      run: async (cluster, names) => {
        if (context.globals.dryRun) await showPlan(context, cluster, names);
        return {
          outcome: await cluster.nodes.evacuate(names, options, context.signal),
          done: `Evacuated ${count(names.length, "node")}`,
          unchanged: "Nothing changed: no tasks run on these nodes",
          next: quoteCommand(["belt", "swarm", "activate", compressNames(names)]),
        };
      },
    });
  },
};

/** The result of a dry run. It comes before a refusal, which it explains. */
async function showPlan(context: CliContext, cluster: Cluster, names: readonly string[]): Promise<void> {
  const { moves, bound } = await cluster.nodes.planEvacuation(names, context.signal);
  if (context.globals.json) printJson(context, { cluster: cluster.name, machines: names, moves, bound });
  else if (moves.length === 0) say(context, "No tasks run on these nodes.");
  wouldDo(context, () => {});
}
