import { type Document, isMap, isScalar, type Node, type Pair, parseDocument, visit } from "yaml";
import { BeltError } from "../../util/errors.ts";
import { compressNames, parseRange } from "../../util/ranges/ranges.ts";
import { hostsInRange, isHostRange } from "../read/host-ranges.ts";
import { guardVariables } from "../read/read-document.ts";
import { type GroupRole, ungroupedMachines } from "../types.ts";
import { setInClusterFile } from "./edit.ts";
import { type EntryInText, keyOf, pairOf, renaming, replacing, setting, spliced } from "./splices.ts";

/** The machines of each group in the edited cluster file. */
export type GroupNames = ReadonlyMap<string, readonly string[]>;

/** Machines to add to a group, which is created if needed. */
export interface Addition {
  readonly group: string;
  readonly role: GroupRole;
  readonly names: readonly string[];
  readonly size: string | undefined;
}

/**
 * Sets the machines of a group, as ranges. Overrides of removed machines are removed too. An empty group stays, with its settings
 * for later machines, unless it was created by `belt create`.
 *
 * @throws BeltError `usage.invalid` if the value is a variable or an alias, which the user must edit by hand.
 */
export function setGroupMachines(text: string, group: string, names: readonly string[]): string {
  if (names.length === 0 && isMadeByName(text, group)) return withoutGroup(text, group);
  if (hasHosts(text, group)) return keepHosts(text, group, names);
  refuseIndirect(text, ["groups", group, "machines"]);
  const members = new Set(names);
  const trimmed = editOverrides(text, group, (some) => some.filter((name) => members.has(name)));
  return setInClusterFile(trimmed, [[["groups", group, "machines"], compressNames(names)]]);
}

/** Adds machines to a group, or creates the group; a size other than the group's becomes an override. */
export function addMachines(text: string, groups: GroupNames, addition: Addition): string {
  const { group, role, names, size } = addition;
  const there = groups.get(group);
  if (there === undefined || read(text).document.getIn(["groups", group]) === undefined) {
    const made = setInClusterFile(text, [
      [["groups", group, "role"], role],
      [["groups", group, "machines"], compressNames(names)],
    ]);
    return size === undefined ? made : setInClusterFile(made, [[["groups", group, "size"], size]]);
  }
  const grown = setGroupMachines(text, group, [...there, ...names]);
  if (size === undefined || textAt(grown, ["groups", group, "size"]) === size) return grown;
  return setInClusterFile(grown, [[["groups", group, "overrides", compressNames(names), "size"], size]]);
}

/** Removes machines from their groups and overrides; see {@link setGroupMachines} for what remains. */
export function removeMachines(text: string, groups: GroupNames, names: readonly string[]): string {
  const gone = new Set(names);
  let result = text;
  for (const [group, there] of groups) {
    if (!there.some((name) => gone.has(name))) continue;
    const left = there.filter((name) => !gone.has(name));
    result = setGroupMachines(result, group, left);
  }
  return result;
}

/** Sets the size of machines: the group's size if it applies to the whole group, else an override. */
export function setSize(text: string, groups: GroupNames, names: readonly string[], size: string): string {
  const meant = new Set(names);
  let result = text;
  for (const [group, there] of groups) {
    const some = there.filter((name) => meant.has(name));
    if (some.length === 0) continue;
    const override = some.length === there.length ? undefined : compressNames(some);
    result = withoutOverrideSizes(result, group, { meant: new Set(some), except: override });
    const at = override === undefined ? ["size"] : ["overrides", override, "size"];
    result = setInClusterFile(result, [[["groups", group, ...at], size]]);
  }
  return result;
}

/** Sets the addresses of installed watchers by their machines' names; `undefined` removes one. */
export function setWatchers(text: string, watchers: Readonly<Record<string, string | undefined>>): string {
  return Object.entries(watchers).reduce((current, [name, addresses]) => {
    if (addresses !== undefined) return setInClusterFile(current, [[["watch", "machines", name], addresses]]);
    const { document, restore, guarded } = read(current);
    const all = document.getIn(["watch", "machines"]);
    if (!isMap(all) || !pairOf(all, name)) return current;
    const [path, key] = all.items.length === 1 ? [["watch"], "machines"] : [["watch", "machines"], name];
    const holder = pairAt(document, path);
    const splices = holder && replacing(guarded, holder, ({ pair }) => (keyOf(pair) === key ? [] : undefined));
    return restore(spliced(guarded, splices ?? []));
  }, text);
}

