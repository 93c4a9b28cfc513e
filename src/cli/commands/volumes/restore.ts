import { BeltError } from "../../../util/errors.ts";
import { dryRun } from "../../arguments/options.ts";
import { count, parseDuration } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { wouldDo } from "../../dry-run.ts";
import { say } from "../../output.ts";
import { perform } from "../../perform.ts";

const backupId = {
  flags: "--backup <id>",
  summary: "This backup and those made together with it, instead of the newest",
};

/** Restores volumes. */
export const volumeRestore: CliCommand = {
  usage: "[volume...]",
  details:
    "Fetches and compares the backups first, and loads a dump in a throwaway task, with the command in the service's label belt.backup.load. Then it stops the services, exchanges the data, and starts them on it. A bind mount is named SERVICE:/TARGET.\n\nData that is replaced is kept under another name, and put back if services that ran with it do not come up.",
  options: [
    dryRun,
    { flags: "--mounted", summary: "Restore all that services mount, and name what has no backup", excludes: ["--as"] },
    backupId,
    { flags: "--node <node>", summary: "The machine (default: the one with the volume, else the backup's own)" },
    { flags: "--as <name>", summary: "Restore into a volume of another name" },
    { flags: "--replace", summary: "Allow replacing a volume that has data (--yes does not cover this)" },
    { flags: "--allow-data-loss", summary: "Restore a dump of which the database rejects a part" },
    { flags: "--timeout <duration>", summary: "How long the services may take to run again (default: 5m)" },
  ],
  examples: [
    ["belt volume restore db --replace", "The newest backup, in place"],
    ["belt volume restore db --as db-before", "Beside the volume, to look at it"],
    ["belt volume restore --mounted --replace", "All data, after belt restore"],
  ],
  json: "lines",
  run: async (call, context) => {
    if (call.args.length > 0 === call.flag("--mounted"))
      throw new BeltError(
        "usage.invalid",
        "name either the volumes to restore, or --mounted for all that services mount",
        {
          hint: "List the backups: belt volume backups",
        },
      );
    const wish = {
      volumes: call.args,
      backup: call.text("--backup"),
      node: call.text("--node"),
      as: call.text("--as"),
      replace: call.flag("--replace"),
      allowDataLoss: call.flag("--allow-data-loss"),
      timeoutMs: parseDuration(call.text("--timeout") ?? "5m", "--timeout"),
    };
    return await perform(context, async ({ volumes }) => {
      if (context.globals.dryRun) {
        // Without restic, the backups cannot be listed.
        wouldDo(
          context,
          `install restic on a manager, and restore ${call.args.join(", ") || "the mounted volumes"} if there are backups`,
        );
        const plan = await volumes.planRestore(wish, context.signal);
        for (const { name, node, backup, services } of plan)
          say(
            context,
            `${name} on ${node}: ${backup.id} from ${backup.at}${services.map((one) => `; restarts ${one}`).join("")}`,
          );
        wouldDo(context, `restore ${count(plan.length, "volume")}`);
      }
      const outcome = await volumes.restore(wish, context.signal);
      const done = `Restored ${outcome.volumes.map(({ name, node }) => `${name} on ${node}`).join(", ")}`;
      return {
        outcome,
        done,
        unchanged: "Nothing changed: no service mounts a volume that has a backup",
        next: "belt volume ls",
      };
    });
  },
};

/** Proves that backups of volumes restore. */
export const volumeVerify: CliCommand = {
  usage: "[volume...]",
  details:
    "Restores the newest backup of each volume into scratch space, and compares every file with its checksum. A throwaway task of its service, which no client can reach, then loads the dump or starts on the files. If the service cannot run in isolation, the backup is only compared. No running service is touched.",
  options: [
    dryRun,
    backupId,
    { flags: "--node <node>", summary: "The machine to restore on (default: the backup's own)" },
  ],
  examples: [["belt volume verify", "The newest backup of each volume"]],
  json: "lines",
  run: (call, context) =>
    perform(context, async ({ volumes }) => {
      wouldDo(
        context,
        `restore ${call.args.join(", ") || "each volume"} into a scratch volume, and try its service on it`,
      );
      const outcome = await volumes.verify(
        { volumes: call.args, backup: call.text("--backup"), node: call.text("--node") },
        context.signal,
      );
      const untried = outcome.rehearsals?.filter(({ shown }) => shown === "compared").length;
      const extent = untried ? `${untried} of them only compared` : "each tried by its service";
      return {
        outcome,
        done: `Restored and compared ${count(outcome.backups.length, "backup")}, ${extent}`,
        unchanged: "There is no backup to verify",
      };
    }),
};
