import { createHash } from "node:crypto";
import { parsePublicKey, publicKeyLine } from "../../ssh/public-key.ts";
import { BeltError } from "../../util/errors.ts";
import type { ProviderSpec } from "../provider.ts";

/** A public key as clouds store it. */
export interface StoredKey {
  /** The MD5 of the blob, in pairs of digits: what `ssh-keygen -E md5 -l` prints. */
  readonly fingerprint: string;
  readonly line: string;
}

/** Public keys by their fingerprints, each once. @throws BeltError `usage.invalid` for one that is not valid. */
export function storedKeys(lines: readonly string[]): readonly StoredKey[] {
  const keys = lines.map(storedKey);
  return [...new Map(keys.map((key) => [key.fingerprint, key])).values()];
}

/** @throws BeltError `usage.invalid` for a public key that is not valid. */
export function storedKey(line: string): StoredKey {
  const key = parsePublicKey(line);
  if (!key)
    throw new BeltError("usage.invalid", "an authorized public key is not valid", {
      reason: "bad-file",
      hint: "Check the files in ssh.authorizedKeys: each line must have a type, the key, and a comment.",
    });
  const digest = createHash("md5").update(key.blob).digest("hex");
  return { fingerprint: digest.replace(/(..)(?!$)/g, "$1:"), line: publicKeyLine(key) };
}

/** Those of a cloud's keys that a rotation has replaced. */
export function replacedAmong<Key extends Pick<StoredKey, "fingerprint">>(
  keys: readonly Key[],
  { replacedKeys = [] }: Pick<ProviderSpec, "replacedKeys">,
): readonly Key[] {
  const replaced = new Set(storedKeys(replacedKeys).map(({ fingerprint }) => fingerprint));
  return keys.filter(({ fingerprint }) => replaced.has(fingerprint));
}
