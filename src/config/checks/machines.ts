import { RangeFault } from "../../util/ranges/fault.ts";
import { parseNewNames, subject } from "../../util/ranges/ranges.ts";
import { describeIssues } from "../read/issues.ts";
import {
  type Entry,
  entriesOf,
  groupNames,
  keyProblemIn,
  lookUp,
  type MapTree,
  type Path,
  type Place,
  placeInText,
  placeOf,
  problemAt,
  problemIn,
  providerOf,
  type ScalarTree,
  textOf,
} from "../read/tree.ts";
import type { ProviderBlocks } from "../schema/provider-blocks.ts";
import { zone } from "../schema/schema-parts.ts";
import type { SpecProblem } from "../types.ts";

/** A group's machines. */
export interface GroupMachines {
  readonly name: string;
  /** In the order written; empty if the range is not valid. */
  readonly names: readonly string[];
}

/** The groups, with errors. */
export interface Checked {
  readonly groups: readonly GroupMachines[];
  readonly problems: readonly SpecProblem[];
}

/**
 * Checks the groups for errors that no schema can find: invalid ranges, machines in two groups, overrides of unknown machines, no
 * managers, too many machines.
 */
export function checkMachines(tree: MapTree): Checked {
  const problems: SpecProblem[] = [];
  const groups = entriesOf(lookUp(tree, ["groups"])).map(([name, entry]) => readGroup(name, entry, problems));
  problems.push(...sharedMachines(groups), ...groups.flatMap(checkOverrides));
  problems.push(...checkExtras(tree, groups), ...checkWatchers(tree, groups));
  problems.push(...missingManagers(tree, groups), ...tooManyMachines(tree, groups));
  return { groups, problems };
}

interface Group extends GroupMachines {
  readonly entry: Entry;
  readonly role: string | undefined;
  readonly machines: ScalarTree | undefined;
  readonly valid: boolean;
}

function readGroup(name: string, entry: Entry, problems: SpecProblem[]): Group {
  const role = textOf(lookUp(entry.node, ["role"]));
  const node = lookUp(entry.node, ["machines"]);
  const machines = node?.kind === "scalar" ? node : undefined;
  const hosts = lookUp(entry.node, ["hosts"]);
  if (hosts?.kind === "map") return { name, entry, role, machines, names: [...hosts.entries.keys()], valid: true };
  const text = textOf(machines);
  if (machines === undefined || text === undefined) return { name, entry, role, machines, names: [], valid: false };
  const read = readRange(text, (offset) => placeInText(machines, offset), ["groups", name, "machines"]);
  if (read.kind === "names") return { name, entry, role, machines, names: read.names, valid: true };
  problems.push(read.problem);
  return { name, entry, role, machines, names: [], valid: false };
}

type ReadRange =
  | { readonly kind: "names"; readonly names: readonly string[] }
  | { readonly kind: "problem"; readonly problem: SpecProblem };

function readRange(text: string, placeAt: (offset: number) => Place, path: Path): ReadRange {
  try {
    return { kind: "names", names: text.trim() === "" ? [] : parseNewNames(text) };
  } catch (error) {
    if (!(error instanceof RangeFault)) throw error;
    const hint = error.hint === undefined ? "" : `: ${error.hint}`;
    return { kind: "problem", problem: problemAt(placeAt(error.at), path, `${error.says}${hint}`) };
  }
}

function sharedMachines(groups: readonly Group[]): readonly SpecProblem[] {
  const owners = new Map<string, Group>();
  return groups.flatMap((group) => {
    const shared = new Map<Group, string[]>();
    for (const name of group.names) {
      const owner = owners.get(name);
      if (owner === undefined) owners.set(name, group);
      else shared.set(owner, [...(shared.get(owner) ?? []), name]);
    }
    return [...shared].map(([owner, names]) =>
      problemAt(
        machinesPlace(group),
        ["groups", group.name, "machines"],
        `${subject(names, "is", "are")} already in the group "${owner.name}" (line ${machinesPlace(owner).line})`,
      ),
    );
  });
}

