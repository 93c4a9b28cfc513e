import type { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { z } from "zod";
import type { Session } from "../../../core/sessions.ts";
import { gatherWrites } from "../../../ssh/connect.ts";
import type { Connection } from "../../../ssh/connection.ts";
import { type Clock, noLongerNeeded } from "../../../util/async/clock.ts";
import { withDeadline } from "../../../util/async/deadline.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { reset } from "../../../util/net/serve-port.ts";
import { untilAborted } from "../exec.ts";
import { containerPath, type NamedTask } from "../select.ts";
import { type Frame, FrameReader, frameHeader, kinds, windowBytes } from "./frames.ts";
import { relayCommand } from "./program.ts";

/** What a relay found when a port took no connection. */
export interface Refusal {
  /** The TCP ports that listen in the task. */
  readonly listening: readonly number[];
  /** The error of connect(2); empty for a plain refusal. */
  readonly error: string;
}

/** How an attempt to connect has ended. Unless it is `joined`, nothing was read from the local connection. */
export type Attempt = "joined" | "retired" | Refusal;

/** A local connection that is joined with one in the task. */
interface Joined {
  readonly socket: Socket;
  /** How many more bytes the relay takes. */
  credit: number;
  /** The bytes that were passed to the local connection since the relay last got credit. */
  passed: number;
  readonly detach: () => void;
}

const startMs = 30_000;
const heartbeatMs = 5000;
const silenceMs = 30_000;

const containerSchema = z.object({ State: z.object({ Pid: z.number().nullish() }) });

/**
 * A process in a task's network namespace that carries any number of TCP connections over the input and output of one SSH command.
 * So it needs one of sshd's ten sessions, no socket file, and no permission to forward.
 */
export class Relay {
  readonly task: NamedTask;
  /** The TCP ports that listened in the task when the relay started. */
  listening: readonly number[] = [];
  readonly #input = new PassThrough();
  readonly #ready = Promise.withResolvers<void>();
  readonly #retired = new AbortController();
  readonly #stopped = new AbortController();
  readonly #opening = new Map<number, { readonly socket: Socket; readonly settle: (attempt: Attempt) => void }>();
  readonly #joined = new Map<number, Joined>();
  #lastId = 0;

  private constructor(task: NamedTask) {
    this.task = task;
  }

  /**
   * Starts a relay, which lasts until the signal aborts, or until it is retired and its last connection has closed.
   *
   * @throws BeltError `task.not-running`, `host.unfit`, `ssh.*`, `engine.*`, `timeout`
   */
  static async start(
    clock: Clock,
    { calls, connection }: Session,
    task: NamedTask,
    signal: AbortSignal,
  ): Promise<Relay> {
    const relay = new Relay(task);
    const late = { ms: startMs, what: `${task.nodeName} did not start the relay into ${task.name}` };
    try {
      await withDeadline(late, clock, signal, async (inner) => {
        const { State } = await calls.get(`${containerPath(task)}/json`, containerSchema, inner);
        if (!State.Pid) throw taskEnded(task);
        relay.#run(clock, connection, State.Pid, AbortSignal.any([signal, relay.#stopped.signal]));
        await untilAborted(relay.#ready.promise, relay.retired);
      });
      relay.retired.throwIfAborted();
      return relay;
    } catch (error) {
      relay.retire(error);
      throw isBeltError(error, "engine.missing") ? taskEnded(task) : error;
    }
  }

  /** Aborts, with the reason, once the relay takes no new connections. */
  get retired(): AbortSignal {
    return this.#retired.signal;
  }

  /** Joins a local connection with a port of the task. The signal applies only to the attempt. */
  async join(socket: Socket, port: number, signal: AbortSignal): Promise<Attempt> {
    if (this.retired.aborted) return "retired";
    const id = ++this.#lastId;
    const { promise, resolve } = Promise.withResolvers<Attempt>();
    this.#opening.set(id, { socket, settle: resolve });
    this.#send(kinds.open, id, String(port));
    try {
      return await untilAborted(promise, signal);
    } finally {
      if (this.#opening.delete(id)) this.#send(kinds.close, id);
    }
  }

  /** Takes no new connections. The open ones go on, since a server that is being stopped may still answer them. */
  retire(reason: unknown): void {
    this.#retired.abort(reason);
    for (const { settle } of this.#opening.values()) settle("retired");
    this.#stopIfDone();
  }

  #stopIfDone(): void {
    if (this.retired.aborted && this.#joined.size === 0) this.#stopped.abort(noLongerNeeded);
  }

  #run(clock: Clock, connection: Connection, pid: number, signal: AbortSignal): void {
    const { containerId } = this.task;
    const argv = relayCommand({ pid, containerId, silenceMs: Math.max(silenceMs, connection.patienceMs ?? 0) });
    const reader = new FrameReader();
    let said = "";
    const running = connection.exec(argv, {
      sudo: true,
      signal,
      deadlineMs: Number.POSITIVE_INFINITY,
      collect: false,
      stdin: this.#input,
      onStdout: (chunk) => {
        for (const frame of reader.push(chunk)) this.#take(frame);
      },
      onStderr: (chunk) => {
        said = `${said}${chunk}`.slice(-2000);
      },
    });
    const end = (reason: unknown): void => {
      this.retire(reason);
      for (const id of this.#joined.keys()) this.#release(id);
    };
    running.then(({ code }) => end(relayFailed(this.task, code, said)), end);
    const beat = async (): Promise<void> => {
      for (;;) {
        await clock.sleep(heartbeatMs, signal);
        this.#send(kinds.heartbeat, 0);
      }
    };
    beat().catch(() => {}); // the relay has stopped
  }

  /** The queue of the input is bounded by the credits. */
  #send(kind: string, id: number, payload: Buffer | string = ""): void {
    if (this.#stopped.signal.aborted) return;
    this.#input.write(frameHeader(kind, id, Buffer.byteLength(payload)));
    if (payload.length > 0) this.#input.write(payload);
  }

  #take({ kind, id, payload }: Frame): void {
    const joined = this.#joined.get(id);
    if (kind === kinds.ready) {
      this.listening = refusalIn(payload).listening;
      this.#ready.resolve();
    } else if (kind === kinds.gone) this.retire(taskEnded(this.task));
    else if (kind === kinds.connected) this.#answer(id, "joined");
    else if (kind === kinds.refused) this.#answer(id, refusalIn(payload));
    else if (!joined)
      return; // it was closed here while the frame was under way
    else if (kind === kinds.data) this.#pass(id, joined, payload);
    else if (kind === kinds.end) joined.socket.end();
    else if (kind === kinds.close) this.#release(id);
    else if (kind === kinds.credit) {
      joined.credit += Number(String(payload));
      if (joined.credit > 0) joined.socket.resume();
    }
  }

  #answer(id: number, attempt: Attempt): void {
    const opening = this.#opening.get(id);
    if (!opening || this.retired.aborted) return;
    this.#opening.delete(id);
    // At once: the server's first bytes may be in the next frame.
    if (attempt === "joined") this.#attach(id, opening.socket);
    opening.settle(attempt);
  }

  #attach(id: number, socket: Socket): void {
    const onData = (chunk: Buffer): void => {
      this.#send(kinds.data, id, chunk);
      joined.credit -= chunk.length;
      if (joined.credit <= 0) socket.pause();
    };
    const onEnd = (): void => this.#send(kinds.end, id);
    const onClose = (hadError: boolean): void => {
      // After a regular end, the relay may still have data for the server. It reports when that is delivered.
      if (!hadError && socket.readableEnded && socket.writableFinished) return;
      this.#send(kinds.close, id);
      this.#release(id);
    };
    const detach = (): void => void socket.off("data", onData).off("end", onEnd).off("close", onClose);
    const joined: Joined = { socket, credit: windowBytes, passed: 0, detach };
    this.#joined.set(id, joined);
    gatherWrites(socket);
    socket.on("data", onData).on("end", onEnd).on("close", onClose);
    if (socket.destroyed) onClose(true);
    else if (socket.readableEnded) onEnd();
  }

  #pass(id: number, joined: Joined, data: Buffer): void {
    if (joined.socket.writableLength > windowBytes)
      throw new BeltError("ssh.too-much", `the relay on ${this.task.nodeName} sent more than it was allowed to`);
    joined.socket.write(data, (error) => {
      joined.passed += data.length;
      if (error || joined.passed < windowBytes / 4) return;
      this.#send(kinds.credit, id, String(joined.passed));
      joined.passed = 0;
    });
  }

  /** Closes the local connection as the server has closed its own, after all data that has arrived. */
  #release(id: number): void {
    const joined = this.#joined.get(id);
    if (!joined) return;
    this.#joined.delete(id);
    this.#stopIfDone();
    joined.detach();
    const { socket } = joined;
    if (socket.destroyed) return;
    socket.resume();
    if (socket.writableEnded) socket.destroySoon();
    else socket.write("", () => reset(socket));
  }
}

/** `task.not-running` for a task whose container has ended. */
export function taskEnded({ name, nodeName }: Pick<NamedTask, "name" | "nodeName">): BeltError {
  return new BeltError("task.not-running", `${name} on ${nodeName} has ended`, { hint: `See why: belt ps ${name}` });
}

function refusalIn(payload: Buffer): Refusal {
  const [ports = "", error = ""] = String(payload).split("\n");
  return { listening: ports.match(/\d+/g)?.map(Number) ?? [], error };
}

function relayFailed({ name, nodeName }: NamedTask, code: number, said: string): BeltError {
  const last = said.trim().split("\n").at(-1);
  const message = `the relay into ${name} on ${nodeName} exited with ${code}${last ? `: ${last}` : ""}`;
  if (code !== 127) return new BeltError("ssh.command-failed", message, { hint: `Check the task: belt ps ${name}` });
  return new BeltError("host.unfit", message, {
    hint: `Install perl and nsenter on ${nodeName}. Debian and Ubuntu have them in perl-base and util-linux.`,
  });
}
