import { z } from "zod";
import type { Clock } from "../../util/async/clock.ts";
import { Semaphore } from "../../util/async/concurrency.ts";
import { type Deadline, withDeadline } from "../../util/async/deadline.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { guardChange } from "../../util/read-only.ts";
import { parseExactly } from "../../util/text/json.ts";
import type { Dial } from "./dial.ts";
import { BodyTooLarge, type HttpCall, HttpClient, type HttpReply, type StreamCall, type StreamReply } from "./http.ts";
import { LeaderCheck } from "./leader-check.ts";
import { Misunderstood, readObject } from "./read-answer.ts";
import { readList } from "./read-list.ts";
import { refusal } from "./refusal.ts";

export interface EngineOptions {
  /** The machine's name, for messages. */
  readonly name: string;
  /** Called again if the existing streams are busy or closed. */
  readonly dial: Dial;
  readonly clock: Clock;
  /** How many requests may run in parallel, each on its own stream; 4 by default. */
  readonly parallel?: number;
  /** How long one request may take, in milliseconds; 60,000 by default (a join alone may take 20 s). */
  readonly deadlineMs?: number;
}

/** How much longer a list may take for each MiB that has arrived, in milliseconds: a large one is read at 4 Mbit/s too. */
const msForMiB = 2000;

/** How much of an engine's own message is shown, in characters. */
const longestMessage = 2000;

/**
 * Calls of one engine's API, in the negotiated version, with their replies parsed. Disposal closes all streams and fails pending
 * calls.
 *
 * Every method throws BeltError: `engine.unreachable` (no answer; retryable), `engine.too-much`, `engine.unfit` (too old, or not
 * an engine), `engine.missing`, `engine.conflict`, `swarm.*` and `engine.refused` as assigned by {@link refusal}, and everything
 * that the dial throws.
 */
export class EngineCalls implements AsyncDisposable {
  readonly leader: LeaderCheck;
  readonly #options: EngineOptions;
  readonly #http: HttpClient;
  readonly #negotiating = new Semaphore(1);
  #apiVersion: string | undefined;
  /** How many calls wait for the version. */
  #waiting = 0;

  constructor(options: EngineOptions) {
    this.#options = options;
    this.#http = new HttpClient(options.dial, this.parallel);
    this.leader = new LeaderCheck(options.name, options.clock, this.list.bind(this));
  }

  /** The machine's name, for messages. */
  get name(): string {
    return this.#options.name;
  }

  /** How many calls run at a time; more wait for their turn. */
  get parallel(): number {
    return this.#options.parallel ?? 4;
  }