function checkExtras(tree: MapTree, groups: readonly Group[]): readonly SpecProblem[] {
  const owners = new Map(groups.flatMap(({ name, names }) => names.map((machine) => [machine, name] as const)));
  return groups.flatMap(({ name, entry, role, machines }) => {
    const node = lookUp(entry.node, ["extra"]);
    if (node?.kind !== "scalar") return [];
    const path = ["groups", name, "extra"];
    const problem = (message: string) => [problemIn(tree, path, message)];
    if (lookUp(tree, ["watch"]) === undefined)
      return problem("has no effect without a watcher: add watch: {} at the top level of the file");
    if (role !== "worker" || lookUp(entry.node, ["hosts"]))
      return problem("is only allowed in a group of workers that a provider creates");
    if (!machines)
      return problem('needs the key "machines" in the same group; for a group that starts empty, write machines: ""');
    const read = readRange(node.text, (offset) => placeInText(node, offset), path);
    if (read.kind === "problem") return [read.problem];
    const taken = read.names.filter((machine) => (owners.get(machine) ?? name) !== name);
    for (const machine of read.names) owners.set(machine, name);
    return taken.length === 0 ? [] : problem(`${subject(taken, "is", "are")} already in another group`);
  });
}

/** A task could read the credentials of an installed watcher, so the file must keep all tasks off its machine, or accept that. */
function checkWatchers(tree: MapTree, groups: readonly Group[]): readonly SpecProblem[] {
  if (!groups.every(({ valid }) => valid)) return [];
  const setting = lookUp(tree, ["watch", "onActiveManagers"]);
  const isAccepted = setting?.kind === "scalar" && setting.value === true;
  return entriesOf(lookUp(tree, ["watch", "machines"])).flatMap(([name]) => {
    const group = groups.find(({ names }) => names.includes(name));
    const at = (...path: Path) => textOf(lookUp(group?.entry.node, path));
    const isDrained = (at("hosts", name, "availability") ?? at("availability")) === "drain";
    if (group?.role === "none" || group?.role === "bare" || (group?.role === "manager" && (isDrained || isAccepted)))
      return [];
    const unless = group?.role === "manager" ? ", unless watch.onActiveManagers is true" : "";
    const fault = group
      ? `must stay a ${isAccepted ? "" : "drained "}manager or outside the swarm${unless}`
      : "must stay in a group";
    const message = `${name} has a watcher, so it ${fault}; undo your change to ${name}, and before you repeat it run: belt watch uninstall ${name}`;
    return [keyProblemIn(tree, ["watch", "machines", name], message)];
  });
}

function checkOverrides(group: Group): readonly SpecProblem[] {
  const seen = new Map<string, string>();
  return entriesOf(lookUp(group.entry.node, ["overrides"])).flatMap(([key, entry]) => {
    const path = ["groups", group.name, "overrides", key];
    const start = entry.keyTextPlace;
    const read = readRange(key, (offset) => ({ ...start, column: start.column + offset }), path);
    if (read.kind === "problem") return [read.problem];
    const outside = read.names.filter((name) => group.valid && !group.names.includes(name));
    const twice = read.names.filter((name) => seen.has(name));
    for (const name of read.names) seen.set(name, key);
    const report = (names: readonly string[], what: string) =>
      names.length === 0 ? [] : [problemAt(start, path, `${subject(names, "is", "are")} ${what}`)];
    return [
      ...report(outside, `not in the group "${group.name}"`),
      ...report(twice, "already in another override of this group"),
    ];
  });
}

function missingManagers(tree: MapTree, groups: readonly Group[]): readonly SpecProblem[] {
  const known = groups.every((group) => group.role !== undefined && isRole(group.role));
  const needed = groups.some((group) => group.role === "worker" && (!group.valid || group.names.length > 0));
  const there = groups.some((group) => group.role === "manager" && (!group.valid || group.names.length > 0));
  if (!known || !needed || there) return [];
  const why = groups.some((group) => group.role === "manager")
    ? "the manager groups have no machines"
    : "no group has the role manager";
  return [problemIn(tree, ["groups"], `${why}: a swarm needs at least one manager`)];
}

function isRole(role: string): boolean {
  return ["manager", "worker", "none", "bare"].includes(role);
}

