import { z } from "zod";
import type { Clock } from "../../../util/async/clock.ts";
import { retry } from "../../../util/async/retry.ts";
import type { Waiter } from "../../../util/async/wait.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { explained } from "../../cloud/api/explain.ts";
import { type Fault, hasCode, mayHaveHappened, unlessCode } from "../../cloud/api/fault.ts";
import { type Bucket, TokenBucket } from "../../cloud/api/rate-limits.ts";
import { type Call, parsedReply, scrubbed, sendWithRetries } from "../../cloud/api/send.ts";
import { findSoon, removeWhenUnused } from "../../cloud/waits.ts";
import { explainer, noCapacity, notFound, throttled, unsigned } from "./errors.ts";
import { type Ec2, faultFrom, readQuota } from "./sdk.ts";

/** The SDK's methods, each an action of EC2, with their inputs. */
export type Method = Exclude<keyof Ec2, "config" | "middlewareStack" | "initConfig" | "send" | "destroy">;
export type Input<M extends Method> = Ec2[M] extends (input: infer I, ...rest: never[]) => unknown ? I : never;

/** The filters of a list: each has a name and its accepted values. */
export type Filters = { Name: string; Values: string[] }[];

/** EC2's API as this provider calls it. `doing` ends "EC2 could not …". @throws BeltError with a message for the user. */
export interface Client {
  /** The region that all calls go to. @throws BeltError `provider.requirements` if none is set. */
  region(signal: AbortSignal): Promise<string>;
  /** Calls one action within its rate limits, retries after transient faults, and parses the reply. */
  call<M extends Method, T>(
    method: M,
    input: Input<M>,
    schema: z.ZodType<T>,
    doing: string,
    signal: AbortSignal,
  ): Promise<T>;
  /** Like `call`, for an action whose reply is of no interest. */
  change<M extends Method>(method: M, input: Input<M>, doing: string, signal: AbortSignal): Promise<unknown>;
  /** The items under `key` in all pages of a list. */
  list<M extends Method, T>(
    method: M,
    input: Input<M>,
    listing: { readonly key: string; readonly item: z.ZodType<T>; readonly doing: string },
    signal: AbortSignal,
  ): Promise<readonly T[]>;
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

/** Actions that would have their effect twice: they are repeated only if they cannot have taken effect. */
const unrepeatable: readonly Method[] = ["allocateAddress", "createInternetGateway", "createVpc"];

/** Opens the API. Calls nothing; the SDK is loaded with the first call. */
export function openClient(context: ClientContext): Client {
  const { clock } = context;
  let loading: Promise<Ec2> | undefined;
  const load = (): Promise<Ec2> => {
    loading ??= context.load();
    return loading;
  };
  const buckets = new Map<string, TokenBucket>();
  const bucket = (key: string, size: Bucket): TokenBucket => {
    const found = buckets.get(key) ?? new TokenBucket(size, clock);
    buckets.set(key, found);
    return found;
  };
  const call = async <T>(
    method: Method,
    input: unknown,
    schema: z.ZodType<T>,
    doing: string,
    signal: AbortSignal,
  ): Promise<T> => {
    const ec2 = await load();
    const action = `${method.charAt(0).toUpperCase()}${method.slice(1)}`;
    const requests = bucket(action, requestBucket(action));
    const sending: Call<unknown> = {
      attempts: 6,
      throttle: async () => {
        await requests.take(1, signal);
        const size = instanceBuckets[action];
        if (size) await bucket(`${action} instances`, size).take(instanceCount.parse(input), signal);
        return 0;
      },
      send: (abortSignal) => Reflect.apply(ec2[method], ec2, [input, { abortSignal }]),
      faultOf: async (error) => {
        const fault = faultFrom(error, context.endpoint ?? "EC2's endpoint");
        if (fault === undefined) throw unsigned(error);
        if (fault.kind !== "answer") return fault;
        if (throttled.test(fault.id)) requests.keepAtMost(0);
        const { secretAccessKey, sessionToken } = await ec2.config.credentials();
        return scrubbed(fault, [secretAccessKey, sessionToken]);
      },
      isTransient: (fault) => isTransient(fault, !unrepeatable.includes(method)),
    };
    return await explained(explainer, { doing, action }, async () =>
      parsedReply(schema, await sendWithRetries(context, sending, signal)),
    );
  };
  return {
    call,
    change: (method, input, doing, signal) => call(method, input, z.unknown(), doing, signal),
    list: async (method, input, { key, item, doing }, signal) => {
      const page = z.object({ [key]: z.array(item).default([]) });
      const schema = z.intersection(
        page.transform((reply) => ({ items: reply[key] ?? [] })),
        z.object({ NextToken: z.string().optional() }),
      );
      let reply = await call(method, input, schema, doing, signal);
      const items = [...reply.items];
      while (reply.NextToken) {
        reply = await call(method, Object.assign({}, input, { NextToken: reply.NextToken }), schema, doing, signal);
        items.push(...reply.items);
      }
      return items;
    },
    region: async (signal) => {
      signal.throwIfAborted();
      return await (await load()).config.region().catch((error: unknown) => Promise.reject(unsigned(error)));
    },
    quota: async (quota, signal) =>
      await readQuota({ ec2: await load(), clock }, { ...quota, endpoint: context.quotaEndpoint }, signal),
  };
}

/** How many instances an input covers. */
const instanceCount = z
  .object({ MaxCount: z.int().optional(), InstanceIds: z.array(z.string()).optional() })
  .transform(({ MaxCount, InstanceIds }) => MaxCount ?? InstanceIds?.length ?? 1);

/** Missing capacity is not transient: it will not appear within seconds. */
function isTransient(fault: Fault, isRepeatable: boolean): boolean {
  if (fault.kind !== "answer") return fault.kind === "unreached" || isRepeatable;
  return throttled.test(fault.id) || (isRepeatable && fault.status >= 500 && !noCapacity.test(fault.id));
}

/**
 * Works with things that EC2 has just created, which it may report as unknown for a while. Source: EC2's developer guide,
 * eventual consistency.
 */
export function onceSeen<T>(clock: Clock, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  const retryIf = (error: unknown): boolean => hasCode(error, notFound);
  const policy = { attempts: 8, firstDelayMs: 1000, maxDelayMs: 8000, factor: 2, retryIf };
  return retry(policy, { clock, random: () => 1 }, signal, work);
}

/**
 * How many calls of an action may be sent: EC2's default limits per account and region, minus a small reserve for other users and
 * for calls that arrive late. Source: EC2's developer guide, request throttling.
 */
function requestBucket(action: string): Bucket {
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
const instanceBuckets: Readonly<Record<string, Bucket>> = {
  RunInstances: { size: 1000, perSecond: 2 },
  StartInstances: { size: 1000, perSecond: 2 },
  StopInstances: { size: 1000, perSecond: 20 },
  TerminateInstances: { size: 1000, perSecond: 20 },
};

/** Creates something that a second call would duplicate: after a lost reply, checks whether it exists before trying again. */
export async function createOnce<T>(
  clock: Clock,
  create: () => Promise<T>,
  find: () => Promise<T | undefined>,
  signal: AbortSignal,
): Promise<T> {
  try {
    return await create();
  } catch (error) {
    if (!isBeltError(error) || !(error.retryable || mayHaveHappened(error))) throw error;
    return (await findSoon(clock, [1000, 3000, 5000, 8000], signal, find)) ?? (await create());
  }
}

/** Removes something as soon as nothing uses it any more; does nothing if it is already gone. */
export async function removeOnceUnused<M extends Method>(
  cloud: Waiter & { readonly client: Client },
  method: M,
  input: Input<M>,
  what: string,
  signal: AbortSignal,
): Promise<void> {
  const isInUse = (error: unknown): boolean =>
    hasCode(error, /^(DependencyViolation|ResourceInUse|InvalidGroup\.InUse|InvalidIPAddress\.InUse)$/);
  const remove = () => cloud.client.change(method, input, `remove the ${what}`, signal).catch(unlessCode(notFound));
  if (await removeWhenUnused(cloud, { what: `the ${what}`, ms: 5 * 60_000, isInUse }, signal, remove)) return;
  throw new BeltError("provider.unavailable", `cannot remove the ${what}: it is still in use`, {
    hint: "Find and remove the AWS resources that still use it, then run the same command again.",
    retryable: true,
  });
}
