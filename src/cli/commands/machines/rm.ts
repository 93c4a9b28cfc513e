import { force, moveLocalVolumes, noFile } from "../../arguments/overrides.ts";
import type { CliCommand } from "../../command.ts";
import { removeByName } from "./remove-named.ts";

/** Removes machines by name. */
export const rm: CliCommand = {
  usage: "<range...>",
  details:
    "Removes the machines from the cluster file, shows the change, and applies it. Machines in the swarm are drained, demoted if they are managers, and leave the swarm before they are removed. Managers are removed one at a time, the leader last, and only if the quorum does not need them. A machine is not removed while it holds data in volumes or bind mounts, or cannot be asked.",
  options: [noFile, moveLocalVolumes, force],
  examples: [
    ["belt rm 'node[3:4]'", "Two machines, after a confirmation"],
    ["belt rm node4 --yes", "One machine, without prompts"],
    ["belt rm node4 --no-file", "The machine only: the next belt up recreates it"],
  ],
  json: "lines",
  completes: "machines",
  forAll: "`belt down` removes the whole cluster",
  run: async (call, context) =>
    await removeByName(call, context, { doing: "Removing", ask: "Remove", done: "Removed", thing: "machine" }),
};
