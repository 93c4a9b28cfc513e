import { nearest } from "../../util/text/nearest.ts";
import { checkBalancer } from "../checks/balancer.ts";
import { checkDisks } from "../checks/disks.ts";
import { checkHosts } from "../checks/hosts.ts";
import { checkImages, checkMachines, checkProviderLimits, checkZones } from "../checks/machines.ts";
import { checkFirewall, checkSettings } from "../checks/settings.ts";
import { type Plugins, readProviderPaths, readProviders } from "../schema/provider-blocks.ts";
import { clusterFile } from "../schema/schema.ts";
import type { ClusterSpec, SpecProblem } from "../types.ts";
import { fillFiles } from "./fill-files.ts";
import { withScripts } from "./hook-script.ts";
import { expandHosts } from "./host-ranges.ts";
import { describeIssues, parseTree } from "./issues.ts";
import { sortProblems } from "./problems.ts";
import { asWritten, type ReadDns, readDns } from "./read-dns.ts";
import { readDocument } from "./read-document.ts";
import { applySets, parseSets, type Sets } from "./sets.ts";
import { toSpec } from "./to-spec.ts";
import { groupNames, itemsOf, keyProblemIn, lookUp, type MapTree, type Path, problemAt, textOf } from "./tree.ts";
import { substitute } from "./variables.ts";

/** A cluster file, and the inputs for reading it. */
export interface SpecInput {
  /** The file's name, for messages. */
  readonly file: string;
  readonly text: string;
  /** The values for `${VAR}`. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The arguments after each `--set`: see `parseSets`. */
  readonly sets: readonly string[];
  /** Whether the file is only checked: credentials are then allowed where they would otherwise need the user's permission. */
  readonly onlyChecked?: boolean;
  /** Loads providers' plugins; only those that the file names are loaded. Accepts the provider registry. */
  readonly providers: Plugins;
  /** Finds all available providers, including third-party ones at the file's paths. Default: only `providers`. */
  readonly findProviders?: (paths: Readonly<Record<string, string>>) => Promise<Plugins>;
  /** Reads a text file, whose path is relative to the cluster file; `undefined` if there is none. Without this, none is read. */
  readonly readBeside?: ((path: string) => Promise<string | undefined>) | undefined;
}

/** A valid cluster file. */
export interface ValidSpec {
  readonly spec: ClusterSpec;
  /** The names of its variables. */
  readonly asked: readonly string[];
  /** Those of them that stand for a password. */
  readonly passwords: readonly string[];
  /** What its user should know. */
  readonly notes?: readonly string[];
}

/** A valid cluster file, or all its problems, in the order of the file. */
export type ParsedSpec =
  ({ readonly kind: "spec" } & ValidSpec) | { readonly kind: "problems"; readonly problems: readonly SpecProblem[] };

/**
 * Reads a cluster file: YAML, `--set`, variables, the schemas of the format and the providers, and further checks. Rejects only
 * if a plugin cannot be loaded.
 */
export async function parseSpec(input: SpecInput): Promise<ParsedSpec> {
  const filled = fillIn(input);
  const parsed = await readFilled(input, filled);
  return parsed.kind === "spec" ? parsed : { kind: "problems", problems: hideValues(parsed.problems, filled.values) };
}

/** The name of the cluster in a file, whatever else is wrong with the file; `undefined` if it has none. */
export function nameIn(input: Omit<SpecInput, "providers">): string | undefined {
  return textOf(lookUp(fillIn(input).tree, ["name"]));
}

/** A file with its `--set` values and variables, whatever else is wrong with it. */
export function filledTree(input: Omit<SpecInput, "providers">): MapTree | undefined {
  return fillIn(input).tree;
}

/** Those of these keys that a file sets, whatever else is wrong with it. `*` stands for each group. */
export function keysIn(input: Omit<SpecInput, "providers">, keys: readonly string[]): readonly string[] {
  const { tree } = fillIn(input);
  const groups = tree ? groupNames(tree) : [];
  return keys
    .flatMap((key) => (key.includes("*") ? groups.map((group) => key.replace("*", group)) : key))
    .filter((key) => lookUp(tree, key.split(".")));
}

