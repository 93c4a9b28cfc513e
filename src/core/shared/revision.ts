import { createCipheriv, createDecipheriv, hkdfSync } from "node:crypto";
import path from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { z } from "zod";
import { hookValuesFor } from "../../config/read/variables.ts";
import { type ClusterSpec, isNodeSpec } from "../../config/types.ts";
import { lastRollout, unfinished } from "../../state/journal/rollouts.ts";
import { operatorHere, sshKeyFile } from "../../state/keys/keys.ts";
import type { Engine, SwarmConfig } from "../../swarm/engine.ts";
import { currentFormat, requireKnownFormat } from "../../swarm/format.ts";
import { digest } from "../../util/digest.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { belt, type Command } from "../../util/finding.ts";
import { readTextIfThere, removePath, writeFileAtomic } from "../../util/fs/files.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { randomHex } from "../../util/random.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { sameWithSecrets } from "../../util/secret.ts";
import { type ClusterContext, emit, type LiveCluster, machinesByName } from "../context.ts";
import { installedAs } from "../hosts/watcher-files.ts";
import { copiedFrom, parseText, readSpecText } from "../load-spec.ts";
import { managerOrNone } from "../observe/leader.ts";
import { managersVia } from "../observe/managers.ts";
import { querySwarm } from "../observe/query-swarm.ts";
import { paramsOf } from "../variables.ts";
import { readRecord, revisionLabel, type SharedRecord, updateRecord, withdrawShared } from "./record.ts";

/** What reading and publishing a revision takes of a cluster. */
export type Sharing = LiveCluster & Pick<ClusterContext, "folder" | "given" | "operatorsKeys" | "source" | "vault">;

const schema = z.object({
  /** The cluster file, with its variables as written. */
  text: z.string(),
  given: z.object({
    sets: z.array(z.string()),
    env: z.record(z.string(), z.string().nullable()),
    hidden: z.array(z.string()),
  }),
  /** The files that it names, by their names in it. */
  files: z.record(z.string(), z.string()),
  operatorKeys: z.array(z.string()),
});

/** A cluster file with everything that gives it its meaning, except credentials. */
export type Revision = z.infer<typeof schema>;

/** A revision that somebody else has applied since this folder last did. */
export interface OtherRevision extends NonNullable<SharedRecord["revision"]> {
  /** Its text, and that of the file here. The former is absent without the cluster's key. */
  readonly text: string | undefined;
  readonly ownText: string;
}

/** The limit of a config on the oldest supported engine, in bytes. */
const mostBytes = 500 * 1024;
const cipher = { name: "aes-256-gcm", ivBytes: 12, tagBytes: 16 } as const;

function folderOf({ source, folder }: Sharing): string {
  return source.kind === "file" ? path.dirname(source.path) : folder.path;
}

/** Reads a text as the cluster's file, with another source for the files that it names. */
async function parseWith(
  context: Sharing,
  { text, given }: Pick<Revision, "text"> & Pick<ClusterContext, "given">,
  readCopied: (name: string) => Promise<string | undefined>,
): Promise<ClusterSpec> {
  const { deps } = context;
  const { sets, env } = paramsOf(given, deps.env);
  const described = { file: "the applied cluster file", text, folder: folderOf(context), readCopied };
  return await parseText(described, sets, { ...deps, env });
}

/** The cluster that a revision describes. @throws BeltError `spec.invalid` if a credential that it needs is not set here. */
export async function specOf(context: Sharing, revision: Revision): Promise<ClusterSpec> {
  return await parseWith(context, revision, async (name) => revision.files[name]);
}

async function revisionHere(context: Sharing, edited?: string): Promise<Revision> {
  const { source, deps, given } = context;
  const text = edited ?? (await readSpecText(source, deps)).text;
  const files: Record<string, string> = {};
  await parseWith(context, { text, given }, async (name) => {
    const content = await copiedFrom(folderOf(context), deps)(name);
    if (content !== undefined) files[name] = content;
    return content;
  });
  const env = { ...given.env, ...hookValuesFor([text, ...given.sets].join("\n"), paramsOf(given, {}).env) };
  return schema.parse({ text, given: { ...given, env }, files, operatorKeys: await context.operatorsKeys() });
}

