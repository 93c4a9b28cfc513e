import { isIP } from "node:net";
import { parseRange } from "../../../../util/ranges/ranges.ts";
import type { Account } from "../account.ts";
import { parseHostArguments } from "../host-arguments.ts";
import { type FoundHost, isMistyped, meaningOf } from "../host-fields.ts";
import { beyondLimit, checkCount, mostDepth } from "../limits.ts";
import { type Found, hostInRow, mapOf, mentionOf } from "../mentions.ts";

type Variables = Map<string, unknown>;

/** A group of an inventory, wherever it is described. */
interface Group {
  readonly hosts: Set<string>;
  readonly parents: Set<string>;
  readonly vars: Variables;
}

interface Host {
  /** Where it is first listed. */
  readonly place: string;
  readonly groups: Set<string>;
  readonly vars: Variables;
}

/** Groups and hosts by their names; variables of one host may stand at several places. */
interface Inventory {
  readonly groups: Map<string, Group>;
  readonly hosts: Map<string, Host>;
  readonly account: Account;
}

/** Whether a document is an inventory in YAML, or what `ansible-inventory --list` prints. */
export function isInventory(document: object): boolean {
  const entries = Object.entries(mapOf(document));
  return entries.length > 0 && entries.every(([name, group]) => name === "_meta" || isGroup(group));
}

/** A group has nothing but these, each a map or a list of names. */
const parts = new Set(["hosts", "children", "vars"]);

function isGroup(value: unknown): boolean {
  if (value === null) return true;
  if (typeof value !== "object" || Array.isArray(value)) return false;
  return Object.entries(value).every(
    ([key, part]) => parts.has(key) && (!Array.isArray(part) || part.every((one) => typeof one === "string")),
  );
}

/** The hosts of inventories, once for each group that they are in. Source: Ansible's guide, "How to build your inventory". */
export function readInventory(documents: readonly object[], account: Account): Found {
  const inventory: Inventory = { groups: new Map(), hosts: new Map(), account };
  const add = (name: string, value: unknown): void => {
    setVariables(groupOf(inventory, name).vars, membersOf(value, "vars"), account);
    for (const key of Object.keys(mapOf(value)))
      if (!parts.has(key)) account.refuse(`${name}.${key}`, "a group may only contain hosts, children and vars");
    if (typeof mapOf(value)["vars"] === "string") account.refuse(`${name}.vars`, "expected a map of key: value");
    for (const [pattern, vars] of membersOf(value, "hosts")) {
      if (typeof vars === "string") account.refuse(`${name}.${pattern}`, "its variables are not a map");
      addHosts(inventory, { group: name, pattern, place: `group ${name}` }, Object.entries(mapOf(vars)));
    }
    for (const [child, inner] of membersOf(value, "children")) {
      groupOf(inventory, child).parents.add(name);
      add(child, inner);
    }
  };
  for (const { _meta: meta, ...groups } of documents.map(mapOf)) {
    for (const [name, group] of Object.entries(groups)) add(name, group);
    for (const [name, vars] of membersOf(meta, "hostvars")) {
      const host = inventory.hosts.get(name);
      if (host) setVariables(host.vars, Object.entries(mapOf(vars)), account);
      else account.leftOut.add(`${name} (in no group)`);
    }
  }
  return hostsOf(inventory);
}

