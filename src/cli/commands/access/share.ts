import { BeltError } from "../../../util/errors.ts";
import { decodeText } from "../../../util/text/decode.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { dryRun } from "../../arguments/options.ts";
import { firstArgument } from "../../arguments/values.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { endIfDryRun, wouldDo } from "../../dry-run.ts";
import { notesTo, openCluster } from "../../open-cluster.ts";
import { printText, say } from "../../output.ts";
import { passphraseFile, readPassphrase } from "../../prompts/passphrase.ts";
import { backupKey, fileToOpen, identityFile } from "../backup/backup.ts";

/** @throws BeltError `usage.invalid` if the file exists, unless `--overwrite` was given. */
export async function refuseOverwriting({ io }: CliContext, call: Call, file: string): Promise<void> {
  if (call.flag("--overwrite") || !(await io.host.exists(file))) return;
  throw new BeltError("usage.invalid", `${file} already exists`, {
    reason: "exists",
    hint: "Use another name, or add --overwrite.",
  });
}

/** Exports a cluster to one encrypted file. */
export const exportCommand: CliCommand = {
  usage: "<file>",
  details:
    "Contains the cluster file with its values and the files that it copies, its SSH key, a client certificate, its known hosts, and which machines and swarm belong to it, encrypted with a passphrase in the age format. Cloud credentials are not included: whoever imports the file uses their own. Without the certificate authority's key, the cluster can be managed but no machines can be created; for a backup, use --with-ca. To give someone their own key with an expiry date, see belt access add. Use - for standard output.",
  options: [
    dryRun,
    { flags: "--with-ca", summary: "Include the certificate authority's key, which is needed to create machines" },
    passphraseFile,
    { flags: "--overwrite", alias: "--force", summary: "Overwrite an existing file" },
  ],
  examples: [
    ["belt export shop.age", "For a colleague; asks for a passphrase"],
    ["belt export --with-ca backup.age", "Everything, as a backup or to hand over"],
    ["belt export --cluster shop - | ssh backup 'cat > shop.age'", "Another cluster, to another host"],
  ],
  json: "none",
  run: async (call, context) => {
    const file = firstArgument(call);
    if (file !== "-") await refuseOverwriting(context, call, file);
    await using cluster = await openCluster(context, notesTo(context));
    wouldDo(context, `export cluster ${cluster.name} to ${file === "-" ? "standard output" : file}`);
    const sealed = await cluster.export(await readPassphrase(context, call, true), {
      withAuthority: call.flag("--with-ca"),
    });
    endIfDryRun(context);
    if (file === "-") context.io.stdout.write(sealed);
    else await context.io.host.writeFile(file, sealed, 0o600);
    say(
      context,
      `Exported cluster ${cluster.name} to ${file === "-" ? "standard output" : file}. To use it elsewhere: belt import FILE`,
    );
    if (!call.flag("--with-ca"))
      say(
        context,
        "The copy lacks the certificate authority's key: it cannot create machines or issue certificates, so it is not a full backup. To include the key: --with-ca",
      );
  },
};

/** Imports an exported cluster. */
export const importCommand: CliCommand = {
  usage: "<file>",
  details:
    "Takes an export, a backup, or the newest backup in a folder or in s3://bucket/folder. The cluster works here at once, with the same machines, swarm and keys. Creating machines needs an export that includes the certificate authority's key (--with-ca). Cloud credentials are read from this environment. While the original folder is still used, the lock in the swarm lets only one of the two change the cluster at a time.\n\nIf the cluster is here already and the file has keys from a later belt rotate, only the keys are imported.",
  options: [
    dryRun,
    passphraseFile,
    identityFile,
    {
      flags: "--key <file>",
      summary: "Your private SSH key, if access was given to its public key; the file is not copied",
    },
  ],
  examples: [
    ["belt import shop.age", "Into the nearest .belt, or a new one here"],
    ["belt import shop-anna.age --key ~/.ssh/id_ed25519", "Access for your own SSH key"],
    ["belt import /srv/backups --identity key.txt", "From the newest backup, encrypted for a recipient"],
  ],
  json: "none",
  changes: () => true,
  run: async (call, context) => {
    const sealed = await readSource(context, firstArgument(call));
    const key = await backupKey(context, call, sealed);
    const passphrase = "passphrase" in key ? key.passphrase : key;
    if (context.globals.dryRun) {
      const name = await context.library.checkImport(sealed, passphrase, call.text("--key"));
      wouldDo(context, `import cluster ${name} into ${await context.library.home()}`);
    }
    const {
      name,
      file: own,
      needs = [],
      isRenewal,
    } = await context.library.importCluster(sealed, passphrase, call.text("--key"));
    endIfDryRun(context);
    for (const need of needs) say(context, need);
    const done = isRenewal ? `Cluster ${name} has its new keys now` : `Imported cluster ${name}; its file is ${own}`;
    printText(context, `${done}\nNext: belt status --cluster ${name}\n`);
  },
};

/** An export may have any name and encoding, or be a pipe. All else is found as `belt restore` finds it. */
async function readSource(context: CliContext, source: string): Promise<string> {
  const { host } = context.io;
  if (!source.startsWith("s3://")) {
    const text = await host.readText(source, decodeText).catch((error: unknown) => {
      if (!source.endsWith(".age")) throw error; // a backup may be larger than other files
    });
    if (text !== undefined) return text;
    if (!(await host.exists(source)))
      throw new BeltError("usage.invalid", `there is no file ${source}`, {
        reason: "missing-file",
        hint: "Create one with: belt export FILE",
      });
  }
  const { place, file } = await fileToOpen(context, source);
  if (!source.endsWith(file)) say(context, `The newest backup in ${place.name} is ${visibleLine(file)}`);
  return await place.read(file, context.signal);
}
