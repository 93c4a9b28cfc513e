import { BeltError } from "../../../util/errors.ts";
import { parseRanges } from "../../../util/ranges/ranges.ts";
import { allowBadEngine } from "../../arguments/overrides.ts";
import { count } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { workOnNamed } from "../../named-work.ts";
import { exactlyOne, firstWord } from "../../render/plurals.ts";

/** Joins machines to the swarm that another machine leads. */
export const swarmJoin: CliCommand = {
  usage: "<leader> <range...>",
  details: "Workers join all at once, managers one at a time. The join token is sent only through the Engine API.",
  options: [{ flags: "--manager", summary: "Join them as managers" }, allowBadEngine],
  examples: [
    ["belt swarm join node1 'node[2:4]'", "Three workers into the swarm that node1 leads"],
    ["belt swarm join mg0 'mg[1:2]' --manager", "Two more managers"],
  ],
  json: "lines",
  completes: "machines",
  run: async (call, context) => {
    const leader = exactlyOne(parseRanges([firstWord(call)]), "the leader of belt swarm join");
    const joining = parseRanges(call.words.slice(1)).filter((name) => name !== leader);
    if (joining.length === 0) {
      throw new BeltError("usage.invalid", `${leader} cannot join itself`, { hint: `belt swarm join ${leader} RANGE` });
    }
    const role = call.flag("--manager") ? "manager" : "worker";
    const options = { leader, role, allowBadEngine: call.flag("--allow-bad-engine") } as const;
    return await workOnNamed(context, {
      ranges: joining,
      doing: `Joining to the swarm of ${leader}:`,
      run: async (cluster, names) => ({
        outcome: await cluster.nodes.join(names, options, context.signal),
        done: `Joined ${count(names.length, role)} to the swarm of ${leader}`,
        unchanged: `Nothing changed: they are already in the swarm of ${leader}`,
        next: "belt swarm status",
      }),
    });
  },
};
