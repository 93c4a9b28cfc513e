import type { Clock } from "../../../util/async/clock.ts";
import { type Answer, type Fault, networkFault } from "../../cloud/api/fault.ts";
import { Budget, type Window } from "../../cloud/api/rate-limits.ts";
import { type Call, longestWaitMs, scrubbed, sendWithRetries } from "../../cloud/api/send.ts";
import { explainCredentials, isAboutCredentials, signInFault } from "./errors.ts";
import type { CallOptions } from "./sdk.ts";

/** What the transport needs from outside. */
export interface TransportContext {
  readonly endpoint: string;
  readonly clock: Clock;
  readonly random: () => number;
  /** What must stay out of messages. */
  readonly secrets: ReadonlySet<string>;
}

/** The result of a call: its value, and the reply itself if there was one. */
export interface Reply<T> {
  readonly value: T;
  readonly body: unknown;
  /** The pause that the reply asks for before the next call. */
  readonly waitMs: number | undefined;
}

/** Temporary refusals: another operation is running on the same resource. */
const transient = /^(RetryableError|AnotherOperationInProgress|ReferencedResourceNotProvisioned|OperationPreempted)$/;

/**
 * Sends calls to the API within the subscription's rate limits, each with a deadline, and retries after temporary failures. Every
 * call can be repeated: a machine is created only if none has its name, and all other calls state the desired result.
 */
export class Transport {
  readonly #context: TransportContext;
  readonly #budgets: Readonly<Record<CallKind, Budget>>;

  constructor(context: TransportContext) {
    this.#context = context;
    const { clock } = context;
    this.#budgets = {
      read: new Budget(windows.read, clock),
      write: new Budget(windows.write, clock),
      delete: new Budget(windows.delete, clock),
    };
  }

  /** @throws CallFailed; BeltError `provider.requirements` if the credentials are missing or rejected. */
  async send<T>(kind: CallKind, run: (options: CallOptions) => PromiseLike<T>, signal: AbortSignal): Promise<Reply<T>> {
    let reply: Omit<Reply<T>, "value">;
    const onResponse: CallOptions["onResponse"] = ({ headers, parsedBody }) => {
      reply = { body: parsedBody, waitMs: waitIn(headers) };
    };
    const call: Call<Reply<T>> = {
      throttle: () => this.#budgets[kind].take(longestWaitMs, signal),
      send: async (abortSignal) => {
        reply = { body: undefined, waitMs: undefined };
        const value = await run({ abortSignal, onResponse });
        return { ...reply, value };
      },
      faultOf: (error) => {
        if (!isAboutCredentials(error)) return this.#faultOf(kind, error, reply.body);
        const fault = signInFault(error);
        if (fault === undefined) throw explainCredentials(error, this.#context.secrets);
        return fault;
      },
      isTransient: (fault) =>
        fault.kind !== "answer" || fault.status === 429 || fault.status >= 500 || transient.test(fault.id),
    };
    return await sendWithRetries(this.#context, call, signal);
  }

  #faultOf(kind: CallKind, error: unknown, body: unknown): Fault {
    const { endpoint, secrets } = this.#context;
    const status = field(error, "statusCode");
    if (typeof status !== "number") {
      if (isLroFailure(error)) return scrubbed(operationFault(error), secrets);
      if (!isRestError(error) || field(error, "code") === "PARSE_ERROR" || field(error, "code") === undefined)
        return { kind: "unreadable", reason: "it is not a reply from Azure" };
      return networkFault(error, endpoint);
    }
    if (status >= 200 && status < 400) return { kind: "unreadable", reason: `unexpected status ${status}` };
    const headers = field(field(error, "response"), "headers");
    const waitMs = waitIn(headers);
    if (status === 429 && waitMs !== undefined) this.#budgets[kind].hold(waitMs);
    const message = saidIn(error, body) ?? "no reason given";
    const requestId = headerIn(headers, "x-ms-request-id");
    const id = String(field(error, "code") ?? "unknown");
    return scrubbed({ kind: "answer", status, id, message, waitMs, requestId }, secrets);
  }
}

/** The fault that an operation ended with; the library puts its code and message into one text. */
export function operationFault(error: unknown): Answer {
  const text = error instanceof Error ? error.message : "";
  const [, id = "unknown", message = "no reason given"] = /has failed\. (\w+)\. (.*)$/s.exec(text) ?? [];
  return { kind: "answer", status: 200, id, message, requestId: undefined, waitMs: undefined };
}

/** Azure's own message; the SDK words it differently if a list fails. */
function saidIn(error: unknown, body: unknown): string | undefined {
  const said = field(field(body, "error"), "message");
  if (typeof said === "string") return said;
  return error instanceof Error ? error.message : undefined;
}

function isLroFailure(error: unknown): boolean {
  return error instanceof Error && error.message.startsWith("The long-running operation has failed");
}

function isRestError(error: unknown): boolean {
  return error instanceof Error && (error.name === "RestError" || field(error, "code") !== undefined);
}

/** A member of a value from the library. */
function field(value: unknown, name: string): unknown {
  if (typeof value !== "object" || value === null) return undefined;
  return Reflect.get(value, name);
}

function headerIn(headers: unknown, name: string): string | undefined {
  const get = field(headers, "get");
  const value: unknown = typeof get === "function" ? Reflect.apply(get, headers, [name]) : undefined;
  return typeof value === "string" && value !== "" ? value : undefined;
}

/** `retry-after`, in seconds. */
function waitIn(headers: unknown): number | undefined {
  const seconds = Number(headerIn(headers, "retry-after") ?? Number.NaN);
  return Number.isFinite(seconds) && seconds >= 0 ? seconds * 1000 : undefined;
}

/**
 * A subscription's rate limits: buckets of 200 writes and 200 deletes that refill at 10 a second, and of 250 reads at 25 a
 * second. A window as long as a bucket takes to fill never empties the bucket; a small reserve is left to other users. Source:
 * Azure's documentation, "Understand how Azure Resource Manager throttles requests".
 */
export const windows: Readonly<Record<CallKind, readonly Window[]>> = {
  read: [{ calls: 240, ms: 10_000 }],
  write: [{ calls: 190, ms: 20_000 }],
  delete: [{ calls: 190, ms: 20_000 }],
};

/** The rate limit that a call counts towards. */
export type CallKind = "read" | "write" | "delete";
