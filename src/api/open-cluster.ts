import path from "node:path";
import { changedSince, templateText } from "../config/templates.ts";
import type { ClusterSpec } from "../config/types.ts";
import type { ClusterContext } from "../core/context.ts";
import { hostsOf } from "../core/desired.ts";
import { type ClusterFor, Fleet } from "../core/fleet.ts";
import { blockOf } from "../core/kept-defaults.ts";
import { loadSpec, nameOf } from "../core/load-spec.ts";
import { NodeNames } from "../core/node-names.ts";
import { placeOf, registryFor } from "../core/plugins/registry-for.ts";
import { operatorLogin, reachWith, reportWaiting, Sessions } from "../core/sessions.ts";
import { keyOf, noVariables, readVariables, type VariableOptions } from "../core/variables.ts";
import { hostAnswerMs } from "../providers/hosts.ts";
import { readPublicKeys } from "../ssh/keys.ts";
import { openKnownHosts } from "../ssh/known-hosts.ts";
import type { Dependencies, SpecSource } from "../state/dependencies.ts";
import { type ClusterFolder, clusterFolder, clusterNames, type Home } from "../state/home/home.ts";
import { type Journal, openJournal } from "../state/journal/journal.ts";
import type { Given, JournalState } from "../state/journal/state.ts";
import { Keyring } from "../state/keys/keyring.ts";
import { authorityFile, operatorHere } from "../state/keys/keys.ts";
import { UnlockKeys } from "../state/keys/unlock-keys.ts";
import { Vault } from "../state/keys/vault.ts";
import { HeldLock } from "../state/lock/cluster-lock.ts";
import { fromStored } from "../state/stored-spec.ts";
import { once } from "../util/async/concurrency.ts";
import { BeltError, isBeltError, messageOf } from "../util/errors.ts";
import { readTextIfThere } from "../util/fs/files.ts";
import { quoteArgument } from "../util/process/shell.ts";
import { randomHex } from "../util/random.ts";
import { clusterOn } from "./cluster.ts";
import type { Target } from "./target.ts";
import type { Cluster } from "./types.ts";

type FileTarget = Extract<Target, { kind: "file" }>;

/**
 * Opens the target of a command. A template whose cluster exists means that cluster, which may have its own file by now.
 *
 * @throws BeltError `usage.no-cluster`, `usage.renamed`, `usage.invalid`, `spec.invalid`, `state.*`
 */
export async function openTarget(
  home: Home,
  { target, ...values }: VariableOptions & { readonly target: Target },
  deps: Dependencies,
): Promise<Cluster> {
  if (target.kind === "cluster") return await openNamed(home, target.name, deps, values);
  if (target.kind === "file") return await openFile(home, target, values, deps);
  const { name } = await loadSpec(target, values.sets, quietly(deps));
  if ((await clusterNames(home)).includes(name)) return await openNamed(home, name, deps, values);
  const own = { kind: "file", path: clusterFolder(home, name).ownFile } as const;
  const source = (await deps.store.specs.read(own.path)) === undefined ? target : own;
  return await openDescribed(home, { ...(await readVariables(source, values, noVariables, deps)), source }, deps);
}

async function openFile(home: Home, target: FileTarget, values: VariableOptions, deps: Dependencies): Promise<Cluster> {
  const source = { kind: "file", path: target.path } as const;
  const name = await ownerOf(home, target, values.sets, deps);
  const journal = name === undefined ? undefined : (await recallNamed(home, name, deps)).journal;
  const read = await readVariables(source, values, journal?.state.given ?? noVariables, deps);
  if (name !== undefined && read.spec.name !== name)
    throw await renamedIn(home, { name, now: read.spec.name, source }, deps);
  return await openDescribed(home, { ...read, source, journal }, deps);
}

/**
 * The name of a file's cluster. If the file cannot be read, the cluster that was brought up from it.
 *
 * @throws BeltError `usage.no-cluster` if that cluster was never brought up, `usage.renamed`, `spec.invalid`
 */
export async function clusterOfFile(home: Home, target: FileTarget, deps: Dependencies): Promise<string> {
  const name = await ownerOf(home, target, [], deps);
  if (name !== undefined) return name;
  const { name: desired } = await loadSpec(target, [], quietly(deps));
  const file = path.relative(deps.cwd, target.path);
  throw new BeltError("usage.no-cluster", `the cluster ${desired} of ${file} does not exist yet`, {
    hint: "Create it: belt up; if it runs already, use an export of it: belt import FILE; or select another cluster with --cluster",
  });
}

