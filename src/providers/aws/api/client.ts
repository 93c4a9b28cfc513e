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
import { explainerOf, noCapacity, notFound, type ServiceNames, throttled, unsigned } from "./errors.ts";
import { type Ec2, faultFrom, type Sdk } from "./sdk.ts";

/** An SDK client's methods, each an action of its service, with their inputs. */
export type Method<S = Ec2> = Exclude<
  keyof S & string,
  "config" | "middlewareStack" | "initConfig" | "send" | "destroy"
>;
export type Input<M extends Method<S>, S = Ec2> = S[M] extends (input: infer I, ...rest: never[]) => unknown
  ? I
  : never;

/** The filters of a list: each has a name and its accepted values. */
export type Filters = { Name: string; Values: string[] }[];

/** Reads from a page of a list what the input for the next page must have; `undefined` on the last page. */
type NextPage = z.ZodType<object | undefined>;

/** What differs between the APIs of AWS. */
export interface Service<S> extends ServiceNames {
  /** Actions that are not sent again if they may have taken effect. */
  readonly unrepeatable: readonly Method<S>[];
  readonly nextPage: NextPage;
  /** The token buckets that a call takes from, the one for calls first. */
  limits(
    action: string,
    input: unknown,
  ): readonly { readonly key: string; readonly bucket: Bucket; readonly tokens: number }[];
}

/** One API of AWS. `doing` ends "EC2 could not …". @throws BeltError with a message for the user. */
export interface Api<S> {
  /** The SDK's client, which is loaded with the first call. */
  sdk(): Promise<S>;
  /** Calls one action within its rate limits, retries after transient faults, and parses the reply. */
  call<M extends Method<S>, T>(
    method: M,
    input: Input<M, S>,
    schema: z.ZodType<T>,
    doing: string,
    signal: AbortSignal,
  ): Promise<T>;
  /** Like `call`, for an action whose reply is of no interest. */
  change<M extends Method<S>>(method: M, input: Input<M, S>, doing: string, signal: AbortSignal): Promise<unknown>;
  /** The items under `key` in all pages of a list. */
  list<M extends Method<S>, T>(
    method: M,
    input: Input<M, S>,
    listing: {
      readonly key: string;
      readonly item: z.ZodType<T>;
      readonly doing: string;
      readonly nextPage?: NextPage;
    },
    signal: AbortSignal,
  ): Promise<readonly T[]>;
}

/** EC2's API as this provider calls it. */
export interface Client extends Api<Ec2> {
  /** The region that all calls go to. @throws BeltError `provider.requirements` if none is set. */
  region(signal: AbortSignal): Promise<string>;
  /** The account's quota in the region; `undefined` if it cannot be read. */
  quota(quota: QuotaCode, signal: AbortSignal): Promise<number | undefined>;
}

/** A quota of the account, as Service Quotas names it. */
export interface QuotaCode {
  readonly service: string;
  readonly code: string;
}

/** What a client needs from outside. */
export interface ApiContext<S> {
  readonly clock: Clock;
  readonly random: () => number;
  /** An endpoint to use instead of the region's own, if any. */
  readonly endpoint: string | undefined;
  /** Creates the SDK's client; called once, with the first API call. */
  load(): Promise<S>;
}

/** Opens an API. Calls nothing; the SDK is loaded with the first call. */
export function openApi<S extends Sdk>(service: Service<S>, context: ApiContext<S>): Api<S> {
  const { clock } = context;
  const explainer = explainerOf(service);
  let loading: Promise<S> | undefined;
  const load = (): Promise<S> => {
    loading ??= context.load();
    return loading;
  };
  const buckets = new Map<string, TokenBucket>();
  const bucketFor = (key: string, size: Bucket): TokenBucket => {
    return buckets.getOrInsertComputed(key, () => new TokenBucket(size, clock));
  };
  const call = async <T>(
    method: Method<S>,
    input: unknown,
    schema: z.ZodType<T>,
    doing: string,
    signal: AbortSignal,
  ): Promise<T> => {
    const sdk = await load();
    const action = `${method.charAt(0).toUpperCase()}${method.slice(1)}`;
    const limits = service
      .limits(action, input)
      .map(({ key, bucket, tokens }) => ({ bucket: bucketFor(key, bucket), tokens }));
    const sending: Call<unknown> = {
      attempts: 6,
      throttle: async () => {
        for (const { bucket, tokens } of limits) await bucket.take(tokens, signal);
        return 0;
      },
      send: (abortSignal) => (sdk[method] as Action).call(sdk, input, { abortSignal }),
      faultOf: async (error) => {
        const fault = faultFrom(error, service.name, context.endpoint);
        if (fault === undefined) throw unsigned(error);
        if (fault.kind !== "answer") return fault;
        if (throttled.test(fault.id)) limits[0]?.bucket.keepAtMost(0);
        const { secretAccessKey, sessionToken } = await sdk.config.credentials();
        return scrubbed(fault, [secretAccessKey, sessionToken]);
      },
      isTransient: (fault) => isTransient(fault, !service.unrepeatable.includes(method)),
    };
    return await explained(explainer, { doing, action, service }, async () =>
      parsedReply(schema, await sendWithRetries(context, sending, signal)),
    );
  };
  return {
    sdk: load,
    call,
    change: (method, input, doing, signal) => call(method, input, z.unknown(), doing, signal),
    list: async (method, input, { key, item, doing, nextPage = service.nextPage }, signal) => {
      const page = z.object({ [key]: z.array(item).default([]) });
      const schema = z.intersection(
        page.transform((reply) => ({ items: reply[key] ?? [] })),
        nextPage.transform((next) => ({ next })),
      );
      let reply = await call(method, input, schema, doing, signal);
      const items = [...reply.items];
      while (reply.next) {
        reply = await call(method, Object.assign({}, input, reply.next), schema, doing, signal);
        items.push(...reply.items);
      }
      return items;
    },
  };
}

/** What each {@link Method} is. */
type Action = (input: unknown, options: { readonly abortSignal: AbortSignal }) => Promise<unknown>;

/** Missing capacity is not transient: it will not appear within seconds. */
function isTransient(fault: Fault, isRepeatable: boolean): boolean {
  if (fault.kind !== "answer") return fault.kind === "unreached" || isRepeatable;
  return throttled.test(fault.id) || (isRepeatable && fault.status >= 500 && !noCapacity.test(fault.id));
}

/**
 * Works with things that AWS has just created, which it may report as unknown for a while. Source: EC2's developer guide,
 * eventual consistency.
 */
export function onceSeen<T>(clock: Clock, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  const retryIf = (error: unknown): boolean => hasCode(error, notFound);
  const policy = { attempts: 8, firstDelayMs: 1000, maxDelayMs: 8000, factor: 2, retryIf };
  return retry(policy, { clock, random: () => 1 }, signal, work);
}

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
