import type { z } from "zod";
import type { Clock } from "../../util/async/clock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { CallFailed, type Fault } from "../cloud/fault.ts";
import { type Bucket, TokenBucket } from "../cloud/token-bucket.ts";
import { type About, explain, isCapacity, isThrottled } from "./api/errors.ts";
import { readQuota } from "./api/read-quota.ts";
import { type Ec2, faultFrom, scrubbed } from "./api/sdk-errors.ts";

/** One action: a call of the SDK's method, with its options. */
export type Act = (ec2: Ec2, options: { readonly abortSignal: AbortSignal }) => Promise<unknown>;

/** EC2's API as this provider calls it. Replies are parsed first. */
export interface Client {
  /** The region that all calls go to. @throws BeltError `provider.requirements` if none is set. */
  region(signal: AbortSignal): Promise<string>;
  /**
   * Calls one action within its rate limits, and retries after temporary failures. An action that must not happen twice
   * (`about.once`) is repeated only if it cannot have taken effect. @throws BeltError in the user's words.
   */
  call<T>(schema: z.ZodType<T>, act: Act, about: About, signal: AbortSignal): Promise<T>;
  /** The account's quota in the region; `undefined` if it cannot be read. */
  quota(quota: QuotaCode, signal: AbortSignal): Promise<number | undefined>;
}

/** A quota of the account, as Service Quotas names it. */
export interface QuotaCode {
  readonly service: string;
  readonly code: string;
}

/** What a client needs from outside. */
export interface ClientContext {
  readonly clock: Clock;
  readonly random: () => number;
  /** An endpoint to use instead of the region's own, if any. */
  readonly endpoint: string | undefined;
  /** An endpoint to use for quotas, if any. */
  readonly quotaEndpoint: string | undefined;
  /** Creates the SDK's client; called once, with the first API call. */
  load(): Promise<Ec2>;
}

/** How long one call may take. */
const answerMs = 60_000;
/** How often one call is sent at most, and the pauses in between. */
const retries = { attempts: 6, firstDelayMs: 1000, maxDelayMs: 20_000 };

/** Opens the API. Calls nothing; the SDK is loaded with the first call. */
export function openClient(context: ClientContext): Client {
  let loading: Promise<Ec2> | undefined;
  const buckets = new Map<string, TokenBucket>();
  const load = (): Promise<Ec2> => {
    loading ??= context.load();
    return loading;
  };
  return {
    region: async (signal) => {
      signal.throwIfAborted();
      const ec2 = await load();
      return await ec2.config.region().catch((error: unknown) => {
        throw explainAny(error, { doing: "find the region", action: "DescribeInstances" });
      });
    },
    quota: async (quota, signal) => {
      const endpoint = context.quotaEndpoint;
      return await readQuota(
        { ec2: await load(), clock: context.clock },
        { ...quota, ...(endpoint === undefined ? {} : { endpoint }) },
        signal,
      );
    },
    call: async (schema, act, about, signal) => {
      const reply = await callWithRetries({ context, buckets, load }, act, about, signal);
      const result = schema.safeParse(reply);
      if (result.success) return result.data;
      const [issue] = result.error.issues;
      const reason = `${issue?.path.join(".") || "the answer"}: ${issue?.message}`;
      throw explain({ kind: "unreadable", reason }, about);
    },
  };
}

interface Carrier {
  readonly context: ClientContext;
  readonly buckets: Map<string, TokenBucket>;
  load(): Promise<Ec2>;
}

async function callWithRetries(carrier: Carrier, act: Act, about: About, signal: AbortSignal): Promise<unknown> {
  const { clock } = carrier.context;
  for (let attempt = 1; ; attempt += 1) {
    const [requests, resources] = bucketsFor(carrier, about);
    await requests.take(1, signal);
    await resources?.take(about.instances ?? 1, signal);
    try {
      return await callOnce(carrier, act, about, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof CallFailed)) throw error;
      if (isThrottled(error.fault)) requests.keepAtMost(0);
      if (attempt >= retries.attempts || !passes(error.fault, about)) throw explain(error.fault, about);
      await clock.sleep(pauseMs(carrier, attempt), signal);
    }
  }
}

/** @throws CallFailed; BeltError if the call could not even be signed. */
async function callOnce({ context, load }: Carrier, act: Act, about: About, signal: AbortSignal): Promise<unknown> {
  const ec2 = await load();
  const deadline = { ms: answerMs, what: "no answer", code: "timeout" } as const;
  try {
    return await withDeadline(deadline, context.clock, signal, (inner) => act(ec2, { abortSignal: inner }));
  } catch (error) {
    signal.throwIfAborted();
    if (isBeltError(error, "timeout")) throw new CallFailed({ kind: "lost", reason: error.message });
    if (error instanceof BeltError) throw error;
    const fault = faultFrom(error, context.endpoint ?? "EC2's endpoint");
    if (fault === undefined) throw explainAny(error, about);
    throw new CallFailed(await scrubbed(fault, ec2));
  }
}

function explainAny(error: unknown, about: About): BeltError {
  const reason = error instanceof Error ? error.message : String(error);
  return explain({ kind: "unsigned", reason }, about);
}

function bucketsFor({ buckets, context }: Carrier, { action }: About): readonly [TokenBucket, TokenBucket | undefined] {
  const known = (key: string, bucket: ReturnType<typeof requestBucket>): TokenBucket => {
    const found = buckets.get(key) ?? new TokenBucket(bucket, context.clock);
    buckets.set(key, found);
    return found;
  };
  const resources = resourceBucket(action);
  return [known(action, requestBucket(action)), resources && known(`${action} instances`, resources)];
}

/** Whether to send the same call again. Not for missing capacity, which will not appear within seconds. */
function passes(fault: Fault, { once }: About): boolean {
  if (isThrottled(fault) || fault.kind === "unreached") return true;
  if (fault.kind === "unreadable" || isCapacity(fault)) return false;
  return !once && (fault.kind === "lost" || fault.status >= 500);
}

function pauseMs({ context }: Carrier, attempt: number): number {
  const backOff = Math.min(retries.maxDelayMs, retries.firstDelayMs * 2 ** (attempt - 1));
  return Math.round(backOff * (0.5 + context.random() / 2));
}

/**
 * How many calls of an action may be sent: EC2's default limits per account and region, minus a small reserve for other users and
 * for calls that arrive late. Source: EC2's developer guide, request throttling.
 */
export function requestBucket(action: string): Bucket {
  const usual = action.startsWith("Describe") ? { size: 100, perSecond: 20 } : { size: 50, perSecond: 5 };
  const { size, perSecond } = special[action] ?? usual;
  return { size: size - 1, perSecond: perSecond * 0.9 };
}

const special: Readonly<Record<string, Bucket>> = {
  CreateTags: { size: 100, perSecond: 10 },
  DeleteTags: { size: 100, perSecond: 10 },
  RunInstances: { size: 5, perSecond: 2 },
  StartInstances: { size: 5, perSecond: 2 },
  TerminateInstances: { size: 100, perSecond: 5 },
};

/** How many instances an action may cover, in however many calls; none for actions whose limit counts only calls. */
export function resourceBucket(action: string): Bucket | undefined {
  return resources[action];
}

const resources: Readonly<Record<string, Bucket>> = {
  RunInstances: { size: 1000, perSecond: 2 },
  StartInstances: { size: 1000, perSecond: 2 },
  StopInstances: { size: 1000, perSecond: 20 },
  TerminateInstances: { size: 1000, perSecond: 20 },
};