/** Derived from the cluster's SSH key, which operators with their own access do not have. */
async function keyOf({ folder, vault, id }: Sharing): Promise<Uint8Array> {
  const privateKey = (await operatorHere(folder)) === undefined ? await vault.read(sshKeyFile(folder)) : undefined;
  if (privateKey) return keyFrom(privateKey, id);
  throw new BeltError(
    "state.no-authority",
    "watching a cluster, or changing the file of a watched cluster, needs the cluster's own SSH key, which this folder does not have",
    {
      hint: "Ask someone who has the key for a full export: belt export FILE --with-ca",
    },
  );
}

function keyFrom(privateKey: string, clusterId: string): Uint8Array {
  return new Uint8Array(hkdfSync("sha256", privateKey.trim(), clusterId, "beltkit revision", 32));
}

/** `undefined` if the config is damaged, or was sealed with another key. */
function unseal(config: SwarmConfig, key: Uint8Array): Revision | undefined {
  try {
    const data = Buffer.from(config.data ?? []);
    const start = cipher.ivBytes + cipher.tagBytes;
    const opening = createDecipheriv(cipher.name, key, data.subarray(0, cipher.ivBytes));
    opening.setAuthTag(data.subarray(cipher.ivBytes, start));
    const body = Buffer.concat([opening.update(data.subarray(start)), opening.final()]);
    return schema.parse(JSON.parse(gunzipSync(body).toString()));
  } catch {
    return undefined;
  }
}

/**
 * Seals the published files with the current key, if they have a replaced one: after a rotation, or a restore from before it. Watchers
 * follow no file that a replaced key has sealed.
 *
 * @param only the digest of the one file to seal: at other times, such a file may be the work of whoever has the old key.
 */
export async function resealRevisions(
  context: Sharing,
  { configs }: Pick<Engine, "configs">,
  signal: AbortSignal,
  only?: string,
): Promise<void> {
  const { former } = await context.keyring.ssh();
  if (former.length === 0) return;
  const key = await keyOf(context);
  const all = await configs.list(revisionLabel, signal);
  for (const config of all) {
    const [revision] = former.flatMap(
      ({ privateKey }) => unseal(config, keyFrom(privateKey.reveal(), context.id)) ?? [],
    );
    if (!revision || (only !== undefined && digest(revision) !== only)) continue;
    requireKnownFormat(config, "the applied cluster file");
    await context.lock.assertHeld();
    // The data of a config cannot be changed, and its name is taken until the new one exists.
    const name = `beltkit-file-${config.labels[revisionLabel]}-${former.length}`;
    if (!all.some((one) => one.name === name))
      await configs.create({ name, labels: config.labels, data: seal(revision, key) }, signal);
    await configs.remove(config.id, signal);
  }
}

function seal(revision: Revision, key: Uint8Array): Buffer {
  const iv = Buffer.from(randomHex(cipher.ivBytes), "hex");
  const sealing = createCipheriv(cipher.name, key, iv);
  const body = Buffer.concat([sealing.update(gzipSync(JSON.stringify(revision))), sealing.final()]);
  if (body.length < mostBytes - 100) return Buffer.concat([iv, sealing.getAuthTag(), body]);
  throw new BeltError(
    "spec.invalid",
    'the cluster file and the files that it names are too large for a cluster with "watch": they must compress to under 500 KiB',
    {
      hint: "Move large entries of host.files into the image, or fetch them in a hook.",
    },
  );
}

