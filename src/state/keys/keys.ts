import path from "node:path";
import { type Authority, withoutKey } from "../../pki/authority.ts";
import type { KeyPair } from "../../providers/provider.ts";
import { generateKeyPair } from "../../ssh/keys.ts";
import { operatorOf } from "../../ssh/public-key.ts";
import type { Clock } from "../../util/async/clock.ts";
import { BeltError } from "../../util/errors.ts";
import { makeFolder, ownerOf, readPrivateFile, readTextIfThere, writeFileAtomic } from "../../util/fs/files.ts";
import { isReadOnly } from "../../util/read-only.ts";
import { Secret } from "../../util/secret.ts";
import { pemBlocks } from "../../util/text/pem.ts";
import type { ClusterFolder } from "../home/home.ts";
import type { JournalState } from "../journal/state.ts";
import type { Vault } from "./vault.ts";

/** The keys of a cluster. */
export interface ClusterKeys {
  /** The key that logs in on every machine. */
  readonly ssh: KeyPair;
  readonly authority: Authority;
}

/** Checks that certificates can be issued, which every new machine needs. @throws BeltError `state.no-authority` */
export async function requireAuthority(keys: () => Promise<ClusterKeys>): Promise<void> {
  const { canIssue, replaced } = (await keys()).authority;
  if (!canIssue) throw replaced ?? withoutKey();
}

/** The path of the cluster's private SSH key. */
export function sshKeyFile(folder: ClusterFolder): string {
  return path.join(folder.keys, "ssh");
}

/** The path of the replaced private SSH keys, the oldest first. */
export function formerKeysFile(folder: ClusterFolder): string {
  return path.join(folder.keys, "ssh-former");
}

/** The SSH key that the cluster began with, from which the keys are derived that must outlast a rotation. Creates none. */
export async function firstSshKey(folder: ClusterFolder, vault: Vault): Promise<string | undefined> {
  const current = await vault.read(sshKeyFile(folder)); // first: a rotation adds it to the former ones before it replaces it
  return pemBlocks((await vault.read(formerKeysFile(folder))) ?? "")[0] ?? current;
}

/** Requires the key that machines know: a new one would open none of them. @throws BeltError `state.lost` */
export async function requireSshKey(folder: ClusterFolder, cluster: string): Promise<void> {
  const file = sshKeyFile(folder);
  if ((await ownerOf(file)) !== undefined) return;
  throw new BeltError("state.lost", `the SSH key of cluster ${cluster} is missing: ${file}`, {
    hint: "Restore it from an export of the cluster: belt import FILE. belt down works without the key.",
  });
}

/**
 * Requires the journal that belongs to the keys: without the cluster's id, every machine would be created again.
 *
 * @throws BeltError `state.lost`
 */
export async function requireJournal(
  folder: ClusterFolder,
  cluster: string,
  { clusterId }: Pick<JournalState, "clusterId">,
): Promise<void> {
  if (clusterId !== undefined || (await ownerOf(sshKeyFile(folder))) === undefined) return;
  throw new BeltError("state.lost", `the journal of ${cluster} is missing, but its keys exist: ${folder.journal}`, {
    hint: "belt refresh finds the machines again. To start over instead, move the folder away.",
  });
}

/** The path of the certificate of the cluster's authority. */
export function authorityFile(folder: ClusterFolder): string {
  return path.join(folder.keys, "ca.pem");
}

/** The path of the authority's private key. */
export function authorityKeyFile(folder: ClusterFolder): string {
  return path.join(folder.keys, "ca-key.pem");
}

/** A client's certificate with fewer days left than this is replaced. */
const leastDays = 30;

/** The client certificate for the plain docker command. */
export interface ClientCertificates {
  /** The folder with `ca.pem`, `cert.pem` and `key.pem`. */
  readonly folder: string;
  /** Why the previous certificate was just replaced, as a phrase after "the certificate". */
  readonly replaced: string | undefined;
}

/**
 * Creates the client's `ca.pem`, `cert.pem` and `key.pem` for the docker command, unless they exist and are good: from this
 * authority, a matching pair, and valid for at least {@link leastDays} more. If none can be issued here, the ones that came with
 * the cluster are used until they expire.
 *
 * @throws BeltError `state.no-authority` if those are not valid either.
 */
