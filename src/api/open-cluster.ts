import path from "node:path";
import type { ClusterSpec } from "../config/types.ts";
import { answerDeadlineMs, type ClusterContext } from "../core/context.ts";
import { hostsOf } from "../core/desired.ts";
import { type ClusterFor, Fleet } from "../core/fleet.ts";
import { blockOf } from "../core/kept-defaults.ts";
import { placeOf, registryFor } from "../core/plugins/registry-for.ts";
import { operatorLogin, reachWith, reportWaiting, Sessions } from "../core/sessions.ts";
import { nothingGiven, readGiven, type VariableOptions } from "../core/variables.ts";
import { findUndoable, lastStepMs } from "../ops/rollout/history.ts";
import { readPublicKeys } from "../ssh/keys.ts";
import { openKnownHosts } from "../ssh/known-hosts.ts";
import type { Dependencies, SpecSource } from "../state/dependencies.ts";
import { type ClusterFolder, clusterFolder, clusterNames, type Home } from "../state/home/home.ts";
import { type Journal, openJournal } from "../state/journal/journal.ts";
import type { JournalRecord } from "../state/journal/records.ts";
import { lastRollout } from "../state/journal/rollouts.ts";
import type { Given, JournalState } from "../state/journal/state.ts";
import { ensureAuthority, ensureSshKey, operatorHere, requireSshKey } from "../state/keys/keys.ts";
import { UnlockKeys } from "../state/keys/unlock-keys.ts";
import { Vault } from "../state/keys/vault.ts";
import { HeldLock } from "../state/lock/cluster-lock.ts";
import { fromStored } from "../state/stored-spec.ts";
import { once } from "../util/async/concurrency.ts";
import { BeltError, isBeltError, messageOf } from "../util/errors.ts";
import { randomHex } from "../util/random.ts";
import { clusterOn } from "./cluster.ts";
import { refuseMoved, renamed } from "./named.ts";
import type { Cluster } from "./types.ts";

/** A cluster file that was read, and from where. */
interface Described {
  readonly spec: ClusterSpec;
  readonly source: SpecSource;
  /** The `--set` values and variables that it was read with; none by default. */
  readonly given?: Given;
  readonly stale?: Error;
  /** If it was read already. */
  readonly journal?: Journal | undefined;
}

/** Opens the cluster of a cluster file. Nothing is written before the first command that changes something. */
export async function openDescribed(home: Home, described: Described, deps: Dependencies): Promise<Cluster> {
  const context = await contextFor(home, described, deps);
  return clusterOn(context, async () => await openDescribed(home, await readAgain(context, deps), deps));
}

/** The file of an open cluster as it is now. A cluster from a template may have got its own file since. */
async function readAgain(
  { source: before, folder, given, spec }: ClusterContext,
  deps: Dependencies,
): Promise<Described> {
  const hasOwn = before.kind === "template" && (await deps.store.specs.read(folder.ownFile)) !== undefined;
  const source: SpecSource = hasOwn ? { kind: "file", path: folder.ownFile } : before;
  const read = await readGiven(source, { sets: [] }, given, deps);
  if (read.spec.name === spec.name) return { ...read, source };
  throw renamed({ name: spec.name, now: read.spec.name, source, isThere: false }, deps);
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
  wishes: VariableOptions = { sets: [] },
): Promise<Cluster> {
  return await openDescribed(home, await describeNamed(home, name, deps, wishes), deps);
}

/** Reads what is known of a cluster by its name. @throws BeltError `usage.no-cluster`, `usage.renamed` */
export async function describeNamed(
  home: Home,
  name: string,
  deps: Dependencies,
  wishes: VariableOptions = { sets: [] },
): Promise<Described> {
  const { journal, source } = await recallNamed(home, name, deps);
  const described = await readNamed(name, { home, journal, source, wishes }, deps);
  if (described.spec.name === name) return { ...described, journal };
  const isThere = (await clusterNames(home)).includes(described.spec.name);
  throw renamed({ name, now: described.spec.name, source, isThere }, deps);
}

async function readNamed(
  name: string,
  { home, journal: { state }, source, wishes }: Recalled & { readonly home: Home; readonly wishes: VariableOptions },
  deps: Dependencies,
): Promise<Described> {
  try {
    return { ...(await readGiven(source, wishes, state.given ?? nothingGiven, deps)), source };
  } catch (error) {
    if (wishes.sets.length > 0 || (wishes.unset ?? []).length > 0) throw error;
    if (isBeltError(error, "usage.invalid") && state.clusterId === undefined) throw journalLost(home, name, error);
    return remembered(name, state, { source, error });
  }
}

/** The source of a cluster's description, which is not read. @throws BeltError `usage.no-cluster` */
export async function sourceOfNamed(home: Home, name: string, deps: Dependencies): Promise<SpecSource> {
  return (await recallNamed(home, name, deps)).source;
}

