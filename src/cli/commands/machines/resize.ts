import { BeltError } from "../../../util/errors.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { agreed, moveLocalVolumes, noFile } from "../../arguments/overrides.ts";
import { selectNames } from "../../arguments/select-machines.ts";
import { alreadyText, count } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { exitCodes } from "../../exit-code.ts";
import { settleGuard } from "../../named-work.ts";
import { perform } from "../../perform.ts";
import { fileChangeLines } from "../../render/file-change.ts";

/** Changes the size of machines. */
export const resize: CliCommand = {
  usage: "<range> <size>",
  details:
    "Writes the size to the cluster file, shows the change, and applies it. On local, sizes are limits and change while a machine runs. If the provider has to stop machines, they are resized one at a time: tasks start elsewhere first, and a manager is a worker until its machine is back. The leader is the last one. Asks before it stops the only machine that takes tasks.",
  options: [noFile, moveLocalVolumes],
  examples: [
    ["belt resize node3 2gb", "One machine"],
    ["belt resize 'node[1:4]' 2cpu-4gb --yes", "Four machines, without prompts"],
  ],
  json: "lines",
  completes: "machines",
  run: async (call, context) => {
    const [range = "", size = ""] = call.words;
    if (/[[\]{}]|\.\./.test(size)) throw badOrder(range, size);
    return await perform(context, async (cluster, intro) => {
      const names = await selectNames(cluster, [range], context.signal);
      const machines = count(names.length, "machine");
      const file = call.flag("--no-file") ? undefined : await cluster.file.edit({ kind: "size", names, size });
      if (file) intro.add(...fileChangeLines(file.change));
      intro.add(`Resizing ${machines} of cluster ${cluster.name} to ${size}: ${names.join(" ")}`);
      const accepted = await settleGuard(context, cluster, names, { kind: "resize", size }, intro);
      if (!accepted) return exitCodes.declined;
      const options = { ...agreed(call), ...accepted, size, file };
      const outcome = await cluster.machines.resize(names, options, context.signal);
      return {
        outcome,
        done: `Resized ${machines}`,
        unchanged: `Nothing changed: ${alreadyText(names, size)}`,
        next: "belt ls",
      };
    });
  },
};

function badOrder(range: string, size: string): BeltError {
  const hint = quoteCommand(["belt", "resize", size, range]);
  return new BeltError("usage.invalid", "the machines come first, then their new size", { hint });
}