/**
 * The existing cluster of a file: the one with the name in the file; else, unless the user named the file to create another
 * cluster, the one that was brought up from it. `undefined` if the file is for a new cluster.
 *
 * @throws BeltError `usage.renamed` if other clusters were brought up from the file, and the one that it names has its own file.
 */
async function ownerOf(
  home: Home,
  target: FileTarget,
  sets: readonly string[],
  deps: Dependencies,
): Promise<string | undefined> {
  const name = await nameOf(target, sets, deps);
  const names = await clusterNames(home);
  const isThere = name !== undefined && names.includes(name);
  if (isThere && names.length === 1) return name;
  if (name !== undefined && !isThere && !target.found) return undefined;
  const made = await madeFrom(home, target.path, deps);
  const [only, ...others] = made;
  if (isThere && (only === undefined || made.includes(name))) return name;
  if (!isThere && (only === undefined || others.length === 0)) return only;
  if (only === undefined || name === undefined) return undefined;
  throw await renamedIn(home, { name: only, now: name, source: { kind: "file", path: target.path } }, deps);
}

/** The clusters that were brought up from a file. */
async function madeFrom(home: Home, file: string, deps: Dependencies): Promise<readonly string[]> {
  const names = await clusterNames(home);
  const sources = await Promise.all(names.map(async (name) => (await recallNamed(home, name, deps)).source));
  return names.filter((_, index) => sources[index]?.kind === "file" && sources[index].path === file);
}

function quietly(deps: Dependencies): Dependencies {
  return { ...deps, emit: () => {} };
}

/** A cluster file that was read, and from where. */
interface Described {
  readonly spec: ClusterSpec;
  readonly source: SpecSource;
  /** The `--set` values and variables that it was read with; none by default. */
  readonly given?: Given;
  readonly stale?: Error;
  /** If it was read already. */
  readonly journal?: Journal | undefined;
  /** That of the same cluster, if it is open already: the passphrase is asked for once. */
  readonly vault?: Vault;
}

/** Opens the cluster of a cluster file. Nothing is written before the first command that changes something. */
export async function openDescribed(home: Home, described: Described, deps: Dependencies): Promise<Cluster> {
  const context = await contextFor(home, described, deps);
  return clusterOn(
    context,
    async () => await openDescribed(home, { ...(await readAgain(context, deps)), vault: context.vault }, deps),
    (other) => contextFor(home, { ...other, source: context.source }, deps),
  );
}

/** The file of an open cluster as it is now. A cluster from a template may have got its own file since. */
async function readAgain(
  { source: before, folder, given, spec, home }: ClusterContext,
  deps: Dependencies,
): Promise<Described> {
  const hasOwn = before.kind === "template" && (await deps.store.specs.read(folder.ownFile)) !== undefined;
  const source: SpecSource = hasOwn ? { kind: "file", path: folder.ownFile } : before;
  const read = await readVariables(source, { sets: [] }, given, deps);
  if (read.spec.name === spec.name) return { ...read, source };
  throw await renamedIn(home, { name: spec.name, now: read.spec.name, source }, deps);
}

/**
 * Opens a cluster by name, from its own file. If the file cannot be read, the copy in the journal is used, which is enough to
 * inspect and remove the cluster.
 *
 * @throws BeltError `usage.no-cluster` if there is none of this name, `usage.renamed` if its file has another name now.
 */
export async function openNamed(
  home: Home,
  name: string,
  deps: Dependencies,
  values: VariableOptions = { sets: [] },
): Promise<Cluster> {
  return await openDescribed(home, await describeNamed(home, name, deps, values), deps);
}

/**
 * Opens a cluster that was selected by its file. An import that has applied no file yet follows this one if it can be read, as `up`
 * does: the copy in the export may name machines that are long gone.
 *
 * @throws BeltError like {@link openNamed}
 */
export async function openBeside(home: Home, name: string, file: string, deps: Dependencies): Promise<Cluster> {
  const named = await describeNamed(home, name, deps);
  const { journal } = named;
  const { clusterId, source: applied, given = noVariables } = journal.state;
  if (applied || clusterId === undefined) return await openDescribed(home, named, deps);
  const source = { kind: "file", path: file } as const;
  const read = await readVariables(source, { sets: [] }, given, deps).catch((error: unknown) => {
    if (!isBeltError(error)) throw error;
    return undefined;
  });
  return await openDescribed(home, read?.spec.name === name ? { ...read, source, journal } : named, deps);
}

