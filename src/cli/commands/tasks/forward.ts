import { parsePorts } from "../../../ops/tasks/forward/ports.ts";
import type { ForwardEvent } from "../../../ops/tasks/forward/types.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { firstArgument } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { forCluster } from "../../for-cluster.ts";
import { stoppable } from "../../host/stoppable.ts";
import { openCluster, quiet } from "../../open-cluster.ts";
import { printText, say } from "../../output.ts";

/** Forwards local ports to a task. */
export const forward: CliCommand = {
  usage: "<service> <port...>",
  details:
    'Each port is PORT or LOCAL:PORT, and a LOCAL of 0 picks a free one. belt listens on 127.0.0.1 until Ctrl-C, and carries TCP connections over SSH to one running task of the service. A task can be named as for belt exec. The port need not be published, and the image needs no shell. If the task is replaced or its machine is lost, new connections wait up to 60 seconds for the next task. With --json, each line is an object whose "event" is forwarding, suspended or refused.\n\nThere is no option for another address, because the port would be open to your network without a login. Another computer can reach it through ssh -L.',
  examples: [
    ["belt forward shop_db 5432", "The database, on the same local port"],
    ["belt forward web.2 8080:80 0:9090", "Two ports of one replica"],
  ],
  seeAlso: [["belt exec", "To run a command in a task"]],
  json: "lines",
  changes: () => false,
  run: async (call, outer) => {
    const ports = parsePorts(call.args.slice(1));
    await using cluster = await openCluster(outer, quiet);
    return await stoppable(outer, async (context) => {
      const onEvent = (event: ForwardEvent): void => show(context, event);
      await using forwarding = await cluster.tasks.forward(firstArgument(call), { ports, onEvent }, context.signal);
      await forwarding.ended;
      context.signal.throwIfAborted();
      return exitCodes.done;
    });
  },
};

function show(context: CliContext, event: ForwardEvent): void {
  const { globals, io } = context;
  // A script may read only the first line, and go on using the ports.
  const print = (line: string): void => {
    if (!io.outputClosed.aborted) printText(context, visibleLine(line));
  };
  context.endHeartbeat?.();
  if (globals.json) print(JSON.stringify({ version: 1, ...event }));
  else if (event.event === "forwarding")
    for (const { address, local, remote } of event.ports)
      print(`Forwarding ${address}:${local} to port ${remote} of ${event.task} on ${event.node}`);
  else {
    say(context, visibleLine(`belt: ${event.message}`));
    if (event.event === "refused" && event.hint !== null)
      say(context, visibleLine(`next: ${forCluster(event.hint, globals.cluster)}`));
  }
}
