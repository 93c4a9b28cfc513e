import type { Cluster } from "../../../api/types.ts";
import { type ListedDisk, monthlyText } from "../../../core/resources/disks/kept.ts";
import { diskName } from "../../../providers/resources/disk-plan.ts";
import { BeltError } from "../../../util/errors.ts";
import { dryRun } from "../../arguments/options.ts";
import { count } from "../../arguments/units.ts";
import type { Call, CliCommand, OptionSpec } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { endIfDryRun } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { notesTo, resolveTargetAt } from "../../open-cluster.ts";
import { printJson, printTable, say } from "../../output.ts";
import { confirm } from "../../prompts/prompt.ts";

const clusterFile: OptionSpec = {
  flags: "--cluster-file <file>",
  summary: "The file of a cluster that is down (default: cluster.yml)",
};

/** Lists the data disks. */
export const diskLs: CliCommand = {
  usage: "",
  details:
    "Includes the disks that removed machines and earlier clusters of this name have left. After belt down, the cluster file tells where to look.",
  options: [clusterFile],
  examples: [["belt disk ls", "The disks, with their size and price"]],
  json: "document",
  run: async (call, context) => {
    await using cluster = await open(call, context);
    const disks = await cluster.disks.list(context.signal);
    const rows = disks.map((disk) => [
      diskName(disk),
      `${disk.sizeGiB} GiB`,
      disk.attachedTo === undefined ? "kept" : "attached",
      disk.mount ?? "-",
      monthlyText(disk.price),
      disk.clusterId === cluster.id ? "this" : disk.clusterId,
      disk.id,
    ]);
    if (context.globals.json) printJson(context, { disks: disks.map(diskJson) });
    else if (disks.length === 0) say(context, `Cluster ${cluster.name} has no disks.`);
    else printTable(context, ["DISK", "SIZE", "STATE", "MOUNT", "PRICE", "CLUSTER", "ID"], rows);
    return exitCodes.done;
  },
};

/** Deletes data disks. */
export const diskRm: CliCommand = {
  usage: "<disk...>",
  details:
    "Name each disk as MACHINE/NAME, or by its id. An attached disk is deleted only if its key has left the cluster file, and nothing on the machine uses it.",
  options: [dryRun, clusterFile],
  examples: [["belt disk rm db1/data", "The disk data of the machine db1"]],
  json: "document",
  run: async (call, context) => {
    await using cluster = await open(call, context);
    const disks = await cluster.disks.planRemove(call.args, context.signal);
    const some = count(disks.length, "disk");
    const lines = disks.map((disk) => `  ${diskName(disk)} (${disk.sizeGiB} GiB, cluster ${disk.clusterId})`);
    say(context, `${some} will be deleted, with all data:\n${lines.join("\n")}`);
    endIfDryRun(context, `delete ${some}: ${disks.map(diskName).join(" ")}`);
    if (!(await confirm(context, { text: `Delete ${some}?`, what: `deleting ${some}` }))) return exitCodes.declined;
    await cluster.disks.remove(
      disks.map(({ id }) => id),
      context.signal,
    );
    if (context.globals.json) printJson(context, { deleted: disks.map(diskJson) });
    say(context, `Deleted ${some}.`);
    return exitCodes.done;
  },
};

/** Only its file still knows a cluster that is down, even if `--cluster` names it. */
async function open(call: Call, context: CliContext): Promise<Cluster> {
  const { globals, library } = context;
  const isDown = globals.cluster !== undefined && !(await library.clusterNames()).includes(globals.cluster);
  const around = isDown ? { ...context, globals: { ...globals, cluster: undefined } } : context;
  const { target } = await resolveTargetAt(around, call.text("--cluster-file"), false);
  const cluster = await library.openDescribed({ target, sets: [] }, notesTo(context));
  if ((globals.cluster ?? cluster.name) === cluster.name) return cluster;
  await cluster[Symbol.asyncDispose]();
  throw new BeltError("usage.no-cluster", `the cluster file is that of ${cluster.name}, not of ${globals.cluster}`, {
    hint: `Name the file of ${globals.cluster} with --cluster-file.`,
  });
}

function diskJson({ id, machine, name, clusterId, provider, region, sizeGiB, ...disk }: ListedDisk) {
  const { zone = null, attachedTo = null, mount = null, price = null } = disk;
  return { id, machine, name, clusterId, provider, region, zone, sizeGiB, attachedTo, mount, price };
}
