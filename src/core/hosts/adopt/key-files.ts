import { wordsIn } from "./host-names.ts";

/** A document without the key files that it names beside its hosts, and these files. */
export interface Parted {
  readonly rest: object;
  readonly keyFiles: readonly string[];
}

/**
 * Takes out the files of SSH keys that a document names at its top, as outputs of Terraform do: `ssh_key_file_path`. A name such as
 * `swarm.pem` would pass for a host.
 */
export function withoutKeyFiles(document: object): Parted {
  if (Array.isArray(document)) return { rest: document, keyFiles: [] };
  const entries = Object.entries(document);
  const isKeyFile = ([name, value]: readonly [string, unknown]): boolean => isKeyName(name) && isPath(value);
  return {
    rest: Object.fromEntries(entries.filter((entry) => !isKeyFile(entry))),
    keyFiles: entries.filter(isKeyFile).map(([, value]) => String(value)),
  };
}

const otherKeys = /\b(?:public|pub|tls|ssl|ca|cert|certificate|kms|license)\b/;

function isKeyName(name: string): boolean {
  const words = wordsIn(name).join(" ");
  return /\b(?:key|pem|identity)\b/.test(words) && !otherKeys.test(words);
}

/** Whether a value is a path, and not a key itself, which must not be shown. */
function isPath(value: unknown): boolean {
  return typeof value === "string" && /^(?:(?:~|\.{0,2})\/.+|[\w.-]+\.(?:pem|key))$/.test(value);
}
