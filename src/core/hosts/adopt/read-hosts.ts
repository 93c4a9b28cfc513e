import { parsePlainYaml } from "../../../config/plain-yaml.ts";
import { BeltError } from "../../../util/errors.ts";
import { gatherHosts, type Understood } from "./gather-hosts.ts";
import { mentionsInRows } from "./host-rows.ts";
import { mentionsInInventory } from "./inventory.ts";
import { isIniInventory, readIniInventory } from "./inventory-ini.ts";
import { withoutKeyFiles } from "./key-files.ts";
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
