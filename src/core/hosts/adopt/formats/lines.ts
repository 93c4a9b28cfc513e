import type { Account } from "../account.ts";
import { parseHostArguments } from "../host-arguments.ts";
import { type FoundHost, isAddress, isMistyped, nameFrom } from "../host-fields.ts";
import { roleIn } from "../host-names.ts";
import { checkCount } from "../limits.ts";
import { type Found, type Mention, mentionOf } from "../mentions.ts";

/** The hosts in lines without a heading: each has only hosts, or one host with words that say its name and role. */
export function readLines(lines: readonly string[], account: Account): Found {
  const rows = lines.flatMap((line, index) => {
    const bare = line.replace(/(?:^|\s)#.*/, "");
    const words = (bare.startsWith('"') ? bare.replaceAll('"', "") : bare)
      .split(/[\s,;]+/)
      .filter((word) => word !== "");
    return words.length === 0 ? [] : [{ row: `line ${index + 1}`, words }];
  });
  checkCount(account.name, rows.length);
  const areNames = rows.length > 1 && rows.every(({ words }) => /^[a-z0-9][\w.-]*$/i.test(words.join(" ")));
  if (!areNames && !rows.some(({ words }) => words.some(isHost))) return { mentions: [] };
  const mentions: Mention[] = [];
  for (const { row, words } of rows) {
    const mayBeVersion = words.some(isHost);
    const isTitle = row === rows[0]?.row && !/\d/.test(words.join());
    const wrong = words.find((word) => isMistyped(partsOf(word).host, { mayBeVersion }));
    const hosts = areNames ? parseHostArguments(words) : hostsIn(words, account);
    if (wrong !== undefined) account.refuse(row, `"${wrong}" is not an address`);
    else if (hosts.length === 0 && isTitle) account.leftOut.add(`${row} (no address)`);
    else if (hosts.length === 0) account.refuse(row, "it has no address");
    else for (const host of hosts) checkCount(account.name, mentions.push({ ...mentionOf(host, []), row }));
  }
  return { mentions };
}

function hostsIn(words: readonly string[], account: Account): readonly FoundHost[] {
  checkCount(account.name, words.length);
  const first = words.find(isHost);
  if (first === undefined) return [];
  const others = words.filter((word) => !isHost(word));
  if (others.length === 0) return parseHostArguments(words);
  const purpose = others.find((word) => /^[a-z]+$/i.test(word) && roleIn(word) !== undefined);
  const name = others.find((word) => word !== purpose);
  for (const [index, word] of words.entries())
    if (![first, purpose, name].includes(word)) account.unused.add(`column ${index + 1}`);
  return parseHostArguments([first]).map((host) => ({ ...host, name: host.name ?? nameFrom(name ?? ""), purpose }));
}

/** Whether a word is an address, or has a user before a name that only SSH knows. */
export function isHost(word: string): boolean {
  const { user, host } = partsOf(word);
  return isAddress(word) || isAddress(host) || (user !== undefined && /^[a-z0-9][\w-]*$/i.test(host));
}

function partsOf(word: string): { readonly user: string | undefined; readonly host: string } {
  const [, user, host = ""] = /^(?:[\w-]+=)?(?:([\w.\\-]+)@)?(.*?)(?::\d+)?$/.exec(word) ?? [];
  return { user, host: host.replace(/^\[(.*:.*)\]$/, "$1") };
}
