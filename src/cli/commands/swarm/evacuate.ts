import { quoteCommand } from "../../../util/process/shell.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { allowDataLoss, copying, copyVolumes, refuseLeavingData } from "../../arguments/options.ts";
import { count, parseDuration } from "../../arguments/units.ts";
import { selectNames } from "../../arguments/values.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { emptying, workOnNamed } from "../../named-work.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, say } from "../../output.ts";
import { copyForecast, moveLines } from "../../render/forecast.ts";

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
    if (call.flag("--dry-run")) return await dryRun(context, call);
    return await workOnNamed(context, {
      ranges: call.args,
      doing: "Evacuating",
      would: "evacuate",
      ...emptying(context, undefined, (cluster, names) => copyForecast(context, call, cluster, { names })),
      run: async (cluster, names) => ({
        outcome: await cluster.nodes.evacuate(names, options, context.signal),
        done: `Evacuated ${count(names.length, "node")}`,
        unchanged: "Nothing changed: no tasks run on these nodes",
        next: quoteCommand(["belt", "swarm", "activate", compressNames(names)]),
      }),
    });
  },
};

/** Shows what would happen. If a guard refuses, it fails as it would without the flag. */
async function dryRun(context: CliContext, call: Call): Promise<number> {
  await using cluster = await openCluster(context);
  const names = await selectNames(cluster, call.args, context.signal);
  const plan = await cluster.nodes.planEvacuation(names, context.signal);
  const { moves, bound } = plan;
  const { lines, stays } = await copyForecast(context, call, cluster, { names });
  for (const line of [...moveLines(moves.filter(stays)), ...lines]) say(context, line);
  if (context.globals.json) printJson(context, { cluster: cluster.name, machines: names, moves, bound });
  else if (moves.length === 0) say(context, "No tasks run on these nodes.");
  if (!call.flag("--copy-volumes")) await refuseLeavingData(call, plan);
  return exitCodes.done;
}
