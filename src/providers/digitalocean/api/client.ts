import type { DigitalOcean } from "digitalocean-js";
import { z } from "zod";
import type { ApiCall, ApiContext, JsonApi } from "../../cloud/json-api.ts";
import { inWords, parsedReply } from "../../cloud/parse-reply.ts";
import { type About, explain } from "./errors.ts";
import { openTransport } from "./transport.ts";

/**
 * The API as this provider calls it. Replies are parsed first.
 *
 * Changes go through digitalocean-js, which knows their paths and bodies. Its HTTP is not used: it has one token for the whole
 * process, reads one page of a list, drops the headers, and puts the token into its errors. Each call gets our own transport
 * instead, and reads use that directly.
 */
export interface Client {
  /** Reads one object. @throws BeltError in the user's words. */
  read<T>(path: string, schema: z.ZodType<T>, about: About, signal: AbortSignal): Promise<T>;
  /** Reads a whole list, page by page. */
  list<T>(listing: Listing<T>, about: About, signal: AbortSignal): Promise<readonly T[]>;
  /** Makes a change with a method of the SDK. */
  change<T>(
    schema: z.ZodType<T>,
    act: (sdk: DigitalOcean) => Promise<unknown>,
    about: About,
    signal: AbortSignal,
  ): Promise<T>;
  /** Makes a change that the SDK has no method for. */
  send<T>(call: ApiCall, schema: z.ZodType<T>, about: About, signal: AbortSignal): Promise<T>;
}

/** A list of the API. */
export interface Listing<T> {
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  /** The key of the items in the reply. */
  readonly key: string;
  readonly item: z.ZodType<T>;
}

/** The maximum page size. */
const perPage = 200;

/** Opens the API. Calls nothing; the SDK is loaded with the first change. */
export function openClient(context: ApiContext): Client {
  const transport = openTransport(context);
  let loading: Promise<Sdk> | undefined;
  const sdk = (): Promise<Sdk> => {
    loading ??= loadSdk();
    return loading;
  };
  const send: Client["send"] = (call, schema, about, signal) =>
    inWords(explain, about, async () => parsedReply(schema, await transport.send(call, signal)));
  return {
    send,
    read: (path, schema, about, signal) => send({ method: "GET", path }, schema, about, signal),
    list: (listing, about, signal) => inWords(explain, about, () => allPages(transport, listing, signal)),
    change: (schema, act, about, signal) =>
      inWords(explain, about, async () =>
        parsedReply(schema, await (await sdk())(act, (call) => transport.send(call, signal))),
      ),
  };
}

const links = z.object({ links: z.object({ pages: z.object({ next: z.string().optional() }).optional() }).nullish() });

async function allPages<T>(transport: JsonApi, listing: Listing<T>, signal: AbortSignal): Promise<readonly T[]> {
  const { path, query = {}, key, item } = listing;
  const pageOf = z.object({ [key]: z.array(item).nullish() });
  const items: T[] = [];
  for (let page = 1; ; page += 1) {
    const call = { method: "GET", path, query: { ...query, page, per_page: perPage } } as const;
    const body = await transport.send(call, signal);
    items.push(...(parsedReply(pageOf, body)[key] ?? []));
    if (parsedReply(links, body).links?.pages?.next === undefined) return items;
  }
}

/** Calls a method of the SDK with `send` as its HTTP. */
type Sdk = (
  act: (sdk: DigitalOcean) => Promise<unknown>,
  send: (call: ApiCall) => Promise<unknown>,
) => Promise<unknown>;

async function loadSdk(): Promise<Sdk> {
  const { DigitalOcean } = await import("digitalocean-js/src/lib/digitalocean.js");
  const { instance } = await import("digitalocean-js/src/lib/axios-instance.js");
  const sdk = new DigitalOcean(""); // the transport has the token; the SDK never sees it
  return (act, send) => {
    // The SDK's only HTTP client reads its settings synchronously: no other call can come between these two lines.
    instance.defaults.adapter = async (config) => {
      const { method = "", url = "", params, data } = config;
      const body: unknown = typeof data === "string" ? JSON.parse(data) : data;
      const call = { method: methods.parse(method.toUpperCase()), path: url, query: queries.parse(params), body };
      return { data: await send(call), status: 200, statusText: "", headers: {}, config };
    };
    return act(sdk);
  };
}

const methods = z.enum(["GET", "POST", "PUT", "DELETE"]);
const queries = z.record(z.string(), z.union([z.string(), z.number()])).default({});
