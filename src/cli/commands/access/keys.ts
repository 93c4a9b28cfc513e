import { BeltError } from "../../../util/errors.ts";
import { findingLine } from "../../../util/finding.ts";
import { dryRun } from "../../arguments/options.ts";
import { ageText } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { evaluate, type Shell, shellLines, shellOf, shellOption } from "../../docker/shell-env.ts";
import { endIfDryRun, wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { forCluster } from "../../for-cluster.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, printTable, printText, say } from "../../output.ts";
import { passphraseFile, readPassphrase } from "../../prompts/passphrase.ts";
import { hasDockerContext } from "../remote/endpoint.ts";

/** Lists the cluster's keys with their ages. */
export const keys: CliCommand = {
  usage: "",
  details:
    "No key is printed. Docker does not tell when the join tokens or the unlock key were replaced without belt, so they may be younger than shown.",
  examples: [["belt keys", "All five keys, and rotations that are not finished"]],
  seeAlso: [["belt rotate", "To replace them"]],
  json: "document",
  run: async (_call, context) => {
    await using cluster = await openCluster(context);
    const { keys, findings } = await cluster.rotation.status(context.signal);
    if (context.globals.json) return printJson(context, { cluster: cluster.name, keys, findings });
    const rows = keys.map(({ key, state, since, isUpperBound, expires, rotated }) => {
      const age = since && `${isUpperBound ? "up to " : ""}${ageText(context.io.clock.now() - Date.parse(since))}`;
      const last = rotated ? `${rotated.at.slice(0, 10)} by ${rotated.by}` : state === "absent" ? "" : "none by belt";
      return [key, state === "absent" ? "not in use" : (age ?? "unknown"), expires?.slice(0, 10) ?? "", last];
    });
    printTable(context, ["KEY", "AGE", "EXPIRES", "LAST ROTATION"], rows);
    for (const one of findings) say(context, forCluster(findingLine(one), context.globals.cluster));
  },
};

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
    wouldDo(context, `encrypt the keys of ${cluster.name}${isNew ? "" : " that are not encrypted yet"}`);
    if (!isNew) endIfDryRun(context); // the rest needs the passphrase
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
    endIfDryRun(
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
