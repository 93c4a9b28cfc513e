import { parseHostArguments } from "./host-arguments.ts";
import { isAddress, nameFrom } from "./host-fields.ts";
import { isAddressName, roleIn } from "./host-names.ts";
import { type Mention, mentionOf, mentionsIn } from "./mentions.ts";

/**
 * The hosts in lines of text: a table with a heading, such as CSV or what `docker-machine ls` prints, or lines that each have a host
 * and perhaps its name and role. Empty for other texts.
 */
export function mentionsInRows(text: string): readonly Mention[] {
  const lines = text.split(/\r?\n/).filter((line) => !/^\s*(?:#.*)?$/.test(line));
  const [heading = "", ...rows] = lines;
  const cells = cellsBy(heading);
  const names = cells(heading);
  if (names.length > 1 && names.some(isAddressName) && !names.some(isHost))
    return mentionsIn(
      rows.map((row) => Object.fromEntries(cells(row).map((cell, index) => [names[index] ?? "", cell]))),
    );
  const plain = lines.map((line) => line.replace(/\s#.*/, "").trim());
  if (plain.length > 1 && plain.every((line) => /^[a-z0-9][\w.-]*$/i.test(line)))
    return parseHostArguments(plain).map((host) => mentionOf(host, []));
  const hosts = plain.map(hostsInLine);
  return hosts.every((some) => some.length > 0) ? hosts.flat() : [];
}

/** Cuts a row as its heading is cut: at commas, semicolons, tabs or single spaces, or at the columns where its words begin. */
function cellsBy(heading: string): (row: string) => readonly string[] {
  const separator = [",", ";", "\t"].find((one) => heading.includes(one));
  if (separator !== undefined) {
    const cell = new RegExp(`(?:^|${separator})("(?:[^"]|"")*"|[^${separator}]*)`, "g");
    return (row) => [...row.matchAll(cell)].map(([, text = ""]) => text.trim().replace(/^"(.*)"$/, "$1"));
  }
  if (!/\S\s{2,}\S/.test(heading)) return (row) => row.trim().split(/\s+/);
  const starts = [...heading.matchAll(/(?:^|\s{2,})(?=\S)/g)].map(({ index, 0: gap }) => index + gap.length);
  return (row) => starts.map((start, index) => row.slice(start, starts[index + 1]).trim());
}

/** The hosts in a line without a heading: only hosts, or one host with words that say its name and role. */
function hostsInLine(line: string): readonly Mention[] {
  const words = line.split(/[\s,;]+/).filter((word) => word !== "");
  const hosts = words.filter(isHost);
  const [first] = hosts;
  if (first === undefined) return [];
  if (hosts.length === words.length) return parseHostArguments(hosts).map((host) => mentionOf(host, []));
  const others = words.filter((word) => !hosts.includes(word));
  const purpose = others.find((word) => /^[a-z]+$/i.test(word) && roleIn(word) !== undefined);
  const name = others.find((word) => word !== purpose);
  return parseHostArguments([first]).map((host) =>
    mentionOf({ ...host, name: host.name ?? nameFrom(name ?? ""), purpose }, []),
  );
}

/** Whether a word is an address, or has a user before a name that only SSH knows. */
function isHost(word: string): boolean {
  const [, user, host = ""] = /^(?:[\w-]+=)?(?:([\w.\\-]+)@)?(.*?)(?::\d+)?$/.exec(word) ?? [];
  return isAddress(word) || isAddress(host) || (user !== undefined && /^[a-z0-9][\w-]*$/i.test(host));
}