/** The file without what only a bootstrap needs: that may name other files and credentials. Its layout is not kept. */
export function withoutHostSettings(text: string, groups: readonly string[]): string {
  const { document, restore } = read(text);
  visit(document, { Alias: (_, alias) => alias.resolve(document)?.clone() as Node | undefined });
  const ofEngine = ["daemon", "proxy", "registries"].map((key) => ["engine", key]);
  for (const path of [["host"], ...ofEngine, ...groups.map((group) => ["groups", group, "host"])])
    if (document.hasIn(path)) document.deleteIn(path);
  return restore(document.toString({ lineWidth: 0 }));
}

/** The keys that `belt create` writes for a group. */
const keysByName: ReadonlySet<string> = new Set(["role", "machines", "size", "overrides"]);

/** Whether a group was written by `belt create` and has no keys that the user added. */
function isMadeByName(text: string, group: string): boolean {
  const node = read(text).document.getIn(["groups", group]);
  if (!isMap(node) || !node.items.every(({ key }) => isScalar(key) && keysByName.has(String(key.value)))) return false;
  return [true, false].map(ungroupedMachines).some((made) => made.group === group && made.role === node.get("role"));
}

function withoutGroup(text: string, group: string): string {
  const { document, restore, guarded } = read(text);
  const groups = pairAt(document, ["groups"]);
  if (!groups) return text;
  return restore(
    spliced(
      guarded,
      replacing(guarded, groups, ({ pair }) => (keyOf(pair) === group ? [] : undefined)),
    ),
  );
}

function hasHosts(text: string, group: string): boolean {
  return isMap(read(text).document.getIn(["groups", group, "hosts"]));
}

/** Removes hosts from a group that lists them. New hosts must be added by hand. */
function keepHosts(text: string, group: string, names: readonly string[]): string {
  const there = hostKeys(read(text).document, group).flatMap(namesIn);
  const [unknown] = names.filter((name) => !there.includes(name));
  if (unknown !== undefined)
    throw new BeltError("usage.invalid", `the group ${group} lists existing hosts, and ${unknown} is not one of them`, {
      hint: `Add ${unknown} with its address to the cluster file, as groups.${group}.hosts.${unknown}.`,
    });
  const members = new Set(names);
  if (there.every((name) => members.has(name))) return text;
  const { document, restore, guarded } = read(text);
  const hosts = pairAt(document, ["groups", group, "hosts"]);
  if (!hosts) return text;
  const trimmed = spliced(
    guarded,
    replacing(guarded, hosts, (entry) => hostsLeft(guarded, entry, members)),
  );
  return editOverrides(restore(trimmed), group, (some) => some.filter((name) => members.has(name)));
}

/** What is left of an entry for hosts: of a range of which only some stay, an entry for each of them. */
function hostsLeft(
  text: string,
  { pair, range }: EntryInText,
  members: ReadonlySet<string>,
): readonly string[] | undefined {
  const key = keyOf(pair);
  const names = namesIn(key);
  if (!names.some((name) => members.has(name))) return [];
  const { value } = pair;
  if (names.every((name) => members.has(name)) || !isMap(value)) return undefined;
  return hostsInRange(key, (which) => (value.has(which) ? String(value.get(which)) : undefined))
    .filter(({ name }) => members.has(name))
    .map(({ name, own }) => {
      const addresses = [...own].flatMap(([which, address]) => {
        const entry = pairOf(value, which);
        return entry ? [setting(text, value, entry, [], address)] : [];
      });
      return spliced(text, [renaming(pair, name), ...addresses], range);
    });
}

