/** A cluster file as digests of single settings, which do not depend on its comments, its order or the folder that it is in. */
import { filledTree } from "../../config/read/parse-spec.ts";
import { entriesOf, itemsOf, lookUp, type Tree, textOf } from "../../config/read/tree.ts";
import { digest } from "../../util/digest.ts";
import type { ClusterContext } from "../context.ts";
import { copiedFrom, readSpecText } from "../load-spec.ts";
import { paramsOf } from "../variables.ts";

/** The digest of each setting, by its key. An item of a list has `#` and its identity after the list's key. */
export type Settings = ReadonlyMap<string, string>;

/** What is set in the cluster itself. The other keys, such as a jump host or a provider's profile, may differ from person to person. */
const shared = ["groups", "engine", "host", "swarm", "firewall", "balancer", "dns", "backup", "watch", "protect"];

/** A list or map with more entries counts as one setting, which keeps the swarm's label small. */
const mostEntries = 20;

/** The keys by which an item of a list is recognized after an edit. */
const identities = ["path", "name", "port", "address"];

/** The settings of the cluster's file, or of another text in its place. Credentials from variables are not part of them. */
export async function settingsOf(
  { source, deps, given }: Pick<ClusterContext, "deps" | "given" | "source">,
  other?: string,
): Promise<Settings> {
  const { text, folder = deps.cwd } = await readSpecText(source, deps);
  const root = filledTree({ file: "", text: other ?? text, ...paramsOf(given, {}) });
  const found = shared.flatMap((key) => settingsIn(key, lookUp(root, [key])));
  const digests = found.map(async ([key, tree]) => {
    const from = key.includes("host.files#") ? textOf(lookUp(tree, ["from"])) : undefined;
    return [key, short([plain(tree), from && (await copiedFrom(folder, deps)(from))])] as const;
  });
  return new Map(await Promise.all(digests));
}

/** A digest of what the file means, which stays the same when a default is spelled out or a range is written another way. */
export function effectOf({ spec }: Pick<ClusterContext, "spec">): string {
  const { engine, host, groupHosts, groupRollouts, swarm, firewall, balancer, watch, protect, machines } = spec;
  return digest([engine, host, groupHosts, groupRollouts, swarm, firewall, balancer, watch, protect, machines]);
}

/** Whether a change of this setting shows in {@link effectOf}, which has no credentials and no files' contents. */
export function showsInEffect(key: string): boolean {
  return !/^(dns|backup|engine\.(proxy|registries)|watch\.notify)|host\.files/.test(key);
}

function settingsIn(key: string, tree: Tree | undefined): readonly (readonly [string, Tree])[] {
  if (!tree) return [];
  const [entries, items] = [entriesOf(tree), itemsOf(tree)];
  if (tree.kind === "scalar" || key.endsWith(".machines") || entries.length + items.length > mostEntries)
    return [[key, tree]];
  const identityOf = (item: Tree): Tree => identities.flatMap((name) => lookUp(item, [name]) ?? [])[0] ?? item;
  return [
    // An empty block, such as `watch: {}`, turns something on.
    ...(tree.kind === "map" && !key.includes(".") ? [[key, { ...tree, entries: new Map() }] as const] : []),
    ...entries.flatMap(([name, entry]) => settingsIn(`${key}.${name}`, entry.node)),
    ...items.map((item) => [`${key}#${short(plain(identityOf(item)))}`, item] as const),
  ];
}

function plain(tree: Tree): unknown {
  if (tree.kind === "scalar") return String(tree.value);
  if (tree.kind === "list") return tree.items.map(plain);
  return Object.fromEntries(entriesOf(tree).map(([name, entry]) => [name, plain(entry.node)]));
}

function short(value: unknown): string {
  return digest(value).slice(0, 6);
}