  /** Fails within this time for an engine that hangs. Sends nothing if the engine has answered before. */
  async requireAnswer(limit: Pick<Deadline, "ms" | "patienceMs">, signal: AbortSignal): Promise<void> {
    if (this.#apiVersion !== undefined) return;
    const deadline = { ...limit, ...this.#late("GET /_ping") };
    await withDeadline(deadline, this.#options.clock, signal, (inner) => this.#negotiate(inner));
  }

  /** Reads one object. */
  async get<T>(path: string, schema: z.ZodType<T>, signal: AbortSignal): Promise<T> {
    const call = { method: "GET", path } as const;
    const answer = await this.#call(call, signal);
    return this.#read(call, () => readObject(answer, schema));
  }

  /** Reads one object that is sent back later: large numbers are not rounded. */
  async getExactly<T>(path: string, schema: z.ZodType<T>, signal: AbortSignal): Promise<T> {
    const call = { method: "GET", path } as const;
    const answer = await this.#call(call, signal);
    return this.#read(call, () => readObject(answer, schema, parseExactly));
  }

  /** Reads a list, item by item. With `isExact`, large numbers are not rounded. */
  async list<T>(path: string, schema: z.ZodType<T>, signal: AbortSignal, isExact = false): Promise<readonly T[]> {
    let items: readonly T[] = [];
    let bytes = 0;
    async function* counted(body: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
      for await (const chunk of body) {
        bytes += chunk.length;
        yield chunk;
      }
    }
    const consume = async (body: AsyncIterable<Uint8Array>): Promise<void> => {
      items = await readList(counted(body), schema, isExact);
    };
    const extraMs = (): number => Math.floor(bytes / 1024 ** 2) * msForMiB;
    await this.#call({ method: "GET", path, consume, extraMs }, signal);
    return items;
  }

  /** Opens streams for calls that come soon, until there are so many. Nobody waits for that; if it fails, the calls try themselves. */
  prepare(streams: number, signal: AbortSignal): void {
    this.#http.prepare(streams, signal);
  }

  /** Reads a header of the reply to `GET /_ping`, which an engine gives without asking anybody. */
  async pingHeader(name: string, signal: AbortSignal): Promise<string | undefined> {
    return (await this.#send({ method: "GET", path: "/_ping" }, "GET /_ping", signal)).headers[name]?.toString();
  }

  /** Changes something, and ignores what the engine replies. */
  async post(path: string, body: object | undefined, signal: AbortSignal): Promise<void> {
    await this.#call({ method: "POST", path, body }, signal);
  }

  /** Creates something, and reads the reply. */
  async create<T>(path: string, body: object, schema: z.ZodType<T>, signal: AbortSignal): Promise<T> {
    const call = { method: "POST", path, body } as const;
    const answer = await this.#call(call, signal);
    return this.#read(call, () => readObject(answer, schema));
  }

  /** Any call, with headers; large numbers of its reply are not rounded. */
  async send<T>(call: HttpCall, schema: z.ZodType<T>, signal: AbortSignal): Promise<T> {
    const answer = await this.#call(call, signal);
    return this.#read(call, () => readObject(answer, schema, parseExactly));
  }

  /**
   * Opens a reply that may be long or endless. Only the signal limits it, so the caller needs a deadline. A call that `isCheap` to repeat
   * does not wait for a negotiation.
   */
  async open(call: StreamCall & { readonly isCheap?: boolean }, signal: AbortSignal): Promise<StreamReply> {
    this.#guard(call);
    const isFirst = this.#apiVersion === undefined && call.isCheap;
    const prefix = isFirst ? "" : `/v${this.#apiVersion ?? (await this.#negotiate(signal))}`;
    const reply = await this.#http.open({ ...call, path: `${prefix}${call.path}` }, signal).catch((cause: unknown) => {
      if (signal.aborted || isBeltError(cause)) throw cause;
      const message = `${this.name}: no answer to ${label(call)}: ${messageOf(cause)}`;
      throw new BeltError("engine.unreachable", message, { hint: this.#lookThere, retryable: true, cause });
    });
    if (isFirst && !isSupported(String(reply.headers["api-version"]))) {
      reply.body.destroy();
      return await this.open({ ...call, isCheap: false }, signal);
    }
    if (reply.status < 300) return reply;
    let body = "";
    for await (const chunk of reply.body) {
      body += String(chunk);
      if (body.length > 2 * longestMessage) break;
    }
    throw refusal({
      machine: this.name,
      call: label(call),
      status: reply.status,
      message: messageIn({ ...reply, body }),
    });
  }

  async delete(path: string, signal: AbortSignal): Promise<void> {
    await this.#call({ method: "DELETE", path }, signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#http[Symbol.asyncDispose]();
  }

  #guard(call: StreamCall): void {
    if (call.method !== "GET" && call.method !== "HEAD") guardChange(`send ${label(call)} to ${this.name}`);
  }

  async #call(call: HttpCall, signal: AbortSignal): Promise<string> {
    this.#guard(call);
    if (call.method !== "GET") return await this.#exchange(call, signal);
    return await this.leader.confirm(call.path, () => this.#exchange(call, signal), signal);
  }

  async #exchange(call: HttpCall, signal: AbortSignal): Promise<string> {
    const isFirst = this.#apiVersion === undefined && call.method === "GET";
    const reply =
      (isFirst && (await this.#sendWithoutVersion(call, signal))) || (await this.#sendWithVersion(call, signal));
    if (reply.status < 300) return reply.body;
    throw refusal({ machine: this.name, call: label(call), status: reply.status, message: messageIn(reply) });
  }

  async #sendWithVersion(call: HttpCall, signal: AbortSignal): Promise<HttpReply> {
    const apiVersion = this.#apiVersion ?? (await this.#negotiate(signal));
    return await this.#send({ ...call, path: `/v${apiVersion}${call.path}` }, label(call), signal);
  }

  /**
   * Saves the round trip of a negotiation: an engine answers in its own version, and names it. Resolves with `undefined` unless that is
   * the one that would have been negotiated.
   */
  async #sendWithoutVersion(call: HttpCall, signal: AbortSignal): Promise<HttpReply | undefined> {
    const reply = await this.#send(call, label(call), signal).catch((error: unknown) => {
      if (!isBeltError(error, "engine.unfit")) throw error;
    });
    const offered = reply?.headers["api-version"];
    if (!reply || offered === undefined) return undefined;
    this.#apiVersion ??= negotiate(this.name, reply);
    return this.#apiVersion === offered ? reply : undefined;
  }

