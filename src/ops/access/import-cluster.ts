import path from "node:path";
import type { ClusterSpec } from "../../config/types.ts";
import { type AppliedKeys, keysByEntry, writeAppliedKeys } from "../../core/applied-keys.ts";
import { isFalseStart } from "../../core/false-start.ts";
import { importedCopy } from "../../core/load-spec.ts";
import { paramsOf } from "../../core/variables.ts";
import { isKeyItself } from "../../ssh/keys.ts";
import { fingerprint, parsePublicKey } from "../../ssh/public-key.ts";
import { recordAttached } from "../../state/attach-machine.ts";
import { type Bundle, parseBundle } from "../../state/bundle.ts";
import type { Dependencies } from "../../state/dependencies.ts";
import {
  type ClusterFolder,
  clusterFolder,
  clusterNames,
  currentCluster,
  type Home,
  makeHome,
  setCurrentCluster,
  takenHostsFile,
} from "../../state/home/home.ts";
import { journalFile } from "../../state/journal/file.ts";
import { openJournal } from "../../state/journal/journal.ts";
import { journalVersion } from "../../state/journal/records.ts";
import { writeClientFiles } from "../../state/keys/keys.ts";
import { writeRotations } from "../../state/keys/rotations.ts";
import { Vault } from "../../state/keys/vault.ts";
import { openWith } from "../../state/seal.ts";
import { storedDescription } from "../../state/stored-spec.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import {
  makeFolder,
  movePath,
  ownerOf,
  readPrivateFile,
  readTextIfThere,
  removePath,
  writeFileAtomic,
} from "../../util/fs/files.ts";
import { linkOnce } from "../../util/fs/host-files.ts";
import { randomHex } from "../../util/random.ts";
import type { Secret } from "../../util/secret.ts";
import {
  fileOf,
  lackingValues,
  operatorKeyFile,
  outlineIn,
  type PlacedFile,
  placeFile,
  skeletonOf,
} from "./read-bundle.ts";
import { hasNewerKeys, renewKeys, writeKeys } from "./renew-keys.ts";

/** The imported cluster, and the path of its cluster file. */
export interface Imported {
  readonly name: string;
  readonly file: string;
  /** What the export did not bring along and a change of the cluster needs, a sentence each. */
  readonly needs?: readonly string[];
  /** Set if the cluster was here already, and only its keys were replaced. */
  readonly isRenewal?: true;
}

/** An export or a backup, and what opens it. */
export interface Sealed {
  readonly sealed: string;
  /** For a backup that was encrypted for recipients, the age identity of one. */
  readonly passphrase: Secret | { readonly identity: Secret };
  /** The file of the operator's own private SSH key, if access was given to that key. */
  readonly identity?: string | undefined;
}

/**
 * Unpacks an exported cluster into a home, atomically. The cluster can be used immediately. If it is there already, and
 * its keys were replaced since, it gets only the new keys.
 *
 * @throws BeltError `usage.invalid` for a wrong passphrase, a damaged file, or a cluster name that exists;
 *   `spec.invalid` for a cluster file that this version cannot read, `state.newer`.
 */
export async function importCluster(
  home: Home,
  { sealed, passphrase, identity }: Sealed,
  deps: Dependencies,
): Promise<Imported> {
  const bundle = parseBundle(await openWith(passphrase, sealed));
  if (!(await hasNewerKeys(home, bundle, deps))) return await importBundle(home, bundle, deps, identity);
  await renewKeys(home, bundle, deps);
  return { name: bundle.name, file: clusterFolder(home, bundle.name).ownFile, isRenewal: true };
}

/** The name of the cluster that {@link importCluster} would unpack, after the same checks. Changes nothing. */
export async function checkImport(
  home: Home,
  { sealed, passphrase, identity }: Sealed,
  deps: Dependencies,
): Promise<string> {
  const bundle = parseBundle(await openWith(passphrase, sealed));
  if (await hasNewerKeys(home, bundle, deps)) return bundle.name;
  await ownKeyFor(bundle, identity, deps);
  await refuseKnown(home, { bundle, text: (await placeFile(bundle, deps)).text }, deps);
  return bundle.name;
}

/**
 * Unpacks a bundle into a home, atomically.
 *
 * @param identity the file of the operator's own private SSH key, if access was given to that key.
 * @throws BeltError like {@link importCluster}.
 */
