/** Where the backups of volumes are, and what opens them. */
import { createHmac } from "node:crypto";
import path from "node:path";
import type { VolumeBackupSpec } from "../../../config/types.ts";
import { type ClusterContext, providerNames, requireFresh } from "../../../core/context.ts";
import type { Account } from "../../../providers/account.ts";
import { operatorOf } from "../../../ssh/public-key.ts";
import { requireSshKey } from "../../../state/keys/keys.ts";
import { BeltError } from "../../../util/errors.ts";
import { quoteArgument } from "../../../util/process/shell.ts";
import { Secret } from "../../../util/secret.ts";
import { jobFile } from "../job.ts";

/** A store, as restic on a node reaches it. */
export interface Store {
  readonly name: string;
  /** The lines of a job that give restic the key, the store's address and its credentials. */
  readonly setup: Secret;
  /** Set for a folder of this host. */
  readonly folder?: string;
}

type Described = Pick<ClusterContext, "deps" | "spec">;

/**
 * The password of the restic repository. It is derived from the cluster's first SSH key, so every backup and export of the cluster has it,
 * also one that is older than the repository, and no node does.
 */
export async function volumeKey({ deps, folder, keyring, spec }: ClusterContext): Promise<Secret> {
  const given = deps.env["BELT_VOLUME_KEY"]?.trim();
  if (given) return new Secret(given);
  await requireSshKey(folder, spec.name);
  const { current, former } = await keyring.ssh();
  const { publicKey, privateKey } = former[0] ?? current;
  if (operatorOf(publicKey) !== undefined)
    throw new BeltError("usage.invalid", "your access does not include the key of the volume backups", {
      reason: "credentials",
      hint: "Ask the cluster's owner for the output of belt volume key, and set BELT_VOLUME_KEY to it.",
    });
  return new Secret(
    createHmac("sha256", privateKey.reveal().replace(/\s/g, "")).update("beltkit volume backups 1").digest("hex"),
  );
}

/** The variables for the store of the cluster file. Nodes get these credentials, so they are never those that manage the machines. */
export function storeAccount({ deps: { env }, spec }: Described): Account {
  const { to = "" } = spec.backup?.volumes ?? {};
  const what = "the store of the volume backups";
  const key = env["BELT_VOLUME_KEY"] ? ["BELT_VOLUME_KEY"] : [];
  if (!to.startsWith("s3://"))
    return { what, credentials: [...(to.startsWith("sftp://") ? ["BELT_SFTP_KEY"] : []), ...key], settings: [] };
  const isAtAws = [...providerNames(spec), spec.dns?.provider].includes("aws");
  const names =
    env["AWS_ACCESS_KEY_ID"] && !env["AWS_SESSION_TOKEN"] && !env["BELT_S3_ACCESS_KEY_ID"] && !isAtAws
      ? ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]
      : ["BELT_S3_ACCESS_KEY_ID", "BELT_S3_SECRET_ACCESS_KEY"];
  const settings = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_REGION", "AWS_DEFAULT_REGION"];
  return { what, credentials: [...names, ...key], settings };
}

/** The store of the cluster file. Connects to nothing. @throws BeltError `usage.invalid` if there is none, or its credentials are missing. */
export async function storeOf(context: ClusterContext): Promise<Store> {
  const { spec, deps, source } = requireFresh(context);
  const { volumes } = spec.backup ?? {};
  if (!volumes)
    throw new BeltError("usage.invalid", "the cluster file does not say where volumes are backed up", {
      reason: "setting",
      hint: "Add a line such as this to it: backup: { to: ./backups, volumes: {} }",
    });
  const { credentials } = storeAccount(context);
  const missing = credentials.filter((name) => !deps.env[name]?.trim());
  if (missing.length > 0)
    throw new BeltError("usage.invalid", `${volumes.to} needs ${missing.join(" and ")}`, {
      reason: "credentials",
      hint: "Nodes hold these while restic runs, so use credentials that open this store alone. See: belt explain backup.volumes",
    });
  const secrets = credentials.map((name) => deps.env[name]?.trim() ?? "");
  const key = `${jobFile("password", (await volumeKey(context)).reveal())}\nexport RESTIC_PASSWORD_FILE="$job/password"`;
  const name = volumes.to;
  if (name.startsWith("s3://"))
    return { name, setup: new Secret(`${key}\n${bucketLines(volumes, secrets, deps.env)}`) };
  if (name.startsWith("sftp://")) return { name, setup: new Secret(`${key}\n${sftpLines(volumes, secrets)}`) };
  const folder = path.resolve(source.kind === "file" ? path.dirname(source.path) : deps.cwd, name);
  return { name: folder, folder, setup: new Secret(`${key}\nexport RESTIC_REPOSITORY=rclone:folder`) };
}

function exported(values: Readonly<Record<string, string | undefined>>): string {
  return `export ${Object.entries(values)
    .flatMap(([name, value]) => (value ? `${name}=${quoteArgument(value)}` : []))
    .join(" ")}`;
}

function bucketLines(
  { to, endpoint }: VolumeBackupSpec,
  [id, secret]: readonly string[],
  env: Described["deps"]["env"],
): string {
  const server = endpoint || env["AWS_ENDPOINT_URL_S3"] || env["AWS_ENDPOINT_URL"];
  return exported({
    RESTIC_REPOSITORY: `s3:${server?.replace(/\/+$/, "") || "s3.amazonaws.com"}/${to.slice("s3://".length)}`,
    AWS_ACCESS_KEY_ID: id,
    AWS_SECRET_ACCESS_KEY: secret,
    AWS_DEFAULT_REGION: server && (env["AWS_REGION"] || env["AWS_DEFAULT_REGION"]), // AWS tells a bucket's region
  });
}

function sftpLines({ to, hostKey }: VolumeBackupSpec, [key = ""]: readonly string[]): string {
  const [, user = "", host = "", port = "22", folder = ""] =
    /^sftp:\/\/(.+?)@\[?(.+?)]?(?::(\d+))?(\/.*)$/.exec(to) ?? [];
  const options = [
    "BatchMode=yes",
    "ConnectTimeout=20",
    "HostKeyAlias=store",
    "IdentitiesOnly=yes",
    "ServerAliveInterval=15",
    "StrictHostKeyChecking=yes",
  ];
  const ssh = `ssh -F /dev/null -i "$job/key" -o "UserKnownHostsFile=$job/hosts" -o ${options.join(" -o ")}`;
  return [
    jobFile("key", key),
    jobFile("hosts", `store ${hostKey}`),
    jobFile("sftp", `exec ${ssh} -p ${port} -l ${quoteArgument(user)} -s -- ${quoteArgument(host)} sftp 2>"$job/ssh"`),
    exported({ RESTIC_REPOSITORY: `sftp:store:${folder.replace(/^\/~\//, "")}` }),
    'option="sftp.command=sh $job/sftp"',
  ].join("\n");
}