/** The revision with this digest. @throws BeltError `state.damaged` if it is missing, or no operator has made it; `state.newer`. */
export async function readRevision(
  context: Sharing,
  manager: Pick<Engine, "configs">,
  wanted: string,
  signal: AbortSignal,
): Promise<Revision> {
  const key = await keyOf(context);
  for (const config of await manager.configs.list(`${revisionLabel}=${wanted}`, signal)) {
    requireKnownFormat(config, "the applied cluster file");
    const revision = unseal(config, key);
    if (revision) return revision;
  }
  throw new BeltError("state.damaged", "the applied cluster file in the swarm is missing or damaged", {
    hint: "Publish it again: belt up",
  });
}

/** Whether the file here is the applied one, as installing a watcher requires. @throws as {@link readRevision} */
export async function isAppliedFile(
  context: Sharing,
  manager: Pick<Engine, "configs">,
  signal: AbortSignal,
): Promise<boolean> {
  const { revision } = await readRecord(manager, signal);
  const applied = revision && (await readRevision(context, manager, revision.digest, signal));
  return applied?.text === (await readSpecText(context.source, context.deps)).text;
}

/** How to install watchers from this folder. */
export async function installAdvice(
  context: Sharing,
  manager: Pick<Engine, "configs">,
  machines: readonly string[],
  signal: AbortSignal,
): Promise<Command> {
  const install = belt("watch install", compressNames(machines));
  const isApplied = await isAppliedFile(context, manager, signal).catch(() => void signal.throwIfAborted());
  return isApplied === false ? belt("up").and(install) : install;
}

async function answerOf(context: Sharing, signal: AbortSignal) {
  if (context.journal.state.swarmId === undefined) return undefined;
  const answer = await querySwarm(context, await machinesByName(context, signal), signal);
  return answer.kind === "answered" ? answer : undefined;
}

/** The applied revision, if the file here is neither that one nor based on it. Changes nothing. */
export async function otherRevision(context: Sharing, signal: AbortSignal): Promise<OtherRevision | undefined> {
  const manager = context.spec.watch && (await managerOrNone(context, signal));
  const unlessNewer = (error: unknown): undefined => {
    if (!isBeltError(error, "state.newer")) throw error;
    emit(context, { event: "note", message: `${error.message}, so this version cannot apply the file` });
  };
  const applied = manager && (await readRecord(manager, signal).catch(unlessNewer))?.revision;
  if (!manager || !applied || (await isBasedOn(context, applied.digest))) return undefined;
  const other = await readRevision(context, manager, applied.digest, signal).catch(() => void signal.throwIfAborted());
  return { ...applied, text: other?.text, ownText: (await revisionHere(context)).text };
}

/** Whether the swarm holds no file for the watchers, or another version than this one. */
export async function isUnpublished(
  context: Sharing,
  manager: Pick<Engine, "configs">,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    return (await readRecord(manager, signal)).revision?.digest !== digest(await revisionHere(context));
  } catch (error) {
    if (isBeltError(error, "state.newer")) return false; // otherRevision reports it
    throw error;
  }
}

async function isBasedOn(context: Sharing, applied: string): Promise<boolean> {
  return (
    (await readTextIfThere(context.folder.revision)) === applied || digest(await revisionHere(context)) === applied
  );
}

/** A cluster file that a command applies. */
export interface Applied {
  /** The text after the command's edit, if it makes one. */
  readonly edited?: string | undefined;
  /** Whether that has `watch`. */
  readonly isWatched: boolean;
  /** The digest of somebody else's revision that may be replaced. */
  readonly replaces?: string | undefined;
  /** How far an `up` of the whole file got; absent before its end, and for other commands. */
  readonly passed?: "whole" | "partly" | undefined;
}

/**
 * Publishes a file for the watchers, under the lock; without `watch` in it, withdraws the one that there is. A file with other settings
 * for machines is withheld until it has passed on all of them. Resolves with `false` then, and if no manager answers.
 *
 * @throws BeltError `guard.changed` if somebody else has applied a file that this one is not based on; `guard.watcher`, `state.newer`.
 */