const section = /^\[([^\]\s:]+)(?::(hosts|children|vars))?\]\s*(?:[#;].*)?$/;

/** Whether a text is an inventory in INI form: it has sections, or variables of Ansible. */
export function isIniInventory(lines: readonly string[]): boolean {
  return lines.some((line) => /^\s*\[[\w:.-]+\]\s*(?:[#;].*)?$|^[^#;]*\bansible_\w+\s*=/.test(line));
}

/** The hosts of an inventory in INI form. Source: Ansible's `ini` inventory plugin. @throws BeltError `usage.invalid` */
export function readIniInventory(lines: readonly string[], account: Account): Found {
  const inventory: Inventory = { groups: new Map(), hosts: new Map(), account };
  let [group, part] = ["ungrouped", "hosts"];
  for (const [index, line] of lines.map((one) => one.trim()).entries()) {
    if (/^(?:[#;]|$)/.test(line)) continue;
    const broken = (reason: string): Error => account.syntaxError("as an Ansible inventory", index + 1, reason);
    const title = section.exec(line);
    const all = line.match(/(?:"(?:[^"\\]|\\.)*"|'[^']*'|\S)+/g) ?? [];
    const comment = all.findIndex((word) => /^[#;]/.test(word));
    const words = comment < 0 ? all : all.slice(0, comment);
    const [pattern = "", ...pairs] = words;
    if (title) {
      [group, part] = [title[1] ?? group, title[2] ?? "hosts"];
      groupOf(inventory, group);
    } else if (/^\[(?:[^\]]*|.*\])$/.test(pattern))
      throw broken("expected a section such as [group], [group:vars] or [group:children]");
    else if (part === "children") groupOf(inventory, pattern).parents.add(group);
    else if (part === "vars") {
      if (!line.includes("=")) throw broken("expected a variable as key=value");
      setVariables(groupOf(inventory, group).vars, [assignment(words.join(" "))], account);
    } else {
      if (pattern.includes("=") || !pairs.every((pair) => /^[^=]+=/.test(pair)))
        throw broken("expected a host name, followed by variables as key=value");
      addHosts(inventory, { group, pattern, place: `line ${index + 1}` }, pairs.map(assignment));
    }
  }
  return hostsOf(inventory);
}

function assignment(text: string): readonly [string, string] {
  const at = text.indexOf("=");
  const value = text.slice(at + 1).trim();
  return [text.slice(0, at).trim(), value.replace(/^(["'])(.*)\1$/, "$2")];
}

function groupOf({ groups }: Inventory, name: string): Group {
  return groups.getOrInsertComputed(name, () => ({ hosts: new Set(), parents: new Set(), vars: new Map() }));
}

type Entries = readonly (readonly [string, unknown])[];

function addHosts(
  inventory: Inventory,
  { group, pattern, place }: Record<"group" | "pattern" | "place", string>,
  vars: Entries,
): void {
  const { hosts, account } = inventory;
  const [, names = pattern, port] = /^([^:]+|.*\][^:]*):(\d+)$/.exec(pattern) ?? [];
  const own: Variables = new Map(port === undefined ? [] : [["ansible_port", port]]);
  setVariables(own, vars, account);
  for (const name of names.startsWith("[") && isIP(names.slice(1, -1)) === 6
    ? [names.slice(1, -1)]
    : expand(names, account)) {
    const host = hosts.get(name) ?? { place, groups: new Set(), vars: new Map() };
    checkCount(account.name, hosts.set(name, host).size);
    const [before, now] = [host.vars.get("ansible_host"), own.get("ansible_host")];
    if (before !== undefined && now !== undefined && before !== now)
      account.leftOut.add(`${name} at ${before} (${place} gives it another address)`);
    for (const [key, value] of own) host.vars.set(key, value);
    host.groups.add(group);
    groupOf(inventory, group).hosts.add(name);
  }
}

/** Keeps the variables that say how a host is reached and what it is. A playbook's own `port` or `user` is not that of SSH. */
function setVariables(vars: Variables, entries: Entries, account: Account): void {
  for (const [written, value] of entries) {
    const key = written.replace(/^ansible_ssh_(?=host$|user$|port$|private_key_file$)/, "ansible_");
    const meaning = meaningOf(key);
    const isLogin =
      /^(?:ansible_(?:host|user|port|private_key_file|ssh_(?:common|extra)_args)|ssh_user|ssh_port)$/.test(key);
    const isAddress =
      meaning === "address" &&
      /ip|(?:private|internal)_addr/i.test(key) &&
      typeof value === "string" &&
      (isIP(value) !== 0 || isMistyped(value));
    const isTrait = meaning === "role" || meaning === "type" || meaning === "mark" || meaning === "labels";
    if (isLogin || isAddress || isTrait || key === "hostname") vars.set(key, value);
    else account.unused.add(written);
  }
}

/** The members under a key of an object: a map, or a list of names only. */
function membersOf(value: unknown, key: string): readonly (readonly [string, unknown])[] {
  const members: unknown =
    typeof value === "object" && value !== null ? Object.entries(value).find(([one]) => one === key)?.[1] : undefined;
  if (typeof members === "string") return [[members, undefined]];
  if (Array.isArray(members)) return members.map((name) => [String(name), undefined]);
  return typeof members === "object" && members !== null ? Object.entries(members) : [];
}

function hostsOf(inventory: Inventory): Found {
  const { groups, hosts, account } = inventory;
  const paths = new Map(
    [...groups].flatMap(([name, group]) => (group.hosts.size > 0 ? [[name, pathTo(inventory, name)]] : [])),
  );
  const found = new Map<string, FoundHost>();
  const jumps = new Set<string>();
  for (const [name, host] of hosts) {
    // As in Ansible, inner groups have priority over outer ones, and the host over all of them.
    const levels = [...host.groups].flatMap((group) => [...(paths.get(group) ?? []).entries()]);
    const ordered = levels.toSorted(([a, left], [b, right]) => a - b || (left < right ? -1 : 1));
    const vars = [...ordered.flatMap(([, group]) => [...(groups.get(group)?.vars ?? [])]), ...host.vars];
    const {
      ansible_host: address,
      ansible_ssh_common_args: common,
      ansible_ssh_extra_args: extra,
      hostname,
      ...rest
    } = Object.fromEntries(vars);
    const jump = jumpIn(`${common} ${extra}`);
    if (jump !== undefined) jumps.add(jump);
    else if (common ?? extra) account.unused.add(common ? "ansible_ssh_common_args" : "ansible_ssh_extra_args");
    const own = address && /^[\w.-]+$/.test(String(host.vars.get("hostname") ?? "")) ? hostname : undefined;
    if (hostname && !own) account.unused.add("hostname");
    const read = hostInRow({ address: address ?? name, name: address && (own ?? name), ...rest }, host.place, account);
    if (read) found.set(name, !address || address === name ? { ...read, name: undefined } : read);
  }
  const mentions = [...paths].flatMap(([group, path]) =>
    [...groupOf(inventory, group).hosts].flatMap((name) => {
      const host = found.get(name);
      return host ? [{ ...mentionOf(host, path), where: `${group}.${name}` }] : [];
    }),
  );
  return { mentions, jumps: parseHostArguments([...jumps]) };
}

/** A group and those around it, outermost first; everything is in `all`. */
function pathTo({ groups, account }: Inventory, name: string): readonly string[] {
  const path = new Set([name]);
  for (const inner of path) {
    for (const outer of groups.get(inner)?.parents ?? []) path.add(outer);
    if (path.size > mostDepth)
      throw beyondLimit(account.name, `has the group ${name} inside more than ${mostDepth} others`);
  }
  path.delete("all");
  return ["all", ...[...path].toReversed()];
}

/** The jump host in the options of ssh: `-J`, ProxyJump, or the login in a ProxyCommand. */
function jumpIn(options: string): string | undefined {
  return /(?:-J\s*|ProxyJump[= ]|ProxyCommand.*?\s(?=\S+@))([\w.@:[\]-]+)/.exec(options)?.[1];
}

/** The hosts of a pattern such as `www[01:50].example.com` or `db-[a:f]`. */
function expand(pattern: string, account: Account): readonly string[] {
  const [, head = "", range = "", tail = ""] = /^([^[]*)\[([^\]]+)\](.*)$/.exec(pattern) ?? [];
  if (range === "" || pattern.length > 253) return [pattern];
  const [, first, last] = /^([a-z]):([a-z])$/i.exec(range) ?? [];
  const values = first && last ? letters(first, last) : parseRange(`x[${range}]`).map((one) => one.slice(1));
  if (values.length === 0) account.refuse(pattern, "its range is empty");
  const endings = expand(tail, account);
  checkCount(account.name, values.length * endings.length);
  return values.flatMap((value) => endings.map((rest) => `${head}${value}${rest}`));
}

function letters(first: string, last: string): readonly string[] {
  const [from, to] = [first.charCodeAt(0), last.charCodeAt(0)];
  return Array.from({ length: Math.max(0, to - from + 1) }, (_, index) => String.fromCharCode(from + index));
}
