import { BeltError, isBeltError } from "../../util/errors.ts";
import { expandAddresses } from "../../util/net/address-range.ts";
import { RangeFault } from "../../util/ranges/fault.ts";
import { parseNewNames } from "../../util/ranges/ranges.ts";
import type { SpecProblem } from "../types.ts";
import { type Entry, entriesOf, entryAt, type MapTree, problemAt, type Tree, textOf } from "./tree.ts";

/** The keys of a host that differ for every host of a range. */
const addressKeys = ["address", "privateAddress"] as const;

/** One host of a range: its name, and its own addresses by their keys. */
interface HostInRange {
  readonly name: string;
  readonly own: ReadonlyMap<string, string>;
}

/** Whether a key of a group's `hosts` is a range of names. */
export function isHostRange(key: string): boolean {
  return /[[{]|\.\./.test(key);
}

/**
 * The hosts that a range stands for, as in `node[1:3]: { address: "10.0.0.[11:13]" }`: its addresses are taken in turn.
 *
 * @throws BeltError `usage.invalid` for an invalid range, or more or fewer addresses than names.
 */
export function hostsInRange(key: string, textAt: (key: string) => string | undefined): readonly HostInRange[] {
  const names = parseNewNames(key);
  const values = addressKeys.flatMap((which) => {
    const text = textAt(which);
    if (text === undefined) return [];
    const all = expandAddresses(text);
    if (all.length === names.length) return [[which, all] as const];
    const are = all.length === 1 ? "is one address" : `are ${all.length} addresses`;
    throw new BeltError("usage.invalid", `${text} ${are} for the ${names.length} hosts of ${key}`, {
      hint: "write a range of the same length, such as 10.0.0.[11:13]",
    });
  });
  return names.map((name, index) => ({
    name,
    own: new Map(values.map(([which, all]) => [which, all[index] ?? ""])),
  }));
}

/** Replaces each range in the `hosts` of the file's groups by its hosts, which have the place of the range. */
export function expandHosts(tree: MapTree): { readonly tree: MapTree; readonly problems: readonly SpecProblem[] } {
  const problems: SpecProblem[] = [];
  const expanded = changed(tree, "groups", (groups) =>
    entriesOf(groups).reduce<Tree>(
      (all, [group]) =>
        changed(all, group, (one) =>
          changed(one, "hosts", (hosts) => {
            if (hosts.kind !== "map" || ![...hosts.entries.keys()].some(isHostRange)) return hosts;
            return { ...hosts, entries: expandedEntries(hosts, group, problems) };
          }),
        ),
      groups,
    ),
  );
  return { tree: expanded.kind === "map" ? expanded : tree, problems };
}

function expandedEntries(hosts: MapTree, group: string, problems: SpecProblem[]): ReadonlyMap<string, Entry> {
  const all = new Map<string, Entry>();
  for (const [key, entry] of hosts.entries) {
    const tell = (message: string, offset = 0): void => {
      const place = { ...entry.keyTextPlace, column: entry.keyTextPlace.column + offset };
      problems.push(problemAt(place, ["groups", group, "hosts", key], message));
    };
    try {
      const some = isHostRange(key)
        ? hostsInRange(key, (which) => textOf(entryAt(entry.node, [which])?.node))
        : undefined;
      for (const [name, one] of some
        ? some.map((host) => [host.name, entryOf(entry, host)] as const)
        : [[key, entry] as const]) {
        const earlier = all.get(name);
        if (earlier) tell(`${name} is already in line ${earlier.keyPlace.line}`);
        all.set(name, one);
      }
    } catch (error) {
      if (!isBeltError(error, "usage.invalid")) throw error;
      const says = error instanceof RangeFault ? error.says : error.message;
      tell(error.hint === undefined ? says : `${says}: ${error.hint}`, error instanceof RangeFault ? error.at : 0);
    }
  }
  return all;
}

function entryOf(entry: Entry, { own }: HostInRange): Entry {
  const node = [...own].reduce<Tree>(
    (all, [key, text]) =>
      changed(all, key, (value) =>
        value.kind === "scalar" ? { ...value, value: text, text, textPlace: undefined } : value,
      ),
    entry.node,
  );
  return { ...entry, node };
}

/** A map with another value for a key; anything else, and a map without the key, as it is. */
function changed(tree: Tree, key: string, change: (value: Tree) => Tree): Tree {
  const entry = entryAt(tree, [key]);
  if (tree.kind !== "map" || !entry) return tree;
  const node = change(entry.node);
  return node === entry.node ? tree : { ...tree, entries: new Map(tree.entries).set(key, { ...entry, node }) };
}