/**
 * Gives problems that were found with a valid file, such as at a provider, their places in it: that of the key, or else of its
 * nearest parent. A record may be named as in `DnsSpec`, whichever way the file spells it.
 */
export function placeProblems(
  input: Omit<SpecInput, "providers">,
  problems: readonly { readonly key: readonly string[]; readonly message: string }[],
): readonly SpecProblem[] {
  const { tree, values } = fillIn(input);
  const top = { file: input.file, line: 1, column: 1, lineText: "" };
  const placed = problems.map(({ key, message }) =>
    tree ? keyProblemIn(tree, asWritten(tree, key), message) : problemAt(top, key, message),
  );
  return hideValues(placed, values);
}

/** What a cluster file refers to outside itself, as written. */
export interface Outline extends Omit<ValidSpec, "spec"> {
  readonly name: string | undefined;
  /** The variables that have neither a value nor a default. */
  readonly unset: readonly string[];
  /** The files that it copies to hosts. */
  readonly copied: readonly string[];
  /** The entries of `ssh.authorizedKeys`. */
  readonly publicKeys: readonly string[];
  readonly providers: readonly string[];
  readonly providerPaths: Readonly<Record<string, string>>;
  /** Where volumes are backed up, if they are. */
  readonly volumeStore: string | undefined;
}

/** What a file refers to, whatever else is wrong with it. Nothing is read or loaded. */
export function outlineOf(input: Omit<SpecInput, "providers">): Outline {
  const { tree, asked, passwords, unset } = fillIn(input);
  const owners: readonly Path[] = [[], ...(tree ? groupNames(tree) : []).map((name) => ["groups", name])];
  const files = owners.flatMap((owner) => itemsOf(lookUp(tree, [...owner, "host", "files"])));
  const volumes = lookUp(tree, ["backup", "volumes"]);
  return {
    name: textOf(lookUp(tree, ["name"])),
    asked,
    passwords,
    unset,
    copied: [...new Set(files.flatMap((file) => textOf(lookUp(file, ["from"])) || []))],
    publicKeys: itemsOf(lookUp(tree, ["ssh", "authorizedKeys"])).map((item) => textOf(item) ?? ""),
    providers: [...new Set(owners.flatMap((owner) => textOf(lookUp(tree, [...owner, "provider"])) || []))],
    providerPaths: tree ? readProviderPaths(tree, []).paths : {},
    volumeStore: volumes && textOf(lookUp(volumes, ["to"]) ?? lookUp(tree, ["backup", "to"])),
  };
}

async function readFilled(input: SpecInput, filled: Filled): Promise<ParsedSpec> {
  if (filled.tree === undefined) return refused(filled.problems);
  const declared = readProviderPaths(filled.tree, Object.keys(input.providers));
  const providers = (await input.findProviders?.(declared.paths)) ?? input.providers;
  const blocks = await readProviders(filled.tree, providers);
  const copied = input.readBeside
    ? await fillFiles(blocks.rest, input.readBeside)
    : { tree: blocks.rest, problems: [] };
  const read = parseTree(clusterFile, copied.tree);
  const machines = checkMachines(filled.tree);
  const dns: ReadDns = lookUp(blocks.rest, ["dns"])
    ? await readDns(blocks.rest, machines.groups, providers)
    : { problems: [] };
  const later = [
    ...declared.problems,
    ...blocks.problems,
    ...copied.problems,
    ...describeIssues(read.error?.issues ?? [], { tree: copied.tree, options: blocks.options, base: [] }),
    ...machines.problems,
    ...checkHosts(filled.tree),
    ...checkSettings(filled.tree),
    ...checkFirewall(filled.tree, blocks),
    ...checkImages(filled.tree, blocks),
    ...checkZones(filled.tree, blocks),
    ...checkProviderLimits(filled.tree, machines.groups, blocks),
    ...checkDisks(blocks.rest, blocks),
    ...checkBalancer(blocks.rest, machines.groups, blocks),
    ...dns.problems,
  ];
  const unfilled = new Set(filled.problems.map(({ key }) => key).filter((key) => key !== ""));
  const problems = [...filled.problems, ...later.filter(({ key }) => !unfilled.has(key))];
  if (problems.length > 0 || !read.success) return refused(problems);
  const spec = withScripts(toSpec(read.data, blocks, dns.spec), filled.scripts);
  return {
    kind: "spec",
    spec,
    asked: filled.asked,
    passwords: filled.passwords,
    ...(filled.notes && { notes: filled.notes }),
  };
}

