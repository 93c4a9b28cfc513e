import { stripVTControlCharacters } from "node:util";
import { BeltError } from "../../../util/errors.ts";
import { plainText } from "../../../util/text/decode.ts";
import { parseJson } from "../../../util/text/json.ts";
import { parsePlainYaml } from "../../../util/text/plain-yaml.ts";
import { Account, someOf } from "./account.ts";
import { isIniInventory, isInventory, readIniInventory, readInventory } from "./formats/ansible.ts";
import { isMachineConfig, readMachineConfigs } from "./formats/docker-machine.ts";
import { readFreeForm } from "./formats/free-form.ts";
import { isK0sctl, readK0sctl } from "./formats/k0sctl.ts";
import { readLines } from "./formats/lines.ts";
import { readTable } from "./formats/table.ts";
import { gatherHosts, type Understood } from "./gather-hosts.ts";
import { isAddress } from "./host-fields.ts";
import { checkCount, checkShape, mostBytes, mostYamlBytes, tooLarge } from "./limits.ts";
import type { Found } from "./mentions.ts";

/**
 * Reads hosts from a document by others: outputs of Terraform, an Ansible inventory, a launchpad or k0sctl file, docker-machine's
 * machines, what a cloud's command line prints, a table, or a list. Errors call it by `name`.
 *
 * @param options.areChosen whether the user says which are the managers.
 * @throws BeltError `usage.invalid` for a syntax error, a document beyond the limits, an entry that cannot be a host, if there is no
 *   host, or if it is not clear which ones are managers.
 */
export function readHosts(text: string, { name = "standard input", areChosen = false } = {}): Understood {
  if (Buffer.byteLength(text) > mostBytes) throw tooLarge(name);
  const account = new Account(name);
  const found = readText(withoutDecoration(text), account);
  checkCount(name, new Set(found.mentions.map(({ host }) => `${host.address} ${host.port}`)).size / 2); // public and private
  const understood = gatherHosts(found, areChosen, account);
  checkCount(name, understood.hosts.length);
  if (understood.hosts.length > 0) return understood;
  const left = understood.leftOut.length === 0 ? "" : `, only ${someOf(understood.leftOut)}`;
  throw new BeltError("usage.invalid", `${name} contains no hosts${left}`, {
    reason: "bad-file",
    hint: "Pipe in hosts as a tool prints them, such as terraform output -json or ansible-inventory --list, or name them: belt init mg1=ops@203.0.113.11",
  });
}

/** What comes along when a list is copied from a terminal or a page: colours, fences, and `//` comments. Lines keep their numbers. */
function withoutDecoration(text: string): string {
  return stripVTControlCharacters(plainText(text))
    .replaceAll("\r\n", "\n")
    .replace(/^(?:```\w*|[ \t]*\/\/ .*)$/gm, "");
}

/** Recognises the format by how the text begins, so that a broken document is reported as one and not read as something else. */
function readText(text: string, account: Account): Found {
  const json = parseJson(text) ?? parseJson(`[${text.replace(/\}\s*(?=\{)/g, "},")}]`); // or several in a row
  const lines = text.split("\n");
  const first = lines.find((line) => !/^\s*(?:[#;]|$)/.test(line))?.trim() ?? "";
  if (typeof json === "object" && json !== null && /^[[{]/.test(first)) return readDocuments([json], account);
  const isYaml = /^(?:---|%YAML|-(?:\s|$)|\{|(?:"[^"]*"|'[^']*'|[^\s,;="][^,;=:]*):(?:\s|$))/.test(first);
  const isList = first.startsWith("[") && !/^\[[\da-f]*:[\da-f]*:[\da-f:.]*\]/i.test(first);
  const isOneHost = isList && first === text.trim() && isAddress(first.slice(1, -1));
  if (!isYaml && !isOneHost && isIniInventory(lines)) return readIniInventory(lines, account);
  if (!isYaml && !isList) return readTable(text, account) ?? readLines(lines, account);
  const yaml = Buffer.byteLength(text) > mostYamlBytes ? undefined : parsePlainYaml(text);
  if (yaml?.kind === "documents") {
    for (const key of yaml.replaced) account.leftOut.add(key);
    return readDocuments(yaml.documents, account);
  }
  // A table's title may look like a key.
  const table = /^[[{]/.test(first) ? undefined : readTable(text, account, { needsDelimiter: true });
  if (table) return table;
  if (!yaml) throw tooLarge(`${account.name} is not valid JSON, and as YAML`, mostYamlBytes);
  throw account.syntaxError(/^[[{]/.test(first) ? "JSON" : "YAML", yaml.line, yaml.message);
}

/** A known format is read by its own schema, and nothing else in it is a host. */
function readDocuments(all: readonly unknown[], account: Account): Found {
  const documents = all.filter((one) => typeof one === "object" && one !== null);
  const document = documents.length === 1 ? (documents[0] ?? []) : documents;
  checkShape(account.name, document);
  const items = documents.flat();
  if (items.some(isK0sctl)) return readK0sctl(items.filter(isK0sctl), account);
  if (items.length > 0 && items.every(isMachineConfig)) return readMachineConfigs(items, account);
  if (documents.length > 0 && documents.every(isInventory)) return readInventory(documents, account);
  return readFreeForm(document, account);
}
