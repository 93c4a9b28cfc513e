import { trace } from "../../arguments/overrides.ts";
import { count } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { workOnNamed } from "../../named-work.ts";
import { approveRestarts } from "../cluster/approve.ts";

/** Installs the engine and certificates on existing machines. */
export const bootstrap: CliCommand = {
  usage: "<range...>",
  details:
    "Each step checks before it acts: a machine that already has everything is not changed. Changes that restart the engines of swarm nodes are shown and need confirmation.",
  options: [trace],
  examples: [["belt bootstrap 'node[1:4]'", "Engine and certificates on four machines"]],
  json: "lines",
  completes: "machines",
  forAll: "`belt up` does it for all",
  run: async (call, context) =>
    await workOnNamed(context, {
      ranges: call.words,
      doing: "Bootstrapping",
      agree: async (cluster, names, intro) => {
        intro.tell();
        const plan = await cluster.plan({ patient: true }, context.signal);
        // For a machine outside the swarm, naming it is the consent: scripts rely on that.
        const changes = plan.changes.filter(({ machine, role }) => role !== undefined && names.includes(machine));
        return await approveRestarts(context, cluster, { ...plan, changes });
      },
      run: async (cluster, names) => ({
        outcome: await cluster.machines.bootstrap(names, { acceptPause: true }, context.signal),
        done: `Bootstrapped ${count(names.length, "machine")}`,
        unchanged: "Nothing changed: engine and certificates are up to date",
        detailed: true,
        next: "belt status",
      }),
    }),
};
