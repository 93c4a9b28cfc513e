import { type NamedStore, placeOf, storeNamed } from "../../../api/backup-store.ts";
import type { Cluster } from "../../../api/types.ts";
import type { BackupProof } from "../../../ops/backup/prove-backup.ts";
import type { BackupReaders } from "../../../ops/backup/take-backup.ts";
import { countsText } from "../../../swarm/inventory.ts";
import { BeltError } from "../../../util/errors.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";
import { passphraseFile, readPassphrase } from "../../prompts/passphrase.ts";
import { confirm } from "../../prompts/prompt.ts";

/** Backs up a cluster. */
export const backup: CliCommand = {
  usage: "",
  details:
    "Writes one encrypted file with everything that is needed if all managers are lost: the state of the swarm with its services, secrets and configs, the cluster file, and all keys. The state is copied from a manager that is not the leader, whose engine is paused for about a second; containers keep running. If the swarm has only one manager, belt asks first. A throwaway engine on that machine then loads the copy; if it does not find what the leader holds, another manager is tried. Data in volumes is not included.",
  options: [
    {
      flags: "--to <place>",
      summary:
        "A folder, s3://bucket/folder, or a file that ends with .age (default: backup.to in the file, else here)",
    },
    {
      flags: "--recipient <age1...>",
      summary: "Encrypt for this age recipient instead of with a passphrase (repeatable)",
      repeatable: true,
      excludes: ["--passphrase-file"],
    },
    passphraseFile,
    {
      flags: "--skip-proof",
      summary: "Store the copy without loading it in an engine, as on a disk that is nearly full",
    },
    { flags: "--force", summary: "Overwrite an existing file" },
  ],
  examples: [
    ["belt backup", "A file with the date in its name; asks for the passphrase"],
    ["belt backup --to /srv/backups --yes", "Into a folder; unattended with BELT_PASSPHRASE set"],
    ["belt backup ls", "List the backups; also: belt backup verify, prune, timer"],
  ],
  json: "document",
  changes: () => true,
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const to = call.text("--to");
    const target = to === undefined ? placeOf(cluster, context.io) : storeNamed(to, context.io);
    if (!call.flag("--force")) await refuseExisting(target, context.signal);
    const readers = await readersFor(context, call, cluster);
    const { view, report } = await cluster.backups.source(context.signal);
    if (report.verdict === "ask" && !(await agreeToPause(context, view.name, report.reasons)))
      return exitCodes.declined;
    const options = { place: target.place, name: target.file, readers, acceptPause: report.verdict === "ask" };
    const taken = await cluster.backups.take({ ...options, skipProof: call.flag("--skip-proof") }, context.signal);
    for (const { what, fix } of taken.skipped ?? []) say(context, `Warning: ${what}. ${fix}`);
    if (context.globals.json) printJson(context, { cluster: cluster.name, ...taken });
    else
      printText(
        context,
        `Backed up ${cluster.name} from ${taken.machine} to ${taken.path} (${bytesText(taken.size)})\n${taken.proof ? proofText(taken.proof) : ""}`,
      );
    return exitCodes.done;
  },
};

/** What an engine found in a backup, as a line. */
export function proofText({ machine, counts, durationMs, lacks }: BackupProof): string {
  const but = lacks === undefined ? "" : `; it lacks ${lacks}, which was made last`;
  return `An engine on ${machine} opened it in ${(durationMs / 1000).toFixed(1)} s: ${countsText(counts)}${but}\n`;
}

async function refuseExisting({ place, file }: NamedStore, signal: AbortSignal): Promise<void> {
  if (file === undefined || !(await place.list(signal)).some(({ name }) => name === file)) return;
  throw new BeltError("usage.invalid", `${place.name}/${file} already exists`, {
    hint: "Give a folder, in which each backup gets its own name, or --force.",
  });
}

async function readersFor(context: CliContext, call: Call, { spec }: Cluster): Promise<BackupReaders> {
  const given = call.list("--recipient");
  const isTyped = call.text("--passphrase-file") !== undefined;
  const recipients = given.length > 0 || isTyped ? given : (spec.backup?.recipients ?? []);
  return recipients.length > 0 ? { recipients } : { passphrase: await readPassphrase(context, call, true) };
}

async function agreeToPause(context: CliContext, name: string, reasons: readonly string[]): Promise<boolean> {
  for (const reason of reasons) say(context, reason);
  const text = `Pause the engine of ${name} for about a second?`;
  return await confirm(context, { text, what: `pausing the engine of ${name}` });
}
