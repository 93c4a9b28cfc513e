import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import { type Backup, parseBundle } from "../../state/bundle.ts";
import { openWith } from "../../state/seal.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import type { Secret } from "../../util/secret.ts";

/** What opens a backup: its passphrase, or an age identity (`AGE-SECRET-KEY-1…`) that it was encrypted for. */
export type BackupKey = { readonly passphrase: Secret } | { readonly identity: Secret };

/** Files that every manager has in its state. */
const needed = ["swarm/certificates/swarm-node.key", "swarm/certificates/swarm-root-ca.crt", "swarm/raft/"];

/**
 * Decrypts a backup and checks that it is whole.
 *
 * @throws BeltError `usage.invalid` for a wrong key, a damaged file, and an export without the swarm's state; `state.newer`.
 */
export async function openBackup(sealed: string, key: BackupKey): Promise<Backup> {
  const opening = openWith("passphrase" in key ? key.passphrase : key, sealed);
  const { swarm, ...bundle } = await opening.then(parseBundle).catch((error: unknown) => {
    throw asBackup(error);
  });
  if (!swarm)
    throw new BeltError("usage.invalid", "this is an exported cluster without the state of its swarm, not a backup", {
      reason: "bad-file",
      hint: "Use it with belt import FILE. Backups are made with belt backup.",
    });
  const files = await promisify(gunzip)(Buffer.from(swarm.archive, "base64")).catch((cause: unknown) => {
    throw incomplete(cause);
  });
  if (needed.every((name) => files.includes(name))) return { ...bundle, swarm };
  throw incomplete(undefined);
}

/** The messages for exported clusters do not fit: whoever needs a backup may have no cluster left to export. */
function asBackup(error: unknown): unknown {
  if (isBeltError(error, "state.newer"))
    return new BeltError(error.code, "this backup was made by a newer version of beltkit", {
      hint: "Restore it with that version, or a newer one.",
    });
  if (!isBeltError(error, "usage.invalid") || !/export/.test(`${error.message} ${error.hint}`)) return error;
  return new BeltError(error.code, error.message.replace("an exported cluster", "a backup"), {
    hint: "Try the passphrase again, or an older backup: belt backup ls",
    cause: error,
  });
}

function incomplete(cause: unknown): BeltError {
  return new BeltError("usage.invalid", "the state of the swarm in this backup is incomplete", {
    reason: "bad-file",
    hint: "Use another backup: belt backup ls",
    cause,
  });
}
