import path from "node:path";
import { type AppliedKeys, appliedKeys, isPersonal } from "../../core/applied-keys.ts";
import { type ClusterContext, emit } from "../../core/context.ts";
import { copiedFrom, readSpecText } from "../../core/load-spec.ts";
import { placeOf } from "../../core/plugins/registry-for.ts";
import { copyOfTemplate } from "../../core/run/file-edit.ts";
import { type Credential, withoutKey } from "../../pki/authority.ts";
import { isKeyItself, readPublicKeys } from "../../ssh/keys.ts";
import { operatorOf } from "../../ssh/public-key.ts";
import type { Bundle, keyFiles } from "../../state/bundle.ts";
import { takenHostsFile } from "../../state/home/home.ts";
import { formerKeysFile } from "../../state/keys/keys.ts";
import { seal } from "../../state/seal.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { kindOf } from "../../util/fs/file-contents.ts";
import { readPrivateFile, readTextIfThere } from "../../util/fs/files.ts";
import type { Secret } from "../../util/secret.ts";
import { lacksOf, outlineIn } from "./read-bundle.ts";

/** What is exported of a cluster. */
type Exporting = Pick<
  ClusterContext,
  "deps" | "folder" | "given" | "journal" | "keyring" | "keys" | "operatorsKeys" | "source" | "spec" | "stale"
>;

/** Exports a cluster, encrypted with a passphrase. @throws BeltError as {@link bundleOf} */
export async function exportCluster(
  context: Exporting & Pick<ClusterContext, "vault">,
  passphrase: Secret,
  withAuthority: boolean,
): Promise<string> {
  const bundle = await bundleOf(context, withAuthority);
  await noteLacks(context, bundle);
  if (context.spec.swarm.autolock && bundle.keys["unlock-key"] === undefined) {
    const message =
      "the cluster file has autolock, but this folder has no unlock key to include: fetch it with belt swarm unlock-key, then run this command again";
    emit(context, { event: "note", message });
  }
  return await seal(JSON.stringify(bundle), passphrase);
}

/** Emits a note for everything that another host will need besides the bundle. */
export async function noteLacks(context: Exporting, bundle: Bundle): Promise<void> {
  const { source, spec, deps } = context;
  const plugins = (await deps.plugins?.find(placeOf(source, spec, deps.cwd))) ?? [];
  const builtIn = Object.keys(deps.providers).filter((name) => !plugins.some((one) => one.name === name));
  const lacks = lacksOf(bundle, builtIn);
  const broken =
    "the cluster file cannot be loaded, and was included unchecked: see why with belt plan, fix it, then run this command again";
  for (const message of context.stale ? [broken, ...lacks] : lacks) emit(context, { event: "note", message });
}

/**
 * Everything that another operator needs for a cluster: its file, keys, certificates and known hosts, and the identity of its
 * machines and swarm. Nothing is read from the clouds, and no cloud credentials are included. The key of the certificate
 * authority, which is needed to create machines, is included only on request.
 *
 * @throws BeltError `usage.no-cluster` if the cluster was never created, `state.no-authority` if the key is requested but not
 *   here.
 */
export async function bundleOf(
  context: Exporting & Pick<ClusterContext, "vault">,
  withAuthority: boolean,
): Promise<Bundle> {
  const { folder, vault } = context;
  const [ssh, former, sshPublic, authority, authorityKey, unlockKey] = await Promise.all([
    vault.read(path.join(folder.keys, "ssh")),
    vault.read(formerKeysFile(folder)),
    readTextIfThere(path.join(folder.keys, "ssh.pub")),
    readTextIfThere(path.join(folder.keys, "ca.pem")),
    vault.read(path.join(folder.keys, "ca-key.pem")),
    vault.read(path.join(folder.keys, "unlock-key")),
  ]);
  if (withAuthority && authority !== undefined && authorityKey === undefined) throw withoutKey();
  const keys = { ssh, "ssh-former": former, "ssh.pub": sshPublic, "ca.pem": authority, "unlock-key": unlockKey };
  if (withAuthority) {
    const operators = await readTextIfThere(folder.operators);
    return await bundleWith(context, { keys: { ...keys, "ca-key.pem": authorityKey }, operators });
  }
  const client = authority === undefined ? undefined : await clientFor(context);
  return await bundleWith(context, { keys, client });
}

/**
 * Everything that an operator with their own access needs for a cluster, encrypted, without the keys of the cluster and its
 * authority.
 */
export async function sealAccess(
  context: Exporting,
  own: { readonly publicKey: string; readonly privateKey?: Secret; readonly client: Credential },
  passphrase: Secret,
): Promise<string> {
  const { authority } = await context.keys();
  const { certificatePem: certificate, keyPem } = own.client;
  const keys = { ssh: own.privateKey?.reveal(), "ssh.pub": `${own.publicKey}\n`, "ca.pem": authority.certificatePem };
  const bundle = await bundleWith(context, { keys, client: { certificate, key: keyPem.reveal() } });
  await noteLacks(context, bundle);
  return await seal(JSON.stringify(bundle), passphrase);
}