  /** The first caller asks; the others open their streams meanwhile, and ask themselves only if there was no answer. */
  async #negotiate(signal: AbortSignal): Promise<string> {
    if (this.#waiting > 0) this.#http.prepare(this.#waiting + 1, signal);
    this.#waiting += 1;
    try {
      return await this.#negotiating.run(signal, async () => {
        if (this.#apiVersion !== undefined) return this.#apiVersion;
        const ping = await this.#send({ method: "GET", path: "/_ping" }, "GET /_ping", signal);
        this.#apiVersion = negotiate(this.name, ping);
        return this.#apiVersion;
      });
    } finally {
      this.#waiting -= 1;
    }
  }

  async #send(call: HttpCall, title: string, signal: AbortSignal): Promise<HttpReply> {
    const ms = this.#options.deadlineMs ?? 60_000;
    const deadline = { ms, patienceMs: () => ms + (call.extraMs?.() ?? 0), ...this.#late(title), endsWithWork: true };
    try {
      return await withDeadline(deadline, this.#options.clock, signal, (inner) => this.#http.send(call, inner));
    } catch (cause) {
      if (signal.aborted || isBeltError(cause)) throw cause;
      if (cause instanceof Misunderstood) throw this.#unreadable(title, cause);
      if (cause instanceof BodyTooLarge)
        throw new BeltError("engine.too-much", `${this.name}: ${title}: ${cause.message}`, { hint: this.#lookThere });
      if (isNotHttp(cause))
        throw new BeltError(
          "engine.unfit",
          `${this.name}: the reply to ${title} is not from an engine: ${messageOf(cause)}`,
          { hint: this.#lookThere, cause },
        );
      throw new BeltError("engine.unreachable", `${this.name}: no answer to ${title}: ${messageOf(cause)}`, {
        hint: `Check that the engine is running: belt ssh ${this.name} -- systemctl status docker`,
        retryable: true,
        cause,
      });
    }
  }

  #late(title: string): Omit<Deadline, "ms"> {
    return {
      what: `${this.name}: the engine did not answer ${title}`,
      code: "engine.unreachable",
      hint: `Check that the engine is running: belt ssh ${this.name} -- systemctl status docker`,
    };
  }

  #read<T>(call: HttpCall, read: () => T): T {
    try {
      return read();
    } catch (cause) {
      throw cause instanceof Misunderstood ? this.#unreadable(label(call), cause) : cause;
    }
  }

  #unreadable(title: string, cause: Misunderstood): BeltError {
    const what = `${this.name}: cannot read the engine's reply to ${title}: ${cause.message}`;
    return new BeltError("engine.unfit", what, { hint: this.#lookThere, cause });
  }

  get #lookThere(): string {
    return `Check what is listening on the Docker socket: belt ssh ${this.name} --sudo -- docker version`;
  }
}

/** The call as shown to the user, without ids and queries. */
function label(call: StreamCall): string {
  return `${call.method} ${call.path.split("?")[0]}`;
}

/** Whether Node's HTTP parser failed, except for a truncated reply. */
function isNotHttp(error: unknown): boolean {
  const code = error instanceof Error && "code" in error ? String(error.code) : "";
  return code.startsWith("HPE_") && code !== "HPE_INVALID_EOF_STATE";
}

const errorSchema = z.object({ message: z.string() });

/** The engine's errors are `{"message": …}`; those of a proxy may be anything. */
function messageIn(reply: HttpReply): string {
  try {
    return readObject(reply.body, errorSchema).message.slice(0, longestMessage);
  } catch {
    return reply.body.trim().slice(0, 300) || `status ${reply.status}`;
  }
}

/** The newest version of the Engine API that beltkit supports. */
const newestApiVersion = "1.57";

/** The oldest supported version: that of Docker Engine 20.10. */
const oldestApiVersion = "1.41";

/**
 * The API version to use with an engine: the newest that both support, from any of its replies.
 *
 * @throws BeltError `engine.unfit` naming the version, for an engine that is too old or a server that is not an engine.
 */
export function negotiate(machine: string, ping: HttpReply): string {
  const offered = ping.headers["api-version"];
  if (typeof offered !== "string" || !/^\d+\.\d+$/.test(offered))
    throw new BeltError("engine.unfit", `${machine}: the server on the engine's socket is not Docker Engine`, {
      hint: `Check its reply (status ${ping.status}): belt ssh ${machine} --sudo -- docker version`,
    });
  if (compareVersions(offered, oldestApiVersion) < 0)
    throw new BeltError("engine.unfit", `${machine} runs ${engineOf(ping)} with API ${offered}, which is too old`, {
      hint: `Docker Engine 20.10 (API ${oldestApiVersion}) or newer is needed.`,
    });
  return compareVersions(offered, newestApiVersion) < 0 ? offered : newestApiVersion;
}

function isSupported(version: string): boolean {
  const isWithin = compareVersions(version, oldestApiVersion) >= 0 && compareVersions(version, newestApiVersion) <= 0;
  return /^\d+\.\d+$/.test(version) && isWithin;
}

/** Compares two versions of two numbers each: negative, 0 or positive. */
function compareVersions(left: string, right: string): number {
  const [leftMajor = 0, leftMinor = 0] = left.split(".").map(Number);
  const [rightMajor = 0, rightMinor = 0] = right.split(".").map(Number);
  return leftMajor - rightMajor || leftMinor - rightMinor;
}

/** The engine reports its own version in every reply: `Server: Docker/20.10.24+dfsg1 (linux)`. */
function engineOf(ping: HttpReply): string {
  const { server } = ping.headers;
  const version = typeof server === "string" ? /Docker\/(\S+)/.exec(server)?.[1] : undefined;
  return version === undefined ? "an engine" : `Docker Engine ${version}`;
}

/** The calls whose reply is read as a whole. */
export type Requests = Pick<EngineCalls, "delete" | "get" | "getExactly" | "list" | "parallel" | "post" | "send">;
