import { type ClusterContext, reach } from "../../core/context.ts";
import { loadState } from "../../core/hosts/load-state.ts";
import { readSwarmState, usualRoot } from "../../core/hosts/swarm-state.ts";
import { compareState, type Damage, damageOf, flushLogs } from "../../core/observe/manager-state.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { enforce, judgeNode } from "../../core/plan/guards.ts";
import { isPresent, managersInOrder, type PresentView } from "../../core/plan/pick.ts";
import type { GuardReport } from "../../core/plan/planned.ts";
import type { Backup } from "../../state/bundle.ts";
import { newIdentity, seal, sealFor } from "../../state/seal.ts";
import { countsOf } from "../../swarm/inventory.ts";
import { isAlive, isMember } from "../../swarm/members.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { belt, type Finding, problem, refusal } from "../../util/finding.ts";
import type { Secret } from "../../util/secret.ts";
import { bundleOf, noteLacks } from "../access/export-cluster.ts";
import { credentialsOf } from "./credentials.ts";
import { type BackupKey, openBackup } from "./open-backup.ts";
import type { BackupProof } from "./prove-backup.ts";
import { type BackupPlace, backupName } from "./store.ts";

/** Who can open a backup: whoever knows the passphrase, or the owners of these age recipients (`age1…`). */
export type BackupReaders = { readonly passphrase: Secret } | { readonly recipients: readonly string[] };

export interface BackupOptions {
  readonly place: BackupPlace;
  /** Its name there; by default the cluster's with the time. */
  readonly name?: string | undefined;
  readonly readers: BackupReaders;
  /** Whether the swarm may be unable to make changes for a moment, because too few other managers answer. */
  readonly acceptPause: boolean;
  /** Whether to store the state without loading it in an engine first. */
  readonly skipProof?: boolean;
}

/** The manager that the next backup is copied from, and what the quorum guard says about pausing its engine. */
export interface BackupSource {
  readonly view: PresentView;
  readonly report: GuardReport;
}

/** A backup that was written, read again and opened. */
export interface TakenBackup {
  /** Its whole name, with its place. */
  readonly path: string;
  readonly machine: string;
  /** In bytes. */
  readonly size: number;
  /** Absent with `skipProof`. */
  readonly proof?: BackupProof;
  /** The managers that were tried first, and why they were of no use. */
  readonly skipped?: readonly Damage[];
}

/**
 * Chooses a manager that answers: a follower, or the leader if there is no other.
 *
 * @throws BeltError `swarm.no-leader` if no manager answers.
 */
export async function backupSource(context: ClusterContext, signal: AbortSignal): Promise<BackupSource> {
  return sourcesIn(await observe(context, true, signal))[0];
}

/** The managers that answer, the leader last. */
function sourcesIn(observed: Observed): readonly [BackupSource, ...BackupSource[]] {
  const [first, ...others] = managersInOrder(observed.machines.filter(isPresent)).flatMap((view) =>
    view.machine.state.kind === "running" && view.node && isAlive(view.node)
      ? [{ view, report: judgeNode("pause-engine", view.node, observed) }]
      : [],
  );
  if (first) return [first, ...others];
  const why = observed.swarmError ?? "none of the swarm's managers is a machine of this cluster";
  throw new BeltError("swarm.no-leader", `there is no manager to back up: ${why}`, {
    hint: "See what is wrong: belt status",
  });
}

/**
 * Makes a backup of the cluster: its file, its keys, and the state of its swarm, encrypted. It is stored only after an engine has
 * found in it what the leader holds, and counts only after it was read back.
 *
 * @throws BeltError `swarm.damaged`, `guard.quorum`, `guard.no-spare`, `state.no-authority`, `disk.*`
 */
export async function takeBackup(
  context: ClusterContext,
  options: BackupOptions,
  signal: AbortSignal,
): Promise<TakenBackup> {
  const { place, name: given, readers } = options;
  const bundle = { ...(await bundleOf(context, true)), credentials: await credentialsOf(context) };
  const observed = await observe(context, true, signal);
  const { swarm, ...found } = await firstProvenCopy(context, sourcesIn(observed), options, signal);
  // The journal may lack a machine whose creation was interrupted.
  const made = [...machinesIn(observed).keys()];
  const text = JSON.stringify({ ...bundle, made, version: bundle.rotations ? 4 : 3, swarm } satisfies Backup);
  const { sealed, key } = await sealWith(readers, text);
  const name = given ?? backupName(context.spec.name, Date.parse(swarm.at));
  await place.write(name, sealed, signal);
  try {
    await openBackup(await place.read(name, signal), key);
  } catch (error) {
    await place.remove(name, signal);
    throw error;
  }
  await noteLacks(context, bundle);
  return { path: `${place.name}/${name}`, machine: swarm.machine, size: Buffer.byteLength(sealed), ...found };
}