/** A certificate for the recipient of the bundle; our own if none can be issued here. */
async function clientFor(context: Pick<ClusterContext, "folder" | "keys">): Promise<Bundle["client"]> {
  const { authority } = await context.keys();
  if (authority.canIssue) {
    const { certificatePem: certificate, keyPem } = authority.issueClient("beltkit operator");
    return { certificate, key: keyPem.reveal() };
  }
  const [certificate, key] = await Promise.all([
    readTextIfThere(path.join(context.folder.clientCertificates, "cert.pem")),
    readPrivateFile(path.join(context.folder.clientCertificates, "key.pem")),
  ]);
  return certificate && key ? { certificate, key } : undefined;
}

interface Credentials {
  readonly keys: Readonly<Partial<Record<(typeof keyFiles)[number], string | undefined>>>;
  readonly client?: Bundle["client"];
  readonly operators?: string | undefined;
}

async function bundleWith(context: Exporting, credentials: Credentials): Promise<Bundle> {
  const { folder, spec, source, given, deps } = context;
  const { keys, client, operators } = credentials;
  const { clusterId, swarmId, made, images, defaults, engine, dataPathPort, places } = context.journal.state;
  if (clusterId === undefined)
    throw new BeltError("usage.no-cluster", `the cluster ${spec.name} does not exist yet`, {
      hint: "Create it: belt up",
    });
  const { text } = await readSpecText(source, deps);
  const activeNode = await readTextIfThere(folder.activeNode);
  const takenHosts = await readTextIfThere(takenHostsFile(folder));
  const revision = await readTextIfThere(folder.revision);
  const { entries } = await appliedKeys(context);
  const { history, pending } = await context.keyring.rotations();
  const isRotated = history.ssh !== undefined || history.ca !== undefined || keys["ssh-former"] !== undefined;
  // An operator's own key finishes no rotation.
  const rotations = { history, pending: operatorOf(keys["ssh.pub"] ?? "") === undefined ? pending : {} };
  return {
    ...(isRotated ? { version: 4, rotations } : { version: 2 }),
    name: spec.name,
    id: clusterId,
    ...(swarmId === undefined ? {} : { swarmId }),
    clusterFile: source.kind === "template" ? copyOfTemplate(source.name, text) : text,
    keys: Object.fromEntries(Object.entries(keys).filter(([, content]) => content !== undefined)),
    ...(client === undefined ? {} : { client }),
    ...(operators === undefined ? {} : { operators }),
    given: { sets: given.sets.filter((set) => !isReference(set)), env: { ...given.env }, hidden: [...given.hidden] },
    references: given.sets.filter(isReference),
    files: await copiedFiles(context, outlineIn({ text, given }, deps.env).copied),
    knownHosts: (await readTextIfThere(folder.knownHosts)) ?? "",
    ...(activeNode === undefined ? {} : { activeNode }),
    ...(takenHosts === undefined ? {} : { takenHosts }),
    operatorKeys: await operatorKeys(context, entries),
    appliedKeys: entries,
    seenChanges: await readTextIfThere(folder.seenChanges),
    images: Object.fromEntries([...images].map(([provider, { image }]) => [provider, image])),
    defaults: Object.fromEntries(defaults),
    ...(places.size > 0 && { places: [...places.values()] }),
    ...(engine && { engine }),
    ...(dataPathPort && { dataPathPort }),
    ...(revision && { revision }),
    made: [...made],
  };
}

function isReference(set: string): boolean {
  return set.includes("${");
}

function folderOf({ source, folder }: Exporting): string {
  return source.kind === "file" ? path.dirname(source.path) : folder.path;
}

/** Those of the files that can be read here. */
async function copiedFiles(context: Exporting, names: readonly string[]): Promise<Bundle["files"]> {
  const read = copiedFrom(folderOf(context), context.deps);
  const found = names.map(async (name) => {
    const text = await read(name).catch((error: unknown) => {
      if (!isBeltError(error, "usage.invalid")) throw error;
    });
    return typeof text === "string" ? [{ name, text }] : [];
  });
  return (await Promise.all(found)).flat();
}

/**
 * The public keys that the file names and that exist here.
 *
 * @throws BeltError `usage.invalid` for a file that contains anything else: it is not exported.
 */
async function operatorKeys(context: Exporting, applied: AppliedKeys["entries"]): Promise<Bundle["operatorKeys"]> {
  const { spec, deps } = context;
  const from = folderOf(context);
  const found = await Promise.all(
    spec.ssh.authorizedKeys.map(async (name, index) => {
      const file = path.resolve(from, name.replace(/^~(?=\/)/, deps.homeFolder));
      if (isKeyItself(name)) return [];
      const isMissing = (await kindOf(file)) === undefined;
      const here = isMissing
        ? await context.operatorsKeys().catch(() => []) // a watcher has the keys without their files
        : await readPublicKeys([name], { homeFolder: deps.homeFolder, folder: from });
      const keys = (isMissing || isPersonal(name)) && applied[name]?.length ? applied[name] : here;
      return keys.length === 0 ? [] : [{ index, text: keys.map((key) => `${key}\n`).join("") }];
    }),
  );
  return found.flat();
}
