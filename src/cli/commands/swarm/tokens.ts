import type { CliCommand } from "../../command.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { printText, say } from "../../output.ts";
import { rotates } from "../../render/plurals.ts";
import { viewSwarm } from "./swarm-manager.ts";

/** Prints the swarm's join tokens, read from a running manager, or replaces them. */
export const swarmTokens: CliCommand = {
  usage: "[rotate]",
  details:
    "belt's own joins do not need this command: they read the tokens from a manager and send them in the body of an API call.",
  options: [{ flags: "--quiet", summary: "Print only the worker token" }],
  examples: [
    ["belt swarm tokens", "The tokens for workers and managers"],
    ["belt swarm tokens rotate", "Replace them; nodes that have joined stay"],
  ],
  json: "none",
  changes: ({ words }) => words[0] === "rotate",
  run: async (call, context) => {
    const rotate = rotates(call, "belt swarm tokens");
    await using cluster = await openCluster(context);
    const { manager } = await viewSwarm(cluster, context.signal);
    const engine = await cluster.machines.engine(manager, context.signal);
    if (rotate) {
      await engine.swarm.rotateTokens(context.signal);
      say(context, "The old tokens no longer work; nodes that have joined stay. See the new ones: belt swarm tokens");
      return exitCodes.done;
    }
    const { workerToken, managerToken } = await engine.swarm.inspect(context.signal);
    if (call.flag("--quiet")) printText(context, `${workerToken.reveal()}\n`);
    else printText(context, `worker   ${workerToken.reveal()}\nmanager  ${managerToken.reveal()}\n`);
    return exitCodes.done;
  },
};
