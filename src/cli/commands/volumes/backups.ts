import { BeltError } from "../../../util/errors.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { dryRun } from "../../arguments/options.ts";
import { count, parseDuration } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { wouldDo } from "../../dry-run.ts";
import { notesTo, openCluster, quiet } from "../../open-cluster.ts";
import { printJson, printTable, printText, say } from "../../output.ts";
import { perform } from "../../perform.ts";

const backupId = {
  flags: "--backup <id>",
  summary: "This backup and those made together with it, instead of the newest",
};

/** Backs up volumes. */
export const volumeBackup: CliCommand = {
  usage: "[volume...]",
  details:
    "Backs up all named volumes, or these, with restic to the store in backup.volumes of the cluster file, and then applies its retention. A service's labels say how its data becomes consistent: belt.backup=stop, or belt.backup.dump=COMMAND. Without one, its files are copied while it runs.\n\nThe key is one of the cluster's: without a backup of the cluster, or the output of belt volume key, nobody can read these backups once the cluster's folder is gone.",
  options: [dryRun],
  examples: [
    ["belt volume backup", "All volumes"],
    ["belt volume backup shop_db --dry-run", "How this one would be backed up"],
  ],
  json: "lines",
  run: (call, context) =>
    perform(context, async ({ volumes }) => {
      if (context.globals.dryRun) {
        const plan = await volumes.planBackup(call.args, context.signal);
        for (const line of [
          ...plan.volumes.map((one) => `${one.volume} on ${one.node}: ${one.method}`),
          ...(plan.expired ?? []).map((one) => `Delete the backup ${one.id} of ${one.volume}, from ${one.at}`),
          ...plan.warnings,
        ])
          say(context, line);
        wouldDo(context, `back up ${count(plan.volumes.length, "volume")} to ${plan.store}`);
      }
      const outcome = await volumes.backUp(call.args, context.signal);
      const done = `Backed up ${count(outcome.backups.length, "volume")} to ${outcome.store}`;
      return { outcome, done, unchanged: "There is no volume to back up", next: "belt volume verify" };
    }),
};

/** Lists the backups of volumes. */
export const volumeBackups: CliCommand = {
  usage: "[volume...]",
  details:
    "Reads the store through a machine that has restic; if none has, a manager gets it. The newest backup comes first.",
  examples: [["belt volume backups shop_db", "The backups of one volume"]],
  json: "document",
  run: async ({ args }, context) => {
    await using cluster = await openCluster(context, notesTo(context));
    const backups = (await cluster.volumes.backups(context.signal)).filter(
      ({ volume }) => args.length === 0 || args.includes(volume),
    );
    if (context.globals.json) return printJson(context, { cluster: cluster.name, backups });
    if (backups.length === 0) return say(context, `There is no backup of ${args.join(", ") || "a volume"}.`);
    const rows = backups.map(({ id, volume, node, cluster: of, at, method, bytes }) => {
      return [
        id,
        volume,
        of === cluster.name ? node : `${node} of ${of}`,
        `${at.slice(0, 19)}Z`,
        method,
        bytesText(bytes),
      ];
    });
    printTable(context, ["BACKUP", "VOLUME", "NODE", "MADE", "METHOD", "SIZE"], rows);
  },
};

/** Restores volumes. */
export const volumeRestore: CliCommand = {
  usage: "[volume...]",
  details:
    "Fetches and compares the backups first, then stops the volumes' services, exchanges the volumes, and starts the services on them. A dump is read by the command in the service's label belt.backup.load.\n\nData that is replaced is kept under another name, and put back if services that ran with it do not come up.",
  options: [
    dryRun,
    { flags: "--mounted", summary: "Restore every volume that a service mounts", excludes: ["--as"] },
    backupId,
    { flags: "--node <node>", summary: "The machine (default: the one with the volume, else the backup's own)" },
    { flags: "--as <name>", summary: "Restore into a volume of another name" },
    { flags: "--replace", summary: "Allow replacing a volume that has data (--yes does not cover this)" },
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
    "Restores the newest backup of each volume into a scratch volume, compares every file with the checksums that were taken when it was backed up, and removes that volume. No service is touched, and none is started on the files.",
  options: [
    dryRun,
    backupId,
    { flags: "--node <node>", summary: "The machine to restore on (default: one that has restic)" },
  ],
  examples: [["belt volume verify", "The newest backup of each volume"]],
  json: "lines",
  run: (call, context) =>
    perform(context, async ({ volumes }) => {
      wouldDo(context, `restore ${call.args.join(", ") || "each volume"} into a scratch volume, and compare it`);
      const outcome = await volumes.verify(
        { volumes: call.args, backup: call.text("--backup"), node: call.text("--node") },
        context.signal,
      );
      return {
        outcome,
        done: `Restored and compared ${count(outcome.backups.length, "backup")}`,
        unchanged: "There is no backup to verify",
      };
    }),
};

/** Prints the password of the repository. */
export const volumeKey: CliCommand = {
  usage: "",
  details:
    "With this password, plain restic reads the backups of volumes. Every backup and export of the cluster has it too.",
  examples: [["belt volume key", "Print it, for your password manager"]],
  json: "none",
  run: async (_call, context) => {
    await using cluster = await openCluster(context, quiet);
    printText(context, (await cluster.volumes.key()).reveal());
  },
};
