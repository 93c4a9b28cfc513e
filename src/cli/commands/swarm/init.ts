import type { CliCommand } from "../../command.ts";
import { workOnNamed } from "../../named-work.ts";
import { exactlyOne } from "../../render/plurals.ts";

/** Creates a swarm with one machine as its first manager. */
export const swarmInit: CliCommand = {
  usage: "<name>",
  options: [],
  examples: [["belt swarm init mg0", "A new swarm, led by mg0"]],
  json: "lines",
  completes: "machines",
  run: async (call, context) =>
    await workOnNamed(context, {
      ranges: call.words,
      doing: "Creating a swarm on",
      words: ([name = "NAME"]) => ({
        done: `${name} leads a new swarm`,
        unchanged: `Nothing changed: ${name} already leads its swarm`,
        detailed: false,
        next: `belt swarm join ${name} RANGE`,
      }),
      run: async (cluster, names) => await cluster.nodes.init(exactlyOne(names, "belt swarm init"), context.signal),
    }),
};
