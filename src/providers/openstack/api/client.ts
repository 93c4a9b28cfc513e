import { z } from "zod";
import { once, Semaphore } from "../../../util/async/concurrency.ts";
import { BeltError } from "../../../util/errors.ts";
import type { Secret } from "../../../util/secret.ts";
import { explained } from "../../cloud/api/explain.ts";
import { answerOf, CallFailed, unlessGone } from "../../cloud/api/fault.ts";
import { type ApiCall, type Dialect, type Fetch, JsonApi } from "../../cloud/api/json-api.ts";
import { parsedReply } from "../../cloud/api/send.ts";
import type { CloudContext } from "../../cloud/waits.ts";
import { optionsOf } from "../options.ts";
import { type About, certificateError, explainer, refusalIn } from "./errors.ts";
import { findLogin, type Login } from "./login.ts";
import { logIn, type Service, type Session, services } from "./session.ts";

/** A call to one of the cloud's services. */
export interface ServiceCall extends ApiCall, About {
  readonly service: Service;
}

/** A list of a service. */
export interface Listing<T> extends Omit<ServiceCall, "method" | "body"> {
  /** The key of the items in the reply. */
  readonly key: string;
  readonly item: z.ZodType<T>;
}

/** Small clouds have a few workers for each API, and no rate limit that would protect them. */
const mostAtOnce = 8;

const link = z.object({ rel: z.string(), href: z.string() });

/** The APIs of one project in one region. Replies are parsed first. Its methods throw a BeltError with a message for the user. */
export class Client {
  readonly #context: CloudContext;
  readonly #options: unknown;
  readonly #slots = new Semaphore(mostAtOnce);
  readonly #way: () => Promise<{ readonly login: Login; readonly fetch: Fetch }>;
  #current: { readonly session: Promise<Session>; readonly signal: AbortSignal; renewAtMs: number } | undefined;

