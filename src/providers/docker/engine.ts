import path from "node:path";
import { z } from "zod";
import type { EngineCalls } from "../../swarm/api/calls.ts";
import type { StreamCall, StreamReply } from "../../swarm/api/http.ts";
import { findLocalEngine, localEngineAt } from "../../swarm/api/local-engine.ts";
import { once } from "../../util/async/concurrency.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { makeFolder, readTextIfThere, writeFileAtomic } from "../../util/fs/files.ts";
import { parseJson } from "../../util/text/json.ts";
import type { ProviderContext } from "../provider.ts";

const recordSchema = z.object({ version: z.literal(1), address: z.string().startsWith("unix://") });

/** Longer than a machine may take to shut down, in milliseconds. */
const deadlineMs = 180_000;

interface Found {
  readonly address: string;
  readonly isRemembered: boolean;
  readonly calls: EngineCalls;
}

/**
 * The user's own engine. A cluster stays with the socket that it was made on: on another context's engine, all its machines would
 * seem to be gone.
 *
 * Calls throw BeltError `provider.requirements` if the engine does not answer, `engine.missing` for 404, else `provider.refused`.
 */
export class OuterEngine implements AsyncDisposable {
  readonly context: ProviderContext;
  readonly #file: string | undefined;
  readonly #find: () => Promise<Found>;
  #found: Found | undefined;

  constructor(context: ProviderContext) {
    this.context = context;
    this.#file = context.cluster && path.join(context.cluster.folder, "engine.json");
    this.#find = once(async () => {
      const kept = this.#file && recordSchema.safeParse(parseJson(await readTextIfThere(this.#file))).data?.address;
      const address = kept || (await findLocalEngine(context, new AbortController().signal));
      const calls = localEngineAt(context, address, { parallel: 16, deadlineMs });
      this.#found = { address, isRemembered: Boolean(kept), calls };
      return this.#found;
    });
  }

  /** Where it is, as in `DOCKER_HOST`. */
  address(): Promise<string> {
    return this.#ask(async () => this.#found?.address ?? "");
  }

  /** Ties the cluster to this engine. Other addresses than sockets need the docker client's context, so they are found anew. */
  async remember(): Promise<void> {
    const { address, isRemembered } = await this.#find();
    if (!this.#file || isRemembered || !address.startsWith("unix://")) return;
    await makeFolder(path.dirname(this.#file), 0o700);
    await writeFileAtomic(this.#file, JSON.stringify({ version: 1, address }), 0o600);
  }

  get<T>(at: string, schema: z.ZodType<T>, signal: AbortSignal): Promise<T> {
    return this.#ask((calls) => calls.get(at, schema, signal));
  }

  /** Changes something, and reads the id in the reply. */
  async create(at: string, body: object, signal: AbortSignal): Promise<string> {
    return (await this.#ask((calls) => calls.create(at, body, z.object({ Id: z.string() }), signal))).Id;
  }

  /** What is already so, such as a container that runs, is no error. */
  async post(at: string, body: object | undefined, signal: AbortSignal): Promise<void> {
    await this.#ask((calls) => calls.post(at, body, signal)).catch((error: unknown) => {
      if (!messageOf(error).endsWith("status 304")) throw error;
    });
  }

  /** Nor is what is already gone. */
  async delete(at: string, signal: AbortSignal): Promise<void> {
    await unlessGone(this.#ask((calls) => calls.delete(at, signal)));
  }

  open(call: StreamCall, signal: AbortSignal): Promise<StreamReply> {
    return this.#ask((calls) => calls.open(call, signal));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#found?.calls[Symbol.asyncDispose]();
  }

  async #ask<T>(work: (calls: EngineCalls) => Promise<T>): Promise<T> {
    try {
      return await work((await this.#find()).calls);
    } catch (cause) {
      if (!isBeltError(cause) || !/^(engine|swarm)\./.test(cause.code) || cause.code === "engine.missing") throw cause;
      if (
        cause.code === "engine.unreachable" ||
        (cause.code === "engine.unfit" && /not Docker|too old/.test(cause.message))
      )
        throw this.#silent(cause);
      const message = cause.message.replace("the local engine: the engine", "Docker");
      throw new BeltError("provider.refused", message, {
        hint: "Check Docker's containers and disk usage: docker ps --all; docker system df",
        cause,
      });
    }
  }

  #silent(cause: BeltError): BeltError {
    const { address, isRemembered } = this.#found ?? {};
    const code = Reflect.get(Object(cause.cause), "code");
    const start = "Start Docker Desktop, Colima or OrbStack; on Linux: sudo systemctl start docker";
    const [what, hint] =
      code === "EACCES"
        ? [
            `your user has no permission to use Docker at ${address}`,
            'Run: sudo usermod -aG docker "$USER", then log in again',
          ]
        : code === "ENOENT" || code === "ECONNREFUSED"
          ? [`Docker is not running at ${address}`, start]
          : [cause.message, "Check that Docker works: docker version"];
    const other = isRemembered
      ? `. The cluster was created on that engine; if the engine is permanently gone, delete ${this.#file}`
      : "";
    return new BeltError("provider.requirements", what, { hint: `${hint}${other}`, retryable: true, cause });
  }
}

/** `undefined` if the engine has no such thing. */
export function unlessGone<T>(work: Promise<T>): Promise<T | undefined> {
  return work.catch((error: unknown) => {
    if (isBeltError(error, "engine.missing")) return undefined;
    throw error;
  });
}
