import { Readable } from "node:stream";
import type { EC2 } from "@aws-sdk/client-ec2";
import { z } from "zod";
import type { Clock } from "../../../util/async/clock.ts";
import { withDeadline } from "../../../util/async/deadline.ts";
import { BeltError } from "../../../util/errors.ts";
import { ownProxy } from "../../../util/net/own-proxy.ts";
import { type Fault, networkFault } from "../../cloud/api/fault.ts";
import { isPrivateWay, safeEndpoint } from "../../cloud/endpoint.ts";
import type { ProviderContext } from "../../provider.ts";

const named = z.object({ name: z.string(), message: z.string() });
const answered = named.extend({
  $fault: z.enum(["client", "server"]),
  $metadata: z.object({ httpStatusCode: z.int(), requestId: z.string().optional() }),
});
const received = z.object({ $response: z.object({ statusCode: z.int() }) });

/** The SDK's own errors before anything is sent: no credentials, or no region. */
const unsignedErrors = /^(CredentialsProviderError|TokenProviderError|CredentialsError)$|^Region is missing/;

/** A reply that does not come from AWS; the message is its status. */
class ForeignReply extends Error {}

/**
 * The fault behind an SDK error; undefined if the call was never sent because credentials or the region are missing. The error
 * itself is not kept, because it may contain what was sent.
 */
export function faultFrom(error: unknown, service: string, endpoint = `${service}'s endpoint`): Fault | undefined {
  if (error instanceof ForeignReply) return unreadable(service, Number(error.message));
  const { data: own } = named.safeParse(plain(error));
  if (own && (unsignedErrors.test(own.name) || unsignedErrors.test(own.message))) return undefined;
  const { data: answer } = answered.safeParse(plain(error));
  if (answer) {
    const { httpStatusCode: status, requestId } = answer.$metadata;
    return { kind: "answer", status, id: answer.name, message: answer.message, requestId, waitMs: undefined };
  }
  const { data: reply } = received.safeParse(plain(error));
  if (reply) return unreadable(service, reply.$response.statusCode);
  return networkFault(error, endpoint);
}

function unreadable(service: string, status: number): Fault {
  const id = "Unreadable";
  if (status >= 500)
    return { kind: "answer", status, id, message: "no reason given", requestId: undefined, waitMs: undefined };
  return { kind: "unreadable", reason: `it is not XML from ${service} (status ${status})` };
}

/** The fields of an error, including inherited and hidden ones. */
function plain(error: unknown): unknown {
  if (typeof error !== "object" || error === null) return error;
  const fields = ["name", "message", "$fault", "$metadata", "$response"] as const;
  return Object.fromEntries(fields.map((field) => [field, Reflect.get(error, field)]));
}

/** The SDK's client, whose methods are EC2's actions. */
export type Ec2 = EC2;

/** What is used of the SDK's client of any service. */
export interface Sdk {
  readonly config: Pick<Ec2["config"], "credentials">;
  readonly middlewareStack: {
    add(
      middleware: <Args extends object, Result>(
        next: (args: Args) => Promise<Result>,
      ) => (args: Args) => Promise<Result>,
      options: { readonly step: "deserialize"; readonly priority: "low"; readonly name: string },
    ): void;
    add(
      middleware: <Args extends object, Result>(
        next: (args: Args) => Promise<Result>,
      ) => (args: Args) => Promise<Result>,
      options: { readonly step: "build"; readonly name: string },
    ): void;
  };
}

/** What the cluster file says about credentials and region; otherwise the SDK looks itself. */
export interface Login {
  readonly region: string | undefined;
  readonly profile: string | undefined;
}

/** Where the SDK finds credentials, region and endpoint. */
export interface SdkSettings extends Login {
  readonly endpoint: string | undefined;
  readonly env: ProviderContext["env"];
}

/** Creates the SDK's client of EC2. */
export async function loadSdk(settings: SdkSettings): Promise<Ec2> {
  const { EC2 } = await import("@aws-sdk/client-ec2");
  return guarded(new EC2(configFor(settings)));
}

/**
 * The configuration of an SDK's client. The SDK does not retry, because our client does, and never for capacity. Without settings,
 * the SDK looks as usual: environment, profiles, SSO, and the roles of the host that it runs on.
 */
export function configFor({ region, profile, endpoint, env }: SdkSettings) {
  const chosenRegion = region ?? nonEmpty(env["AWS_REGION"]) ?? nonEmpty(env["AWS_DEFAULT_REGION"]);
  const credentials = profile === undefined ? keysIn(env) : undefined;
  return {
    maxAttempts: 1,
    requestHandler: { httpsAgent: { proxyEnv: ownProxy(env) } },
    ...(chosenRegion === undefined ? {} : { region: chosenRegion }),
    ...(profile === undefined ? {} : { profile }),
    ...(endpoint === undefined ? {} : { endpoint }),
    ...(credentials === undefined ? {} : { credentials }),
  };
}

/** Makes an SDK's client refuse endpoints that others can read, and replies that are not from AWS. */
export function guarded<S extends Sdk>(sdk: S): S {
  refuseForeignReplies(sdk);
  refuseReadableWays(sdk);
  return sdk;
}

