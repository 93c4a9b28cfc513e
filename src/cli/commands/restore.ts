import path from "node:path";
import { openBackup } from "../../cluster/operations/backup/open-backup.ts";
import { quoteCommand } from "../../util/shell.ts";
import type { CliContext } from "../context.ts";
import { exitCodes } from "../exit-code.ts";
import { allowBadEngine } from "../leniency.ts";
import { notesTo } from "../open-cluster.ts";
import { say } from "../output.ts";
import { passphraseFile } from "../passphrase.ts";
import { perform } from "../perform.ts";
import { confirm } from "../prompt.ts";
import type { Call, Verb } from "../verb.ts";
import { watchingOf, watchingOptions } from "../watching.ts";
import { firstWord } from "../words.ts";
import { backupKey, fileToOpen, identityFile } from "./backups.ts";

/** Restores a cluster from a backup. */
export const restore: Verb = {
  usage: "<backup>",
  details:
    "For a cluster that has lost all its managers; nothing is done while one is alive. Creates the machines that are missing and starts the swarm with everything that the backup has: services, secrets, configs, networks, and nodes with their ids and labels. Workers that still run find the new managers, also at other addresses, and keep their containers. Works without the cluster's .belt folder. Changes to the swarm since the backup are lost, and data in volumes is not restored. With --as, the backup is tried on new machines beside the living cluster; its services start there, too.",
  options: [
    { flags: "--as <name>", summary: "Restore a copy under another name, with machines of its own" },
    {
      flags: "--onto <file>",
      summary: "Restore a copy onto the machines of this cluster file, which may name another provider",
      excludes: ["--as"],
    },
    passphraseFile,
    identityFile,
    ...watchingOptions,
    allowBadEngine,
  ],
  examples: [
    ["belt restore shop-20261217T060000Z.age", "The cluster shop, from this backup"],
    ["belt restore /srv/backups", "From the newest backup in a folder"],
    ["belt restore /srv/backups --as drill", "A copy to try the backup; remove it with: belt down drill"],
    ["belt restore /srv/backups --onto moved.yml", "A copy on other machines, such as hosts of your own"],
  ],
  json: "lines",
  run: async (call, context) => {
    const { place, file } = await fileToOpen(context, firstWord(call));
    const backup = await openBackup(await place.read(file, context.signal), await backupKey(context, call));
    const copy = await copyFor(context, call);
    const name = copy.as ?? backup.name;
    say(context, `${file}: cluster ${backup.name}, copied from ${backup.swarm.machine} at ${backup.swarm.at}`);
    const question = { text: `Restore it as ${name}?`, what: `restoring ${name}`, flag: "--yes" };
    if (!(await confirm(context, question))) return exitCodes.declined;
    await context.library.clusterOfBackup({ backup, ...copy });
    const { target = { kind: "cluster", name } as const } = copy;
    return await perform(context, {
      run: async (emit) => {
        await using cluster = await context.library.openDescribed({ target, sets: [], unset: [] }, emit);
        const again = quoteCommand(["belt", "restore", `${place.name}/${file}`, ...copy.words]);
        const options = { ...watchingOf(call, context, emit), allowBadEngine: call.flag("--allow-bad-engine"), again };
        const outcome = await cluster.backups.restore(backup, options, context.signal);
        const done = `Cluster ${name} is restored`;
        return {
          outcome,
          words: { done, unchanged: done, detailed: true, next: `belt status --cluster ${name}` },
        };
      },
    });
  },
};

/** A copy of the cluster in a backup, with machines of its own. */
interface Copy {
  /** Its name; absent to restore the cluster itself. */
  readonly as?: string;
  /** Its cluster file, if it is not that of the backup. */
  readonly target?: { readonly kind: "file"; readonly path: string };
  readonly clusterFile?: string | undefined;
  /** The words that ask for it. */
  readonly words: readonly string[];
}

/** @throws BeltError `spec.invalid` */
async function copyFor(context: CliContext, call: Call): Promise<Copy> {
  const [as, file] = [call.text("--as"), call.text("--onto")];
  if (file === undefined) return as === undefined ? { words: [] } : { as, words: ["--as", as] };
  const target = { kind: "file", path: path.resolve(context.io.cwd, file) } as const;
  await using cluster = await context.library.openDescribed({ target, sets: [], unset: [] }, notesTo(context));
  const clusterFile = await context.io.host.readText(target.path);
  return { as: cluster.name, target, clusterFile, words: ["--onto", file] };
}