export async function ensureClientCertificates(
  { clientCertificates: folder }: ClusterFolder,
  authority: Authority,
): Promise<ClientCertificates> {
  const file = (name: string): string => path.join(folder, name);
  const [ca, certificate, key] = await Promise.all([
    ...["ca.pem", "cert.pem"].map((name) => readTextIfThere(file(name))),
    readPrivateFile(file("key.pem")),
  ]);
  const days = authority.canIssue ? leastDays : 0;
  const fault = certificate && key ? authority.clientFault(certificate, new Secret(key), days) : "is missing";
  if (fault === undefined && ca === authority.certificatePem) return { folder, replaced: undefined };
  if (authority.replaced) throw authority.replaced;
  if (!authority.canIssue)
    throw new BeltError(
      "state.no-authority",
      `your client certificate for the Docker API ${fault ?? "was issued by another authority"}`,
      {
        hint: "Ask whoever gave you access for a new certificate: belt access add NAME. belt docker works without one.",
      },
    );
  const client = authority.issueClient("beltkit operator");
  const files = {
    certificate: client.certificatePem,
    key: client.keyPem.reveal(),
    authority: authority.certificatePem,
  };
  await writeClientFiles({ clientCertificates: folder }, files);
  return { folder, replaced: certificate && key ? fault : undefined };
}

/** Writes the client certificate files for the plain docker command, all PEM. */
export async function writeClientFiles(
  { clientCertificates: folder }: Pick<ClusterFolder, "clientCertificates">,
  files: { readonly certificate: string; readonly key: string; readonly authority: string },
): Promise<void> {
  await makeFolder(folder, 0o700);
  await writeFileAtomic(path.join(folder, "cert.pem"), files.certificate, 0o644);
  await writeFileAtomic(path.join(folder, "key.pem"), files.key, 0o600);
  await writeFileAtomic(path.join(folder, "ca.pem"), files.authority, 0o644);
}

/** The operator whose own access is used here, by the key's comment; `undefined` with the cluster's own key, or none. */
export async function operatorHere(folder: ClusterFolder): Promise<string | undefined> {
  return operatorOf((await readTextIfThere(`${sshKeyFile(folder)}.pub`)) ?? "");
}

/**
 * Reads the SSH key for logging in, or creates the cluster's: Ed25519, 0600.
 *
 * @throws BeltError `state.lost` if it is an operator's own key and missing.
 */
export async function ensureSshKey(folder: ClusterFolder, clusterName: string, vault: Vault): Promise<KeyPair> {
  const file = sshKeyFile(folder);
  const privateKey = await vault.read(file);
  const publicKey = await readTextIfThere(`${file}.pub`);
  if (privateKey && publicKey) return { privateKey: new Secret(privateKey), publicKey: publicKey.trim() };
  if (publicKey && operatorOf(publicKey) !== undefined)
    throw new BeltError("state.lost", `your own SSH key does not exist: ${file}`, {
      hint: `If that is a symbolic link, check where it points: ls -l ${file}`,
    });
  const pair = generateKeyPair(`belt-${clusterName}`);
  if (isReadOnly()) return pair;
  await makeFolder(folder.keys, 0o700);
  await writeFileAtomic(`${file}.pub`, `${pair.publicKey}\n`, 0o644);
  await vault.write(file, pair.privateKey.reveal());
  return pair;
}

/**
 * Reads the cluster's certificate authority, or creates it, 0600. If only its certificate exists, as in a cluster that was
 * exported without the key, no new authority is created: it would lock everyone else out.
 */
export async function ensureAuthority(
  folder: ClusterFolder,
  clusterName: string,
  { vault, clock }: { readonly vault: Vault; readonly clock: Clock },
): Promise<Authority> {
  const { createAuthority, loadAuthority } = await import("../../pki/create-authority.ts"); // large, and not needed for SSH
  const certificateFile = authorityFile(folder);
  const keyFile = authorityKeyFile(folder);
  const certificatePem = await readTextIfThere(certificateFile);
  const keyPem = await vault.read(keyFile);
  if (certificatePem) return loadAuthority(certificatePem, keyPem ? new Secret(keyPem) : undefined, clock);
  const made = createAuthority({ commonName: `belt ${clusterName}`, clock });
  if (isReadOnly()) return made;
  await makeFolder(folder.keys, 0o700);
  await vault.write(keyFile, made.keyPem.reveal());
  await writeFileAtomic(certificateFile, made.certificatePem, 0o644);
  return made;
}
