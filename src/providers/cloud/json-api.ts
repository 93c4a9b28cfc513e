import type { Clock } from "../../util/async/clock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import type { Secret } from "../../util/secret.ts";
import { CallFailed, type Fault, networkFault } from "./fault.ts";

/** One API call. */
export interface ApiCall {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** Below the endpoint: `/droplets`. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string | number>>;
  readonly body?: unknown;
}

/** The part of the global `fetch` that is used. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/** What a cloud says in an error reply. */
export interface Refusal {
  /** The API's own error code. */
  readonly id: string;
  readonly message: string;
  readonly requestId?: string | undefined;
}

/** What one cloud's API has of its own. */
export interface Dialect {
  missingToken(): BeltError;
  /** Waits until the rate limits allow a call. If that takes longer than `mostMs`, resolves at once with the milliseconds to wait. */
  takeTurn(call: ApiCall, mostMs: number, signal: AbortSignal): Promise<number>;
  /** What a reply's headers say about the rate: the milliseconds to wait before the next call, if any. */
  waitMs(call: ApiCall, reply: Pick<Response, "status" | "headers">): number | undefined;
  refusalIn(body: unknown, headers: Headers): Refusal;
  /** Error codes of calls that changed nothing and may succeed in a moment, whatever their status. */
  readonly passing?: ReadonlySet<string>;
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

/** The longest wait, in milliseconds, that an API may ask for before a call is given up. No retry happens sooner than it asks. */
export const longestWaitMs = 5 * 60_000;

/** How long one call may take. */
const answerMs = 60_000;
/** How often one call is sent at most, and the pauses in between. */
const retries = { attempts: 5, firstDelayMs: 1000, maxDelayMs: 20_000 };

/**
 * Sends calls to a JSON API with a bearer token, within its rate limits, each with a deadline, and retries after temporary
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
    const { token } = this.#context;
    if (token === undefined) throw this.#dialect.missingToken();
    for (let attempt = 1; ; attempt += 1) {
      const turnMs = await this.#dialect.takeTurn(call, longestWaitMs, signal);
      const outcome = turnMs > 0 ? usedUp(turnMs) : await this.#once(call, token, signal);
      if (outcome.kind === "ok") return outcome.body;
      const waitMs = attempt < retries.attempts ? this.#pauseMs(call, outcome, attempt) : undefined;
      if (waitMs === undefined || waitMs > longestWaitMs) throw new CallFailed(outcome);
      await this.#context.clock.sleep(waitMs, signal);
    }
  }

  async #once(call: ApiCall, token: Secret, signal: AbortSignal): Promise<Outcome> {
    const { clock, fetch, endpoint } = this.#context;
    const deadline = { ms: answerMs, what: "no answer", code: "timeout" } as const;
    try {
      return await withDeadline(deadline, clock, signal, async (inner) => {
        const response = await fetch(`${endpoint}${pathOf(call)}`, requestOf(call, token, inner));
        return this.#read(call, token, response, await response.text());
      });
    } catch (error) {
      signal.throwIfAborted();
      if (isBeltError(error, "timeout")) return { kind: "lost", reason: error.message };
      if (error instanceof BeltError) throw error;
      return networkFault(error, new URL(endpoint).origin);
    }
  }

  #read(call: ApiCall, token: Secret, { status, headers }: Response, text: string): Outcome {
    const waitMs = this.#dialect.waitMs(call, { status, headers });
    const body = parseBody(text);
    if (status >= 200 && status < 300) {
      return body.kind === "json" ? { kind: "ok", body: body.value } : { kind: "unreadable", reason: "it is not JSON" };
    }
    if (status >= 300 && status < 400) return { kind: "unreadable", reason: `it is a redirect (status ${status})` };
    const { id, message, requestId } = this.#dialect.refusalIn(body.kind === "json" ? body.value : undefined, headers);
    const clean = { id: scrub(id, token), message: scrub(message, token) };
    return { kind: "answer", status, ...clean, requestId: requestId && scrub(requestId, token), waitMs };
  }

  #pauseMs(call: ApiCall, fault: Fault, attempt: number): number | undefined {
    const backOff = Math.min(retries.maxDelayMs, retries.firstDelayMs * 2 ** (attempt - 1));
    const pause = Math.round(backOff * (0.5 + this.#context.random() / 2));
    if (fault.kind === "answer" && fault.status === 429) return Math.max(pause, fault.waitMs ?? 0);
    if (fault.kind === "answer" && this.#dialect.passing?.has(fault.id)) return pause;
    const passes = fault.kind === "answer" ? fault.status >= 500 : fault.kind !== "unreadable";
    return passes && (call.method !== "POST" || fault.kind === "unreached") ? pause : undefined;
  }
}

type Outcome = { readonly kind: "ok"; readonly body: unknown } | Fault;

/** A text in an object of unknown shape, if it is there and not empty. */
export function textIn(body: unknown, name: string): string | undefined {
  const value = typeof body === "object" && body !== null ? Object.getOwnPropertyDescriptor(body, name)?.value : "";
  return typeof value === "string" && value !== "" ? value : undefined;
}

function usedUp(waitMs: number): Fault {
  return { kind: "answer", status: 429, id: "too_many_requests", message: "", requestId: undefined, waitMs };
}

function pathOf({ path, query = {} }: ApiCall): string {
  const search = new URLSearchParams(
    Object.entries(query).map(([name, value]): [string, string] => [name, String(value)]),
  );
  return search.size === 0 ? path : `${path}?${search}`;
}

function requestOf({ method, body }: ApiCall, token: Secret, signal: AbortSignal): RequestInit {
  const headers = { authorization: `Bearer ${token.reveal()}`, accept: "application/json" };
  // A redirect would send the token to an unknown server.
  const request = { method, signal, redirect: "manual" } as const;
  if (body === undefined) return { ...request, headers };
  return { ...request, headers: { ...headers, "content-type": "application/json" }, body: JSON.stringify(body) };
}

function parseBody(text: string): { kind: "json"; value: unknown } | { kind: "text" } {
  if (text === "") return { kind: "json", value: undefined };
  try {
    return { kind: "json", value: JSON.parse(text) };
  } catch {
    return { kind: "text" };
  }
}

function scrub(text: string, token: Secret): string {
  return text.replaceAll(token.reveal(), "[secret]");
}