export async function shareRevision(
  context: Sharing,
  { edited, isWatched, replaces, passed }: Applied,
  signal: AbortSignal,
): Promise<boolean> {
  const answer = await answerOf(context, signal);
  if (!answer) return false;
  const manager = managersVia(context, answer);
  const { folder, lock, deps } = context;
  await lock.meet(manager, signal, answer.swarm);
  if (!isWatched) {
    const watchers = new Set(Object.values((await readRecord(manager, signal)).watchers).map(({ who }) => who));
    const installed = context.spec.machines.flatMap(({ name }) => (watchers.has(installedAs(name)) ? name : []));
    if (installed.length > 0)
      throw new BeltError(
        "guard.watcher",
        `cannot remove "watch" from the cluster file while a watcher is installed on ${compressNames(installed)}: the watcher and its keys would be left behind`,
        {
          hint: `Uninstall the watcher first: ${quoteCommand(["belt", "watch", "uninstall", compressNames(installed)])}`,
        },
      );
    await lock.assertHeld();
    await withdrawShared(manager, signal);
    await removePath(folder.revision);
    return true;
  }
  const revision = await revisionHere(context, edited);
  const own = digest(revision);
  await resealRevisions(context, manager, signal, own);
  const record = await readRecord(manager, signal);
  const applied = record.revision;
  const configs = await manager.configs.list(revisionLabel, signal);
  for (const config of configs) requireKnownFormat(config, "the applied cluster file");
  if (applied && ![own, replaces].includes(applied.digest) && !(await isBasedOn(context, applied.digest)))
    throw new BeltError(
      "guard.changed",
      `${applied.by} applied a different cluster file at ${applied.at}, and yours is not based on it; nothing was done`,
      {
        hint: "To see the difference and choose whether to replace that file: belt up",
      },
    );
  const stamp = { by: `${deps.username} on ${deps.hostname}`, at: new Date(deps.clock.now()).toISOString() };
  const isNew = applied?.digest !== own;
  const comparing = { manager, revision, followed: applied?.digest };
  const { isAlike, without } = isNew ? await compare(context, comparing, signal) : { isAlike: true, without: [] };
  // One machine that fails must not leave a new cluster unwatched.
  const isFirst = !applied && passed === "partly" && !hasOpenRollout(context);
  const isProven = isAlike || isFirst || passed === "whole";
  // Sealed in any case: a file that is too large is refused before the first change.
  const data = seal(revision, await keyOf(context));
  if (!isProven) {
    await lock.assertHeld();
    await updateRecord(manager, () => ({ withheld: { ...stamp, why: "unproven", without } }), signal);
    return false;
  }
  const previous = applied && !isAlike ? { ...applied, untilAt: stamp.at } : record.previous;
  const digestOf = ({ labels }: SwarmConfig) => labels[revisionLabel];
  const stale = configs.filter((one) => digestOf(one) !== own && digestOf(one) !== previous?.digest);
  const isStored = configs.some((one) => digestOf(one) === own);
  if (isNew || record.withheld || stale.length > 0 || !isStored) {
    await lock.assertHeld();
    const labels = { ...currentFormat, [revisionLabel]: own };
    if (!isStored) await manager.configs.create({ name: `beltkit-file-${own}`, labels, data }, signal);
    const followed = applied && !isNew ? applied : { digest: own, ...stamp };
    await updateRecord(manager, () => ({ revision: followed, previous, withheld: undefined }), signal);
    for (const { id } of stale) await manager.configs.remove(id, signal);
  }
  await writeFileAtomic(folder.revision, own, 0o600);
  return true;
}

function hasOpenRollout({ journal }: Sharing): boolean {
  const rollout = lastRollout(journal.state.rollouts);
  return rollout !== undefined && unfinished(rollout).length > 0;
}

/** A revision beside the published one with this digest. */
interface Comparing {
  readonly manager: Pick<Engine, "configs">;
  readonly revision: Revision;
  readonly followed: string | undefined;
}

