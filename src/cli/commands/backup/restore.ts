import path from "node:path";
import type { Cluster } from "../../../api/types.ts";
import { openBackup } from "../../../ops/backup/open-backup.ts";
import { belt } from "../../../util/finding.ts";
import { removePath } from "../../../util/fs/files.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { compressNames, parseRanges } from "../../../util/ranges/ranges.ts";
import { decodeText } from "../../../util/text/decode.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import type { Announcement } from "../../announcement.ts";
import { allowBadEngine, dryRun, setValue } from "../../arguments/options.ts";
import { firstArgument } from "../../arguments/values.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { forCluster } from "../../for-cluster.ts";
import { notesTo, quiet } from "../../open-cluster.ts";
import { say } from "../../output.ts";
import { type Performed, perform } from "../../perform.ts";
import { passphraseFile } from "../../prompts/passphrase.ts";
import { confirm } from "../../prompts/prompt.ts";
import { backupKey, fileToOpen, identityFile } from "./backup.ts";
import { watchingOf, watchingOptions } from "./recover.ts";

/** Restores a cluster from a backup. */
export const restore: CliCommand = {
  usage: "<backup>",
  details:
    "For a cluster that has lost all its managers; belt refuses while a manager is alive. It creates the missing machines and starts the swarm from the backup, with its services, secrets, configs, networks, and nodes with their ids and labels. Workers that still run reconnect to the new managers, even at other addresses, and keep their containers. The cluster's .belt folder is not needed.\n\nChanges to the swarm since the backup are lost, and data in volumes has its own command, belt volume restore: stacks whose backed-up data is missing stay stopped until then. With --as, you can test a backup on new machines beside the running cluster; its other services start there too.",
  options: [
    dryRun,
    { flags: "--as <name>", summary: "Restore a copy under another name, with machines of its own" },
    {
      flags: "--onto <file>",
      summary: "Restore a copy onto the machines of this cluster file, which may name another provider",
      excludes: ["--as"],
    },
    {
      flags: "--lost <range>",
      summary: "Continue without these managers, which must stay switched off (repeatable)",
      repeatable: true,
    },
    setValue,
    passphraseFile,
    identityFile,
    ...watchingOptions,
    allowBadEngine,
  ],
  examples: [
    ["belt restore shop-20261217T060000Z.age", "The cluster shop, from this backup"],
    ["belt restore /srv/backups", "From the newest backup in a folder"],
    ["belt restore /srv/backups --lost mg1", "Without a manager that is dead, but cannot be removed"],
    ["belt restore /srv/backups --set OPERATORS=203.0.113.7/32", "With another value than the backup has"],
    ["belt restore /srv/backups --as drill", "A copy to try the backup; remove it with: belt down drill"],
    ["belt restore /srv/backups --onto moved.yml", "A copy on other machines, such as hosts of your own"],
  ],
  seeAlso: [["belt recover", "If at least one manager still has its disk"]],
  json: "lines",
  run: async (call, context) => {
    const lost = parseRanges(call.list("--lost"));
    const { place, file } = await fileToOpen(context, firstArgument(call));
    const sealed = await place.read(file, context.signal);
    const backup = await openBackup(sealed, await backupKey(context, call, sealed));
    const copy = await copyFor(context, call);
    const name = copy.as ?? backup.name;
    const typed = call.list("--set");
    // Another file has just been read whole, and has nothing to do with the backup's values.
    const { sets, plainSets } = copy.target
      ? { sets: typed, plainSets: [] }
      : await context.library.checkRestore({ backup, as: copy.as, sets: typed });
    say(context, `${file}: cluster ${backup.name}, copied from ${backup.swarm.machine} at ${backup.swarm.at}`);
    const question = { text: `Restore it as ${name}?`, what: `restoring ${name}` };
    if (!(await confirm(context, question))) return exitCodes.declined;
    const isHere = (await context.library.clusterNames()).includes(name);
    const { target = { kind: "cluster", name } as const } = copy;
    const without = lost.length > 0 ? ["--lost", compressNames(lost)] : [];
    const values = plainSets.flatMap((set) => ["--set", set]);
    const again = quoteCommand(["belt", "restore", `${place.name}/${file}`, ...copy.flags, ...without, ...values]);
    const would = `create the missing machines of cluster ${name}, and start its swarm from this backup`;
    wouldDo(context, would);
    if (context.globals.dryRun && !isHere)
      say(context, `There is no cluster ${name} in this folder yet, so its machines were not checked.`);
    const isNewCopy = copy.as !== undefined && !isHere;
    await context.library.clusterOfBackup({ backup, ...copy });
    const work = async (cluster: Cluster, intro: Announcement): Promise<Performed> => {
      const options = {
        ...watchingOf(call, context, intro.emit),
        allowBadEngine: call.flag("--allow-bad-engine"),
        again,
        lost,
      };
      const {
        failing = [],
        gone = [],
        waiting,
        ...outcome
      } = await cluster.backups.restore(backup, options, context.signal);
      const but = failing.length > 0 ? `, but the tasks of ${failing.join(", ")} keep failing` : "";
      const done = `Cluster ${name} is restored${but}`;
      const waits = waiting && [
        `Stopped until their data is restored: ${waiting.services.join(", ")}`,
        `To start a service and its stack without the data: ${belt("service restart SERVICE --allow-data-loss")}`,
      ];
      const more = [...gone, ...(waits ?? [])].map((line) => visibleLine(forCluster(line, name)));
      const next = `${waiting?.command ?? "belt status"} --cluster ${name}`;
      return { outcome, done, unchanged: done, detailed: true, more, next };
    };
    let code: number | undefined;
    try {
      code = await perform(context, work, { target, sets, unset: [] });
      return code;
    } finally {
      // It stays if that fails: the restore's own error matters more.
      if (isNewCopy && code !== exitCodes.done) await dropIfEmpty(context, name).catch(() => {});
    }
  },
};

/** Forgets a copy that this command has made, unless it has machines by now. */
async function dropIfEmpty({ library, signal }: CliContext, name: string): Promise<void> {
  await using cluster = await library.open(name, quiet);
  const { failures } = await cluster.down({ shown: new Map(), forget: true }, signal); // refused if there is a machine
  if (failures.length === 0) await removePath(cluster.folder);
}

/** A copy of the cluster in a backup, with machines of its own. */
interface Copy {
  /** Its name; absent to restore the cluster itself. */
  readonly as?: string;
  /** Its cluster file, if it is not that of the backup. */
  readonly target?: { readonly kind: "file"; readonly path: string };
  readonly clusterFile?: string | undefined;
  /** The options that ask for it. */
  readonly flags: readonly string[];
}

/** @throws BeltError `spec.invalid` */
async function copyFor(context: CliContext, call: Call): Promise<Copy> {
  const [as, file] = [call.text("--as"), call.text("--onto")];
  if (file === undefined) return as === undefined ? { flags: [] } : { as, flags: ["--as", as] };
  const target = { kind: "file", path: path.resolve(context.io.cwd, file) } as const;
  await using cluster = await context.library.openDescribed(
    { target, sets: call.list("--set"), unset: [] },
    notesTo(context),
  );
  const clusterFile = await context.io.host.readText(target.path, decodeText);
  return { as: cluster.name, target, clusterFile, flags: ["--onto", file] };
}
