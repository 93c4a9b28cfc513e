import { parseDuration } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { perform } from "../../perform.ts";
import { firstWord } from "../../render/plurals.ts";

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
    const service = firstWord(call);
    const timeoutMs = parseDuration(call.text("--timeout") ?? defaultTimeout, "--timeout");
    return await perform(context, async ({ nodes }) => ({
      outcome: await nodes.rollback(service, { timeoutMs }, context.signal),
      done: `Rolled back ${service}`,
      unchanged: "Nothing changed",
      next: `belt docker service ps ${service}`,
    }));
  },
};