  /** Reads and calls nothing; the first call reports what is missing. */
  constructor(context: CloudContext, options: unknown) {
    this.#context = context;
    this.#options = options;
    this.#way = once(async () => {
      const login = await findLogin(context.env, options);
      const own = login.tls && (await import("../../../util/net/own-tls.ts")).fetchWithTls(login.tls, context.env);
      return { login, fetch: own ?? fetch };
    });
  }

  async login(): Promise<Login> {
    return (await this.#way()).login;
  }

  /** A session with a tenth of its time left, at least: Nova uses the token itself while it builds a server. */
  async session(signal: AbortSignal): Promise<Session> {
    const { clock } = this.#context;
    if (!this.#current || clock.elapsed() >= this.#current.renewAtMs) {
      const beganMs = clock.elapsed();
      const next = { session: this.#logIn(signal), signal, renewAtMs: Number.POSITIVE_INFINITY };
      const keepFor = (ms: number): void => {
        next.renewAtMs = beganMs + ms;
      };
      next.session.then(
        ({ lifeMs }) => keepFor(0.9 * lifeMs),
        () => keepFor(0),
      );
      this.#current = next;
    }
    const current = this.#current;
    // A login that its first caller gave up on says nothing to the others.
    return await current.session.catch((error: unknown) => {
      if (signal.aborted || !current.signal.aborted) throw error;
      return this.session(signal);
    });
  }

  async send<T>(call: ServiceCall, schema: z.ZodType<T>, signal: AbortSignal): Promise<T> {
    return await explained(explainer, call, async () => parsedReply(schema, await this.#send(call, signal)));
  }

  /** {@link send} for a call whose reply says nothing. */
  async change(call: ServiceCall, signal: AbortSignal): Promise<void> {
    await this.send(call, z.unknown(), signal);
  }

  /** One item, which the reply has under `key`; `undefined` if it does not exist. */
  async find<T>({ key, item, ...call }: Listing<T>, signal: AbortSignal): Promise<T | undefined> {
    return (await this.send({ ...call, method: "GET" }, z.object({ [key]: item }), signal).catch(unlessGone))?.[key];
  }

  /** A whole list. A page begins after an item, so the list is read anew if that item is deleted meanwhile. */
  async list<T>(listing: Listing<T>, signal: AbortSignal): Promise<readonly T[]> {
    return await explained(explainer, listing, async () => {
      for (let attempt = 1; attempt <= 10; attempt += 1) {
        const items = await this.#pages(listing, signal);
        if (items) return items;
      }
      throw new BeltError("provider.unavailable", `OpenStack could not ${listing.doing}: the list keeps changing`, {
        hint: "Run the same command again.",
        retryable: true,
      });
    });
  }

  async #pages<T>({ key, item, ...call }: Listing<T>, signal: AbortSignal): Promise<readonly T[] | undefined> {
    const [items, markers] = [[] as T[], new Set<string>()];
    for (let query = call.query ?? {}; ;) {
      const body = await this.#send({ ...call, method: "GET", query }, signal).catch((error: unknown) => {
        if (markers.size > 0 && [400, 404].includes(answerOf(error)?.status ?? 0)) return null;
        throw error;
      });
      if (body === null) return undefined;
      items.push(...(parsedReply(z.object({ [key]: z.array(item) }), body)[key] ?? []));
      const marker = markerIn(body, key);
      if (marker === undefined) return items;
      if (markers.has(marker)) throw new CallFailed({ kind: "unreadable", reason: "its pages repeat" });
      markers.add(marker);
      query = { ...query, marker };
    }
  }

  /** A token can also end early, when it is revoked or this host has slept. A call that it fails has changed nothing. */
  async #send(call: ServiceCall, signal: AbortSignal): Promise<unknown> {
    const { microversion } = services[call.service];
    const headers = { ...(microversion && { "openstack-api-version": microversion }), ...call.headers };
    for (let isRenewed = false; ; isRenewed = true) {
      const session = await this.session(signal);
      const used = this.#current;
      const api = await this.#api(session.endpoint(call.service), session.token, (token) => ({
        "x-auth-token": token,
      }));
      try {
        return await this.#slots.run(signal, () => api.send({ ...call, headers }, signal));
      } catch (error) {
        if (isRenewed || answerOf(error)?.status !== 401) throw certificateError(error) ?? error;
        if (used) used.renewAtMs = 0;
      }
    }
  }

  async #logIn(signal: AbortSignal): Promise<Session> {
    const login = await this.login();
    const call = { method: "POST", path: "/auth/tokens", body: login.request.reveal(), isRepeatable: true } as const;
    return await logIn(login, optionsOf(this.#options).region, async (endpoint) =>
      (await this.#api(endpoint, login.secret, () => ({}))).exchange(call, signal),
    );
  }

  async #api(endpoint: string, token: Secret, authorize: NonNullable<Dialect["authorize"]>): Promise<JsonApi> {
    const { clock, random } = this.#context;
    return new JsonApi({ clock, random, endpoint, token, fetch: (await this.#way()).fetch }, { ...dialect, authorize });
  }
}

const dialect: Dialect = {
  missingToken: () => new BeltError("internal", "OpenStack was called without a token"),
  throttle: async () => 0,
  waitMs: (_call, { headers }) => Number(headers.get("retry-after")) * 1000 || undefined,
  refusalIn,
};

/** Only the marker is taken from the link to the next page: behind a proxy, its address is often one that only the cloud reaches. */
function markerIn(body: unknown, key: string): string | undefined {
  const links = parsedReply(z.object({ [`${key}_links`]: z.array(link).nullish() }), body)[`${key}_links`];
  const { next = links?.find(({ rel }) => rel === "next")?.href } = parsedReply(
    z.object({ next: z.string().optional() }),
    body,
  );
  if (next === undefined) return undefined;
  const marker = new URLSearchParams(next.split("?")[1]).get("marker");
  if (marker) return marker;
  throw new CallFailed({ kind: "unreadable", reason: "the link to its next page has no marker" });
}