export async function importBundle(
  home: Home,
  bundle: Bundle,
  deps: Dependencies,
  identity?: string | undefined,
): Promise<Imported> {
  const ownKey = await ownKeyFor(bundle, identity, deps);
  const { name } = bundle;
  const file = await placeFile(bundle, deps);
  await refuseKnown(home, { bundle, text: file.text }, deps);
  const { path: folder, ownFile } = clusterFolder(home, name);
  const skeleton = await skeletonIfLacking(bundle, file, deps);
  const described = skeleton && storedDescription(home, skeleton, { kind: "file", path: ownFile });
  await makeHome(home);
  const hadNone = (await currentCluster(home)) === undefined;
  const aside = path.join(home.path, `.${name}.${randomHex(4)}`);
  try {
    await unpack(clusterFolder(home, path.basename(aside)), { bundle, file, described, ownKey }, deps);
    await removePath(clusterFolder(home, name).path); // at most the same cluster file, or a false start
    if (!(await movePath(aside, clusterFolder(home, name).path)))
      throw new BeltError("internal", `${aside} was removed while it was being written`);
  } finally {
    await removePath(aside);
  }
  if (hadNone) await setCurrentCluster(home, name);
  const needs = stillLacking(bundle, file, { folder, deps });
  return { name, file: ownFile, ...(needs.length > 0 && { needs }) };
}

/**
 * Refuses a cluster whose name or id already exists here: with two names for the same machines, `belt down` on one would destroy
 * the machines of the other.
 */
async function refuseKnown(
  home: Home,
  { bundle: { name, id }, text }: { readonly bundle: Bundle; readonly text: string },
  { clock }: Dependencies,
): Promise<void> {
  const names = await clusterNames(home);
  const hint = "Import into another folder, or move the existing cluster's folder away.";
  const here = clusterFolder(home, name);
  const own = await openJournal(journalFile(here.journal), clock).catch(() => undefined);
  const isReplaced = own !== undefined && own.state.clusterId !== id && (await isFalseStart(here, own.state));
  if (names.includes(name) && !isReplaced)
    throw new BeltError("usage.invalid", `cluster ${name} already exists in ${home.path}`, { reason: "exists", hint });
  const { path: folder, ownFile, journal, keys } = here;
  // `down` leaves the cluster file, which is the same if the same backup was restored under this name before.
  const isEnded = (await ownerOf(journal)) === undefined && (await ownerOf(keys)) === undefined;
  if (!isReplaced && (await ownerOf(folder)) !== undefined && !(isEnded && (await readTextIfThere(ownFile)) === text))
    throw new BeltError("usage.invalid", `${folder} already exists, left by a cluster that was removed`, {
      reason: "exists",
      hint,
    });
  for (const other of names) {
    const journal = await openJournal(journalFile(clusterFolder(home, other).journal), clock).catch(() => undefined);
    if (journal?.state.clusterId === id)
      throw new BeltError(
        "usage.invalid",
        `the machines of ${name} already belong to cluster ${other} in ${home.path}`,
        { reason: "exists", hint },
      );
  }
}

interface Unpacking {
  readonly bundle: Bundle;
  readonly file: PlacedFile;
  readonly described: ReturnType<typeof storedDescription> | undefined;
  readonly ownKey: string | undefined;
}

async function unpack(
  folder: ClusterFolder,
  { bundle, file: { text, given, files }, described, ownKey }: Unpacking,
  deps: Dependencies,
): Promise<void> {
  await makeFolder(folder.path, 0o700);
  await makeFolder(folder.keys, 0o700);
  await writeKeys(folder, new Vault(folder, bundle.name, deps), bundle.keys);
  if (bundle.rotations) await writeRotations(folder, bundle.rotations);
  if (ownKey !== undefined) await linkOnce(ownKey, path.join(folder.keys, "ssh"));
  if (bundle.client) await writeClientFiles(folder, { ...bundle.client, authority: bundle.keys["ca.pem"] ?? "" });
  if (bundle.operators !== undefined) await writeFileAtomic(folder.operators, bundle.operators, 0o600);
  await writeFileAtomic(folder.ownFile, text, 0o600);
  await writeFileAtomic(folder.knownHosts, bundle.knownHosts, 0o600);
  if (bundle.activeNode !== undefined) await writeFileAtomic(folder.activeNode, bundle.activeNode, 0o600);
  if (bundle.revision !== undefined) await writeFileAtomic(folder.revision, bundle.revision, 0o600);
  if (bundle.seenChanges !== undefined) await writeFileAtomic(folder.seenChanges, bundle.seenChanges, 0o600);
  if (bundle.takenHosts !== undefined) await writeFileAtomic(takenHostsFile(folder), bundle.takenHosts, 0o600);
  for (const { index, text: key } of bundle.operatorKeys)
    await writeFileAtomic(path.join(folder.path, operatorKeyFile(index)), key, 0o644);
  for (const [name, content] of files)
    await writeFileAtomic(path.join(folder.path, importedCopy(name)), content, 0o600);
  await writeAppliedKeys(folder, { entries: await appliedIn(bundle, folder, deps), ended: {}, isImported: true });
  const journal = await openJournal(journalFile(folder.journal), deps.clock);
  await journal.record({ kind: "cluster", version: journalVersion, id: bundle.id, name: bundle.name });
  if (bundle.given) await journal.record({ kind: "given", ...given, sets: [...given.sets], hidden: [...given.hidden] });
  for (const [provider, image] of Object.entries(bundle.images ?? {}))
    await journal.record({ kind: "image", provider, image });
  for (const [provider, values] of Object.entries(bundle.defaults ?? {}))
    await journal.record({ kind: "defaults", provider, values });
  for (const place of bundle.places ?? []) await journal.record({ kind: "resource", place });
  if (bundle.engine) await journal.record({ kind: "engine", ...bundle.engine });
  if (bundle.dataPathPort) await journal.record({ kind: "data-path", port: bundle.dataPathPort });
  for (const machine of bundle.made) {
    await recordAttached(journal, machine); // its progress is unknown here
    await journal.around("create", machine, async () => {});
  }
  if (bundle.swarmId !== undefined) await journal.record({ kind: "swarm", swarmId: bundle.swarmId });
  if (described) await journal.record(described);
}

