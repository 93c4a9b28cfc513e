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
      run: async (cluster, names) => {
        const name = exactlyOne(names, "belt swarm init");
        const outcome = await cluster.nodes.init(name, context.signal);
        const unchanged = `Nothing changed: ${name} already leads its swarm`;
        return { outcome, done: `${name} leads a new swarm`, unchanged, next: `belt swarm join ${name} RANGE` };
      },
    }),
};
