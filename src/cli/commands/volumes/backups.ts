import { BeltError, isBeltError } from "../../../util/errors.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { dryRun } from "../../arguments/options.ts";
import { count } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { wouldDo } from "../../dry-run.ts";
import { notesTo, openCluster, quiet } from "../../open-cluster.ts";
import { printJson, printTable, printText, say } from "../../output.ts";
import { perform } from "../../perform.ts";

/** Backs up volumes. */
export const volumeBackup: CliCommand = {
  usage: "[volume...]",
  details:
    "Backs up named volumes, dumps, and bind mounts that are on a data disk or whose service has the label belt.backup, and names all other data. A bind mount is called SERVICE:/TARGET, and a dump without a mount SERVICE:dump.\n\nbelt copies them with restic to the store in backup.volumes of the cluster file, and then applies its retention. A service's labels say how its data becomes consistent: belt.backup=stop, or belt.backup.dump=COMMAND. Without one, its files are copied while it runs.\n\nThe key is one of the cluster's: without a backup of the cluster, or the output of belt volume key, nobody can read these backups once the cluster's folder is gone.",
  options: [
    dryRun,
    { flags: "--accept-size", summary: "Accept backups that have shrunk, so that retention goes on" },
    { flags: "--forget-damaged", summary: "Delete the backups of which the store has lost a part" },
  ],
  examples: [
    ["belt volume backup", "All volumes"],
    ["belt volume backup shop_db --dry-run", "How this one would be backed up"],
  ],
  seeAlso: [
    ["belt volume backups", "To list the backups"],
    ["belt volume verify", "To check that they can be restored"],
  ],
  json: "lines",
  run: (call, context) =>
    perform(context, async ({ volumes }) => {
      const options = { acceptSize: call.flag("--accept-size"), forgetDamaged: call.flag("--forget-damaged") };
      const explain = (error: unknown): Promise<never> => Promise.reject(withLookalike(error, call.args[0]));
      if (context.globals.dryRun) {
        const plan = await volumes.planBackup(call.args, context.signal, options).catch(explain);
        for (const line of [
          ...plan.volumes.map((one) => `${one.volume} on ${one.node}: ${one.method}`),
          ...(plan.expired ?? []).map((one) => `Delete the backup ${one.id} of ${one.volume}, from ${one.at}`),
          ...plan.warnings,
        ])
          say(context, line);
        wouldDo(context, `back up ${count(plan.volumes.length, "volume")} to ${plan.store}`);
      }
      const outcome = await volumes.backUp(call.args, context.signal, options).catch(explain);
      const but = outcome.warnings?.length ? `, with ${count(outcome.warnings.length, "warning")}` : "";
      const done = `Backed up ${count(outcome.backups.length, "volume")} to ${outcome.store}${but}`;
      return { outcome, done, unchanged: "There is no volume to back up", next: "belt volume verify" };
    }),
};

/** `ls` and `verify` are subcommands of `belt backup`. Here they are valid names of volumes, so only a refusal points to the command. */
function withLookalike(error: unknown, name: string | undefined): unknown {
  if (!isBeltError(error, "usage.invalid") || (name !== "ls" && name !== "verify")) return error;
  const meant = name === "ls" ? "To list the backups: belt volume backups" : "To check the backups: belt volume verify";
  const hint = [`"${name}" was read as the name of a volume. ${meant}`, error.hint].filter(Boolean).join("\n");
  return new BeltError(error.code, error.message, { hint, cause: error });
}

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
      ({ volume, aliases = [] }) => args.length === 0 || [volume, ...aliases].some((name) => args.includes(name)),
    );
    if (context.globals.json) return printJson(context, { cluster: cluster.name, backups });
    if (backups.length === 0) return say(context, `There is no backup of ${args.join(", ") || "a volume"}.`);
    const rows = backups.map(({ id, volume, node, cluster: of, at, method, bytes, storedBytes, shrunkFrom }) => {
      const size = storedBytes === undefined && method === "dump" ? "unknown" : bytesText(storedBytes ?? bytes);
      return [
        id,
        volume,
        of === cluster.name ? node : `${node} of ${of}`,
        `${at.slice(0, 19)}Z`,
        method,
        shrunkFrom === undefined ? size : `${size} (shrunk from ${bytesText(shrunkFrom)})`,
      ];
    });
    printTable(context, ["BACKUP", "VOLUME", "NODE", "MADE", "METHOD", "SIZE"], rows);
  },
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
