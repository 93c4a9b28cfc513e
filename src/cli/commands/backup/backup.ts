import { type NamedStore, storeNamed, storeOf } from "../../../api/backup-store.ts";
import type { Cluster } from "../../../api/types.ts";
import type { Backups } from "../../../ops/backup/backups.ts";
import { type BackupKey, openBackup } from "../../../ops/backup/open-backup.ts";
import type { BackupProof } from "../../../ops/backup/prove-backup.ts";
import { backupsIn, type StoredBackup } from "../../../ops/backup/store.ts";
import type { BackupReaders } from "../../../ops/backup/take-backup.ts";
import type { Backup } from "../../../state/bundle.ts";
import { requirePassphraseOpens } from "../../../state/seal.ts";
import { countsText } from "../../../swarm/inventory.ts";
import { BeltError, isBeltError, messageOf } from "../../../util/errors.ts";
import { parseKeep, superfluous } from "../../../util/retention.ts";
import { Secret } from "../../../util/secret.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { decodeText } from "../../../util/text/decode.ts";
import { dryRun, setValue } from "../../arguments/options.ts";
import { count } from "../../arguments/units.ts";
import type { Call, CliCommand, OptionSpec } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { endIfDryRun, wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { notesTo, openCluster, quiet } from "../../open-cluster.ts";
import { printJson, printTable, printText, say } from "../../output.ts";
import { passphraseFile, readPassphrase } from "../../prompts/passphrase.ts";
import { confirm } from "../../prompts/prompt.ts";

/** Backs up a cluster. */
export const backup: CliCommand = {
  usage: "",
  details:
    "Writes one encrypted file with everything that you need if all managers are lost: the swarm's services, secrets and configs, the cluster file with its values, files and credentials, and all keys. Data in volumes is not included.\n\nThe state is copied from a manager other than the leader, whose engine pauses for about a second; containers keep running. If the swarm has only one manager, belt asks first. A temporary engine on that machine then loads the copy to verify it. If the copy does not match the leader's state, belt tries another manager.",
  options: [
    dryRun,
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
      summary: "Do not verify the copy in a temporary engine, for example if the disk is nearly full",
    },
    { flags: "--overwrite", alias: "--force", summary: "Overwrite an existing file" },
  ],
  examples: [
    ["belt backup", "A file with the date in its name; asks for the passphrase"],
    ["belt backup --to /srv/backups --yes", "Into a folder; unattended with BELT_PASSPHRASE set"],
    ["belt backup ls", "List the backups"],
  ],
  json: "document",
  changes: () => true,
  run: async (call, context) => {
    await using cluster = await openCluster(context, notesTo(context));
    const to = call.text("--to");
    const target = to === undefined ? storeOf(cluster, context.io) : storeNamed(to, context.io);
    if (!call.flag("--overwrite")) await refuseExisting(target, context.signal);
    const where = target.file === undefined ? target.place.name : `${target.place.name}/${target.file}`;
    wouldDo(context, `back up ${cluster.name} to ${where}`);
    if (context.globals.dryRun) await warnIfUnreadable(context, target);
    const readers = await readersFor(context, call, cluster);
    const { view, report } = await cluster.backups.source(context.signal);
    if (report.verdict === "ask" && !(await agreeToPause(context, view.name, report.reasons)))
      return exitCodes.declined;
    if (context.globals.dryRun && report.verdict !== "refused")
      say(context, `The swarm's state is copied from ${view.name}, whose engine pauses for about a second.`);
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
function proofText({ machine, counts, durationMs, lacks }: BackupProof): string {
  const but = lacks === undefined ? "" : `; it lacks ${lacks}, which was made last`;
  return `An engine on ${machine} opened it in ${(durationMs / 1000).toFixed(1)} s: ${countsText(counts)}${but}\n`;
}

async function refuseExisting({ place, file }: NamedStore, signal: AbortSignal): Promise<void> {
  if (file === undefined || !(await place.list(signal)).some(({ name }) => name === file)) return;
  throw new BeltError("usage.invalid", `${place.name}/${file} already exists`, {
    reason: "exists",
    hint: "Give a folder instead, where each backup gets its own name, or add --overwrite.",
  });
}

/** No refusal: credentials may be allowed to write, but not to list. */
async function warnIfUnreadable(context: CliContext, { place }: NamedStore): Promise<void> {
  await place.list(context.signal).catch((error: unknown) => {
    context.signal.throwIfAborted();
    say(context, `Warning: the backup may fail, since its store cannot be read: ${messageOf(error)}`);
  });
}

async function readersFor(context: CliContext, call: Call, { spec }: Cluster): Promise<BackupReaders> {
  const supplied = call.list("--recipient");
  const isTyped = call.text("--passphrase-file") !== undefined;
  const recipients = supplied.length > 0 || isTyped ? supplied : (spec.backup?.recipients ?? []);
  return recipients.length > 0 ? { recipients } : { passphrase: await readPassphrase(context, call, true) };
}

async function agreeToPause(context: CliContext, name: string, reasons: readonly string[]): Promise<boolean> {
  for (const reason of reasons) say(context, reason);
  const text = `Pause the engine of ${name} for about a second?`;
  return await confirm(context, { text, what: `pausing the engine of ${name}` });
}

/** The option with what opens backups that were encrypted for recipients. */
export const identityFile: OptionSpec = {
  flags: "--identity <file>",
  summary: "The age identity file of a recipient, if the backup has no passphrase",
  excludes: ["--passphrase-file"],
};

/** Lists backups. */
export const backupLs: CliCommand = {
  usage: "[place]",
  details: "If a folder is named, the backups of all clusters in it are listed.",
  examples: [
    ["belt backup ls", "The backups of this cluster, the newest first"],
    ["belt backup ls /srv/backups", "Works without the cluster's .belt folder"],
  ],
  json: "document",
  run: async (call, context) => {
    const { store, backups } = await find(context, call.args[0]);
    const place = store.name;
    const rows = backups.map((one) => [one.cluster, time(one), bytesText(one.size), one.name]);
    if (context.globals.json)
      printJson(context, { place, backups: backups.map((one) => ({ ...one, at: new Date(one.at).toISOString() })) });
    else if (rows.length > 0) printTable(context, ["CLUSTER", "MADE (UTC)", "SIZE", "FILE"], rows);
    else printText(context, `There are no backups in ${place}.\n`);
  },
};

/** Opens a backup and checks it. */
export const backupVerify: CliCommand = {
  usage: "[file]",
  details:
    "Checks the named file, or the cluster's newest backup. It runs the checks of belt restore, and lists what a restore on another host would need besides the backup. If a manager of the cluster answers, a temporary engine there loads the swarm's state and counts its contents. Otherwise only the file is checked, and belt says so.",
  options: [passphraseFile, identityFile, setValue],
  examples: [
    ["belt backup verify", "The newest backup of this cluster"],
    ["belt backup verify shop-20261217T060000Z.age", "Any backup, also without the cluster's .belt folder"],
  ],
  json: "document",
  run: async (call, context) => {
    const { place, file } = await fileToOpen(context, call.args[0]);
    const sealed = await place.read(file, context.signal);
    const backup = await openBackup(sealed, await backupKey(context, call, sealed));
    const { needs } = await context.library.checkRestore({ backup, sets: call.list("--set") });
    const { name, swarm, made } = backup;
    const { at, machine, engineVersion } = swarm;
    const proof = await prove(context, backup);
    const isTried = "counts" in proof;
    if (context.globals.json) {
      const checked = isTried ? { checked: "engine", proof } : { checked: "file", ...proof };
      printJson(context, { file, cluster: name, at, machine, engineVersion, machines: made, needs, ...checked });
    } else {
      const more = isTried
        ? proofText(proof)
        : `Only the file was checked; no engine has opened it: ${proof.untried}\n`;
      printText(
        context,
        `${file} is intact: cluster ${name} with ${count(made.length, "machine")}, copied from ${machine} (engine ${engineVersion}) at ${at}\n${more}`,
      );
      for (const need of needs) say(context, need);
    }
  },
};

/** Tries a backup on the machines of its own cluster, if that is here. @throws BeltError `swarm.damaged` */
async function prove(context: CliContext, backup: Backup): ReturnType<Backups["prove"]> {
  try {
    await using cluster = await context.library.open(backup.name, quiet);
    return await cluster.backups.prove(backup, context.signal);
  } catch (error) {
    if (context.signal.aborted || isBeltError(error, "swarm.damaged")) throw error;
    return { untried: messageOf(error) };
  }
}

/** Removes old backups. */
export const backupPrune: CliCommand = {
  usage: "[place]",
  details:
    "Keeps the newest backup of each hour (h), day (d) or week (w), for as many of them as you say, and always the newest of all. Hours, days and weeks without a backup do not count. Without --keep, all backups of the last 24 hours stay too.",
  options: [dryRun, { flags: "--keep <rules>", summary: "Such as 7d,4w (default: backup.keep in the cluster file)" }],
  examples: [["belt backup prune --keep 7d,4w", "One a day for seven days, and one a week for four weeks"]],
  json: "document",
  changes: () => true,
  run: async (call, context) => {
    const found = await find(context, call.args[0]);
    const rules = parseKeep(call.text("--keep") ?? found.keep ?? "");
    const clusters = Map.groupBy(found.backups, ({ cluster }) => cluster);
    const nowMs = call.text("--keep") === undefined ? context.io.clock.now() : undefined;
    const going = [...clusters.values()].flatMap((backups) => superfluous(backups, rules, nowMs));
    const text = `Remove ${count(going.length, "backup")} of ${found.backups.length}?`;
    if (!context.globals.json) printText(context, going.map(({ name }) => `${name}\n`).join(""));
    else if (context.globals.dryRun) for (const { name } of going) say(context, name);
    endIfDryRun(context, `remove ${count(going.length, "backup")} of ${found.backups.length}`);
    const what = { text, what: `removing ${count(going.length, "backup")}` };
    if (going.length > 0 && !(await confirm(context, what))) return exitCodes.declined;
    for (const { name } of going) await found.store.remove(name, context.signal);
    if (context.globals.json) printJson(context, { place: found.store.name, removed: going.map(({ name }) => name) });
    else printText(context, `Removed ${count(going.length, "backup")}, kept ${found.backups.length - going.length}.\n`);
    return exitCodes.done;
  },
};

/** What opens a backup. @throws BeltError `usage.invalid` for a file without an identity. */
export async function backupKey(context: CliContext, call: Call, sealed: string): Promise<BackupKey> {
  const file = call.text("--identity");
  if (file === undefined) {
    requirePassphraseOpens(sealed);
    return { passphrase: await readPassphrase(context, call, false) };
  }
  const text = (await context.io.host.readText(file, decodeText)) ?? "";
  const identity = /^AGE-SECRET-KEY-[0-9A-Z-]+$/m.exec(text)?.[0];
  if (identity !== undefined) return { identity: new Secret(identity) };
  throw new BeltError("usage.invalid", `${file} has no age identity`, {
    reason: "bad-file",
    hint: "Give the file that age-keygen wrote, with a line that begins with AGE-SECRET-KEY.",
  });
}

/** The named backup, or the newest in a place. @throws BeltError `usage.invalid` if there is none. */
export async function fileToOpen(
  context: CliContext,
  arg: string | undefined,
): Promise<Required<NamedStore> & { readonly file: string }> {
  if (arg !== undefined) {
    const { place, file } = storeNamed(arg, context.io);
    if (file !== undefined) return { place, file };
  }
  const { store, backups } = await find(context, arg);
  const [newest] = backups;
  if (newest) return { place: store, file: newest.name };
  throw new BeltError("usage.invalid", `there are no backups in ${store.name}`, {
    reason: "not-found",
    hint: "Make one: belt backup",
  });
}

interface Found {
  readonly store: NamedStore["place"];
  readonly keep?: string | undefined;
  readonly backups: readonly StoredBackup[];
}

/** The backups in a place, or those of the cluster where its file keeps them. */
async function find(context: CliContext, arg: string | undefined): Promise<Found> {
  const { io, signal } = context;
  await using cluster = arg === undefined ? await openCluster(context) : undefined;
  const { place: store } = cluster ? storeOf(cluster, io) : storeNamed(arg ?? "", io);
  return { store, backups: await backupsIn(store, cluster?.name, signal), keep: cluster?.spec.backup?.keep };
}

function time({ at }: StoredBackup): string {
  return new Date(at).toISOString().slice(0, 16).replace("T", " ");
}