/** The variables for the APIs that the SDK gets credentials from, which it reads itself. */
const credentialVariables = ["STS", "SSO", "SSO_OIDC", "SIGNIN"].map((service) => `AWS_ENDPOINT_URL_${service}`);

/**
 * The endpoint in a service's own variable, or else in that for all services.
 *
 * @throws BeltError `usage.invalid` for an invalid URL, or one that would send credentials in the clear.
 */
export function endpointFor(env: ProviderContext["env"], variable: string): string | undefined {
  const urlIn = (name: string): string | undefined => (env[name] ? safeEndpoint(name, env[name]) : undefined);
  for (const name of credentialVariables) urlIn(name);
  const [own, common] = [variable, "AWS_ENDPOINT_URL"].map(urlIn);
  return own ?? common;
}

/** The SDK also takes an endpoint from the user's profile (`endpoint_url`), without checking it. */
function refuseReadableWays({ middlewareStack }: Sdk): void {
  middlewareStack.add(
    (next) => async (args) => {
      const { protocol, hostname } = target.parse(args).request;
      if (isPrivateWay({ protocol, hostname })) return await next(args);
      throw new BeltError(
        "usage.invalid",
        `endpoint_url in the AWS configuration points to ${hostname} without https`,
        { reason: "setting", hint: "Use https://, or remove endpoint_url from ~/.aws/config." },
      );
    },
    { step: "build", name: "beltkitReadableWays" },
  );
}

const target = z.object({ request: z.object({ protocol: z.string(), hostname: z.string() }) });

/**
 * The SDK reads any page as an empty reply, so a proxy's sign-in page would look like a cluster without machines. These APIs reply
 * in XML, and say so in the content type.
 */
function refuseForeignReplies({ middlewareStack }: Sdk): void {
  middlewareStack.add(
    (next) => async (args) => {
      const result = await next(args);
      const { data } = okReply.safeParse(result);
      if (!data || /xml/i.test(data.response.headers["content-type"] ?? "")) return result;
      if (data.response.body instanceof Readable) data.response.body.destroy(); // unread, it would hold its connection
      throw new ForeignReply(String(data.response.statusCode));
    },
    { step: "deserialize", priority: "low", name: "beltkitForeignReplies" },
  );
}

const okReply = z.object({
  response: z.object({ statusCode: z.int().max(299), headers: z.record(z.string(), z.string()), body: z.unknown() }),
});

/** The keys from the environment, unless it names a profile, which takes precedence, as always with the SDK. */
function keysIn(env: ProviderContext["env"]) {
  const [id, secret, token] = [env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"], env["AWS_SESSION_TOKEN"]].map(
    nonEmpty,
  );
  if (id === undefined || secret === undefined || nonEmpty(env["AWS_PROFILE"]) !== undefined) return undefined;
  return { accessKeyId: id, secretAccessKey: secret, ...(token === undefined ? {} : { sessionToken: token }) };
}

function nonEmpty(value: string | undefined): string | undefined {
  const text = value?.trim() ?? "";
  return text === "" ? undefined : text;
}

/** How long to wait for an answer: a quota is worth knowing, but not worth a delay. */
const quotaTimeoutMs = 5000;

const quotaSchema = z.object({ Quota: z.object({ Value: z.number() }) });

/**
 * The account's quota with this code in a region; `undefined` if it cannot be read: not every account may, and an emulator of EC2
 * has none. The SDK has a client of its own for this one call, so only its signature is used. Source: Service Quotas' API
 * reference, GetServiceQuota.
 *
 * @param endpoint where to send the call instead of the region's own endpoint.
 */
export async function readQuota(
  { ec2, clock }: { readonly ec2: Ec2; readonly clock: Clock },
  {
    code,
    service,
    endpoint,
  }: { readonly code: string; readonly service: string; readonly endpoint: string | undefined },
  signal: AbortSignal,
): Promise<number | undefined> {
  const region = await ec2.config.region();
  if (endpoint === undefined && ec2.config.isCustomEndpoint) return undefined;
  const url = new URL(endpoint ?? `https://servicequotas.${region}.amazonaws.com`);
  const body = JSON.stringify({ ServiceCode: service, QuotaCode: code });
  const request = {
    method: "POST",
    protocol: url.protocol,
    hostname: url.hostname,
    path: "/",
    body,
    ...(url.port === "" ? {} : { port: Number(url.port) }),
    headers: {
      host: url.host,
      "content-type": "application/x-amz-json-1.1",
      "x-amz-target": "ServiceQuotasV20190624.GetServiceQuota",
    },
  };
  try {
    const { signer } = ec2.config;
    const { headers } = await (typeof signer === "function" ? await signer() : signer).sign(request, {
      signingRegion: region,
      signingService: "servicequotas",
    });
    return await withDeadline({ ms: quotaTimeoutMs, what: "no answer" }, clock, signal, async (inner) => {
      const response = await fetch(url, { method: "POST", headers, body, redirect: "error", signal: inner });
      return quotaSchema.safeParse(await response.json()).data?.Quota.Value;
    });
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}
