import { parseDuration } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { clusterName } from "../../open-cluster.ts";
import { perform } from "../../perform.ts";

const defaultTimeout = "5m";

/** Returns a service to its owner's previous spec. */
export const rollback: CliCommand = {
  usage: "<service>",
  details:
    "Undoes the last update of a service, and waits until its tasks run. Unlike docker service rollback, this also works after belt has moved the service's tasks. A second run goes forth again. To undo a change of machines, see belt rollout undo.",
  options: [{ flags: "--timeout <duration>", summary: `How long to wait for the result (default: ${defaultTimeout})` }],
  examples: [["belt rollback web", "Undo the last update of the service web"]],
  json: "lines",
  run: async (call, context) => {
    const [service = ""] = call.words;
    const timeoutMs = parseDuration(call.text("--timeout") ?? defaultTimeout, "--timeout");
    const name = await clusterName(context);
    return await perform(context, {
      run: async (emit) => {
        await using cluster = await context.library.open(name, emit);
        const outcome = await cluster.nodes.rollback(service, { timeoutMs }, context.signal);
        const next = `belt docker service ps ${service}`;
        return {
          outcome,
          words: { done: `Rolled back ${service}`, unchanged: "Nothing changed", detailed: false, next },
        };
      },
    });
  },
};
