import { BeltError, isBeltError } from "../../util/errors.ts";
import { expandAddresses } from "../../util/net/address-range.ts";
import { RangeFault } from "../../util/ranges/fault.ts";
import { parseNewNames } from "../../util/ranges/ranges.ts";
import type { SpecProblem } from "../types.ts";
import { changedAt, type Entry, groupNames, lookUp, type MapTree, problemAt, textOf } from "./tree.ts";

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
 * The hosts that a range stands for, as in `node[1:3]: { address: "10.0.0.[11:13]" }`: its addresses are taken in order.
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
    const count = all.length === 1 ? "one address" : `${all.length} addresses`;
    const hosts = names.length === 1 ? "one host" : `${names.length} hosts`;
    throw new BeltError("usage.invalid", `${key} names ${hosts}, but ${text} gives ${count}`, {
      hint: "give one address for each host, in a range such as 10.0.0.[11:13]",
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
  let expanded = tree;
  for (const group of groupNames(tree))
    expanded = changedAt(expanded, ["groups", group, "hosts"], (hosts) =>
      hosts.kind === "map" ? { ...hosts, entries: expandedEntries(hosts, group, problems) } : hosts,
    );
  return { tree: expanded, problems };
}

function expandedEntries(hosts: MapTree, group: string, problems: SpecProblem[]): ReadonlyMap<string, Entry> {
  const all = new Map<string, Entry>();
  for (const [key, entry] of hosts.entries) {
    const report = (message: string, offset = 0): void => {
      const place = { ...entry.keyTextPlace, column: entry.keyTextPlace.column + offset };
      problems.push(problemAt(place, ["groups", group, "hosts", key], message));
    };
    try {
      const textAt = (which: string) => textOf(lookUp(entry.node, [which]));
      const named = isHostRange(key) ? hostsInRange(key, textAt) : [{ name: key, own: new Map() }];
      for (const host of named) {
        const { name } = host;
        const earlier = all.get(name);
        if (earlier) report(`${name} is already listed in line ${earlier.keyPlace.line}`);
        all.set(name, entryOf(entry, host));
      }
    } catch (error) {
      if (!isBeltError(error, "usage.invalid")) throw error;
      const says = error instanceof RangeFault ? error.says : error.message;
      report(error.hint === undefined ? says : `${says}: ${error.hint}`, error instanceof RangeFault ? error.at : 0);
    }
  }
  return all;
}

function entryOf(entry: Entry, { own }: HostInRange): Entry {
  let { node } = entry;
  for (const [key, text] of own)
    node = changedAt(node, [key], (old) =>
      old.kind === "scalar" ? { ...old, value: text, text, textPlace: undefined } : old,
    );
  return { ...entry, node };
}
