import { IncomingMessage } from "node:http";
import type { S3 } from "@aws-sdk/client-s3";
import { safeEndpoint } from "../../providers/cloud/endpoint.ts";
import type { Clock } from "../../util/async/clock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { ownProxy } from "../../util/net/own-proxy.ts";
import { guardChange } from "../../util/read-only.ts";
import { BoundedBytes } from "../../util/text/bounded-bytes.ts";
import { type BackupPlace, mostBytes } from "./store.ts";

type Env = Readonly<Record<string, string | undefined>>;

/** The variables that name another S3-compatible server, the one that counts first. */
const endpointVariables = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"] as const;

/** The region if none is configured: servers that are only compatible have none, and S3 redirects to the bucket's own. */
const usualRegion = "us-east-1";

/** How long a server may stay silent, how long a call may take with all its retries, and how many pages a listing may have. */
export interface BucketLimits {
  readonly silenceMs: number;
  readonly callMs: number;
  readonly pages: number;
}

const usualLimits: BucketLimits = { silenceMs: 20_000, callMs: 15 * 60_000, pages: 100 };

/**
 * A folder in a bucket of S3, or of a server that is compatible with it. Credentials, region and endpoint come from where AWS's own
 * tools find them.
 *
 * @param url `s3://bucket` or `s3://bucket/folder`.
 * @throws BeltError `usage.invalid`, and from each method `timeout`, or `provider.refused` with the server's reason.
 */