/** The keys of a group's hosts: names and ranges of names. */
function hostKeys(document: Document, group: string): readonly string[] {
  const hosts = document.getIn(["groups", group, "hosts"]);
  return isMap(hosts) ? hosts.items.map(keyOf) : [];
}

function namesIn(key: string): readonly string[] {
  return isHostRange(key) ? parseRange(key) : [key];
}

/** Splits overrides so that these machines have no size in them, except in one, and keep their other settings. */
function withoutOverrideSizes(
  text: string,
  group: string,
  { meant, except }: { readonly meant: ReadonlySet<string>; readonly except: string | undefined },
): string {
  return eachOverride(text, group, (guarded, { pair, range }, names) => {
    const mine = names.filter((name) => meant.has(name));
    const others = names.filter((name) => !meant.has(name));
    const { value } = pair;
    if (mine.length === 0 || keyOf(pair) === except || !isMap(value) || !pairOf(value, "size")) return undefined;
    const sizeless = replacing(guarded, pair, (one) => (keyOf(one.pair) === "size" ? [] : undefined));
    const rename = (some: readonly string[]) =>
      some.length < names.length ? [renaming(pair, compressNames(some))] : [];
    return [
      ...(others.length > 0 ? [spliced(guarded, rename(others), range)] : []),
      ...(value.items.length > 1 ? [spliced(guarded, [...rename(mine), ...sizeless], range)] : []),
    ];
  });
}

function editOverrides(text: string, group: string, keep: (names: readonly string[]) => readonly string[]): string {
  return eachOverride(text, group, (guarded, { pair, range }, names) => {
    const left = keep(names);
    if (left.length === names.length) return undefined;
    return left.length === 0 ? [] : [spliced(guarded, [renaming(pair, compressNames(left))], range)];
  });
}

/** Replaces overrides of a group by other texts, as {@link replacing} does; without any, their key goes too. */
function eachOverride(
  text: string,
  group: string,
  change: (text: string, entry: EntryInText, names: readonly string[]) => readonly string[] | undefined,
): string {
  const { document, restore, guarded } = read(text);
  const whole = pairAt(document, ["groups", group]);
  const overrides = pairAt(document, ["groups", group, "overrides"]);
  if (!whole || !overrides) return text;
  let isEmpty = true;
  const splices = replacing(guarded, overrides, (entry) => {
    const texts = change(guarded, entry, parseRange(keyOf(entry.pair)));
    if (texts?.length !== 0) isEmpty = false;
    return texts;
  });
  if (splices.length === 0) return text;
  const all = isEmpty ? replacing(guarded, whole, ({ pair }) => (pair === overrides ? [] : undefined)) : splices;
  return restore(spliced(guarded, all));
}

/** The entry at a path of keys. */
function pairAt({ contents }: Document, path: readonly string[]): Pair | undefined {
  let pair: Pair | undefined;
  for (const key of path) {
    const map = pair ? pair.value : contents;
    pair = isMap(map) ? pairOf(map, key) : undefined;
    if (!pair) return undefined;
  }
  return pair;
}

function read(text: string): { document: Document; restore: (text: string) => string; guarded: string } {
  const guarded = guardVariables(text);
  return {
    document: parseDocument(guarded.text, { uniqueKeys: false }),
    restore: guarded.restore,
    guarded: guarded.text,
  };
}

/** The plain value at a path, if there is one. */
function textAt(text: string, path: readonly string[]): string | undefined {
  const { document, restore } = read(text);
  const node = document.getIn(path, true);
  return isScalar(node) ? restore(String(node.value)) : undefined;
}

function refuseIndirect(text: string, path: readonly string[]): void {
  const { document, restore } = read(text);
  const node = document.getIn(path, true);
  const source = isScalar(node) ? restore(String(node.source ?? "")) : "";
  const isAlias = node !== undefined && node !== null && !isScalar(node);
  if (!isAlias && !source.includes("${")) return;
  throw new BeltError(
    "usage.invalid",
    `belt cannot edit the cluster file: ${path.join(".")} is ${isAlias ? "an alias" : `set from a variable (${source})`}`,
    { reason: "unsupported", hint: "Edit the cluster file by hand, or use --no-file." },
  );
}