function tooManyMachines(tree: MapTree, groups: readonly Group[]): readonly SpecProblem[] {
  const path = ["limits", "maxMachines"];
  const node = lookUp(tree, path);
  const value = node?.kind === "scalar" ? node.value : DEFAULT_MAX_MACHINES;
  const count = groups.reduce((sum, group) => sum + group.names.length, 0);
  if (typeof value !== "number" || value < 1 || count <= value) return [];
  const place = node === undefined ? placeOf(tree, ["groups"]) : placeOf(tree, path);
  return [
    problemAt(
      place,
      path,
      `the groups have ${count} machines, but the limit is ${value}: check the ranges, or raise limits.maxMachines`,
    ),
  ];
}

const DEFAULT_MAX_MACHINES = 200;

function machinesPlace(group: Group): Place {
  return group.machines?.place ?? group.entry.keyPlace;
}

/** Reports zones of groups whose provider has none, or none of that spelling. */
export function checkZones(
  tree: MapTree,
  { zoneless, options, values }: Pick<ProviderBlocks, "options" | "values" | "zoneless">,
): readonly SpecProblem[] {
  return groupNames(tree).flatMap((name) => {
    const provider = providerOf(tree, name) ?? "";
    const path = ["groups", name, "zones"];
    const list = lookUp(tree, path);
    if (list === undefined) return [];
    if (zoneless.has(provider))
      return [problemIn(tree, path, `the provider ${provider} has no zones; remove this key`)];
    return (list.kind === "list" ? list.items : []).flatMap((item, index) => {
      const text = textOf(item);
      if (text === undefined || !zone.safeParse(text).success) return []; // the file's own schema reports it
      const { error } = options[provider]?.safeParse({ ...Object(values[provider]), zones: [text] }) ?? {};
      const issue = error?.issues.find(({ path: [key, at] }) => key === "zones" && at === 0);
      return issue ? [problemIn(tree, [...path, index], `"${text}" ${issue.message}`)] : [];
    });
  });
}

/** Reports what a provider can never create from the file: unknown sizes, or more machines than its options allow. */
export function checkProviderLimits(
  tree: MapTree,
  groups: readonly GroupMachines[],
  { faults, values }: Pick<ProviderBlocks, "faults" | "values">,
): readonly SpecProblem[] {
  return [...faults].flatMap(([provider, faultsOf]) => {
    if (!(provider in values)) return []; // the block's own problems are reported elsewhere
    const own = groups.filter(({ name }) => providerOf(tree, name) === provider);
    const sizes = own.flatMap(({ name }) => valuesIn(tree, name, "size"));
    const desired = {
      sizes: [...new Set(sizes.map(({ value }) => value))],
      machineCount: own.reduce((sum, { names }) => sum + names.length, 0),
      options: values[provider],
    };
    return faultsOf(desired).flatMap((fault) => {
      const paths =
        "option" in fault
          ? [[provider, fault.option]]
          : sizes.filter(({ value }) => value === fault.size).map(({ path }) => path);
      return paths.map((path) => problemIn(tree, path, fault.message));
    });
  });
}

/** The values of a key in a group and in its overrides. */
function valuesIn(tree: MapTree, group: string, key: "size" | "image"): readonly { path: Path; value: string }[] {
  const overrides = entriesOf(lookUp(tree, ["groups", group, "overrides"])).map(([range]) => ["overrides", range]);
  return [[], ...overrides].flatMap((below) => {
    const path = ["groups", group, ...below, key];
    const value = textOf(lookUp(tree, path));
    return value === undefined ? [] : [{ path, value }];
  });
}

/** Checks the images of groups and overrides against the `image` option of their provider. */
export function checkImages(
  tree: MapTree,
  { values, options }: Pick<ProviderBlocks, "values" | "options">,
): readonly SpecProblem[] {
  const images = groupNames(tree).flatMap((group) => valuesIn(tree, group, "image").map((one) => ({ ...one, group })));
  return images.flatMap(({ path, group, value: image }) => {
    const provider = providerOf(tree, group) ?? "";
    const block = values[provider];
    if (typeof block !== "object" || block === null) return []; // the block's own problems are reported elsewhere
    const result = options[provider]?.safeParse({ ...block, image });
    if (result === undefined || result.success) return [];
    const issues = result.error.issues.filter((issue) => issue.path[0] === "image");
    if (issues.length === 0) return [problemIn(tree, path, `the provider ${provider} has no images to choose from`)];
    return describeIssues(issues, { tree, options, base: path.slice(0, -1) });
  });
}