export function bucketStore(
  url: string,
  { env, clock }: { readonly env: Env; readonly clock: Clock },
  limits: BucketLimits = usualLimits,
): BackupPlace {
  const [, Bucket = "", folder = ""] = /^s3:\/\/([a-z0-9][a-z0-9.-]*)\/?(.*?)\/*$/.exec(url) ?? [];
  if (Bucket === "")
    throw new BeltError("usage.invalid", `${url} is not a bucket`, { hint: "For example: s3://backups/shop" });
  const prefix = folder === "" ? "" : `${folder}/`;
  const name = `s3://${Bucket}/${folder}`.replace(/\/$/, "");
  let opening: Promise<Sender> | undefined;
  const call = async <T>(
    what: string,
    work: (s3: S3, options: Sending) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> => {
    opening ??= openS3({ Bucket, Prefix: prefix }, env, limits);
    try {
      const send = await opening;
      const deadline = { ms: limits.callMs, what: `could not ${what} ${name}` };
      return await withDeadline(deadline, clock, signal, (abortSignal) => send(work, { abortSignal }));
    } catch (cause) {
      signal.throwIfAborted();
      if (isBeltError(cause)) throw cause;
      throw new BeltError("provider.refused", `cannot ${what} ${name}: ${reasonOf(cause)}`, {
        hint: "belt finds credentials, region and AWS_ENDPOINT_URL_S3 as the aws command does. Test them: aws s3 ls",
      });
    }
  };
  const object = (file: string) => ({ Bucket, Key: `${prefix}${file}` });
  return {
    name,
    list: (signal) => call("list", (s3, options) => listAll(s3, { Bucket, Prefix: prefix }, options, limits), signal),
    read: (file, signal) =>
      call(
        `read ${file} in`,
        async (s3, options) => {
          const { Body } = await s3.getObject(object(file), options);
          return Body instanceof IncomingMessage ? await textOf(Body) : "";
        },
        signal,
      ),
    write: async (file, text, signal) => {
      guardChange(`write ${file}`);
      const whole = { ...object(file), Body: text, ContentType: "application/octet-stream" };
      await call(`write ${file} to`, (s3, options) => s3.putObject(whole, options), signal);
    },
    remove: async (file, signal) => {
      guardChange(`remove ${file}`);
      await call(`remove ${file} from`, (s3, options) => s3.deleteObject(object(file), options), signal);
    },
  };
}

interface Sending {
  readonly abortSignal: AbortSignal;
}

interface Folder {
  readonly Bucket: string;
  readonly Prefix: string;
}

/** Makes a call with the client that suits the server. */
type Sender = <T>(work: (s3: S3, options: Sending) => Promise<T>, options: Sending) => Promise<T>;

/** The SDK is large, and loaded only for this. Most servers that are only compatible know neither its checksums nor bucket host names. */
async function openS3(folder: Folder, env: Env, { silenceMs }: BucketLimits): Promise<Sender> {
  const { S3 } = await import("@aws-sdk/client-s3");
  const variable = endpointVariables.find((one) => env[one]);
  const other = variable && { endpoint: safeEndpoint(variable, env[variable] ?? ""), forcePathStyle: true };
  const settings = {
    region: env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || (await regionOfProfile()),
    followRegionRedirects: true,
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    requestHandler: {
      connectionTimeout: silenceMs,
      socketTimeout: silenceMs,
      httpsAgent: { proxyEnv: ownProxy(env) },
    },
  } as const;
  const s3 = new S3({ ...settings, ...other });
  const style = other ? undefined : await styleOfProfile(s3);
  if (style === undefined || style === "virtual") return (work, options) => work(s3, options);
  const byPath = new S3({ ...settings, forcePathStyle: true });
  let proven = style === "path" ? byPath : undefined;
  return async (work, options) => {
    if (proven) return await work(proven, options);
    try {
      const result = await work(byPath, options);
      proven = byPath;
      return result;
    } catch (error) {
      // A server that ignores the host name would take the folder for the bucket, so it has to name the bucket first.
      const listing = await s3.listObjectsV2({ ...folder, Delimiter: "/", MaxKeys: 1 }, options).catch(() => undefined);
      if (listing?.Name !== folder.Bucket) throw error;
      proven = s3;
      return await work(s3, options);
    }
  };
}

/** The profile's `addressing_style`, if the profile names another server, itself or in its `services` section. */
async function styleOfProfile({ config }: S3): Promise<string | undefined> {
  if (!(await config.serviceConfiguredEndpoint?.())) return undefined;
  const { loadConfig } = await import("@smithy/core/config");
  return await loadConfig({
    environmentVariableSelector: () => undefined,
    configFileSelector: (profile) => profile["s3.addressing_style"],
    default: "auto",
  })();
}

/** Without a region in the profile, the SDK's own search would go on to the metadata address, and wait for it off EC2. */
async function regionOfProfile(): Promise<string> {
  const { loadConfig, NODE_REGION_CONFIG_FILE_OPTIONS, NODE_REGION_CONFIG_OPTIONS } = await import(
    "@smithy/core/config"
  );
  return await loadConfig({ ...NODE_REGION_CONFIG_OPTIONS, default: usualRegion }, NODE_REGION_CONFIG_FILE_OPTIONS)();
}

/** A server need not announce the size of what it sends. */
async function textOf(body: IncomingMessage): Promise<string> {
  const bytes = new BoundedBytes(mostBytes);
  for await (const chunk of body) if (!bytes.push(chunk)) throw new Error("the file is too large to be a backup");
  return bytes.toString();
}

async function listAll(
  s3: S3,
  request: Folder,
  options: Sending,
  { pages }: BucketLimits,
): Promise<readonly { readonly name: string; readonly size: number }[]> {
  const sizes = new Map<string, number>();
  let ContinuationToken: string | undefined;
  for (let count = 0; count < pages; count++) {
    const page = await s3.listObjectsV2({ ...request, Delimiter: "/", ContinuationToken }, options);
    for (const { Key = "", Size = 0 } of page.Contents ?? []) sizes.set(Key.slice(request.Prefix.length), Size);
    // Some servers end the last page with an empty token, or with the one before.
    if (!page.NextContinuationToken || page.IsTruncated === false)
      return [...sizes].map(([name, size]) => ({ name, size }));
    ContinuationToken = page.NextContinuationToken;
  }
  throw new Error(`the listing has more than ${pages} pages; give the backups a folder of their own`);
}

/** The server's code and message, such as `NoSuchBucket`. */
function reasonOf(error: unknown): string {
  const message = messageOf(error);
  return error instanceof Error && !message.includes(error.name) ? `${error.name}: ${message}` : message;
}