/** The journal of an existing cluster. @throws BeltError `usage.no-cluster` */
export async function journalOf(home: Home, name: string, deps: Dependencies): Promise<Journal> {
  return (await recallNamed(home, name, deps)).journal;
}

/** The journal of a cluster, and the source of its description. */
interface Recalled {
  readonly journal: Journal;
  readonly source: SpecSource;
}

async function recallNamed(home: Home, name: string, deps: Dependencies): Promise<Recalled> {
  const names = await clusterNames(home);
  if (!names.includes(name)) throw noCluster(home, name, names);
  const folder = clusterFolder(home, name);
  const journal = await openJournal(deps.store.journal(folder.journal), deps.clock, journalViews);
  return { journal, source: sourceFrom(home, journal.state) ?? { kind: "file", path: folder.ownFile } };
}

function sourceFrom(home: Home, { source }: JournalState): SpecSource | undefined {
  return source?.kind === "file" ? { kind: "file", path: path.resolve(home.path, source.path) } : source;
}

function remembered(name: string, state: JournalState, why: { source: SpecSource; error: unknown }): Described {
  const spec = fromStored(state.spec);
  if (!spec) throw why.error;
  const stale = isBeltError(why.error, "spec.invalid")
    ? why.error
    : new BeltError("spec.invalid", `the cluster file of ${name} cannot be read: ${messageOf(why.error)}`, {
        cause: why.error,
        hint: "Fix the file. You can still inspect or remove the cluster without it.",
      });
  return { spec, source: why.source, stale };
}

async function contextFor(home: Home, described: Described, outside: Dependencies): Promise<ClusterContext> {
  const { spec, source } = described;
  const folder = clusterFolder(home, spec.name);
  const username = (await operatorHere(folder)) ?? outside.username;
  const deps = { ...outside, username, providers: await registryFor(outside, placeOf(source, spec, outside.cwd)) };
  const journal =
    described.journal ?? (await openJournal(deps.store.journal(folder.journal), deps.clock, journalViews));
  refuseMoved(folder, spec.name, journal.state);
  const vault = new Vault(folder, spec.name, deps);
  const sshKey = once(async () => {
    if (journal.state.met.size > 0) await requireSshKey(folder, spec.name);
    return await ensureSshKey(folder, spec.name, vault);
  });
  const ofOperators = once(() => operatorsKeys({ spec, source, folder }, deps));
  const knownHosts = openKnownHosts(folder.knownHosts);
  const sessions = new Sessions({
    reach: reachWith(deps),
    privateKey: async () => (await sshKey()).privateKey,
    hostKeys: (name) => knownHosts.keysOf(name),
    clock: deps.clock,
    asOperator: operatorLogin(deps),
    ssh: spec.ssh,
  });
  const clusterFor: ClusterFor = (provider) => ({
    name: spec.name,
    options: blockOf({ spec, journal }, provider),
    hosts: hostsOf(spec, provider),
    folder: path.join(folder.providers, provider),
    hostKeys: (name) => knownHosts.keysOf(name),
    connect: (machine, signal) => sessions.connect(machine, answerDeadlineMs, signal),
  });
  return {
    deps,
    id: journal.state.clusterId ?? randomHex(16),
    spec,
    source,
    given: described.given ?? journal.state.given ?? nothingGiven,
    stale: described.stale,
    home,
    folder,
    journal,
    vault,
    unlockKeys: new UnlockKeys(folder, vault),
    keys: once(async () => ({
      ssh: await sshKey(),
      authority: await ensureAuthority(folder, spec.name, { vault, clock: deps.clock }),
    })),
    authorizedKeys: once(async () => [(await sshKey()).publicKey, ...(await ofOperators())]),
    operatorsKeys: ofOperators,
    knownHosts,
    fleet: new Fleet({ ...deps, onWaiting: reportWaiting(deps) }, clusterFor),
    lock: new HeldLock(deps.store.lock(folder.lock, deps)),
    sessions,
  };
}

async function operatorsKeys(
  { spec, source, folder }: { spec: ClusterSpec; source: SpecSource; folder: ClusterFolder },
  deps: Dependencies,
): Promise<readonly string[]> {
  const from = source.kind === "file" ? path.dirname(source.path) : folder.path;
  return await readPublicKeys(spec.ssh.authorizedKeys, { homeFolder: deps.homeFolder, folder: from });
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

/** Everything that is read from a journal's old rollouts. Compaction may drop whatever does not show here. */
export function journalViews(records: readonly JournalRecord[]): unknown {
  const commands = new Set(records.flatMap((record) => (record.kind === "command" ? [record.command] : [])));
  const durations = [...commands].sort().flatMap((command) =>
    [false, true].flatMap((replaces) => {
      const ms = lastStepMs(records, { command, replaces });
      return ms === undefined ? [] : [{ command, replaces, ms }];
    }),
  );
  return { last: lastRollout(records), undoable: findUndoable(records), durations };
}