function refused(problems: readonly SpecProblem[]): ParsedSpec {
  return { kind: "problems", problems: sortProblems(problems) };
}

interface Filled extends Omit<ValidSpec, "spec"> {
  readonly tree: MapTree | undefined;
  readonly scripts: ReadonlyMap<string, string>;
  readonly unset: readonly string[];
  readonly problems: readonly SpecProblem[];
  /** The environment's values for the file's variables, by name. */
  readonly values: Readonly<Record<string, string | undefined>>;
}

/** Applies `--set` and variables to the document. */
function fillIn(input: Omit<SpecInput, "providers">): Filled {
  const read = readDocument(input.file, input.text);
  const sets = parseSets(input.sets);
  if (read.tree === undefined)
    return {
      tree: undefined,
      problems: [...read.problems, ...sets.problems],
      values: {},
      scripts: new Map(),
      asked: [],
      unset: [],
      passwords: [],
    };
  const changed = applySets(read.tree, sets.paths);
  const typed = new Set(sets.paths.map(({ value }) => value));
  const filled = substitute(changed.tree, {
    typed: sets.variables,
    env: input.env,
    isTyped: (scalar) => input.onlyChecked === true || typed.has(scalar),
  });
  const expanded = expandHosts(filled.tree);
  const unused = unusedVariables(sets, filled.asked, input.file);
  const fromEnv = [...filled.asked].filter((name) => !sets.variables.has(name));
  return {
    tree: expanded.tree,
    scripts: filled.scripts,
    ...(filled.notes.size > 0 && { notes: [...filled.notes] }),
    asked: [...filled.asked],
    unset: [...filled.unset],
    passwords: [...filled.passwords],
    values: Object.fromEntries(fromEnv.map((name) => [name, input.env[name]])),
    problems: [
      ...read.problems,
      ...sets.problems,
      ...changed.problems,
      ...filled.problems,
      ...expanded.problems,
      ...unused,
    ],
  };
}

function unusedVariables(sets: Sets, asked: ReadonlySet<string>, file: string): readonly SpecProblem[] {
  return [...sets.variablePlaces].flatMap(([name, place]) => {
    if (asked.has(name)) return [];
    const near = nearest(name, asked);
    const meant = near === undefined ? "" : `; did you mean ${near}?`;
    return [problemAt(place, [], `${file} does not use the variable \${${name}}${meant}`)];
  });
}

/** Shorter values such as `true`, `3` or `nyc3` are not secrets, and occur inside many words. */
const leastLength = 8;

/**
 * Replaces values from the environment, which may be secret, with `${VAR}` in problems.
 *
 * @param values the values by variable name.
 */
export function hideValues(
  problems: readonly SpecProblem[],
  values: Readonly<Record<string, string | undefined>>,
): readonly SpecProblem[] {
  const hidden = Object.entries(values).filter(([, value = ""]) => value.length >= leastLength);
  return problems.map((problem) => ({
    ...problem,
    message: hidden.reduce(
      (message, [name, value = ""]) => message.replaceAll(value, () => `\${${name}}`),
      problem.message,
    ),
  }));
}
