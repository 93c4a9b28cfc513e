import { parsePlainYaml } from "../../../config/plain-yaml.ts";
import { BeltError } from "../../../util/errors.ts";
import { gatherHosts, type Understood } from "./gather-hosts.ts";
import { wordsIn } from "./host-names.ts";
import { mentionsInRows } from "./host-rows.ts";
import { isIniInventory, mentionsInInventory, readIniInventory } from "./inventory.ts";
import { type Mention, mentionsIn } from "./mentions.ts";

/**
 * Reads hosts from a document by others: outputs of Terraform, an Ansible inventory, a launchpad or k0sctl file, what docker-machine or
 * a cloud's command line prints, a table, or a list. Errors call it by `name`.
 *
 * @param options.areChosen whether the user says which are the managers.
 * @throws BeltError `usage.invalid` if there is no host, or it is not clear which ones are managers.
 */
export function readHosts(text: string, { name = "standard input", areChosen = false } = {}): Understood {
  const { mentions, keyFiles = [], outputs = [] } = foundIn(text);
  const found = gatherHosts(mentions, areChosen);
  const leftOut = [...found.leftOut, ...outputs];
  if (found.hosts.length > 0) return { ...found, leftOut, keyFiles: [...new Set([...found.keyFiles, ...keyFiles])] };
  const left = leftOut.length === 0 ? "" : `, only ${leftOut.join(", ")}`;
  throw new BeltError("usage.invalid", `${name} contains no hosts${left}`, {
    hint: "Pipe in hosts as a tool prints them, such as terraform output -json or ansible-inventory --list, or name them: belt init mg1=ops@203.0.113.11",
  });
}

interface Found {
  readonly mentions: readonly Mention[];
  /** The files of keys that are named beside the hosts, not in them. */
  readonly keyFiles?: readonly string[];
  /** The outputs of Terraform without a host or a key file, such as subnets and passwords. */
  readonly outputs?: readonly string[];
}

function foundIn(text: string): Found {
  const document = documentIn(text);
  if (!document) return { mentions: isIniInventory(text) ? inInventory(text) : mentionsInRows(text) };
  const ofInventory = mentionsInInventory(document);
  if (ofInventory) return { mentions: ofInventory };
  const open = withoutWrapping(document);
  const { rest, keyFiles } = withoutKeyFiles(open);
  const mentions = mentionsIn(rest);
  const isUsed = (name: string): boolean =>
    name in open && (!(name in rest) || mentions.some(({ where }) => where === "" || where.split(".", 1)[0] === name));
  return {
    mentions,
    keyFiles,
    outputs: open === document ? [] : Object.keys(document).filter((name) => !isUsed(name)),
  };
}

function inInventory(text: string): readonly Mention[] {
  return mentionsInInventory(readIniInventory(text)) ?? [];
}

/** JSON, several JSON documents in a row, which are a list, or YAML. */
function documentIn(text: string): object | undefined {
  const rows = `[${text.replace(/\}\s*(?=\{)/g, "},")}]`;
  const document = parseJson(text) ?? parseJson(rows) ?? parsePlainYaml(text);
  return typeof document === "object" && document !== null ? document : undefined;
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Terraform gives each output with its type and whether it is sensitive: https://developer.hashicorp.com/terraform/cli/commands/output. */
function withoutWrapping(document: object): object {
  const outputs = Object.entries(document);
  const isOutput = (value: unknown): value is { readonly value: unknown; readonly sensitive?: unknown } =>
    typeof value === "object" && value !== null && "value" in value;
  if (Array.isArray(document) || !outputs.every(([, one]) => isOutput(one))) return document;
  const open = outputs.filter(([, one]) => isOutput(one) && one.sensitive !== true);
  return Object.fromEntries(open.map(([name, one]) => [name, isOutput(one) ? one.value : undefined]));
}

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