/** Reads what is known of a cluster by its name. @throws BeltError `usage.no-cluster`, `usage.renamed` */
export async function describeNamed(
  home: Home,
  name: string,
  deps: Dependencies,
  values: VariableOptions = { sets: [] },
): Promise<Described & { readonly journal: Journal }> {
  const { journal, source } = await recallNamed(home, name, deps);
  const { state } = journal;
  const read = await readVariables(source, values, state.given ?? noVariables, deps).catch((error: unknown) => {
    if (values.sets.length > 0 || (values.unset ?? []).length > 0) throw error;
    if (isBeltError(error, "usage.invalid") && state.clusterId === undefined) throw journalLost(home, name, error);
    const spec = fromStored(state.spec);
    if (!spec) throw error;
    return { spec, stale: unreadable(name, error) };
  });
  if (read.spec.name === name) return { ...read, source, journal };
  throw await renamedIn(home, { name, now: read.spec.name, source }, deps);
}

function unreadable(name: string, cause: unknown): BeltError {
  if (isBeltError(cause, "spec.invalid")) return cause;
  return new BeltError("spec.invalid", `the cluster file of ${name} cannot be read: ${messageOf(cause)}`, {
    cause,
    hint: "Fix the file. You can still inspect or remove the cluster without it.",
  });
}

/** The journal of an existing cluster, and the source of its description, which is not read. @throws BeltError `usage.no-cluster` */
export async function recallNamed(
  home: Home,
  name: string,
  deps: Dependencies,
): Promise<{ readonly journal: Journal; readonly source: SpecSource }> {
  const names = await clusterNames(home);
  if (!names.includes(name)) throw noCluster(home, name, names);
  const folder = clusterFolder(home, name);
  const journal = await openJournal(deps.store.journal(folder.journal), deps.clock);
  const { source = { kind: "file", path: path.resolve(folder.ownFile) } } = journal.state;
  return {
    journal,
    source:
      source.kind === "file"
        ? { kind: "file", path: path.resolve(home.path, source.path) }
        : templateFor(source.name, journal.state),
  };
}

/** A template as an existing cluster reads it: a newer beltkit must not replace its machines. */
function templateFor(name: string, { spec: stored, given }: JournalState): Extract<SpecSource, { kind: "template" }> {
  const spec = fromStored(stored);
  const applied = Object.entries(spec?.providerOptions[spec.provider] ?? {}).filter(
    ([key]) => !given?.sets.some((set) => keyOf(set) === `${spec?.provider}.${key}`),
  );
  const keeps = changedSince(name, Object.fromEntries(applied));
  return { kind: "template", name, ...(keeps.length > 0 && { keeps }) };
}

/** The text of a template as the cluster of that name reads it, whose file it may become. */
export async function templateTextIn(home: Home, name: string, deps: Dependencies): Promise<string> {
  try {
    return templateText(templateFor(name, (await recallNamed(home, name, deps)).journal.state));
  } catch (error) {
    if (!isBeltError(error)) throw error;
    return templateText({ name, keeps: changedSince(name, {}) });
  }
}

