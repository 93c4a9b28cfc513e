import { Account } from "../account.ts";
import { isAddress, isMistyped, nameFrom, readFields } from "../host-fields.ts";
import { kindIn, roleIn, speaksOfAddress, subjectOf, wordsIn } from "../host-names.ts";
import { checkCount } from "../limits.ts";
import { type Found, type Mention, mapOf, mentionOf } from "../mentions.ts";

/** The hosts in a document whose names its author chose: outputs of Terraform, or what a cloud's command line prints. */
export function readFreeForm(document: object, account: Account): Found {
  if (Array.isArray(document)) return { mentions: mentionsAt(document, [], undefined, account) };
  const outputs = outputsIn(document);
  const entries = outputs ?? Object.entries(document);
  // A key's file such as swarm.pem would pass for a host.
  const keys = new Map(entries.filter(([name, value]) => isKeyName(name) && isPath(value)));
  const mentions = mentionsIn(Object.fromEntries(entries.filter(([name]) => !keys.has(name))), account);
  if (outputs) {
    const places = new Set(mentions.map(({ where }) => where.split(".", 1)[0]));
    const used = new Set(
      outputs.map(([name]) => name).filter((name) => keys.has(name) || places.has("") || places.has(name)),
    );
    for (const name of Object.keys(document)) if (!used.has(name)) account.leftOut.add(name);
  }
  return { mentions, keyFiles: [...keys.values()].map(String) };
}

/** Terraform gives each output with its type and whether it is sensitive: https://developer.hashicorp.com/terraform/cli/commands/output. */
function outputsIn(document: object): readonly (readonly [string, unknown])[] | undefined {
  const outputs = Object.entries(document).map(([name, one]) => [name, mapOf(one)] as const);
  if (!outputs.every(([, one]) => "value" in one)) return undefined;
  return outputs.filter(([, one]) => one["sensitive"] !== true).map(([name, one]) => [name, one["value"]]);
}

/** Every host and address in a map: in lists, in maps of names, and as deep as they are nested. */
function mentionsIn(document: object, account: Account): readonly Mention[] {
  // Addresses that are not said to be of anything are fields of the one host that the document is.
  const isHost =
    readFields(document).host && aside(document, [], account).every(({ where }) => subjectOf(where) === "");
  return isHost ? mentionsAt(document, [], undefined, account) : inside(document, [], account);
}

function mentionsAt(
  value: unknown,
  path: readonly string[],
  name: string | undefined,
  account: Account,
): readonly Mention[] {
  const where = path.join(".");
  if (typeof value === "string") {
    if (isAddress(value)) return [mentionOf({ address: value, name }, path, true)];
    if (isMistyped(value, { mayBeVersion: !speaksOfAddress(where) }) && isOfHosts(path))
      account.refuse(where || "the list", `"${value}" is not an address`);
    return [];
  }
  if (typeof value !== "object" || value === null) return [];
  if (Array.isArray(value)) {
    if (path.length === 0) checkCount(account.name, value.length);
    const found = value.map((one) => mentionsAt(one, path, undefined, account));
    if (found.some((some) => some.some((one) => one.where === where && one.kind === "machine")))
      for (const [index, some] of found.entries())
        if (some.length === 0) account.leftOut.add(`${where}[${index}] (no address)`);
    return found.flat();
  }
  const { host, name: own, fault, unused } = readFields(value);
  if (fault !== undefined && kindIn(where) === "machine") account.refuse(own ?? (where || "the list"), fault);
  if (!host) return inside(value, path, account);
  for (const key of unused.filter(looksMeaningful)) account.unused.add(key);
  const jumps = aside(value, path, account).filter(({ kind }) => kind === "jump");
  return [mentionOf({ ...host, name: host.name ?? name }, path), ...jumps];
}

/** In a map of names, a host has the name that it is under; `manager_ip` is not a name but says what the address is. */
function inside(value: object, path: readonly string[], account: Account): readonly Mention[] {
  const found = Object.entries(value).map(([key, one]) => {
    const mentions = mentionsAt(one, [...path, key], speaksOfAddress(key) ? undefined : nameFrom(key), account);
    return { key, where: [...path, key].join("."), isMap: Object.keys(mapOf(one)).length > 0, mentions };
  });
  const all = found.flatMap(({ mentions }) => mentions);
  const hasHosts = found.some(({ where, mentions: [one] }) => one?.where === where && !one.isBare);
  for (const { key, where, isMap, mentions } of found) {
    if (mentions.length > 0 || all.length === 0) continue;
    if (hasHosts && isMap && path.length > 0) account.leftOut.add(`${where} (no address)`);
    else if (looksMeaningful(key)) account.unused.add(where);
  }
  return all;
}

/** {@link inside}, for a look that reports nothing. */
function aside(value: object, path: readonly string[], { name }: Account): readonly Mention[] {
  return inside(value, path, new Account(name));
}

/** Whether the names on a path say that addresses of hosts are there, and not versions. */
function isOfHosts(path: readonly string[]): boolean {
  const last = path.at(-1);
  if (last === undefined) return true;
  const isNamed = speaksOfAddress(last) || roleIn(last) !== undefined || /^(?:hosts|nodes|servers)$/.test(last);
  return isNamed && kindIn(last) === "machine" && !/version/i.test(last);
}

function looksMeaningful(key: string): boolean {
  return wordsIn(key).some((word) => /^(?:user|username|login|port|roles?|labels?)$/.test(word));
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
