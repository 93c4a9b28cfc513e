import { BeltError } from "../../../util/errors.ts";
import { dryRun } from "../../arguments/options.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { evaluate, type Shell, shellLines, shellOf, shellOption } from "../../docker/shell-env.ts";
import { endIfDryRun } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { printText, say } from "../../output.ts";
import { passphraseFile, readPassphrase } from "../../prompts/passphrase.ts";
import { hasDockerContext } from "../remote/endpoint.ts";

/** Encrypts the cluster's private keys on this disk. */
export const keysEncrypt: CliCommand = {
  usage: "",
  details:
    "Encrypts the cluster's SSH key and its certificate authority's key, in the age format. belt then asks for the passphrase when it needs them, or reads it from BELT_KEYS. Programs that read key files cannot use encrypted keys, so ssh-config, scp, inventory, env and context refuse to run; belt ssh and belt docker work as before. The unencrypted keys may still be recoverable from this disk and from copies.",
  options: [dryRun, passphraseFile],
  examples: [["belt keys encrypt", "Asks for the passphrase twice"]],
  json: "none",
  changes: () => true,
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const isNew = !(await cluster.keys.isLocked());
    await endIfDryRun(context, `encrypt the keys of ${cluster.name}${isNew ? "" : " that are not encrypted yet"}`);
    await cluster.keys.encrypt(await readPassphrase(context, call, isNew));
    say(context, `The keys of ${cluster.name} are encrypted. To unlock them in this shell: eval "$(belt keys unlock)"`);
    if (await hasDockerContext(context, cluster.name))
      say(
        context,
        `The docker context ${cluster.name} still has a key of its own. To remove it: belt context --remove`,
      );
  },
};

/** Decrypts the keys on this disk. */
export const keysDecrypt: CliCommand = {
  usage: "",
  options: [dryRun],
  examples: [["belt keys decrypt", "ssh and docker can read the key files again"]],
  json: "none",
  changes: () => true,
  run: async (_call, context) => {
    await using cluster = await openCluster(context);
    const wasLocked = await cluster.keys.isLocked();
    await endIfDryRun(
      context,
      wasLocked
        ? `decrypt the keys of ${cluster.name}`
        : `change nothing: the keys of ${cluster.name} are not encrypted`,
    );
    await cluster.keys.decrypt();
    say(context, `The keys of ${cluster.name} are ${wasLocked ? "no longer encrypted" : "not encrypted"}.`);
  },
};

/** Unlocks the keys for one shell. */
export const keysUnlock: CliCommand = {
  usage: "",
  details:
    "Prints the variable BELT_KEYS, which unlocks the keys without the passphrase in this shell, until it exits.",
  options: [shellOption],
  examples: [
    ['eval "$(belt keys unlock)"', "Asks for the passphrase once"],
    ["unset BELT_KEYS", "Lock the keys again"],
  ],
  json: "none",
  run: async (call, context) => {
    const shell = shellOf(call.text("--shell"), context.io.env);
    refuseTerminal(context, shell);
    await using cluster = await openCluster(context);
    if (!(await cluster.keys.isLocked())) {
      say(context, `The keys of ${cluster.name} are not encrypted.`);
      return exitCodes.done;
    }
    const value = (await cluster.keys.identity()).reveal();
    printText(context, shellLines(shell, [{ name: "BELT_KEYS", value }], unlock));
    return exitCodes.done;
  },
};

const unlock = "belt keys unlock";

/** The printed value gives access to every machine of the cluster. */
function refuseTerminal({ io }: CliContext, shell: Shell): void {
  if (!io.terminal.stdout) return;
  throw new BeltError(
    "usage.invalid",
    "belt keys unlock would print a secret on the terminal; pass its output to your shell instead",
    { hint: evaluate[shell](unlock) },
  );
}