async function contextFor(home: Home, described: Described, outside: Dependencies): Promise<ClusterContext> {
  const { spec, source } = described;
  const folder = clusterFolder(home, spec.name);
  const username = (await operatorHere(folder)) ?? outside.username;
  const deps = { ...outside, username, providers: await registryFor(outside, placeOf(source, spec, outside.cwd)) };
  const journal = described.journal ?? (await openJournal(deps.store.journal(folder.journal), deps.clock));
  refuseMoved(folder, spec.name, journal.state);
  const vault = described.vault ?? new Vault(folder, spec.name, deps);
  const isKnown = (): boolean => journal.state.met.size > 0;
  const isTrusted = (): boolean => spec.engine.api !== "off" && journal.state.bootstrapped.size > 0;
  const keyring = new Keyring({ folder, cluster: spec.name, vault, clock: deps.clock, isKnown, isTrusted });
  const sshKey = async () => (await keyring.ssh()).current;
  const keysFolder = source.kind === "file" ? path.dirname(source.path) : folder.path;
  const fileKeys = () => import("../ops/access/file-keys.ts");
  const ofOperators = once(async () =>
    (await fileKeys()).keysOfFile({ deps, folder, journal, keyring, source, spec }, (entries) =>
      readPublicKeys(entries, { homeFolder: deps.homeFolder, folder: keysFolder }),
    ),
  );
  const knownHosts = openKnownHosts(folder.knownHosts, deps.clock);
  const nodeNames = new NodeNames();
  const sessions = new Sessions({
    reach: reachWith(deps),
    privateKey: async () => (await sshKey()).privateKey,
    vault,
    keyring,
    hostKeys: (name) => knownHosts.keysOf(name),
    trust: { ...knownHosts, authorityPem: () => readTextIfThere(authorityFile(folder)) },
    clock: deps.clock,
    isNew: ({ name, given }) => !given && !journal.state.met.has(name),
    isIndispensable: ({ name, given }) =>
      given !== undefined && spec.machines.every((one) => (one.role === "manager") === (one.name === name)),
    asOperator: operatorLogin(deps),
    ssh: spec.ssh,
    nameNode: nodeNames.named,
  });
  const clusterFor: ClusterFor = (provider) => ({
    name: spec.name,
    options: blockOf({ spec, journal }, provider),
    hosts: hostsOf(spec, provider),
    folder: path.join(folder.providers, provider),
    hostKeys: (name) => knownHosts.keysOf(name),
    connect: (machine, signal) => sessions.connect(machine, hostAnswerMs, signal),
    hasMachines: isKnown,
    unlockKeys: () => sessions.unlockKeys(),
    patienceMs: (machine) => sessions.patienceMs([machine]),
    isKeyRestored: async () => (await keyring.rotations()).isRestored === true,
  });
  return {
    deps,
    id: journal.state.clusterId ?? randomHex(16),
    spec,
    source,
    given: described.given ?? journal.state.given ?? noVariables,
    stale: described.stale,
    home,
    folder,
    journal,
    vault,
    unlockKeys: new UnlockKeys(folder, vault),
    keyring,
    catchUp: async (context, signal) => (await import("../ops/rotate/catch-up.ts")).catchUp(context, signal),
    keys: async () => ({ ssh: await sshKey(), authority: await keyring.authority() }),
    authorizedKeys: async () => [
      (await sshKey()).publicKey,
      ...(await (await fileKeys()).withoutEnded({ deps, folder, keyring }, await ofOperators())),
    ],
    operatorsKeys: ofOperators,
    knownHosts,
    fleet: new Fleet({ ...deps, onWaiting: reportWaiting(deps) }, clusterFor, nodeNames),
    lock: new HeldLock(deps.store.lock(folder.lock, deps)),
    sessions,
  };
}

/** The journal of an existing cluster is empty or missing, and with it the place of its file. */
function journalLost(home: Home, name: string, cause: unknown): BeltError {
  const { journal } = clusterFolder(home, name);
  return new BeltError("state.lost", `the journal of ${name} is empty or missing: ${journal}`, {
    hint: "To find the machines again, name the cluster's file or template: belt refresh FILE",
    cause,
  });
}

function noCluster(home: Home, name: string, names: readonly string[]): BeltError {
  return new BeltError("usage.no-cluster", `there is no cluster ${name} in ${home.path}`, {
    hint:
      names.length > 0
        ? `Existing clusters: ${names.join(", ")}`
        : "There are no clusters here. To create one: belt up",
  });
}

/** The error for a cluster whose file now has another name: it is unclear which of the two to act on. */
async function renamedIn(
  home: Home,
  { name, now, source }: { readonly name: string; readonly now: string; readonly source: SpecSource },
  { cwd }: Dependencies,
): Promise<BeltError> {
  const isThere = (await clusterNames(home)).includes(now);
  const from = source.kind === "file" ? path.relative(cwd, source.path) : source.name;
  const argument = quoteArgument(source.kind === "template" || /[./]/.test(from) ? from : `./${from}`);
  const other = isThere
    ? `to act on ${now}, name it: --cluster ${now}`
    : `to create ${now} beside it: belt up ${argument}`;
  return new BeltError(
    "usage.renamed",
    `the name in the cluster file of ${name} has changed to ${now}, but clusters cannot be renamed: ${from}`,
    {
      hint: `To act on ${name}, make the file say "name: ${name}" again; ${other}`,
    },
  );
}

/**
 * Refuses a folder that was copied or moved by hand: it would act on the machines of the original cluster.
 *
 * @throws BeltError `usage.renamed`
 */
function refuseMoved(folder: ClusterFolder, name: string, { clusterName }: JournalState): void {
  if (clusterName === undefined || clusterName === name) return;
  throw new BeltError("usage.renamed", `${folder.path} holds the cluster ${clusterName}, not ${name}`, {
    hint: `Move the folder back to ${path.join(path.dirname(folder.path), clusterName)}, or remove the copy.`,
  });
}
