import type { VolumeInfo } from "../../../ops/volumes/list.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { dryRun } from "../../arguments/options.ts";
import { ageText, count, parseDuration } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster, quiet } from "../../open-cluster.ts";
import { printJson, printTable, say } from "../../output.ts";
import { perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";

/** Lists volumes. */
export const volumeLs: CliCommand = {
  usage: "",
  details:
    "Asks every machine. A twin has the same name as a volume on another node, and other files. A size that takes more than a few seconds to add up is shown as ?. A machine that does not answer is named, and the exit code is 3.",
  examples: [["belt volume ls", "Each volume with its node, size, services and last backup"]],
  json: "document",
  run: async (_call, context) => {
    await using cluster = await openCluster(context, quiet);
    const list = await cluster.volumes.list(context.signal);
    const rows = list.volumes.map((one) => [
      one.name,
      one.node,
      one.bytes === null ? (one.role === "marker" || one.storage !== "local" ? "-" : "?") : bytesText(one.bytes),
      [...one.services, ...one.containers].join(", ") || "-",
      one.lastBackup ? `${ageText(context.io.clock.now() - Date.parse(one.lastBackup))} ago` : "-",
      one.lastWrite ? `${ageText(Math.max(0, context.io.clock.now() - Date.parse(one.lastWrite)))} ago` : "-",
      remarksOn(one),
    ]);
    if (context.globals.json) printJson(context, { cluster: cluster.name, ...list });
    else if (rows.length > 0)
      printTable(context, ["VOLUME", "NODE", "SIZE", "USED BY", "BACKUP", "WRITTEN", "NOTE"], rows);
    else if (list.unknown.length === 0) say(context, "There are no volumes.");
    for (const command of list.unfinished) say(context, visibleLine(`Running or interrupted: ${command}`));
    for (const { name, why } of list.unknown)
      say(context, visibleLine(`belt: the volumes of ${name} are unknown: ${why}`));
    return list.unknown.length > 0 ? exitCodes.partial : exitCodes.done;
  },
};

function remarksOn({ role, storage, services, containers, twins, movedTo }: VolumeInfo): string {
  if (role !== "volume")
    return {
      marker: `moved to ${movedTo}`,
      moved: "old copy from a move",
      replaced: "old copy from a restore",
      incoming: "unfinished copy",
    }[role];
  return [
    ...(storage === "local" ? [] : [`on ${storage}`]),
    ...(services.length + containers.length === 0 ? ["unused"] : []),
    ...(twins.length > 0 ? [`twin on ${twins.length > 3 ? `${twins.length} nodes` : twins.join(", ")}`] : []),
  ].join("; ");
}

/** Moves a volume. */
export const volumeMove: CliCommand = {
  usage: "<volume> <node>",
  details:
    "Copies and compares the volume with rsync while its services run, stops them, copies and compares the rest, and starts them on the node. Their other volumes move too. If they do not come up, they go back.\n\nThe services stay on the new node through later deploys with belt. The old copy is kept under another name until you remove it. After an interruption, the same command finishes the move, and naming the old node calls it off.",
  options: [
    dryRun,
    { flags: "--from <node>", summary: "Which copy to move, if several machines have a volume of this name" },
    { flags: "--timeout <duration>", summary: "How long the services may take to run again (default: 5m)" },
    {
      flags: "--allow-data-loss",
      summary: "Call a move off although its services have started on a machine that is lost",
    },
  ],
  examples: [
    ["belt volume move shop_db node2", "A database, with a pause of seconds"],
    ["belt volume move shop_db node2 --dry-run", "What would move, or why it cannot"],
  ],
  json: "lines",
  run: async (call, context) => {
    const [volume = "", to = ""] = call.args;
    const timeoutMs = parseDuration(call.text("--timeout") ?? "5m", "--timeout");
    const wish = { volume, to, from: call.text("--from"), timeoutMs, allowDataLoss: call.flag("--allow-data-loss") };
    return await perform(context, async ({ volumes }) => {
      if (context.globals.dryRun) {
        const plan = await volumes.planMove(wish, context.signal);
        const size = plan?.bytes === undefined ? "" : ` (${bytesText(plan.bytes)})`;
        const stops = plan?.services.length ? `, and stop ${plan.services.join(", ")} for the last changes` : "";
        wouldDo(
          context,
          plan
            ? `move ${plan.volumes.join(", ")}${size} from ${plan.from} to ${to}${stops}`
            : `leave ${volume} on ${to}`,
        );
      }
      const outcome = await volumes.move(wish, context.signal);
      const { moved } = outcome;
      return {
        outcome,
        done: moved
          ? `Moved ${moved.volumes.join(", ")} to ${to}; the old files stay on ${moved.from}`
          : `${volume} is on ${to} again`,
        unchanged: `Nothing changed: ${volume} is already on ${to}`,
        next: moved ? `belt volume rm ${moved.oldCopies.join(" ")}` : "belt volume ls",
      };
    });
  },
};

/** Deletes volumes. */
export const volumeRm: CliCommand = {
  usage: "<volume...>",
  details:
    "Deletes volumes with their files, after a confirmation. belt refuses one that a service or a container uses. Backups stay.",
  options: [dryRun, { flags: "--node <node>", summary: "The machine, if several have a volume of this name" }],
  examples: [
    ["belt volume rm db.old-20270102T030405Z", "The copy that a move has left behind"],
    ["belt volume rm db --node node3", "A twin"],
  ],
  json: "lines",
  run: (call, context) =>
    perform(context, async ({ volumes }) => {
      const named = await volumes.planRemoval(
        call.args.map((name) => ({ name, node: call.text("--node") })),
        context.signal,
      );
      const what = named.map(({ name, node }) => `${name} on ${node}`).join(", ");
      wouldDo(context, `delete ${what}`);
      if (!(await confirm(context, { text: `Delete ${what}, with all files?`, what: `deleting ${what}` })))
        return exitCodes.declined;
      return {
        outcome: await volumes.remove(named, context.signal),
        unchanged: "Nothing was deleted",
        done: `Deleted ${count(named.length, "volume")}`,
      };
    }),
};
