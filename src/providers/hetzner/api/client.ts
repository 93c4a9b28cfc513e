import { z } from "zod";
import type { Clock } from "../../../util/async/clock.ts";
import { explained } from "../../cloud/api/explain.ts";
import { type ApiCall, type ApiContext, apiContext, type Dialect, JsonApi, textIn } from "../../cloud/api/json-api.ts";
import { TokenBucket } from "../../cloud/api/rate-limits.ts";
import { parsedReply } from "../../cloud/api/send.ts";
import { type About, endpointVariable, explainer, missingToken, tokenVariable } from "./errors.ts";

/** The API as this provider calls it. Replies are parsed first. @throws BeltError with a message for the user. */
export interface Client {
  send<T>(call: ApiCall, schema: z.ZodType<T>, about: About, signal: AbortSignal): Promise<T>;
  /** Reads a whole list, page by page. */
  list<T>(listing: Listing<T>, about: About, signal: AbortSignal): Promise<readonly T[]>;
}

/** A list of the API. */
export interface Listing<T> {
  /** The path without its slash, which is also the key of the items in the reply. */
  readonly kind: string;
  /** The path of what the list belongs to, if anything: `/zones/42`. */
  readonly under?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly item: z.ZodType<T>;
}

/** The maximum page size. */
const perPage = 50;

const paging = z.object({
  meta: z.object({ pagination: z.object({ next_page: z.int().nullish() }).nullish() }).nullish(),
});

const api = { tokenVariable, endpointVariable, endpoint: "https://api.hetzner.cloud", version: "v1" };

/** Opens the API, with the token and endpoint from the environment. Calls nothing. */
export function openClient(context: Parameters<typeof apiContext>[0]): Client {
  const transport = openTransport(apiContext(context, api));
  const allPages = async <T>(
    { kind, under = "", query = {}, item }: Listing<T>,
    signal: AbortSignal,
  ): Promise<readonly T[]> => {
    const pageOf = z.object({ [kind]: z.array(item) });
    const items: T[] = [];
    for (let page: number | null | undefined = 1; page;) {
      const call = { method: "GET", path: `${under}/${kind}`, query: { ...query, page, per_page: perPage } } as const;
      const body = await transport.send(call, signal);
      items.push(...(parsedReply(pageOf, body)[kind] ?? []));
      page = parsedReply(paging, body).meta?.pagination?.next_page;
    }
    return items;
  };
  return {
    send: (call, schema, about, signal) =>
      explained(explainer, about, async () => parsedReply(schema, await transport.send(call, signal))),
    list: (listing, about, signal) => explained(explainer, about, () => allPages(listing, signal)),
  };
}

/** A project's rate limit, minus a small reserve. Source: Hetzner's API reference, rate limiting: 3,600 an hour, one more a second. */
const projectBucket = { size: 3550, perSecond: 0.98 };

/** Sends calls to Hetzner's API. The endpoint is without its `/v1`. */
function openTransport({ endpoint, ...context }: ApiContext): JsonApi {
  return new JsonApi({ ...context, endpoint: `${endpoint}/v1` }, dialectOf(context.clock));
}

function dialectOf(clock: Clock): Dialect {
  const bucket = new TokenBucket(projectBucket, clock);
  return {
    missingToken,
    throttle: async (_call, signal) => {
      await bucket.take(1, signal);
      return 0;
    },
    waitMs: (_call, { status, headers }) => {
      // Other users of the project spend from the same limit.
      const remaining = Number(headers.get("ratelimit-remaining") ?? Number.NaN);
      if (status === 429) bucket.keepAtMost(0);
      else if (Number.isFinite(remaining)) bucket.keepAtMost(remaining);
      return undefined;
    },
    refusalIn,
    // Nothing happened: the resource changed while the call was handled. Source: Hetzner's API reference, errors.
    transient: new Set(["conflict"]),
  };
}

function refusalIn(body: unknown, headers: Headers): ReturnType<Dialect["refusalIn"]> {
  const error = typeof body === "object" && body !== null && "error" in body ? body.error : undefined;
  return {
    id: textIn(error, "code") ?? "unknown",
    message: textIn(error, "message") ?? "no reason given",
    requestId: headers.get("x-correlation-id") ?? undefined,
  };
}
