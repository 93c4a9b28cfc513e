import { BeltError } from "../../../util/errors.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { dryRun } from "../../arguments/options.ts";
import type { CliCommand } from "../../command.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { stoppable } from "../../host/stoppable.ts";
import { openCluster } from "../../open-cluster.ts";
import { say } from "../../output.ts";

/** Copies files to and from a running task. */
export const cp: CliCommand = {
  usage: "<from> <to>",
  details:
    "One side is TASK:PATH, with a task as for belt exec, and the other is on this host. Folders are copied with their contents. If the destination is a folder, the copy goes into it; FOLDER/. copies only the contents. From a task, devices and links that lead out of the copy are left out and named.",
  options: [dryRun],
  examples: [
    ["belt cp db:/tmp/dump.sql .", "A file from the only task of db"],
    ["belt cp site/. web.2:/srv/www", "The contents of a folder, into one replica"],
  ],
  json: "none",
  run: async ({ args }, outer) => {
    const [from, to] = args.map(readLocation);
    const task = from?.task ?? to?.task;
    if (!from || !to || task === undefined || (from.task !== undefined && to.task !== undefined))
      throw new BeltError("usage.invalid", "cp needs one path in a task (TASK:PATH) and one on this host", {
        hint: "belt cp FILE web.1:/tmp/, or belt cp web.1:/etc/hosts .",
      });
    if (from.path === "" || to.path === "")
      throw new BeltError("usage.invalid", "a path is empty", { hint: "belt cp FILE web.1:/tmp/" });
    await using cluster = await openCluster(outer);
    wouldDo(outer, `copy ${args[0]} to ${args[1]}`);
    return await stoppable(outer, async (context) => {
      const copy = from.task === undefined ? cluster.tasks.copyTo : cluster.tasks.copyFrom;
      const { skipped } = await copy(task, { from: from.path, to: to.path }, context.signal);
      for (const name of skipped)
        say(
          context,
          `${visibleLine(name)} was not copied: belt skips devices, pipes, secrets, configs, tmpfs mounts, and symlinks that point outside the copied folder`,
        );
      return exitCodes.done;
    });
  },
};

/** `web.1:/srv` is in a task; a path without a colon, or with a slash before it, is local. */
function readLocation(arg: string): { readonly task: string | undefined; readonly path: string } {
  const [, task, path = arg] = /^([^:/]+):(.*)$/s.exec(arg) ?? [];
  return { task, path };
}
