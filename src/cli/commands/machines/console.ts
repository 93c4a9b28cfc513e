import { BeltError } from "../../../util/errors.ts";
import { visible } from "../../../util/text/visible.ts";
import { selectMachines } from "../../arguments/select-machines.ts";
import type { CliCommand } from "../../command.ts";
import { exitCodes } from "../../exit-code.ts";
import { stoppable } from "../../host/stoppable.ts";
import { openCluster } from "../../open-cluster.ts";
import { printText } from "../../output.ts";
import { exactlyOne } from "../../render/plurals.ts";

/** Prints a machine's console log, if its provider keeps one. */
export const consoleLog: CliCommand = {
  usage: "<name>",
  options: [{ flags: "-f, --follow", summary: "Keep printing new output until Ctrl-C" }],
  examples: [
    ["belt console node2", "Its boot messages, even when SSH does not answer"],
    ["belt console node2 --follow", "New messages as they arrive"],
  ],
  json: "none",
  completes: "machines",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const { name, machine } = exactlyOne(await selectMachines(cluster, call.words, context.signal), "belt console");
    const { console: log } = await cluster.provider();
    if (!log || !machine) {
      throw new BeltError("usage.invalid", `provider ${cluster.spec.provider} has no console log for ${name}`, {
        hint: `belt ssh ${name} -- journalctl -b`,
      });
    }
    if (!call.flag("--follow")) {
      printText(context, (await log.read(machine, context.signal)).replaceAll("\r\n", "\n"));
      return exitCodes.done;
    }
    context.endHeartbeat?.();
    return await stoppable(context, async (inner) => {
      const signal = AbortSignal.any([inner.signal, context.io.outputClosed]);
      try {
        for await (const text of log.follow(machine, signal))
          context.io.stdout.write(visible(text.replaceAll("\r\n", "\n")));
      } catch (error) {
        if (!signal.aborted) throw error;
      }
      return context.signal.aborted ? exitCodes.interrupted : exitCodes.done;
    });
  },
};
