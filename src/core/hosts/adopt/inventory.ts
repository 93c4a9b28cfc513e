import { parseRange } from "../../../util/ranges/ranges.ts";
import { parseHostArguments } from "./host-arguments.ts";
import { hostFrom } from "./host-fields.ts";
import { type Mention, mentionOf } from "./mentions.ts";

/** A group of an inventory, wherever it is described. */
interface Group {
  readonly hosts: Set<string>;
  readonly children: Set<string>;
  readonly vars: Map<string, unknown>;
}

/** Groups and hosts by their names; variables of one host may stand at several places. */
interface Inventory {
  readonly groups: Map<string, Group>;
  readonly hosts: Map<string, Map<string, unknown>>;
}

/**
 * The hosts of an Ansible inventory, once for each group that they are in; `undefined` for another document. Takes what
 * `ansible-inventory --list` prints, and inventories in YAML. Source: Ansible's guide, "How to build your inventory".
 */
export function mentionsInInventory(document: object): readonly Mention[] | undefined {
  const { _meta: meta, ...groups } = Object.fromEntries(Object.entries(document));
  const isInventory = Object.values(groups).every(isGroup) && (meta !== undefined || Object.keys(groups).length > 0);
  if (!isInventory) return undefined;
  const inventory: Inventory = { groups: new Map(), hosts: new Map() };
  for (const [name, group] of Object.entries(groups)) addGroup(inventory, name, group);
  for (const [name, vars] of membersOf(meta, "hostvars")) addHost(inventory, name, vars);
  return [...inventory.groups].flatMap(([name, { hosts }]) =>
    [...hosts].flatMap((host) => mentionsOf(inventory, host, [...parentsOf(inventory, name), name])),
  );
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

function addGroup(inventory: Inventory, name: string, value: unknown): void {
  const group = inventory.groups.get(name) ?? { hosts: new Set(), children: new Set(), vars: new Map() };
  inventory.groups.set(name, group);
  for (const [key, one] of membersOf(value, "vars")) group.vars.set(key, one);
  for (const [pattern, vars] of membersOf(value, "hosts"))
    for (const host of expand(pattern)) {
      group.hosts.add(host);
      addHost(inventory, host, vars);
    }
  for (const [child, inner] of membersOf(value, "children")) {
    group.children.add(child);
    addGroup(inventory, child, inner);
  }
}

function addHost({ hosts }: Inventory, name: string, vars: unknown): void {
  const known = hosts.get(name) ?? new Map<string, unknown>();
  hosts.set(name, known);
  if (typeof vars === "object" && vars !== null) for (const [key, one] of Object.entries(vars)) known.set(key, one);
}

/** The members under a key of an object: a map, or a list of names only. */
function membersOf(value: unknown, key: string): readonly (readonly [string, unknown])[] {
  const members: unknown =
    typeof value === "object" && value !== null ? Object.entries(value).find(([one]) => one === key)?.[1] : undefined;
  if (Array.isArray(members)) return members.map((name) => [String(name), undefined]);
  return typeof members === "object" && members !== null ? Object.entries(members) : [];
}

/** The groups around a group, outermost first; everything is in `all`. */
function parentsOf({ groups }: Inventory, name: string): readonly string[] {
  const around = new Set<string>();
  const look = (inner: string): void => {
    for (const [outer, { children }] of groups) {
      if (!children.has(inner) || around.has(outer)) continue;
      around.add(outer);
      look(outer);
    }
  };
  look(name);
  return ["all", ...[...around].filter((one) => one !== "all" && one !== name).toReversed()];
}

function mentionsOf({ groups, hosts }: Inventory, name: string, path: readonly string[]): readonly Mention[] {
  const inherited = path.flatMap((group) => [...(groups.get(group)?.vars ?? [])]);
  const vars = new Map([...inherited, ...(hosts.get(name) ?? [])]);
  const reached = vars.has("ansible_host") || vars.has("ansible_ssh_host") ? {} : { address: name };
  const host = hostFrom({ ...Object.fromEntries(vars), ...reached, name });
  if (!host) return [];
  const machine = mentionOf(host.address === name ? { ...host, name: undefined } : host, path);
  const options = `${vars.get("ansible_ssh_common_args")} ${vars.get("ansible_ssh_extra_args")}`;
  return [{ ...machine, where: `${path.at(-1)}.${name}` }, ...jumpsIn(options)];
}

/** The jump host in the options of ssh: `-J`, ProxyJump, or the login in a ProxyCommand. */
function jumpsIn(options: string): readonly Mention[] {
  const word = /(?:-J\s*|ProxyJump[= ]|ProxyCommand.*?\s(?=\S+@))([\w.@:[\]-]+)/.exec(options)?.[1];
  return word === undefined ? [] : parseHostArguments([word]).map((host) => mentionOf(host, [`jump host ${word}`]));
}

/** The hosts of a pattern such as `www[01:50].example.com` or `db-[a:f]`. */
function expand(pattern: string): readonly string[] {
  const [, head = "", range = "", tail = ""] = /^([^[]*)\[([^\]]+)\](.*)$/.exec(pattern) ?? [];
  if (range === "") return [pattern];
  const [, first, last] = /^([a-z]):([a-z])$/i.exec(range) ?? [];
  const values = first && last ? letters(first, last) : parseRange(`x[${range}]`).map((one) => one.slice(1));
  return values.flatMap((value) => expand(tail).map((rest) => `${head}${value}${rest}`));
}

function letters(first: string, last: string): readonly string[] {
  const [from, to] = [first.charCodeAt(0), last.charCodeAt(0)];
  return Array.from({ length: Math.max(0, to - from + 1) }, (_, index) => String.fromCharCode(from + index));
}

type Part = "hosts" | "children" | "vars";
type Section = Readonly<Record<Part, Record<string, unknown>>>;

/** Whether a text is an Ansible inventory in INI form: it has sections, or variables of Ansible. */
export function isIniInventory(text: string): boolean {
  return /^\s*\[[\w:.-]+\]\s*(?:#.*)?$/m.test(text) || /^[^#;]*\bansible_\w+\s*=/m.test(text);
}

/** An inventory in INI form as the object that it is in YAML. Source: Ansible's `ini` inventory plugin. */
export function readIniInventory(text: string): object {
  const sections = new Map<string, Section>();
  let [name, part]: [string, Part] = ["ungrouped", "hosts"];
  for (const line of text.split("\n").map((one) => one.replace(/^\s*;.*|(?:^|\s)#.*/, "").trim())) {
    if (line === "") continue;
    const title = /^\[([^\]:]+)(?::(children|vars))?\]$/.exec(line);
    if (title) [name, part] = [title[1] ?? name, title[2] === "children" || title[2] === "vars" ? title[2] : "hosts"];
    const section = sections.get(name) ?? { hosts: {}, children: {}, vars: {} };
    sections.set(name, section);
    if (!title) Object.assign(section[part], read[part](line));
  }
  return Object.fromEntries(sections);
}

/** What one line says in each kind of section. */
const read: Readonly<Record<Part, (line: string) => Readonly<Record<string, unknown>>>> = {
  children: (line) => ({ [line]: null }),
  vars: (line) => {
    const [key = "", ...value] = line.split("=");
    return { [key.trim()]: unquoted(value.join("=").trim()) };
  },
  hosts: (line) => {
    const [pattern = ""] = line.split(/\s+/, 1);
    const [, host = pattern, port] = /^([^:]+|.*\]):(\d+)$/.exec(pattern) ?? [];
    const pairs = [...line.matchAll(/\s(\w+)=("[^"]*"|'[^']*'|\S*)/g)];
    const vars = Object.fromEntries(pairs.map(([, key = "", value = ""]) => [key, unquoted(value)]));
    return { [host]: { ...(port ? { ansible_port: port } : {}), ...vars } };
  },
};

function unquoted(value: string): string {
  return value.replace(/^(["'])(.*)\1$/, "$2");
}
