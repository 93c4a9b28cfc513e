import path from "node:path";
import { type BeltSettings, readBeltSettings } from "../config/read-belt-config.ts";
import { loadPlugin } from "../core/fleet.ts";
import { loadSpec, parseText } from "../core/load-spec.ts";
import { registryFor } from "../core/plugins/registry-for.ts";
import { type Setting, withSettings } from "../core/run/file-edit.ts";
import type { Dependencies } from "../state/dependencies.ts";
import { earlierDefaults } from "../state/home/earlier-belt.ts";
import { clusterFolder, clusterNames, type Home, makeHome, setCurrentCluster } from "../state/home/home.ts";
import { journalFile } from "../state/journal/file.ts";
import { openJournal } from "../state/journal/journal.ts";
import { journalVersion } from "../state/journal/records.ts";
import { BeltError } from "../util/errors.ts";
import { makeFolder, readTextIfThere, writeFileAtomic } from "../util/fs/files.ts";
import { pathExists } from "../util/fs/host-files.ts";
import { randomHex } from "../util/random.ts";
import { naturalCompare } from "../util/ranges/natural-compare.ts";
import { decodeCopy } from "../util/text/decode.ts";
import { describeNamed } from "./open-cluster.ts";
import { clusterFile } from "./target.ts";

/** What a new cluster is to be. */
export interface NewCluster {
  readonly name: string;
  readonly provider: string;
  /** Keys of its file, as `belt cluster update` takes them. */
  readonly settings?: readonly Setting[];
}

/**
 * Creates a cluster without machines, with its own cluster file under the home, and selects it. Resolves with that file, and with what
 * the user should know.
 *
 * @throws BeltError `usage.invalid` for a name that exists or is not a valid host name, and for an unknown provider or key.
 */
export async function newCluster(
  home: Home,
  cluster: NewCluster,
  deps: Dependencies,
): Promise<{ readonly file: string; readonly notes: readonly string[] }> {
  const { name } = cluster;
  const folder = clusterFolder(home, name);
  const { text, notes } = await draftCluster(home, cluster, deps);
  await makeHome(home);
  await makeFolder(folder.path, 0o700);
  const stamp = new Date(deps.clock.now()).toISOString().replace(/[-:]|\.\d+/g, "");
  const kept = await keepEarlier(folder.ownFile, text, path.join(home.path, `${name}-${stamp}.yml`));
  await writeFileAtomic(folder.ownFile, text, 0o600);
  const journal = await openJournal(journalFile(folder.journal), deps.clock);
  await journal.record({ kind: "cluster", version: journalVersion, id: randomHex(16), name });
  await setCurrentCluster(home, name);
  return { file: folder.ownFile, notes: [...notes, ...kept] };
}

/** The checked text of a new cluster's file. Changes nothing. @throws BeltError like {@link newCluster}. */
export async function draftCluster(
  home: Home,
  { name, provider, settings = [] }: NewCluster,
  deps: Dependencies,
): Promise<{ readonly text: string; readonly notes: readonly string[] }> {
  const folder = clusterFolder(home, name);
  const plugin = await loadPlugin(provider, await registryFor(deps, { folder: folder.path, paths: {} }));
  if ((await clusterNames(home)).includes(name))
    throw new BeltError("usage.invalid", `cluster ${name} already exists`, {
      reason: "exists",
      hint: `Use it: belt use ${name}`,
    });
  const firewall = plugin.firewall === "provider" ? firewallFor(provider, deps.env["OPERATORS"]) : "";
  const { lines, notes } = await earlierSettings(provider, deps);
  const plain = ["version: 1", `name: ${name}`, `provider: ${provider}`, ...lines, `${firewall}groups: {}\n`].join(
    "\n",
  );
  const text = await withSettings(plain, settings, { provider, providers: deps.providers });
  await parseText({ file: path.relative(deps.cwd, folder.ownFile), text, folder: folder.path, isOurs: true }, [], deps);
  return { text, notes };
}

/** `down` leaves the user's own file: it is kept in another place. Returns what the user should know. */
async function keepEarlier(file: string, text: string, kept: string): Promise<readonly string[]> {
  const earlier = await readTextIfThere(file, undefined, decodeCopy);
  if (earlier === undefined || earlier === text) return [];
  await writeFileAtomic(kept, earlier, 0o600);
  return [`The cluster file of an earlier cluster with this name was moved to ${kept}`];
}

/** The earlier belt, which knew only DigitalOcean, took the settings of new clusters from the working folder and the environment. */
async function earlierSettings(provider: string, { cwd, env }: Dependencies): Promise<BeltSettings> {
  if (provider !== "digitalocean") return { lines: [], notes: [] };
  return readBeltSettings((await earlierDefaults(cwd))?.text ?? "{}", env);
}

/** Requires the user to say who may log in to machines that face the internet. */
function firewallFor(provider: string, operators: string | undefined): string {
  const networks = (operators ?? "").split(",").map((one) => one.trim());
  if (operators) return `firewall:\n  operators:\n${networks.map((one) => `    - ${one}\n`).join("")}`;
  throw new BeltError(
    "usage.invalid",
    `machines on ${provider} are reachable from the internet, so belt needs to know which addresses may log in`,
    { reason: "setting", hint: "Set OPERATORS to your own address: export OPERATORS=203.0.113.7/32" },
  );
}

/** The providers of all clusters here, and of the cluster file in the working folder. One that cannot be read is left out. */
export async function providersHere(home: Home, deps: Dependencies): Promise<ReadonlySet<string>> {
  const file = await clusterFile([deps.cwd], { exists: pathExists });
  const names = await clusterNames(home);
  const specs = await Promise.allSettled([
    ...names.map(async (name) => (await describeNamed(home, name, deps)).spec),
    ...(file === undefined ? [] : [loadSpec({ kind: "file", path: file }, [], deps)]),
  ]);
  return new Set(
    specs.flatMap((one) => {
      if (one.status === "rejected") return [];
      const { machines, provider } = one.value;
      return machines.length > 0 ? machines.map((machine) => machine.provider) : [provider];
    }),
  );
}

/** The names in a cluster. */
export interface KnownNames {
  readonly groups: readonly string[];
  readonly machines: readonly string[];
}

/** The names in a cluster from its file and its journal, without asking a provider. */
export async function knownNames(home: Home, name: string, deps: Dependencies): Promise<KnownNames> {
  const { spec, journal } = await describeNamed(home, name, deps);
  const names = new Set([...spec.machines.map((machine) => machine.name), ...journal.state.made]);
  return { groups: spec.groups, machines: [...names].sort(naturalCompare) };
}
