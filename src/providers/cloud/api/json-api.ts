import type { Clock } from "../../../util/async/clock.ts";
import type { BeltError } from "../../../util/errors.ts";
import { Secret } from "../../../util/secret.ts";
import type { ProviderContext } from "../../provider.ts";
import { safeEndpoint } from "../endpoint.ts";
import { type Answer, CallFailed, isUntrusted, networkFault } from "./fault.ts";
import { type Call, scrubbed, sendWithRetries } from "./send.ts";

/** One API call. */
export interface ApiCall {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** Below the endpoint: `/droplets`. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string | number>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: unknown;
  /** Set for a POST that does no harm twice, such as a login. */
  readonly isRepeatable?: true;
}

/** A successful reply. */
export interface ApiReply {
  readonly body: unknown;
  readonly headers: Headers;
}

/** The part of the global `fetch` that is used. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/** What one cloud's API has of its own. */
export interface Dialect {
  missingToken(): BeltError;
  /** The headers that carry the token; by default it is a bearer token. */
  authorize?(token: string): Readonly<Record<string, string>>;
  /** Like `throttle` of a call. */
  throttle(call: ApiCall, signal: AbortSignal): Promise<number>;
  /** What a reply's headers say about the rate: the milliseconds to wait before the next call, if any. */
  waitMs(call: ApiCall, reply: Pick<Response, "status" | "headers">): number | undefined;
  /** What an error reply says; a body that is not JSON is its text. */
  refusalIn(body: unknown, headers: Headers): Pick<Answer, "id" | "message" | "requestId">;
  /** Error codes of calls that changed nothing and may succeed in a moment, whatever their status. */
  readonly transient?: ReadonlySet<string>;
}

/** What the transport needs from outside. */
export interface ApiContext {
  /** What paths are appended to: `https://api.digitalocean.com/v2`. */
  readonly endpoint: string;
  readonly token: Secret | undefined;
  readonly clock: Clock;
  readonly random: () => number;
  readonly fetch: Fetch;
}

/**
 * Sends calls to a JSON API with a token, within its rate limits, each with a deadline, and retries after temporary
 * failures. A POST is repeated only if it cannot have taken effect; otherwise the caller has to check first.
 */
export class JsonApi {
  readonly #context: ApiContext;
  readonly #dialect: Dialect;

  constructor(context: ApiContext, dialect: Dialect) {
    this.#context = context;
    this.#dialect = dialect;
  }

  /** Resolves with the body, if there is one. @throws CallFailed; BeltError `provider.requirements` without a token. */
  async send(call: ApiCall, signal: AbortSignal): Promise<unknown> {
    return (await this.exchange(call, signal)).body;
  }

  /** {@link send}, with the reply's headers. */
  async exchange(call: ApiCall, signal: AbortSignal): Promise<ApiReply> {
    const { token, fetch, endpoint } = this.#context;
    if (token === undefined) throw this.#dialect.missingToken();
    const proof = this.#dialect.authorize?.(token.reveal()) ?? { authorization: `Bearer ${token.reveal()}` };
    const isRepeatable = call.isRepeatable ?? call.method !== "POST";
    const sending: Call<ApiReply> = {
      throttle: () => this.#dialect.throttle(call, signal),
      send: async (inner) => {
        const response = await fetch(`${endpoint}${pathOf(call)}`, requestOf(call, proof, inner));
        return this.#read(call, token, response, await response.text());
      },
      faultOf: (error) => networkFault(error, new URL(endpoint).origin),
      isTransient: (fault) => {
        if (fault.kind !== "answer") return fault.kind === "unreached" ? !isUntrusted(fault) : isRepeatable;
        if (fault.status === 429 || this.#dialect.transient?.has(fault.id)) return true;
        return fault.status >= 500 && isRepeatable;
      },
    };
    return await sendWithRetries(this.#context, sending, signal);
  }

  #read(call: ApiCall, token: Secret, { status, headers, ok }: Response, text: string): ApiReply {
    const waitMs = this.#dialect.waitMs(call, { status, headers });
    const body = parseBody(text);
    if (ok && body) return { body: body.value, headers };
    if (status < 400)
      throw new CallFailed({
        kind: "unreadable",
        reason: ok ? "it is not JSON" : `it is a redirect (status ${status})`,
      });
    const refusal = this.#dialect.refusalIn(body ? body.value : text, headers);
    throw new CallFailed(scrubbed({ kind: "answer", status, ...refusal, waitMs }, [token.reveal()]));
  }
}

/** A text in an object of unknown shape, if it is there and not empty. */
export function textIn(body: unknown, name: string): string | undefined {
  const value = typeof body === "object" && body !== null ? Object.getOwnPropertyDescriptor(body, name)?.value : "";
  return typeof value === "string" && value !== "" ? value : undefined;
}

function pathOf({ path, query = {} }: ApiCall): string {
  const search = new URLSearchParams(
    Object.entries(query).map(([name, value]): [string, string] => [name, String(value)]),
  );
  return search.size === 0 ? path : `${path}?${search}`;
}

function requestOf(call: ApiCall, proof: Readonly<Record<string, string>>, signal: AbortSignal): RequestInit {
  const { method, body } = call;
  const headers = { ...call.headers, ...proof, accept: "application/json" };
  // A redirect would send the token to an unknown server.
  const request = { method, signal, redirect: "manual" } as const;
  if (body === undefined) return { ...request, headers };
  return { ...request, headers: { ...headers, "content-type": "application/json" }, body: JSON.stringify(body) };
}

/** `undefined` for text that is not JSON. */
function parseBody(text: string): { readonly value: unknown } | undefined {
  try {
    return { value: text === "" ? undefined : JSON.parse(text) };
  } catch {
    return undefined;
  }
}

/** Where an API is by default, and the variables with its token and another endpoint. */
interface ApiVariables {
  readonly tokenVariable: string;
  readonly endpointVariable: string;
  readonly endpoint: string;
  /** The first part of all paths, which the user may have included in the endpoint: `v2`. */
  readonly version: string;
}

/** The token and endpoint from the environment. @throws BeltError `usage.invalid` for an endpoint that is not safe. */
export function apiContext(
  { clock, random, env }: Pick<ProviderContext, "clock" | "env" | "random">,
  api: ApiVariables,
): ApiContext {
  const token = env[api.tokenVariable]?.trim();
  const other = env[api.endpointVariable];
  const url = other ? safeEndpoint(api.endpointVariable, other) : api.endpoint;
  const endpoint = url.replace(new RegExp(`(/${api.version})?/*$`), "");
  return { clock, random, fetch, endpoint, token: token ? new Secret(token) : undefined };
}