/** Whether a revision sets machines up as the published one does, and which of that one's machines it lacks. */
async function compare(context: Sharing, { manager, revision, followed }: Comparing, signal: AbortSignal) {
  const reading = async () =>
    followed && (await specOf(context, await readRevision(context, manager, followed, signal)));
  const before = await reading().catch(() => void signal.throwIfAborted());
  if (!before) return { isAlike: false, without: [] };
  const now = await specOf(context, revision);
  const names = new Set([...now.machines, ...(now.extras ?? [])].map(({ name }) => name));
  const without = before.machines.flatMap(({ name }) => (names.has(name) ? [] : name));
  return { isAlike: setsUpAlike(before, now), without };
}

/** Whether the machines of one file are made and configured as some of the other are. Their names, number and sizes do not count. */
function setsUpAlike(before: ClusterSpec, now: ClusterSpec): boolean {
  const common = ({ provider, providerOptions, engine, host }: ClusterSpec) => ({
    provider,
    providerOptions,
    engine,
    host,
  });
  const ownOf = (spec: ClusterSpec, onlyNodes: boolean) => {
    const all = [...spec.machines, ...(spec.extras ?? [])].filter((one) => !onlyNodes || isNodeSpec(one));
    const each = new Map(all.map((one) => [[one.group, one.provider, one.image].join(), one]));
    return [...each.values()].map(({ group, provider, image }) => ({
      provider,
      image,
      host: spec.groupHosts?.[group],
    }));
  };
  // What has passed only outside the swarm proves nothing for a node.
  const areKnown = (onlyNodes: boolean): boolean => {
    const known = ownOf(before, onlyNodes);
    return ownOf(now, onlyNodes).every((one) => known.some((other) => sameWithSecrets(one, other)));
  };
  return sameWithSecrets(common(before), common(now)) && areKnown(true) && areKnown(false);
}

/**
 * Lets the watchers follow the earlier file again, if the one that they follow has passed with a rollout that is being undone.
 *
 * @param since when that rollout was started.
 */
export async function takeBackRevision(context: Sharing, since: string, signal: AbortSignal): Promise<void> {
  const manager = context.spec.watch && (await managerOrNone(context, signal));
  if (!manager) return;
  const { revision, previous, withheld } = await readRecord(manager, signal);
  if (!revision || !previous || previous.untilAt < since) return;
  if (!(await isBasedOn(context, revision.digest))) {
    const message = `the watchers keep the cluster file that ${revision.by} applied at ${revision.at}: undo the change there too, and apply it`;
    return emit(context, { event: "note", message });
  }
  const { untilAt: _, ...earlier } = previous;
  const undone = await readRevision(context, manager, revision.digest, signal);
  await readRevision(context, manager, earlier.digest, signal);
  const { without } = await compare(context, { manager, revision: undone, followed: earlier.digest }, signal);
  const note = {
    by: revision.by,
    at: revision.at,
    why: "undone",
    without: [...without, ...(withheld?.without ?? [])],
  } as const;
  await context.lock.meet(manager, signal);
  await context.lock.assertHeld();
  await updateRecord(
    manager,
    () => ({ revision: earlier, previous: undefined, withheld: { ...note, without: [...note.without] } }),
    signal,
  );
  await writeFileAtomic(context.folder.revision, earlier.digest, 0o600);
  emit(context, { event: "note", message: `the watchers are back to using the cluster file applied at ${earlier.at}` });
}

/** Why the watchers do not follow the file that was applied last; `undefined` if they do. Changes nothing. */
export async function whyWithheld(manager: Pick<Engine, "configs">, signal: AbortSignal): Promise<string | undefined> {
  const { revision, withheld } = await readRecord(manager, signal).catch((error: unknown) => {
    if (!isBeltError(error, "state.newer")) throw error;
    return { revision: undefined, withheld: undefined };
  });
  if (!revision || !withheld) return undefined;
  const fate = withheld.why === "undone" ? "was rolled back" : "has not yet completed a full belt up";
  return `the watchers still use the cluster file applied at ${revision.at}: the newer file that ${withheld.by} applied at ${withheld.at} ${fate}`;
}