/** The keys of a bundle's `ssh.authorizedKeys`. One of an earlier version has only the files that it names. */
async function appliedIn(bundle: Bundle, folder: ClusterFolder, deps: Dependencies): Promise<AppliedKeys["entries"]> {
  if (bundle.appliedKeys) return bundle.appliedKeys;
  const { publicKeys } = outlineIn(fileOf(bundle), deps.env);
  const placeOf = (entry: string, index: number): string => (isKeyItself(entry) ? entry : operatorKeyFile(index));
  const read = await keysByEntry(
    { deps, folder, source: { kind: "file", path: folder.ownFile } },
    publicKeys.map(placeOf),
  );
  return Object.fromEntries(publicKeys.map((entry, index) => [entry, read[placeOf(entry, index)] ?? []]));
}

/** The path of the operator's own private key, if the bundle has only the public one. @throws BeltError `usage.invalid` */
async function ownKeyFor(
  { keys }: Bundle,
  identity: string | undefined,
  { cwd }: Dependencies,
): Promise<string | undefined> {
  const publicKey = parsePublicKey(keys["ssh.pub"] ?? "");
  if (!publicKey || keys.ssh !== undefined) return undefined;
  if (identity === undefined)
    throw new BeltError(
      "usage.invalid",
      "this file grants access to your own SSH key, and does not contain the private key",
      { reason: "credentials", hint: "Pass the key's path: belt import FILE --key ~/.ssh/id_ed25519" },
    );
  const file = path.resolve(cwd, identity);
  const beside = parsePublicKey((await readTextIfThere(`${file}.pub`)) ?? "");
  if ((await readPrivateFile(file)) !== undefined && (!beside || beside.blob.equals(publicKey.blob))) return file;
  throw new BeltError("usage.invalid", `access was not given to the key ${identity}`, {
    reason: "credentials",
    hint: `Use the private key of ${fingerprint(publicKey.blob)}; ssh-keygen -lf FILE shows the fingerprint of a key file.`,
  });
}

/**
 * Checks the cluster file. If it lacks a value or a file here, commands that only read go by its skeleton in the journal.
 *
 * @returns the skeleton, if that is needed and can be had.
 */
async function skeletonIfLacking(
  bundle: Bundle,
  file: PlacedFile,
  deps: Dependencies,
): Promise<ClusterSpec | undefined> {
  const { asked, unset, copied } = outlineIn(file, deps.env);
  const skeleton = await skeletonOf(file, `the file of ${bundle.name}`, deps).catch((error: unknown) => {
    if (unset.length > 0 && isBeltError(error, "spec.invalid")) return undefined; // the value can still be given
    if (!isBeltError(error, "usage.plugin") || !error.message.includes("does not exist")) throw error;
    const hint =
      "An export does not include provider plug-ins: copy the plug-in to that path, or run the import in the folder that contains it.";
    throw new BeltError(error.code, error.message, { hint, cause: error });
  });
  const stored = paramsOf(file.given, {}).env;
  return asked.every((name) => Object.hasOwn(stored, name)) && copied.length === file.files.size ? undefined : skeleton;
}

/** What the imported cluster needs before it can be changed. */
function stillLacking(
  bundle: Bundle,
  file: PlacedFile,
  { folder, deps }: { readonly folder: string; readonly deps: Dependencies },
): readonly string[] {
  const files = outlineIn(file, deps.env).copied.filter((name) => !file.files.has(name));
  const placeOf = (name: string): string => (name.startsWith("~/") ? name : path.resolve(folder, name));
  return [
    ...lackingValues({ ...bundle, credentials: {} }, file, deps.env),
    ...[...files, ...file.missingKeys].map((name) => `${name} is not included: copy it to ${placeOf(name)}`),
  ];
}