type Copy = Pick<TakenBackup, "proof"> & { readonly swarm: Backup["swarm"] };

/** Copies one manager after the other, until a copy is proven. */
async function firstProvenCopy(
  context: ClusterContext,
  sources: readonly BackupSource[],
  { acceptPause, skipProof = false }: BackupOptions,
  signal: AbortSignal,
): Promise<Copy & Pick<TakenBackup, "skipped">> {
  const skipped: Finding[] = [];
  const errors: unknown[] = [];
  for (const { view, report } of sources) {
    enforce(report, acceptPause);
    try {
      const copy = await copySwarm(context, view, skipProof, signal);
      if ("swarm" in copy) return { ...copy, skipped: skipped.map(damageOf) };
      skipped.push(copy);
    } catch (error) {
      if (signal.aborted || !isBeltError(error)) throw error;
      errors.push(error);
      const what = `${view.name} could not be backed up (${error.message})`;
      skipped.push(problem(error.code, view.name, what, error.hint ?? belt("status").explained("See what is wrong: ")));
    }
  }
  throw errors.length === skipped.length
    ? errors[0]
    : refusal("swarm.damaged", skipped, { title: "no backup was made: " });
}

async function copySwarm(
  context: ClusterContext,
  { machine, node }: PresentView,
  skipProof: boolean,
  signal: AbortSignal,
): Promise<Copy | Finding> {
  const { clock } = context.deps;
  const { connection, engine } = await reach(context, machine, signal);
  const { rootFolder = usualRoot, version, swarm } = await engine.info(signal);
  if (!swarm.isManager || !node || !isMember(node))
    throw new BeltError("swarm.no-leader", `${machine.name} is no longer a manager`, { retryable: true });
  const unlockKey = await engine.swarm.unlockKey(signal);
  const at = new Date(clock.now()).toISOString();
  const read = async (): Promise<Uint8Array> => {
    await flushLogs(engine, signal);
    return await readSwarmState(connection, rootFolder, signal);
  };
  const described = (archive: Uint8Array): Backup["swarm"] => ({
    at,
    machine: machine.name,
    nodeId: swarm.nodeId,
    address: node.manager.address.replace(/:\d+$/, ""),
    engineVersion: version,
    ...(unlockKey === undefined ? {} : { unlockKey: unlockKey.reveal() }),
    archive: Buffer.from(archive).toString("base64"),
  });
  if (skipProof) return { swarm: described(await read()) };
  const from = clock.elapsed();
  let readMs = 0;
  const load = async () => {
    const readFrom = clock.elapsed();
    const archive = await read();
    readMs = clock.elapsed() - readFrom;
    const loading = { archive, unlockKeys: unlockKey ? [unlockKey] : [], clock };
    const loaded = await loadState(connection, loading, signal).catch((error: unknown) => {
      if (!isBeltError(error, "ssh.command-failed")) throw error;
      const hint = "To store the backup without testing that it loads: belt backup --skip-proof";
      throw new BeltError(error.code, error.message, { hint, cause: error });
    });
    return { ...loaded, archive };
  };
  const compared = await compareState(
    { name: machine.name, isLeader: node.manager.leader, swarm: engine, load },
    signal,
  );
  if ("damage" in compared) return compared.damage;
  const { archive, items } = compared.sound;
  const stored = items.flatMap(({ kind, id, name }) =>
    kind === "secret" || kind === "config" ? [{ kind, id, name }] : [],
  );
  const durationMs = Math.round(clock.elapsed() - from - readMs);
  return {
    swarm: { ...described(archive), stored },
    proof: { machine: machine.name, counts: countsOf(items), durationMs },
  };
}

/** Encrypts a backup. One for recipients can also be opened with a key that only this process has, to check it. */
async function sealWith(
  readers: BackupReaders,
  text: string,
): Promise<{ readonly sealed: string; readonly key: BackupKey }> {
  if ("passphrase" in readers) return { sealed: await seal(text, readers.passphrase), key: readers };
  const identity = await newIdentity(readers.recipients);
  return { sealed: await sealFor(identity, text, readers.recipients), key: { identity } };
}
