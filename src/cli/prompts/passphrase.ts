import { BeltError } from "../../util/errors.ts";
import { Secret } from "../../util/secret.ts";
import { readNamedFile } from "../arguments/values.ts";
import type { Call } from "../command.ts";
import type { CliContext } from "../context.ts";
import { canAsk } from "./prompt.ts";

/** The option that names a file with the passphrase. */
export const passphraseFile = {
  flags: "--passphrase-file <file>",
  summary: "Read the passphrase from this file (default: from BELT_PASSPHRASE, else belt asks)",
};

/** A shorter passphrase is too easy to guess. */
const leastLength = 10;

/**
 * The passphrase: from a file, from the environment, or typed without being shown; typed twice if it is new.
 *
 * @throws BeltError `usage.confirmation-needed` without a terminal, `usage.invalid` if it is too short or the two differ.
 */
export async function readPassphrase(context: CliContext, call: Call, isNew: boolean): Promise<Secret> {
  const file = call.text("--passphrase-file");
  const supplied = file === undefined ? context.io.env["BELT_PASSPHRASE"] : await fromFile(context, file);
  const passphrase = supplied ?? (await typed(context, isNew));
  if (isNew && passphrase.length < leastLength)
    throw new BeltError("usage.invalid", `the passphrase is too short: at least ${leastLength} characters`, {
      hint: "Several words are easy to remember and hard to guess.",
    });
  return new Secret(passphrase);
}

/**
 * The passphrase of a cluster's encrypted keys, typed without being shown.
 *
 * `undefined` without a terminal to ask on: the caller then throws `state.locked`.
 */
export async function passphraseOfKeys({ io, signal }: CliContext, cluster: string): Promise<Secret | undefined> {
  if (!io.terminal.stdin || !io.terminal.stderr) return undefined;
  return new Secret((await io.askHidden(`Passphrase for the keys of ${cluster}: `, signal)) ?? "");
}

async function fromFile(context: CliContext, file: string): Promise<string> {
  // Not decoded like other saved files: what was sealed with this file, its mark or random bytes included, must still open with it.
  const text = await readNamedFile(context, file, "Give a file that contains only the passphrase.", (bytes) =>
    bytes.toString(),
  );
  return text.replace(/\r?\n$/, "");
}

async function typed(context: CliContext, isNew: boolean): Promise<string> {
  if (isNew && context.globals.dryRun) return "a dry run stores nothing with this";
  if (!canAsk(context))
    throw new BeltError("usage.confirmation-needed", "a passphrase is needed, and there is no terminal to ask on", {
      hint: "Give it with --passphrase-file FILE or in BELT_PASSPHRASE.",
    });
  const first = (await context.io.askHidden("Passphrase: ", context.signal)) ?? "";
  if (!isNew) return first;
  const second = await context.io.askHidden("Again: ", context.signal);
  if (second === first) return first;
  throw new BeltError("usage.invalid", "the two passphrases differ", { hint: "Nothing was written; try again." });
}
